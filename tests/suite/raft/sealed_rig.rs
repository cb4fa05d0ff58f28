//! Two nodes with authenticated links, a tape of everything that they have sent, and random
//! schedules in which an attacker replays any of it at any time. The nodes restart, and keep only
//! their incarnation.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use embassy_futures::poll_once;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::transport::sealed::{Cipher, SealError, Sealed, SipMac};
use quoring::{Clock, Config, Instant, NodeId, Planted, Transport};
use quoring_kit::Random;
use quoring_tests::{Id, Settings, catch, node};

pub(crate) const KEY: [u8; 16] = *b"sixteen of bytes";

/// The heartbeat interval in microseconds.
pub(crate) const HEARTBEAT: u64 = 100_000;

/// The size of a hello in bytes.
pub(crate) const HELLO: usize = 32;

/// A receiver, and something that the other node has sent.
pub(crate) type Datagram = (usize, Vec<u8>);

pub(crate) fn flipped((to, mut bytes): Datagram, bit: usize) -> Datagram {
    bytes[bit / 8] ^= 1 << (bit % 8);
    (to, bytes)
}

/// The link and the clock of both nodes.
#[derive(Clone, Default)]
pub(crate) struct Wire {
    tape: Rc<RefCell<Vec<Datagram>>>,
    arrived: Rc<Cell<Option<Vec<u8>>>>,
    now: Rc<Cell<u64>>,
    /// The random number of the next start. 0 stands for no source of randomness.
    pub(crate) seed: u64,
    planted: Option<Planted>,
}

impl Transport for Wire {
    type Error = Infallible;

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Infallible> {
        self.tape.borrow_mut().push((peer.get().into(), message.to_vec()));
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Infallible> {
        let message = poll_fn(|_| self.arrived.take().map_or(Poll::Pending, Poll::Ready)).await;
        Ok(buffer.iter_mut().zip(message).map(|(to, byte)| *to = byte).count())
    }
}

impl Clock for Wire {
    fn now(&self) -> Instant {
        Instant(5_000_000 + self.now.get())
    }

    fn seed(&self) -> u64 {
        self.seed
    }

    async fn sleep_until(&self, _: Instant) {
        pending().await
    }
}

type Node<K> = Sealed<NoopRawMutex, Wire, Wire, 1, K>;

impl Wire {
    pub(crate) fn start<K: Cipher>(&self, id: usize, cipher: K, key: [u8; 16]) -> Result<Node<K>, SealError> {
        let config = Config { planted: self.planted, ..Settings::of(2, 0).config(id as Id) };
        Sealed::new(self.clone(), self.clone(), &config, cipher, key)
    }
}

/// Two nodes with the same key.
pub(crate) struct Pair<K: Cipher = SipMac> {
    pub(crate) wire: Wire,
    pub(crate) nodes: [Node<K>; 2],
    pub(crate) incarnations: [u32; 2],
    cipher: K,
    next_message: u32,
}

impl Pair {
    pub(crate) fn new() -> Self {
        Self::with(SipMac, 0, None)
    }

    pub(crate) fn connected() -> Self {
        let mut pair = Self::new();
        assert_eq!(pair.connect(), Some(0));
        pair
    }
}

impl<K: Cipher + Copy> Pair<K> {
    pub(crate) fn with(cipher: K, seed: u64, planted: Option<Planted>) -> Self {
        let wire = Wire { seed, planted, ..Wire::default() };
        let nodes = [0, 1].map(|id| wire.start(id, cipher, KEY).expect("a secret key"));
        nodes.iter().for_each(|node| node.set_incarnation(1));
        Self { wire, nodes, incarnations: [1; 2], cipher, next_message: 0 }
    }

    /// Restarts a node, with its next incarnation.
    pub(crate) fn restart(&mut self, id: usize) {
        self.nodes[id] = self.wire.start(id, self.cipher, KEY).expect("a secret key");
        self.incarnations[id] += 1;
        self.nodes[id].set_incarnation(self.incarnations[id]);
    }

    pub(crate) fn pass(&self, micros: u64) {
        self.wire.now.set(self.wire.now.get() + micros);
    }

    pub(crate) fn sessions(&self) -> [u32; 2] {
        self.nodes.each_ref().map(|node| node.counts().sessions)
    }

