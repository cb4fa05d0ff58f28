//! Links between nodes that a test can cut, filter and observe, and the transports below them.

mod gateway;
mod polled;

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::pin::Pin;
use std::rc::Rc;

use quoring::clock::OnBoard;
use quoring::mutex::NoopRawMutex;
use quoring::transport::LinkReport;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::transport::sealed::{Cipher, Sealed};
use quoring::{ClusterId, Config, NodeId, NodeSet, Transport};
use quoring_core::wire::{Envelope, Message};
use quoring_ring::DEFAULT_CRC32C;

pub(crate) use self::gateway::contains;
pub use self::gateway::{Gateway, Plug};
pub use self::polled::Polled;
use crate::{VirtualClock, clock, leak, node_id, shared};

pub const CLUSTER: ClusterId = ClusterId(7);

/// The bytes that an authenticated transport appends to a message.
pub const SEAL: usize = 12;

/// The trailer of nodes that can have both unauthenticated and authenticated transports.
pub const MIXED: usize = 16;

/// A memory network with mailboxes for `DEPTH` messages of `FRAME` bytes.
pub type Mailboxes<const FRAME: usize = 256, const DEPTH: usize = 16> =
    MemoryTransport<'static, NoopRawMutex, FRAME, DEPTH>;

/// Creates a memory network for four nodes, as a function from a node to its transport.
pub fn mailboxes<const FRAME: usize, const DEPTH: usize>() -> impl Fn(usize) -> Mailboxes<FRAME, DEPTH> + Copy {
    let network = shared::<MemoryNetwork<_, 4, FRAME, DEPTH>>();
    move |node| network.endpoint(node_id(node)).expect("one of four nodes")
}

pub type SealedLink<T, K> = Sealed<NoopRawMutex, T, OnBoard<VirtualClock>, 2, K>;

/// Seals the link of one of three nodes. `random` is the random number of its board.
pub fn seal<T: Transport, K: Cipher>(link: T, node: usize, cipher: K, random: u64) -> SealedLink<T, K> {
    let config = Config::new(node_id(node), CLUSTER, NodeSet::first(3));
    Sealed::new(link, OnBoard::new(clock(), &[], random), &config, cipher, *b"a key for tests!").expect("a key")
}

