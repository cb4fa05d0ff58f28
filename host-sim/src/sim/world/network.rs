//! The links between nodes. Each link carries messages in one direction. It can lose, duplicate,
//! delay, reorder, damage or block them.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};

use quoring::status::{LogIndex, Term};
use quoring::store::DEFAULT_CRC32C;
use quoring::{ClusterId, NodeId, NodeSet, Role, Transport};
use quoring_core::wire::{Envelope, InstallSnapshot, Message};

use super::{CLUSTER, Micros, SimEvent, Source, World, decode_message, uncounted, unsealed};
use crate::sim::checker::check_sender;
use crate::sim::node::{ELECTION_TIMEOUT, id_of};
use crate::sim::prng::Prng;
use crate::{Checker, Fault, Happening, SentFrame};

/// The number of messages that can wait for a node. More are lost, as in the buffer of a socket.
const BACKLOG: usize = 64;
/// The longest time for which a message waits for a slow link. Later ones are lost, as in a
/// gateway.
const SLOW_QUEUE: Micros = 150_000;
/// In a disturbed bootstrap, this many messages per million take seconds, until this time.
const BOOTSTRAP_DELAYS: (u32, Micros) = (400_000, 1_500_000);
/// A network with sporadic losses drops this many messages per million, but none for an election
/// timeout after the last one. So a loss often hits the election that ends a silence.
const SPORADIC_LOSS: u32 = 250_000;
/// The offset of version and kind in a message, and their value in a digest (not a `Message`).
const KIND_OFFSET: usize = 4;
const STATE_DIGEST: u8 = 0x58;

/// The delays and faults of all links. Rates are per million messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct LinkProfile {
    /// The shortest delay of a message. The longest is `jitter` more, except for reordered ones.
    pub(crate) delay: Micros,
    pub(crate) jitter: Micros,
    pub(crate) loss: u32,
    pub(crate) duplication: u32,
    pub(crate) corruption: u32,
    /// Messages that take up to 20 times as long, and so lose their order.
    pub(crate) reorder: u32,
    /// Calls of `send` and `receive` that fail.
    pub(crate) io_errors: u32,
    /// Calls of `send` that have to wait for the link.
    pub(crate) congestion: u32,
    /// Messages that take seconds. Their receiver may restart in the meantime.
    pub(crate) long_delays: u32,
    /// Senders and receivers with bad links, and the share of their messages that is lost.
    pub(crate) lossy: (NodeSet, NodeSet, u32),
    /// The nodes that lose a single message now and then. That makes none of them faulty.
    pub(crate) sporadic: NodeSet,
}

/// A link that carries the messages to one node slowly, one after the other.
#[derive(Clone, Copy)]
pub(crate) struct SlowLink {
    pub(crate) node: usize,
    pub(crate) nanos_per_byte: u64,
    /// When it has carried the messages so far.
    pub(crate) free_at: Micros,
    pub(crate) until: Micros,
}

/// A message in flight.
pub(crate) struct Delivery {
    pub(crate) from: usize,
    pub(crate) to: usize,
    /// The number of the message on its link.
    pub(crate) number: u64,
    pub(crate) message: Vec<u8>,
}

pub(crate) struct Network {
    pub(crate) profile: LinkProfile,
    /// Longer messages are lost, while `loses_long_messages` is set.
    pub(crate) longest_message: usize,
    pub(crate) loses_long_messages: bool,
    /// Until when the bootstrap is disturbed by long delays.
    bootstrap_until: Micros,
    pub(crate) slow_link: Option<SlowLink>,
    /// Bit `to` of `blocked[from]` is set if that link loses all messages.
    blocked: Vec<u32>,
    /// Until when each node is off the link.
    unplugged_until: Vec<Micros>,
    /// Whether the current partition has stopped a message, and so is counted.
    is_partition_counted: bool,
    /// The times of the sporadic losses.
    sporadic_losses: Vec<Micros>,
    links: Vec<Link>,
    ports: Vec<Port>,
    prng: Prng,
    /// What has happened to messages, until it is counted.
    faults: Vec<Fault>,
}