    /// Sends the next message, or the hello that takes its place. Returns the number of the
    /// message.
    pub(crate) fn send(&mut self, from: usize) -> Option<u32> {
        let (number, mut buffer) = (self.next_message, [0; 64]);
        buffer[6..8].copy_from_slice(&[from as u8, 1 - from as u8]);
        buffer[8..12].copy_from_slice(&number.to_le_bytes());
        let len = self.nodes[from].seal(node(1 - from as Id), &mut buffer, 24 + number as usize % 9)?;
        self.wire.tape.borrow_mut().push((1 - from, buffer[..len].to_vec()));
        self.next_message += 1;
        (len != HELLO).then_some(number)
    }

    /// Sends a message in a session, and returns it with its number.
    pub(crate) fn message(&mut self, from: usize) -> (u32, Datagram) {
        (self.send(from).expect("there is a session"), self.datagram(self.sent() - 1))
    }

    #[track_caller]
    pub(crate) fn assert_arrives(&self, (number, datagram): (u32, Datagram)) {
        assert_eq!(self.deliver(datagram), Some(number));
    }

    /// Checks that a message of each node arrives.
    pub(crate) fn assert_connected(&mut self) {
        [self.message(0), self.message(1)].into_iter().for_each(|message| self.assert_arrives(message));
    }

    /// Delivers these datagrams, and checks that no message arrives. Returns the number of
    /// responses.
    #[track_caller]
    pub(crate) fn refuses(&self, datagrams: impl IntoIterator<Item = Datagram>) -> usize {
        let before = self.sent();
        assert_eq!(datagrams.into_iter().find(|datagram| self.receive(datagram.clone()).is_some()), None);
        self.sent() - before
    }

    pub(crate) fn tape(&self) -> Vec<Datagram> {
        self.wire.tape.borrow().clone()
    }

    /// Returns how many datagrams were sent so far.
    pub(crate) fn sent(&self) -> usize {
        self.wire.tape.borrow().len()
    }

    pub(crate) fn datagram(&self, at: usize) -> Datagram {
        self.wire.tape.borrow()[at].clone()
    }

    /// Delivers bytes, and returns the message that the node receives.
    pub(crate) fn receive(&self, (to, bytes): Datagram) -> Option<Vec<u8>> {
        self.wire.arrived.set(Some(bytes));
        let mut buffer = [0; 96];
        let received = {
            let mut receiving = pin!(self.nodes[to].receive(&mut buffer));
            // Once for the datagram, and once for the hello that answers it.
            (0..3).map(|_| poll_once(receiving.as_mut())).find(Poll::is_ready)
        };
        if let Some(Poll::Ready(Ok(len))) = received { Some(buffer[..len].to_vec()) } else { None }
    }

    /// Delivers bytes, and returns the number of that message.
    pub(crate) fn deliver(&self, datagram: Datagram) -> Option<u32> {
        self.receive(datagram).map(|message| u32::from_le_bytes(message[8..12].try_into().expect("4 bytes")))
    }

    /// Delivers the datagrams from this one on, up to 50. Returns the numbers of the messages.
    pub(crate) fn settle(&self, from: usize) -> Vec<u32> {
        (from..from + 50).take_while(|&at| at < self.sent()).filter_map(|at| self.deliver(self.datagram(at))).collect()
    }

    /// Lets a node send, and delivers that and all responses. Returns whether a message has
    /// arrived.
    pub(crate) fn exchange(&mut self, from: usize) -> bool {
        let (first, number) = (self.sent(), self.send(from));
        self.settle(first) == number.as_slice() && number.is_some()
    }

    /// Lets both nodes send until a message arrives in each direction. Returns how many heartbeat
    /// intervals that took, or `None` after 20.
    pub(crate) fn connect(&mut self) -> Option<usize> {
        (0..20).find(|_| {
            self.exchange(0);
            let (first, from) = (self.next_message, self.sent());
            let is_sent = (0..2).all(|id| self.send(id).is_some());
            let arrived = self.settle(from);
            self.pass(HEARTBEAT);
            is_sent && arrived == [first, first + 1]
        })
    }

