//! Any transport as the link of a node, with a check that it delivers only what was sent.

use std::collections::HashSet;
use std::future::poll_fn;

use quoring::NodeId;
use quoring::transport::fragment::Fragments;

use crate::*;

/// All messages that nodes have sent, without their seals.
pub type Sent = &'static RefCell<HashSet<Vec<u8>>>;

/// A link whose messages have a seal of `TRAILER` bytes.
#[derive(Clone, Copy)]
pub struct Link<const TRAILER: usize = 0> {
    transport: Boxed<TRAILER>,
    pub status: &'static dyn Fn() -> CanStatus,
    /// Without it, nothing is checked.
    pub sent: Option<Sent>,
}

impl<const TRAILER: usize> Link<TRAILER> {
    pub fn new<T: Transport + 'static>(transport: T, status: fn(&T) -> CanStatus) -> Self {
        let transport = &*leak(transport);
        Self { transport: Boxed::new(transport), status: leak(move || status(transport)), sent: None }
    }
}

impl<const TRAILER: usize> Transport for Link<TRAILER> {
    type Error = ();

    const TRAILER: usize = TRAILER;

    const AUTHENTICATES: bool = TRAILER > 0;

    fn seal(&self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        self.sent.inspect(|sent| _ = sent.borrow_mut().insert(buffer[..len].to_vec()));
        self.transport.seal(peer, buffer, len)
    }

    fn needs_incarnation(&self) -> bool {
        self.transport.needs_incarnation()
    }

    fn set_incarnation(&self, incarnation: u32) {
        self.transport.set_incarnation(incarnation);
    }

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), ()> {
        self.transport.send(peer, frame).await.map_err(|error| panic!("the bus is no reason to fail: {error}"))
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, ()> {
        let len = self.transport.receive(buffer).await.expect("the bus is no reason to fail");
        // A transport itself can tell the node that its id is taken, in a message of kind 20.
        let message = &buffer[..len];
        let was_sent = self.sent.is_none_or(|sent| sent.borrow().contains(message));
        assert!(was_sent || message[4] & 31 == 20, "never sent: {message:02x?}");
        Ok(len)
    }
}

/// Returns the identifier of fragments from one node to another.
pub fn fragment_id(from: NodeId, to: NodeId) -> Id {
    standard(0x6A0 | u16::from(to.get()) << 3 | u16::from(from.get()))
}

/// The link below `Fragments`, as a program of version 0.1.0 has it.
pub struct Datagrams(NodeId, Port);

pub fn fragments<const SIZE: usize>(port: Port) -> Fragments<'static, NoopRawMutex, Datagrams, SIZE, 272, 3> {
    let own = node_id(port.place);
    port.bus.controller(port.place).accepts =
        Box::new(move |id| (0..3).any(|from| id == fragment_id(node_id(from), own)));
    Fragments::new(own, Datagrams(own, port), Box::leak(Box::default()))
}

impl Transport for Datagrams {
    type Error = ();

    async fn send(&self, peer: NodeId, fragment: &[u8]) -> Result<(), ()> {
        let frame = CanFrame::new(fragment_id(self.0, peer), fragment);
        poll_fn(|cx| self.1.poll_write(cx, &frame, self.1.format)).await;
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, ()> {
        let mut port = self.1.clone();
        let frame = poll_fn(|cx| port.poll_receive(cx)).await;
        buffer[..frame.data().len()].copy_from_slice(frame.data());
        Ok(frame.data().len())
    }
}