#[derive(Clone, Copy, Default)]
struct Link {
    sent: u64,
    /// The time at which the newest message in order arrives.
    last_arrival: Micros,
    /// The highest number of an arrived message, plus one.
    next_number: u64,
}

/// The receiving end of a node.
#[derive(Default)]
struct Port {
    is_open: bool,
    messages: VecDeque<Vec<u8>>,
    waker: Option<Waker>,
    /// The newest chunk of a snapshot that was sent to the node, unless it was the last one: its
    /// sender, the end of the snapshot, and its offset.
    chunk: Option<(NodeId, LogIndex, u64)>,
}

impl Network {
    pub(crate) fn new(nodes: usize, seed: u64, profile: LinkProfile, longest_message: usize) -> Self {
        let (blocked, links) = (vec![0; nodes], vec![Link::default(); nodes * nodes]);
        let (ports, prng) = ((0..nodes).map(|_| Port::default()).collect(), Prng::new(seed, "network"));
        Self {
            profile,
            longest_message,
            loses_long_messages: true,
            bootstrap_until: 0,
            slow_link: None,
            blocked,
            unplugged_until: vec![0; nodes],
            is_partition_counted: false,
            sporadic_losses: Vec::new(),
            links,
            ports,
            prng,
            faults: Vec::new(),
        }
    }

    /// Lets the node receive, or stop receiving. Messages that wait for it are lost.
    pub(crate) fn set_open(&mut self, node: usize, is_open: bool) {
        self.ports[node] = Port { is_open, chunk: self.ports[node].chunk, ..Port::default() };
    }

    pub(crate) fn wake_on_arrival(&mut self, node: usize, waker: &Waker) {
        self.ports[node].waker = Some(waker.clone());
    }

    /// Decides whether a call of a link fails.
    pub(super) fn draw_error(&mut self) -> bool {
        self.prng.chance(self.profile.io_errors)
    }

    /// Lets many of the first messages arrive long after the bootstrap.
    pub(super) const fn delay_bootstrap(&mut self) {
        self.bootstrap_until = BOOTSTRAP_DELAYS.1;
    }

    /// Ends the faults of all links, except for a partition and the loss of long messages.
    pub(crate) fn repair(&mut self, profile: LinkProfile, now: Micros) {
        (self.profile, self.slow_link, self.bootstrap_until) = (profile, None, 0);
        self.unplugged_until.iter_mut().for_each(|until| *until = now.min(*until));
    }

    /// Whether the links of a node have lost or delayed messages since this time, partitions aside.
    /// Duplicates do no harm.
    pub(crate) fn is_faulty(&self, node: usize, since: Micros) -> bool {
        let LinkProfile { loss, corruption, reorder, io_errors, congestion, long_delays, lossy, .. } = self.profile;
        let are_all_faulty = loss | corruption | reorder | io_errors | congestion | long_delays != 0
            || self.bootstrap_until > since
            || self.loses_long_messages && self.longest_message < usize::MAX;
        let is_slow = self.slow_link.is_some_and(|link| link.node == node && link.until.max(link.free_at) > since);
        are_all_faulty || is_slow || self.unplugged_until[node] > since || lossy.0.union(lossy.1).contains(id_of(node))
    }

    /// Returns the number of sporadic losses since this time.
    pub(crate) fn sporadic_losses_since(&self, since: Micros) -> u64 {
        self.sporadic_losses.iter().rev().take_while(|&&at| at >= since).count() as u64
    }

    /// Whether the partition blocks a link from or to this node.
    pub(crate) fn is_partitioned(&self, node: usize) -> bool {
        self.blocked[node] != 0 || self.blocked.iter().any(|blocked| blocked >> node & 1 != 0)
    }

    /// Returns the nodes that the partition keeps this node from reaching.
    pub(crate) fn unreached(&self, from: usize) -> NodeSet {
        NodeSet::from_bits(self.blocked[from])
    }

    /// Decides how long a message waits until its link takes it.
    pub(super) fn draw_wait(&mut self) -> Micros {
        if self.prng.chance(self.profile.congestion) { self.prng.octaves(10, 5_000) } else { 0 }
    }