/// A function that sees a message with its sender and receiver, and returns whether it arrives.
type Filter = Box<dyn FnMut(usize, usize, &Message<'_>) -> bool>;

/// Controls the links between the nodes of a cluster. All clones control the same network.
#[derive(Clone, Default)]
pub struct Links(Rc<LinkState>);

#[derive(Default)]
struct LinkState {
    /// The nodes that each one cannot reach.
    cuts: RefCell<[NodeSet; 32]>,
    filter: RefCell<Option<Filter>>,
    is_one_at_a_time: Cell<bool>,
}

impl Links {
    pub fn cut(&self, from: usize, to: usize) {
        let cuts = &mut self.0.cuts.borrow_mut()[from];
        *cuts = cuts.with(node_id(to));
    }

    pub fn cut_incoming(&self, node: usize) {
        (0..32).for_each(|other| self.cut(other, node));
    }

    pub fn isolate(&self, node: usize) {
        self.cut_incoming(node);
        (0..32).for_each(|other| self.cut(node, other));
    }

    /// Repairs all links and removes the filter.
    pub fn heal(&self) {
        self.0.cuts.take();
        self.0.filter.take();
    }

    /// Sets the filter, which returns whether a message arrives. It does not see cut links.
    pub fn filter(&self, filter: impl FnMut(usize, usize, &Message<'_>) -> bool + 'static) {
        self.0.filter.replace(Some(Box::new(filter)));
    }

    /// Sets a filter that loses all these messages.
    pub fn lose(&self, is_lost: fn(&Message<'_>) -> bool) {
        self.lose_next(usize::MAX, is_lost);
    }

    /// Sets a filter that loses the next `count` of these messages.
    pub fn lose_next(&self, mut count: usize, is_lost: fn(&Message<'_>) -> bool) {
        self.filter(move |_, _, message| {
            let is_lost = count > 0 && is_lost(message);
            count -= usize::from(is_lost);
            !is_lost
        });
    }

    /// Sets a filter that loses nothing, and returns the number of these messages from now on.
    pub fn count(&self, counts: impl Fn(&Message<'_>) -> bool + 'static) -> &'static Cell<usize> {
        let counter = shared::<Cell<usize>>();
        self.filter(move |_, _, message| {
            counter.update(|count| count + usize::from(counts(message)));
            true
        });
        counter
    }

    /// Lets nodes that are started from now on send one message at a time.
    pub fn disable_pipelining(&self) {
        self.0.is_one_at_a_time.set(true);
    }

    pub fn link<T, const TRAILER: usize>(&self, node: NodeId, transport: T) -> Link<T, TRAILER> {
        Link { node, transport, links: self.clone() }
    }

    fn arrives(&self, from: NodeId, to: NodeId, bytes: &[u8]) -> bool {
        let is_cut = self.0.cuts.borrow()[usize::from(from.get())].contains(to);
        let (false, Some(filter)) = (is_cut, &mut *self.0.filter.borrow_mut()) else { return !is_cut };
        // What the transport itself sends is no `Message`, nor is the digest of a state.
        let decoded = Envelope::for_receiver(CLUSTER, DEFAULT_CRC32C, bytes).and_then(|of| of.decode(bytes).ok());
        decoded.is_none_or(|decoded| filter(from.get().into(), to.get().into(), &decoded.message))
    }
}

/// A transport whose messages a test can lose. `TRAILER` is that of a [`Boxed`] transport.
pub struct Link<T, const TRAILER: usize = 0> {
    node: NodeId,
    transport: T,
    links: Links,
}

impl<T: Transport, const TRAILER: usize> Transport for Link<T, TRAILER> {
    type Error = T::Error;

    const TRAILER: usize = TRAILER;

    const AUTHENTICATES: bool = TRAILER == SEAL;

    fn seal(&self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        self.transport.seal(peer, buffer, len)
    }

    fn needs_incarnation(&self) -> bool {
        self.transport.needs_incarnation()
    }

    fn set_incarnation(&self, incarnation: u32) {
        self.transport.set_incarnation(incarnation);
    }

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), T::Error> {
        let arrives = self.links.arrives(self.node, peer, &message[..message.len() - TRAILER]);
        if arrives { self.transport.send(peer, message).await } else { Ok(()) }
    }

    fn take_unlisted_node(&self) -> Option<NodeId> {
        self.transport.take_unlisted_node()
    }

    fn report(&self) -> LinkReport {
        self.transport.report()
    }

    fn pipelines(&self) -> bool {
        !self.links.0.is_one_at_a_time.get() && self.transport.pipelines()
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, T::Error> {
        self.transport.receive(buffer).await
    }
}

type Outcome<'f, T> = Pin<Box<dyn Future<Output = Result<T, String>> + 'f>>;
type SendFn = dyn Fn(NodeId, &[u8]) -> Outcome<'_, ()>;
type ReceiveFn = dyn Fn(&mut [u8]) -> Outcome<'_, usize>;
type SealFn = dyn Fn(NodeId, &mut [u8], usize) -> Option<usize>;

/// Any transport, so that one compiled node serves all of them.
#[derive(Clone, Copy)]
pub struct Boxed {
    /// The bytes that its seal takes.
    pub trailer: usize,
    seal: &'static SealFn,
    needs_incarnation: &'static dyn Fn() -> bool,
    set_incarnation: &'static dyn Fn(u32),
    pipelines: &'static dyn Fn() -> bool,
    take_unlisted_node: &'static dyn Fn() -> Option<NodeId>,
    report: &'static dyn Fn() -> LinkReport,
    send: &'static SendFn,
    receive: &'static ReceiveFn,
    /// The usual network. It is used without the functions above, which allocate.
    usual: Option<Mailboxes>,
}

impl Boxed {
    pub fn new<T: Transport + 'static>(link: T) -> Self {
        assert_eq!(T::AUTHENTICATES, T::TRAILER == SEAL);
        let link = &*leak(link);
        let send: Box<SendFn> = Box::new(move |to, it| Box::pin(async move { link.send(to, it).await.map_err(text) }));
        let receive: Box<ReceiveFn> = Box::new(move |it| Box::pin(async move { link.receive(it).await.map_err(text) }));
        Self {
            trailer: T::TRAILER,
            seal: leak(move |peer, buffer: &mut [u8], len| link.seal(peer, buffer, len)),
            needs_incarnation: leak(move || link.needs_incarnation()),
            set_incarnation: leak(move |incarnation| link.set_incarnation(incarnation)),
            pipelines: leak(move || link.pipelines()),
            take_unlisted_node: leak(move || link.take_unlisted_node()),
            report: leak(move || link.report()),
            send: Box::leak(send),
            receive: Box::leak(receive),
            usual: None,
        }
    }

    pub(crate) fn usual(link: Mailboxes) -> Self {
        Self { usual: Some(link), ..Self::new(link) }
    }

    /// Returns a transport that sends with a function, which gets this one.
    pub fn sending(self, send: impl AsyncFn(Self, NodeId, &[u8]) -> Result<(), String> + 'static) -> Self {
        let send = &*leak(send);
        Self { send: Box::<SendFn>::leak(Box::new(move |peer, message| Box::pin(send(self, peer, message)))), ..self }
    }

    /// Returns a transport that receives with a function, which gets this one.
    pub fn receiving(self, receive: impl AsyncFn(Self, &mut [u8]) -> Result<usize, String> + 'static) -> Self {
        let receive = &*leak(receive);
        Self { receive: Box::<ReceiveFn>::leak(Box::new(move |buffer| Box::pin(receive(self, buffer)))), ..self }
    }
}

fn text(error: impl Debug) -> String {
    format!("{error:?}")
}

impl Transport for Boxed {
    type Error = String;

    fn seal(&self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        (self.seal)(peer, buffer, len)
    }

    fn needs_incarnation(&self) -> bool {
        (self.needs_incarnation)()
    }

    fn set_incarnation(&self, incarnation: u32) {
        (self.set_incarnation)(incarnation);
    }

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), String> {
        let Some(usual) = self.usual else { return (self.send)(peer, message).await };
        usual.send(peer, message).await.map_err(text)
    }

    fn take_unlisted_node(&self) -> Option<NodeId> {
        (self.take_unlisted_node)()
    }

    fn report(&self) -> LinkReport {
        (self.report)()
    }

    fn pipelines(&self) -> bool {
        (self.pipelines)()
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, String> {
        let Some(usual) = self.usual else { return (self.receive)(buffer).await };
        usual.receive(buffer).await.map_err(text)
    }
}
