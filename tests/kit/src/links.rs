//! Links between nodes that a test can cut, filter and observe.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;

use quoring::{ClusterId, NodeId, Transport};
use quoring_core::wire::{Envelope, Message};
use quoring_ring::DEFAULT_CRC32C;

/// The cluster id of all tests.
pub const CLUSTER: ClusterId = ClusterId(7);

/// A function that sees the sender, receiver and message of a frame, and returns whether it
/// arrives.
type Filter = dyn FnMut(usize, usize, &Message<'_>) -> bool;

/// Controls the links between the nodes of a cluster. All clones control the same network.
#[derive(Clone)]
pub struct Links(Rc<LinkState>);

struct LinkState {
    /// Pairs of sender and receiver whose link is cut.
    cuts: RefCell<Vec<(usize, usize)>>,
    filter: RefCell<Box<Filter>>,
    pipelines: Cell<bool>,
}

impl Default for Links {
    fn default() -> Self {
        let filter: Box<Filter> = Box::new(|_, _, _| true);
        // The test allocates nothing later: there are 9 links between three nodes.
        let cuts = RefCell::new(Vec::with_capacity(9));
        Self(Rc::new(LinkState { cuts, filter: RefCell::new(filter), pipelines: Cell::new(true) }))
    }
}

impl Links {
    /// Cuts the link in this direction.
    pub fn cut(&self, from: usize, to: usize) {
        let mut cuts = self.0.cuts.borrow_mut();
        if !cuts.contains(&(from, to)) {
            cuts.push((from, to));
        }
    }

    /// Cuts all links to a node, in a cluster of three.
    pub fn cut_incoming(&self, node: usize) {
        (0..3).for_each(|other| self.cut(other, node));
    }

    /// Cuts all links to and from a node, in a cluster of three.
    pub fn isolate(&self, node: usize) {
        self.cut_incoming(node);
        (0..3).for_each(|other| self.cut(node, other));
    }

    /// Repairs all links and removes the filter.
    pub fn heal(&self) {
        self.0.cuts.borrow_mut().clear();
        self.filter(|_, _, _| true);
    }

    /// Sets a filter, which returns whether a frame arrives. It does not see frames on links that
    /// are cut.
    pub fn filter(&self, filter: impl FnMut(usize, usize, &Message<'_>) -> bool + 'static) {
        *self.0.filter.borrow_mut() = Box::new(filter);
    }

    /// Counts the messages for which `counts` returns true, instead of using a filter.
    #[must_use]
    pub fn count(&self, counts: impl Fn(&Message<'_>) -> bool + 'static) -> Rc<Cell<usize>> {
        let counter = Rc::<Cell<usize>>::default();
        let count = Rc::clone(&counter);
        self.filter(move |_, _, message| {
            count.set(count.get() + usize::from(counts(message)));
            true
        });
        counter
    }

    /// Lets nodes that are started from now on send one frame at a time.
    pub fn disable_pipelining(&self) {
        self.0.pipelines.set(false);
    }

    /// Connects the transport of a node to these links.
    #[must_use]
    pub fn link<T: Transport>(&self, node: NodeId, transport: T) -> Link<T> {
        Link { node, transport, links: self.clone() }
    }

    /// Returns whether a frame arrives. `trailer` is the size of what its transport has appended.
    fn arrives(&self, from: NodeId, to: NodeId, frame: &[u8], trailer: usize) -> bool {
        let frame = &frame[..frame.len() - trailer];
        let message = Envelope::for_receiver(CLUSTER, DEFAULT_CRC32C, frame).and_then(|of| of.decode(frame).ok());
        let [from, to] = [from, to].map(|node| usize::from(node.get()));
        let is_cut = self.0.cuts.borrow().contains(&(from, to));
        match message {
            Some(frame) => !is_cut && (self.0.filter.borrow_mut())(from, to, &frame.message),
            // A frame of the transport itself, or a digest of an application's state.
            None => !is_cut,
        }
    }
}

impl fmt::Debug for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Links").field("cuts", &self.0.cuts).finish_non_exhaustive()
    }
}

/// A transport whose frames a test can lose.
#[derive(Debug)]
pub struct Link<T> {
    node: NodeId,
    transport: T,
    links: Links,
}

impl<T> Link<T> {
    /// Returns the transport below.
    pub const fn link(&self) -> &T {
        &self.transport
    }
}

impl<T: Transport> Transport for Link<T> {
    type Error = T::Error;

    const TRAILER: usize = T::TRAILER;

    const AUTHENTICATES: bool = T::AUTHENTICATES;

    const BROADCASTS: bool = T::BROADCASTS;

    fn seal(&self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        self.transport.seal(peer, buffer, len)
    }

    fn needs_incarnation(&self) -> bool {
        self.transport.needs_incarnation()
    }

    fn set_incarnation(&self, incarnation: u32) {
        self.transport.set_incarnation(incarnation);
    }

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), T::Error> {
        if self.links.arrives(self.node, peer, frame, T::TRAILER) {
            self.transport.send(peer, frame).await
        } else {
            Ok(())
        }
    }

    fn pipelines(&self) -> bool {
        self.links.0.pipelines.get() && self.transport.pipelines()
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, T::Error> {
        self.transport.receive(buffer).await
    }
}