    /// Sends a message. Returns the copies that will arrive, up to two, with their times of
    /// arrival.
    fn send(&mut self, now: Micros, link: (usize, usize), message: &[u8]) -> Vec<(Micros, Delivery)> {
        let (mut copies, (senders, receivers, rate)) = (Vec::new(), self.profile.lossy);
        let is_lossy = senders.contains(id_of(link.0)) || receivers.contains(id_of(link.1));
        if self.blocked[link.0] & (1 << link.1) != 0 {
            self.faults.push(Fault::PartitionDrops);
            self.faults.extend((!std::mem::replace(&mut self.is_partition_counted, true)).then_some(Fault::Partitions));
        } else if now < self.unplugged_until[link.0].max(self.unplugged_until[link.1]) {
            self.faults.push(Fault::Dropped);
        } else if self.loses_long_messages && message.len() > self.longest_message {
            self.faults.push(Fault::TooLong);
        } else if self.prng.chance(if is_lossy { rate } else { self.profile.loss })
            || self.draw_sporadic_loss(now, link)
        {
            self.faults.push(Fault::Dropped);
        } else {
            copies.push(self.dispatch(now, link, message));
            if self.prng.chance(self.profile.duplication) {
                self.faults.push(Fault::Duplicated);
                copies.push(self.dispatch(now, link, message));
            }
        }
        copies
    }

    fn draw_sporadic_loss(&mut self, now: Micros, (from, to): (usize, usize)) -> bool {
        let is_affected = self.profile.sporadic.contains(id_of(from)) && self.profile.sporadic.contains(id_of(to));
        let is_due = self.sporadic_losses.last().is_none_or(|last| now >= last + ELECTION_TIMEOUT.0);
        let is_lost = is_affected && is_due && self.prng.chance(SPORADIC_LOSS);
        self.sporadic_losses.extend(is_lost.then_some(now));
        is_lost
    }

    fn dispatch(&mut self, now: Micros, ends: (usize, usize), message: &[u8]) -> (Micros, Delivery) {
        let ((from, to), prng, profile) = (ends, &mut self.prng, &self.profile);
        let link = &mut self.links[from * self.ports.len() + to];
        let usual = now + profile.delay + prng.below(profile.jitter + 1);
        let long_delays = if now < self.bootstrap_until { BOOTSTRAP_DELAYS.0 } else { profile.long_delays };
        let at = if prng.chance(long_delays) {
            self.faults.push(Fault::LongDelays);
            now + prng.octaves(100_000, 4_000_000)
        } else if prng.chance(profile.reorder) {
            usual + prng.below(20 * (profile.delay + profile.jitter))
        } else {
            link.last_arrival = link.last_arrival.max(usual);
            link.last_arrival
        };
        let mut message = message.to_vec();
        if prng.chance(profile.corruption) {
            self.faults.push(damage(&mut message, prng));
        }
        link.sent += 1;
        (at, Delivery { from, to, number: link.sent - 1, message })
    }

    /// Delivers a message. Returns whether it was overtaken, or `None` if the node does not get it.
    fn arrive(&mut self, Delivery { from, to, number, message }: Delivery) -> Option<bool> {
        let next = &mut self.links[from * self.ports.len() + to].next_number;
        let port = Some(&mut self.ports[to]).filter(|port| port.is_open && port.messages.len() < BACKLOG)?;
        port.messages.push_back(message);
        port.waker.take().into_iter().for_each(Waker::wake);
        Some(number < std::mem::replace(next, (number + 1).max(*next)))
    }

    /// Takes the next message for `node` that fits the buffer, or stores the waker.
    pub(super) fn receive(&mut self, node: usize, buffer: &mut [u8], waker: &Waker) -> Poll<usize> {
        let port = &mut self.ports[node];
        while let Some(message) = port.messages.pop_front() {
            if let Some(buffer) = buffer.get_mut(..message.len()) {
                buffer.copy_from_slice(&message);
                return Poll::Ready(message.len());
            }
        }
        port.waker = Some(waker.clone());
        Poll::Pending
    }
}

