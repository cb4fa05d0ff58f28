//! Two nodes with sealed links, and a tape of everything that they have sent.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use embassy_futures::poll_once;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::transport::sealed::{Cipher, SealCounts, SealError, Sealed, SipMac};
use quoring::{Clock, ClusterId, Config, Duration, Instant, NodeId, NodeSet, Planted, Transport};
use quoring_kit::Random;

pub(crate) const KEY: [u8; 16] = *b"sixteen of bytes";
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(100);

/// Size in bytes of a hello, and of the trailer of a frame.
pub(crate) const HELLO: usize = 32;
pub(crate) const TRAILER: usize = 12;

/// Something that a node has sent. Node 0 sends to node 1, and node 1 to node 0.
#[derive(Clone, Debug)]
pub(crate) struct Datagram {
    pub(crate) to: usize,
    pub(crate) bytes: Vec<u8>,
}

impl Datagram {
    pub(crate) fn flip(&mut self, bit: usize) {
        self.bytes[bit / 8] ^= 1 << (bit % 8);
    }

    pub(crate) fn flip_any(&mut self, random: &mut Random) {
        self.flip(random.below(self.bytes.len() * 8));
    }
}

#[derive(Default)]
struct Wire {
    tape: RefCell<Vec<Datagram>>,
    arrived: [RefCell<VecDeque<Vec<u8>>>; 2],
}

/// A node's end of the wire.
pub(crate) struct End {
    wire: Rc<Wire>,
    own: usize,
}

impl Transport for End {
    type Error = Infallible;

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), Infallible> {
        self.wire.tape.borrow_mut().push(Datagram { to: peer.get().into(), bytes: frame.to_vec() });
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Infallible> {
        let frame =
            poll_fn(|_| self.wire.arrived[self.own].borrow_mut().pop_front().map_or(Poll::Pending, Poll::Ready));
        let frame = frame.await;
        let len = frame.len().min(buffer.len());
        buffer[..len].copy_from_slice(&frame[..len]);
        Ok(len)
    }
}

/// A clock that the test moves.
#[derive(Clone)]
pub(crate) struct TestClock {
    now: Rc<Cell<Instant>>,
    seed: u64,
}

impl Clock for TestClock {
    fn now(&self) -> Instant {
        self.now.get()
    }

    fn seed(&self) -> u64 {
        self.seed
    }

    async fn sleep_until(&self, _: Instant) {
        pending().await
    }
}

pub(crate) type Node<K> = Sealed<NoopRawMutex, End, TestClock, 1, K>;

/// Two nodes with the same key.
pub(crate) struct Pair<K: Cipher + Copy = SipMac> {
    cipher: K,
    pub(crate) planted: Option<Planted>,
    /// What the clocks of the nodes return as their seed. 0 stands for no source of randomness.
    pub(crate) seed: u64,
    clock: Rc<Cell<Instant>>,
    wire: Rc<Wire>,
    nodes: [Node<K>; 2],
    incarnations: [u32; 2],
    next_frame: u32,
}

impl Pair {
    pub(crate) fn new() -> Self {
        Self::with(SipMac, 0, None)
    }
}

impl<K: Cipher + Copy> Pair<K> {
    pub(crate) fn with(cipher: K, seed: u64, planted: Option<Planted>) -> Self {
        let (clock, wire) = (Rc::<Cell<Instant>>::default(), Rc::<Wire>::default());
        clock.set(Instant(5_000_000));
        let create = |own| {
            let clock = TestClock { now: Rc::clone(&clock), seed };
            create(cipher, clock, Rc::clone(&wire), own, planted, KEY).expect("a random key")
        };
        let nodes = [create(0), create(1)];
        let mut pair = Self { cipher, planted, seed, clock, wire, nodes, incarnations: [0; 2], next_frame: 0 };
        (0..2).for_each(|node| pair.restart(node));
        pair
    }

    /// Restarts a node, with its next incarnation.
    pub(crate) fn restart(&mut self, node: usize) {
        self.begin_start(node);
        self.finish_start(node);
    }

    /// Restarts a node whose incarnation is not durable yet.
    pub(crate) fn begin_start(&mut self, node: usize) {
        self.wire.arrived[node].take();
        let clock = TestClock { now: Rc::clone(&self.clock), seed: self.seed };
        let wire = Rc::clone(&self.wire);
        self.nodes[node] = create(self.cipher, clock, wire, node, self.planted, KEY).expect("a random key");
    }

    /// Makes the next incarnation of a node durable.
    pub(crate) fn finish_start(&mut self, node: usize) {
        self.incarnations[node] += 1;
        self.nodes[node].set_incarnation(self.incarnations[node]);
    }

