//! The transports of a node, and a check that they deliver only what was sent.

use quoring::transport::can::SealedCan;
use quoring::transport::fragment::Fragments;
use quoring::transport::sealed::{Sealed, SipMac};

use crate::*;

pub const KEY: [u8; 16] = *b"a key for tests!";

/// All messages that nodes have sent, without their seals.
pub type Sent = &'static RefCell<HashSet<Vec<u8>>>;

/// The transport of a node, and a function that returns its status.
#[derive(Clone, Copy)]
pub struct Link {
    pub transport: Boxed,
    pub status: &'static dyn Fn() -> CanStatus,
}

impl Link {
    pub fn new<T: Transport + 'static>(transport: T, status: fn(&T) -> CanStatus) -> Self {
        let transport = &*leak(transport);
        Self { transport: Boxed::new(transport), status: leak(move || status(transport)) }
    }

    /// Returns the transport with a check that it never fails, and delivers only what was sent.
    pub fn checked(self, sent: Sent) -> Boxed {
        let noting = self.transport.sending(async move |link, peer, message| {
            sent.borrow_mut().insert(message[..message.len() - link.trailer].to_vec());
            link.send(peer, message).await.map_err(|error| panic!("the bus is no reason to fail: {error}"))
        });
        noting.receiving(async move |link, buffer| {
            let len = link.receive(buffer).await.expect("the bus is no reason to fail");
            // A transport itself can tell the node that its id is taken, in a message of kind 20.
            assert!(sent.borrow().contains(&buffer[..len]) || buffer[4] & 31 == 20, "never sent: {buffer:02x?}");
            Ok(len)
        })
    }
}

impl Setup {
    pub fn can<P: CanPort>(self, node: usize, port: P) -> Can<'static, NoopRawMutex, P, VirtualClock> {
        let can = Can::new(port, clock(), &self.config(node), self.can_config(), leak(CanBuffers::<256, 7>::new()));
        can.inspect(|can| self.fault.into_iter().for_each(|fault| can.plant(fault))).unwrap()
    }

    /// Returns the transport for CAN, with short tags if the link is authenticated.
    pub fn link(self, node: usize, port: impl CanPort + 'static) -> Link {
        if !self.is_sealed {
            return Link::new(self.can(node, port), Can::status);
        }
        let sealed = SealedCan::<_, _, _, 7>::new(self.can(node, port), clock(), &self.config(node), SipMac, KEY);
        Link::new(sealed.unwrap(), |sealed| sealed.can().status())
    }

    /// Puts `Sealed` on top of a link, if the nodes use authentication.
    pub fn seal(self, node: usize, link: Link) -> Link {
        let sealed = || Sealed::<NoopRawMutex, _, _, 6>::new(link.transport, clock(), &self.config(node), SipMac, KEY);
        if self.is_sealed { Link { transport: Boxed::new(sealed().unwrap()), ..link } } else { link }
    }

    pub fn fragment_link(self, node: usize, port: Port) -> Link {
        self.seal(node, if self.format == Format::Classic { fragments::<8>(port) } else { fragments::<64>(port) })
    }
}

/// Returns the identifier of fragments from one node to another.
pub fn fragment_id(from: NodeId, to: NodeId) -> Id {
    standard(0x6A0 | u16::from(to.get()) << 3 | u16::from(from.get()))
}

/// The link below `Fragments`, as a program of version 0.1.0 has it.
struct Datagrams(NodeId, Port);

fn fragments<const SIZE: usize>(port: Port) -> Link {
    let own = node_id(port.place);
    let ids = [0, 1, 2].map(|from| fragment_id(node_id(from), own));
    port.bus.controller(port.place).filter = Some(Box::new(move |id| ids.contains(&id)));
    let link = Fragments::<NoopRawMutex, _, SIZE, 272, 3>::new(own, Datagrams(own, port), leak(Default::default()));
    Link::new(link, |_| CanStatus::default())
}

impl Transport for Datagrams {
    type Error = ();

    async fn send(&self, peer: NodeId, fragment: &[u8]) -> Result<(), ()> {
        let frame = CanFrame::new(fragment_id(self.0, peer), fragment);
        poll_fn(|cx| self.1.poll_write(cx, &frame, self.1.format)).await;
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, ()> {
        let mut port = self.1;
        let frame = poll_fn(|cx| port.poll_receive(cx)).await;
        buffer[..frame.data().len()].copy_from_slice(frame.data());
        Ok(frame.data().len())
    }
}