    /// Returns a datagram, with a flipped bit once in `chances`.
    fn damaged(&self, at: usize, chances: usize, random: &mut Random) -> Datagram {
        let (datagram, bits) = (self.datagram(at), self.datagram(at).1.len() * 8);
        if random.below(chances) == 0 { flipped(datagram, random.below(bits)) } else { datagram }
    }
}

fn random(seed: u64) -> Random {
    Random::new(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1)
}

/// Walks one random schedule. Returns how many messages were received.
fn walk(seed: u64, planted: Option<Planted>) -> usize {
    let (mut random, mut pair) = (random(seed), Pair::with(SipMac, 0, planted));
    let (restarts, newest) = (random.below(4), random.below(4) + 1);
    // The receiver of each message that may still arrive.
    let (mut expected, mut received) = (BTreeMap::new(), 0);
    let mut check = |expected: &mut BTreeMap<u32, usize>, message: Option<u32>| {
        assert!(
            message.is_none_or(|message| expected.remove(&message).is_some()),
            "a message is forged, repeated or too old"
        );
        received += usize::from(message.is_some());
    };
    for _ in 0..300 {
        let (id, all) = (random.below(2), pair.sent());
        match random.below(12) {
            0..=4 if all > 0 => {
                let at = if random.below(5) < newest { all - 1 - random.below(all.min(6)) } else { random.below(all) };
                check(&mut expected, pair.deliver(pair.damaged(at, 20, &mut random)));
            }
            5..=9 => expected.extend(pair.send(id).map(|message| (message, 1 - id))),
            10 => pair.pass(random.below(2 * HEARTBEAT as usize) as u64),
            _ if random.below(12) < restarts => {
                pair.restart(id);
                expected.retain(|_, to| *to != id);
            }
            _ => {}
        }
    }
    // The attacker pauses, and the nodes find each other. They stay connected when he goes on.
    let recorded = pair.sent();
    pair.connect().expect("the nodes stay apart");
    let sessions = pair.sessions()[0];
    for _ in 0..20 {
        pair.assert_connected();
        let from = pair.sent();
        check(&mut expected, pair.deliver(pair.datagram(random.below(recorded))));
        pair.settle(from);
        pair.pass(HEARTBEAT);
    }
    assert_eq!(pair.sessions()[0], sessions, "the attacker has ended a session");
    received
}

#[test]
fn an_attacker_who_replays_everything_achieves_nothing() {
    let received: usize =
        (1..=3000).map(|seed| catch(|| walk(seed, None)).unwrap_or_else(|_| panic!("seed {seed}"))).sum();
    assert!(received > 10_000, "only {received} messages were received");
}

#[test]
fn each_rule_of_sealed_links_is_needed() {
    for fault in Planted::OF_SEALS {
        assert!((1..=300).any(|seed| catch(|| walk(seed, Some(fault))).is_err()), "{fault:?} is not found");
    }
}

/// Two nodes had nothing to tell each other for ten heartbeat intervals. Now each repeats a message
/// in every interval, as in an election, while the attacker replays and damages what he has
/// recorded. Messages arrive late and in any order, but none is lost. Within four intervals, each
/// node receives a message.
#[test]
fn an_attacker_cannot_keep_nodes_apart() {
    for seed in 1..=20_000 {
        let (mut random, mut pair) = (random(seed), Pair::connected());
        if random.below(3) == 0 {
            pair.restart(random.below(2));
            assert!(pair.connect().is_some());
        }
        let (mut on_the_way, mut next, mut hears) = (Vec::new(), pair.sent(), [false; 2]);
        let are_heard = (0..140).any(|step| {
            // The nodes repeat their messages at different times of an interval.
            if step >= 100 && (step % 10 == 0 || step % 10 == 4) {
                pair.send(usize::from(step % 10 == 4));
            }
            on_the_way.extend(std::mem::replace(&mut next, pair.sent())..next);
            for _ in 0..random.below(5).min(on_the_way.len()) {
                let datagram @ (to, _) = &pair.datagram(on_the_way.swap_remove(random.below(on_the_way.len())));
                hears[*to] |= pair.deliver(datagram.clone()).is_some() && step >= 100;
            }
            if random.below(2) == 0 {
                pair.deliver(pair.damaged(random.below(pair.sent()), 2, &mut random));
            }
            pair.pass(HEARTBEAT / 10);
            hears == [true; 2]
        });
        assert!(are_heard, "seed {seed}");
    }
}