    /// Restarts a node with a new medium, which has forgotten all incarnations.
    pub(crate) fn replace(&mut self, node: usize) {
        self.incarnations[node] = 0;
        self.restart(node);
    }

    pub(crate) fn pass(&self, time: Duration) {
        self.clock.set(self.clock.get() + time);
    }

    pub(crate) const fn node(&self, node: usize) -> &Node<K> {
        &self.nodes[node]
    }

    pub(crate) fn counts(&self, node: usize) -> SealCounts {
        self.nodes[node].counts()
    }

    /// Sends the next frame, or the hello that takes its place. Returns the number of the frame.
    pub(crate) fn send(&mut self, node: usize) -> Option<u32> {
        let number = self.next_frame;
        let mut buffer = [0; 64];
        let len = 24 + number as usize % 9;
        buffer[6..8].copy_from_slice(&[node as u8, 1 - node as u8]);
        buffer[8..12].copy_from_slice(&number.to_le_bytes());
        let len = self.nodes[node].seal(id(1 - node), &mut buffer, len)?;
        self.wire.tape.borrow_mut().push(Datagram { to: 1 - node, bytes: buffer[..len].to_vec() });
        self.next_frame += 1;
        (len != HELLO).then_some(number)
    }

    /// Returns how many datagrams were sent so far.
    pub(crate) fn sent(&self) -> usize {
        self.wire.tape.borrow().len()
    }

    /// Returns a datagram that was sent.
    pub(crate) fn datagram(&self, at: usize) -> Datagram {
        self.wire.tape.borrow()[at].clone()
    }

    /// Delivers bytes, and returns the number of the frame that the node receives.
    pub(crate) fn deliver(&self, datagram: Datagram) -> Option<u32> {
        self.receive(datagram).map(|frame| u32::from_le_bytes(frame[8..12].try_into().expect("4 bytes")))
    }

    /// Delivers bytes, and returns the frame that the node receives.
    pub(crate) fn receive(&self, Datagram { to, bytes }: Datagram) -> Option<Vec<u8>> {
        self.wire.arrived[to].borrow_mut().push_back(bytes);
        let mut buffer = [0; 96];
        let received = {
            let mut receiving = pin!(self.nodes[to].receive(&mut buffer));
            // Once for the datagram, and once for the hello that answers it.
            (0..3).find_map(|_| match poll_once(receiving.as_mut()) {
                Poll::Ready(Ok(len)) => Some(len),
                Poll::Pending => None,
            })
        };
        received.map(|len| buffer[..len].to_vec())
    }

    /// Delivers everything that is sent from now on, in order, up to 50 datagrams. Returns the
    /// numbers of the frames that arrive.
    pub(crate) fn settle(&self, from: usize) -> Vec<u32> {
        let mut at = from;
        std::iter::from_fn(|| {
            (at < self.sent().min(from + 50)).then(|| {
                at += 1;
                self.deliver(self.datagram(at - 1))
            })
        })
        .flatten()
        .collect()
    }

    /// Lets both nodes send until a frame arrives in each direction. Returns how many heartbeat
    /// intervals that took, or `None` after 20.
    pub(crate) fn connect(&mut self) -> Option<usize> {
        (0..20).find(|_| {
            let from = self.sent();
            let _ = self.send(0);
            self.settle(from);
            let (first, from) = (self.next_frame, self.sent());
            let is_sent = (0..2).all(|node| self.send(node).is_some());
            let arrived = self.settle(from);
            self.pass(HEARTBEAT);
            is_sent && arrived == [first, first + 1]
        })
    }
}

/// Creates a node that is connected to nothing.
pub(crate) fn node_with<K: Cipher>(cipher: K, seed: u64, key: [u8; 16]) -> Result<Node<K>, SealError> {
    create(cipher, TestClock { now: Rc::default(), seed }, Rc::default(), 0, None, key)
}

pub(crate) fn id(node: usize) -> NodeId {
    u8::try_from(node).ok().and_then(NodeId::new).expect("a small number")
}

fn create<K: Cipher>(
    cipher: K,
    clock: TestClock,
    wire: Rc<Wire>,
    own: usize,
    planted: Option<Planted>,
    key: [u8; 16],
) -> Result<Node<K>, SealError> {
    let mut config = Config::new(id(own), ClusterId(7), NodeSet::first(2));
    (config.heartbeat_interval, config.planted) = (HEARTBEAT, planted);
    Sealed::new(End { wire, own }, clock, &config, cipher, key)
}
