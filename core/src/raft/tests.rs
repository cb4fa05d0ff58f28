//! Single nodes for the tests of all subjects, and the tests that belong to none.

use std::boxed::Box;
use std::vec;
use std::vec::Vec;

use quoring_ring::{Checksum, DEFAULT_CRC32C, Flusher, Kind, Origin, Storage};

use super::EVENTS;
use crate::wire::{Append, AppendResponse, Envelope, Message};
use crate::{
    ClusterId, Config, Event, Fingerprint, HardState, Instant, Late, LogIndex, NodeId, NodeSet, Progress, Raft,
    Recovered, Term, Transmit,
};

pub(super) const NOW: Instant = Instant(1_000_000_000);
pub(super) const MESSAGE: usize = 512;

/// A change of a node or of a message.
pub(super) type Change<T> = fn(&mut T);

impl Raft<'_> {
    /// Sets the time, as an input does before it applies the rules.
    pub(super) const fn at(&mut self, now: Instant) -> &mut Self {
        self.now = now;
        self
    }
}

pub(super) fn id(number: u8) -> NodeId {
    NodeId::new(number).unwrap()
}

/// Returns node 0 of three, in term 2 and with an empty log.
pub(super) fn start() -> (&'static mut Raft<'static>, Flusher<'static>) {
    start_with(0, stored(0))
}

/// Returns the state of a voter in term 2, with this many entries of term 1 in its store.
pub(super) fn stored(entries: u64) -> Recovered {
    let hard = HardState { term: Term(2), vote: Some(id(0)), is_voter: true, ..HardState::default() };
    let mut recovered = Recovered { hard, bootstrap_id: 1, last: LogIndex(entries), ..Recovered::default() };
    (1..=entries).for_each(|index| recovered.terms.append(LogIndex(index), Term(1)));
    recovered
}

/// Returns the configuration of node 0 among this many voters.
pub(super) fn config(voters: u32) -> Config {
    Config { without_commissioning: true, ..Config::new(id(0), ClusterId(7), NodeSet::first(voters)) }
}

pub(super) fn start_with(node: u8, recovered: Recovered) -> (&'static mut Raft<'static>, Flusher<'static>) {
    start_as(Config { id: id(node), ..config(3) }, recovered)
}

pub(super) fn start_as(config: Config, recovered: Recovered) -> (&'static mut Raft<'static>, Flusher<'static>) {
    let storage = Box::leak(Box::new(Storage::<512, 64>::new()));
    let ring = storage.split(recovered.origin(config.origin), Checksum::new(7, DEFAULT_CRC32C));
    let peers = vec![Progress::EMPTY; config.peers().len() as usize].leak();
    let memory = Box::leak(Box::new(Late::Empty));
    (Raft::start(memory, &config, MESSAGE, &recovered, ring.writer, peers, Instant(0)).unwrap(), ring.flusher)
}

pub(super) fn poll(raft: &mut Raft<'_>, to: u8) -> Option<Transmit> {
    raft.poll_transmit(NOW, id(to), &mut [0; MESSAGE])
}

/// Returns a message of this peer with these records.
pub(super) fn encoded(raft: &Raft<'_>, from: u8, message: &Message<'_>, records: &[u8]) -> Vec<u8> {
    let (envelope, mut buffer) = (Envelope { node: id(from), instance: 9, ..raft.state.envelope }, [0; MESSAGE]);
    let len = envelope.encode(id(0), Term(2), message, &mut buffer).unwrap();
    [&buffer[..len], records].concat()
}

/// Returns the records of entries of these terms, after entry `last`.
pub(super) fn records(last: u64, terms: &[u32]) -> Vec<u8> {
    let mut storage = Storage::<512, 64>::new();
    let mut ring = storage.split(Origin { last, ..Origin::default() }, Checksum::new(7, DEFAULT_CRC32C));
    for (index, term) in (last + 1..).zip(terms) {
        ring.writer.append(Kind::Command, *term, index, b"on").unwrap();
    }
    let mut bytes = vec![0; 32 * terms.len()];
    assert_eq!(ring.flusher.gather(&mut bytes).bytes, bytes.len());
    bytes
}

pub(super) fn append(prev: u64, records: &[u8]) -> Append<'static> {
    let (prev, commit, bytes) = (LogIndex(prev), LogIndex(prev), records.len() as u16);
    let prev_fingerprint = Fingerprint { term: Term(if prev.0 > 0 { 2 } else { 0 }), checksum: 0 };
    Append { prev, prev_fingerprint, is_acknowledged: true, commit, pipeline: 5, respond: false, bytes, records: &[] }
}

/// Returns a follower of node 1 that has acknowledged one entry of this term.
pub(super) fn follower(term: u32) -> &'static mut Raft<'static> {
    follower_with_flusher(term).0
}

pub(super) fn follower_with_flusher(term: u32) -> (&'static mut Raft<'static>, Flusher<'static>) {
    let ((raft, mut flusher), records) = (start(), records(0, &[term]));
    let bytes = encoded(raft, 1, &Message::Append(append(0, &records)), &records);
    assert!(raft.handle_message(Instant(1), &bytes).is_ok());
    flusher.publish(raft.ring.accepted());
    raft.handle_flushed(Instant(1));
    assert!(raft.poll_transmit(Instant(1), id(1), &mut [0; MESSAGE]).is_some());
    (raft, flusher)
}

/// Returns a leader whose peers have acknowledged entry 1. It has two more entries.
pub(super) fn leader() -> &'static mut Raft<'static> {
    let (raft, mut flusher) = start();
    raft.at(Instant(1)).become_leader();
    for peer in [1, 2] {
        assert!(raft.poll_transmit(Instant(1), id(peer), &mut [0; MESSAGE]).is_some());
        let response = Message::AppendResponse(response(raft, peer, 1));
        let bytes = encoded(raft, peer, &response, &[]);
        assert!(raft.handle_message(Instant(1), &bytes).is_ok());
    }
    raft.propose_all(Instant(1), &[b"on", b"off"]).unwrap();
    flusher.publish(raft.ring.accepted());
    raft.handle_flushed(Instant(1));
    raft
}

pub(super) fn response(raft: &Raft<'_>, from: u8, last: u64) -> AppendResponse {
    let pipeline = raft.peers[usize::from(from) - 1].pipeline;
    AppendResponse { pipeline, credit: 1000, matched: LogIndex(last), received: LogIndex(last) }
}

#[test]
fn a_session_opens_with_the_smallest_capacity_of_all_nodes() {
    let raft = leader();
    for (peer, sessions) in [(0, 3), (1, 5)] {
        raft.peers[peer].capabilities = Some(crate::Capabilities::ALL.with_sessions(sessions));
    }
    assert_eq!(raft.session_capacity(), 3);
}

#[test]
fn the_oldest_event_is_lost_first() {
    let (raft, event) = (start().0, |term| Event::BecameLeader { term: Term(term) });
    (0..=EVENTS as u32).for_each(|term| raft.report(event(term)));
    assert_eq!((raft.poll_event(), raft.refusals.lost_events), (Some(event(1)), 1));
}