impl Port {
    /// Records a chunk of a snapshot. Returns whether it does not continue the one before: that one
    /// was lost, the leader has changed, or another snapshot is sent.
    fn is_interrupted(&mut self, (from, last, offset): (NodeId, LogIndex, u64), is_end: bool) -> bool {
        let before = std::mem::replace(&mut self.chunk, (!is_end).then_some((from, last, offset)));
        before.is_some_and(|before| (before.0, before.1) != (from, last) || offset <= before.2)
    }
}

/// Damages a message, or replaces it by noise or by a message of another cluster.
fn damage(message: &mut Vec<u8>, prng: &mut Prng) -> Fault {
    let len = message.len() as u64;
    match prng.below(9) {
        0 => message.truncate(prng.below(len) as usize),
        1 => {
            let start = prng.below(len) as usize;
            let end = (start + prng.between(1, 32) as usize).min(message.len());
            message[start..end].iter_mut().for_each(|byte| *byte ^= prng.next() as u8 | 1);
        }
        kind @ (2 | 3) => {
            let noise = |prng: &mut Prng| (0..prng.between(1, len)).map(|_| prng.next() as u8).collect();
            *message = if kind == 2 { noise(prng) } else { foreign_message(message, prng).unwrap_or_default() };
            return if message.is_empty() { Fault::Corrupted } else { Fault::Foreign };
        }
        _ => {
            // An odd number of flips cannot cancel each other out.
            for _ in 0..(prng.below(3) * 2 + 1) {
                let bit = prng.below(len * 8) as usize;
                message[bit / 8] ^= 1 << (bit % 8);
            }
        }
    }
    Fault::Corrupted
}

/// Returns a valid message with the same content, but of another cluster and in a later term.
fn foreign_message(message: &[u8], prng: &mut Prng) -> Option<Vec<u8>> {
    let original = decode_message(CLUSTER, message).ok()?;
    let (cluster, node) = (ClusterId(CLUSTER.0 ^ 1), original.from);
    let envelope = Envelope { cluster, bootstrap_id: 0, node, instance: 0, crc: DEFAULT_CRC32C };
    let term = Term(original.term.0 + prng.below(3) as u32);
    let mut foreign = message.to_vec();
    envelope.encode(original.to, term, &original.message, &mut foreign)?;
    Some(foreign)
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkError;

pub(crate) struct SimTransport {
    pub(crate) world: Rc<World>,
    pub(crate) node: usize,
}

impl Transport for SimTransport {
    type Error = LinkError;

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), LinkError> {
        let world = &self.world;
        let refused = world.network.borrow_mut().draw_error();
        let wait = world.network.borrow_mut().draw_wait();
        world.sleep_until(world.now() + wait).await;
        if refused {
            world.count_fault(Fault::LinkErrors);
            return Err(LinkError);
        }
        uncounted(|| world.transmit(self.node, usize::from(peer.get()), message));
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, LinkError> {
        let world = &self.world;
        let len = poll_fn(|cx| world.network.borrow_mut().receive(self.node, buffer, cx.waker())).await;
        world.note_delivery(self.node, &buffer[..len]);
        if world.network.borrow_mut().draw_error() {
            world.count_fault(Fault::LinkErrors);
            return Err(LinkError);
        }
        Ok(len)
    }
}

impl World {
    /// Shows a message to the checkers and to the attacker, and sends it.
    pub(super) fn transmit(&self, from: usize, to: usize, message: &[u8]) {
        let shown = if self.attacker.is_some() { unsealed(message) } else { Some(message) };
        let traced = shown.and_then(|shown| self.show_message(from, to, shown));
        let is_plugged_in = self.now() >= self.network.borrow().unplugged_until[from];
        self.attack(to, message, is_plugged_in);
        // Two boards with one id receive the same messages, as on a bus.
        let second = self.conflict.get().filter(|conflict| conflict.node == to).map(|_| self.nodes());
        for to in [Some(to), second].into_iter().flatten() {
            let Some(departure) = self.pass_slow_link(to, message.len()) else { continue };
            let copies = self.network.borrow_mut().send(departure, (from, to), message);
            let faults = std::mem::take(&mut self.network.borrow_mut().faults);
            for &fault in &faults {
                self.count_fault(fault);
                self.trace_line(Source::Network, fault.name(), &format_args!("{from} -> {to}"));
            }
            if faults.contains(&Fault::LongDelays) {
                copies.iter().for_each(|(at, _)| self.note_late_message(from, *at));
            }
            let fault = faults.last().map(|fault| fault.name());
            if let Some(message) = traced.clone().map(|message| SentFrame { to, fault, ..message }) {
                let arrivals = copies.iter().map(|(at, _)| Some(*at)).chain(copies.is_empty().then_some(None));
                arrivals.for_each(|arrival| self.record(|| Happening::Frame(SentFrame { arrival, ..message.clone() })));
            }
            copies.into_iter().for_each(|(at, delivery)| self.schedule(at, SimEvent::MessageArrival(delivery)));
        }
    }

    fn note_late_message(&self, from: usize, arrival: Micros) {
        if from < self.nodes() && self.checkers.borrow().logs[from].end() == 1 {
            self.first_election_until.update(|until| until.max(arrival));
        }
    }

    /// Returns when a message of this length has passed the slow link to a node, if there is one.
    /// Returns `None` if the message is lost in its queue.
    fn pass_slow_link(&self, to: usize, len: usize) -> Option<Micros> {
        let (network, now) = (&mut *self.network.borrow_mut(), self.now());
        let Some(link) = network.slow_link.as_mut().filter(|link| link.node == to && now < link.until) else {
            return Some(now);
        };
        self.count_fault(Fault::SlowFrames);
        (link.free_at <= now + SLOW_QUEUE).then(|| {
            link.free_at = link.free_at.max(now) + len as u64 * link.nanos_per_byte / 1_000;
            link.free_at
        })
    }

    /// Shows a message of the core to the checkers. Returns what the trace records of it.
    fn show_message(&self, from: usize, to: usize, bytes: &[u8]) -> Option<SentFrame> {
        if bytes.get(KIND_OFFSET) == Some(&STATE_DIGEST) {
            self.trace_line(from.into(), "send", &format_args!("to {to}, a digest of the state"));
            return None;
        }
        let id = self.node_id(from);
        let decoded = check_sender(id, bytes).map_err(|what| self.report(Checker::SentIsDurable, from, what)).ok()?;
        if self.witness == Some(from) {
            let stored = self.stored_votes(from);
            self.check(Checker::SentIsDurable, from, |checkers| checkers.witness.check_message(&decoded, stored));
        } else {
            self.observe(from, |checkers| checkers.on_send(from, &decoded));
        }
        if let Message::InstallSnapshot(InstallSnapshot { snapshot, offset, data, .. }) = decoded.message {
            let is_end = offset + data.len() as u64 == snapshot.length;
            if self.network.borrow_mut().ports[to].is_interrupted((decoded.from, snapshot.last.index, offset), is_end) {
                self.count_fault(Fault::SnapshotsInterrupted);
            }
        }
        if let Some(conflict) = self.conflict.get().filter(|conflict| conflict.node == id) {
            // On authenticated links a peer hears only one of the two boards, and the leader
            // decides.
            let leads = |slot: usize| self.slots[slot].status.get().is_some_and(|status| status.role == Role::Leader);
            let ends_silence = self.attacker.is_none() || leads(from) || leads(to);
            self.conflict.set(Some(conflict.on_send(self.now(), from, bytes, decoded.term, ends_silence)));
        }
        self.trace_message(from, &decoded)
    }

    /// Replaces the set of blocked links: bit `to` of `blocked[from]`.
    pub(crate) fn set_blocked(&self, blocked: Vec<u32>) {
        self.record(|| Happening::Partition(blocked.iter().copied().take(self.nodes()).collect()));
        let network = &mut *self.network.borrow_mut();
        (network.blocked, network.is_partition_counted) = (blocked, false);
    }

    /// Takes a node off the link until `end`.
    pub(crate) fn unplug(&self, node: usize, end: Micros) {
        self.network.borrow_mut().unplugged_until[node] = end;
    }

    pub(crate) fn arrive(&self, delivery: Delivery) {
        let (from, to) = (delivery.from, delivery.to);
        match self.network.borrow_mut().arrive(delivery) {
            Some(true) => self.count_fault(Fault::Reordered),
            Some(false) => {}
            None => {
                self.trace_line(Source::Network, "not received", &format_args!("{from} -> {to}"));
                self.record(|| Happening::NotReceived { from, to });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends 100 messages from node 0 to node 1, one in each microsecond. Returns those that
    /// arrive, in their order, and all faults.
    fn carry(change: impl FnOnce(&mut Network)) -> (Vec<Vec<u8>>, Vec<Fault>) {
        let profile = LinkProfile { delay: 100, jitter: 100, ..LinkProfile::default() };
        let mut network = Network::new(2, 1, profile, usize::MAX);
        network.set_open(1, true);
        change(&mut network);
        let mut copies: Vec<_> = (0..100).flat_map(|n| network.send(n, (0, 1), &[n as u8; 40])).collect();
        let mut faults = network.faults.clone();
        copies.sort_by_key(|(at, _)| *at);
        let arrived = copies.into_iter().filter_map(|(at, delivery)| {
            assert!(at >= 100);
            faults.extend(network.arrive(delivery)?.then_some(Fault::Reordered));
            network.ports[1].messages.pop_front()
        });
        (arrived.collect(), faults)
    }

    #[test]
    fn the_counted_faults_are_those_that_happen_to_messages() {
        let sent: Vec<_> = (0..100).map(|number| vec![number; 40]).collect();
        assert_eq!(carry(|network| network.blocked[1] = 1), (sent.clone(), vec![]), "the other direction");
        let (arrived, faults) = carry(|network| network.blocked[0] = 2);
        assert_eq!((arrived.len(), faults.len(), faults[1]), (0, 101, Fault::Partitions));
        let (arrived, faults) = carry(|network| network.profile.loss = 500_000);
        assert!(faults == vec![Fault::Dropped; 100 - arrived.len()] && (20..80).contains(&faults.len()));
        let (arrived, faults) = carry(|network| network.profile.duplication = 500_000);
        assert!(faults == vec![Fault::Duplicated; arrived.len() - 100] && (20..80).contains(&faults.len()));
        let (arrived, faults) = carry(|network| network.profile.reorder = 500_000);
        let overtaken = (0..100).filter(|&n| arrived[..n].iter().any(|earlier| *earlier > arrived[n])).count();
        assert!(faults == vec![Fault::Reordered; overtaken] && overtaken > 10);
        let (arrived, faults) = carry(|network| network.profile.corruption = 1_000_000);
        assert!(faults.len() == 100 && faults.contains(&Fault::Foreign) && arrived.iter().all(|a| !sent.contains(a)));
    }

    #[test]
    fn a_closed_or_full_port_and_a_short_buffer_lose_messages() {
        assert!(carry(|network| network.set_open(1, false)).0.is_empty());
        assert!(carry(|network| network.ports[1].messages.resize(BACKLOG, vec![])).0.is_empty());
        let mut network = Network::new(1, 1, LinkProfile::default(), usize::MAX);
        network.ports[0].messages.extend([vec![0; 5], vec![0; 4], vec![0; 3]]);
        assert_eq!(network.receive(0, &mut [0; 4], Waker::noop()), Poll::Ready(4));
        network.set_open(0, true);
        assert_eq!(network.receive(0, &mut [0; 4], Waker::noop()), Poll::Pending);
    }

    #[test]
    fn a_transfer_is_interrupted_if_a_chunk_does_not_continue_the_last_one() {
        let mut port = Port::default();
        let sends = |(from, last, offset)| port.is_interrupted((id_of(from), LogIndex(last), offset), offset == 48);
        let chunks = [(0, 10, 0), (0, 10, 32), (0, 10, 32), (1, 10, 48), (1, 20, 0), (1, 30, 0)];
        assert_eq!(chunks.map(sends), [false, false, true, true, false, true]);
    }
}
