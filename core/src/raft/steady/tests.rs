//! Compares the steady state with the general rules, while one of its conditions does not hold.

use std::boxed::Box;
use std::vec::Vec;
use std::{format, vec};

use quoring_ring::{Checksum, DEFAULT_CRC32C, Flusher, Kind, Origin, Storage};

use super::*;
use crate::state::{Following, Membership};
use crate::wire::{Envelope, Message};
use crate::{ClusterId, Config, EntryId, HardState, Late, Members, NodeSet, Recovered, Term};

const NOW: Instant = Instant(1_000_000_000);
const FRAME: usize = 512;

/// A change of a node or of a message.
type Change<T> = fn(&mut T);

fn id(number: u8) -> NodeId {
    NodeId::new(number).unwrap()
}

/// Returns node 0 of three, in term 2 and with an empty log.
fn start() -> (&'static mut Raft<'static>, Flusher<'static>) {
    let storage = Box::leak(Box::new(Storage::<512, 64>::new()));
    let ring = storage.split(Origin::default(), Checksum::new(7, DEFAULT_CRC32C));
    let hard = HardState { term: Term(2), vote: Some(id(0)), is_voter: true, ..HardState::default() };
    let recovered = Recovered { hard, bootstrap_id: 1, ..Recovered::default() };
    let (config, peers) = (Config::new(id(0), ClusterId(7), NodeSet::first(3)), vec![Progress::EMPTY; 2].leak());
    let memory = Box::leak(Box::new(Late::Empty));
    (Raft::new(memory, config, FRAME, recovered, ring.writer, peers, Instant(0)).unwrap(), ring.flusher)
}

/// Returns a frame of this peer with these records.
fn frame(raft: &Raft<'_>, from: u8, message: &Message<'_>, records: &[u8]) -> Vec<u8> {
    let (envelope, mut frame) = (Envelope { node: id(from), instance: 9, ..raft.state.envelope }, [0; FRAME]);
    let len = envelope.encode(id(0), Term(2), message, &mut frame).unwrap();
    [&frame[..len], records].concat()
}

/// Returns the records of entries of these terms, after entry `last`.
fn records(last: u64, terms: &[u32]) -> Vec<u8> {
    let mut storage = Storage::<512, 64>::new();
    let mut ring = storage.split(Origin { last, ..Origin::default() }, Checksum::new(7, DEFAULT_CRC32C));
    for (index, term) in (last + 1..).zip(terms) {
        ring.writer.append(Kind::Command, *term, index, b"on").unwrap();
    }
    let mut bytes = vec![0; 32 * terms.len()];
    assert_eq!(ring.flusher.gather(&mut bytes).bytes, bytes.len());
    bytes
}

fn append(prev: u64, records: &[u8]) -> Append<'static> {
    let (prev, commit, bytes) = (LogIndex(prev), LogIndex(prev), records.len() as u16);
    let prev_fingerprint = Fingerprint { term: Term(if prev.0 > 0 { 2 } else { 0 }), checksum: 0 };
    Append { prev, prev_fingerprint, is_acknowledged: true, commit, pipeline: 5, respond: false, bytes, records: &[] }
}

/// Returns a follower of node 1 that has acknowledged one entry of this term.
fn follower(term: u32) -> &'static mut Raft<'static> {
    let ((raft, mut flusher), records) = (start(), records(0, &[term]));
    assert!(raft.handle_any(Instant(1), &frame(raft, 1, &Message::Append(append(0, &records)), &records)).is_ok());
    flusher.publish(raft.ring.accepted());
    raft.handle_flushed(Instant(1));
    assert!(raft.poll_transmit(Instant(1), id(1), &mut [0; FRAME]).is_some());
    raft
}

/// Returns a leader whose peers have acknowledged entry 1. It has two more entries.
fn leader() -> &'static mut Raft<'static> {
    let (raft, mut flusher) = start();
    raft.become_leader(Instant(1));
    for peer in [1, 2] {
        assert!(raft.poll_transmit(Instant(1), id(peer), &mut [0; FRAME]).is_some());
        let response = Message::AppendResponse(response(raft, peer, 1));
        assert!(raft.handle_any(Instant(1), &frame(raft, peer, &response, &[])).is_ok());
    }
    raft.propose_all(Instant(1), &[b"on", b"off"]).unwrap();
    flusher.publish(raft.ring.accepted());
    raft.handle_flushed(Instant(1));
    raft
}

fn response(raft: &Raft<'_>, from: u8, last: u64) -> AppendResponse {
    let pipeline = raft.peers[usize::from(from) - 1].pipeline;
    AppendResponse { pipeline, credit: 1000, matched: LogIndex(last), received: LogIndex(last) }
}

/// Checks that two nodes that are set up alike have the same results and states after two inputs.
#[track_caller]
fn compare<R: core::fmt::Debug>(
    case: impl core::fmt::Debug,
    set_up: impl Fn() -> &'static mut Raft<'static>,
    inputs: [&dyn Fn(&mut Raft<'static>) -> R; 2],
) {
    let [steady, general] = inputs.map(|input| {
        let raft = set_up();
        raft.take_changes();
        let (result, peers) = (input(raft), raft.take_changes().peers);
        format!("{:#?}", (result, peers, raft.status(), &raft.state, &raft.peers, raft.refusals))
    });
    let difference = steady.lines().zip(general.lines()).find(|(steady, general)| steady != general);
    assert_eq!(difference, None, "case {case:?}");
}

#[test]
fn a_follower_handles_appends_by_the_general_rules() {
    let nodes: [Change<Raft<'static>>; 10] = [
        |_| {},
        |raft| raft.state.leader = Some(id(2)),
        // One of two voters takes no entries at the beginning of a recovery.
        |raft| {
            raft.config.voters = NodeSet::first(2);
            raft.state.membership = Membership::after(LogIndex::ZERO, Members::voters(raft.config.voters));
            raft.set_voter(false);
        },
        |raft| raft.state.hard.vote_for(id(0)),
        |raft| raft.state.snapshots.pending_install = Some(EntryId::ZERO),
        |raft| {
            raft.state.following = Following::default();
            raft.match_appended();
        },
        |raft| raft.state.following.match_up_to(LogIndex::ZERO),
        |raft| (raft.state.store.fill, raft.state.snapshots.declined_at) = (Fill::AlmostFull, LogIndex(1)),
        |raft| raft.state.store.commands = 40,
        |raft| raft.peers[0].instances.last += 1,
    ];
    let appends: [Change<Append<'static>>; 7] = [
        |_| {},
        |append| append.pipeline += 1,
        |append| append.pipeline -= 1,
        |append| append.prev = LogIndex(2),
        |append| append.prev_fingerprint.term = Term(3),
        |append| append.respond = true,
        |append| append.commit = LogIndex(9),
    ];
    let terms: [&[u32]; 5] = [&[2, 2], &[], &[2, 3], &[2, 1], &[1]];
    for case in 0..2 * nodes.len() * appends.len() * terms.len() {
        let (term, node, change, terms) =
            (case % 2 + 1, nodes[case / 2 % 10], appends[case / 20 % 7], terms[case / 140]);
        let set_up = || {
            let raft = follower(term as u32);
            node(raft);
            raft
        };
        let records = records(1, terms);
        let mut append = append(1, &records);
        change(&mut append);
        let frame = frame(set_up(), 1, &Message::Append(append), &records);
        compare(case, set_up, [&|raft| raft.handle_message(NOW, &frame), &|raft| raft.handle_any(NOW, &frame)]);
        assert!(case != 1 || set_up().handle_steady_append(NOW, &frame).is_some());
    }
}

/// Changes of a leader that concern node 2.
const LEADERS: [Change<Raft<'static>>; 9] = [
    |_| {},
    |raft| raft.state.leading.begin_transfer(id(2), NOW),
    |raft| raft.state.leading.begin(NOW, LogIndex(2), raft.ring.flushed(), NOW),
    |raft| raft.state.start = EntryId { term: Term::ZERO, index: LogIndex(2) },
    |raft| raft.peers[1].instances.last += 1,
    |raft| raft.peers[1].mode = ReplicationMode::Probe,
    |raft| raft.peers[1].pending.set(Pending::HEARTBEAT),
    |raft| raft.peers[1].frame_reduction = u8::MAX,
    |raft| raft.peers[1].credit = 40,
];

#[test]
fn a_leader_handles_responses_by_the_general_rules() {
    let responses: [Change<AppendResponse>; 6] = [
        |_| {},
        |response| response.pipeline = response.pipeline.wrapping_sub(1),
        |response| response.matched = LogIndex(2),
        |response| response.matched = LogIndex(4),
        |response| response.received = LogIndex(2),
        |response| (response.matched, response.received) = (LogIndex(2), LogIndex(2)),
    ];
    for case in 0..2 * LEADERS.len() * responses.len() {
        let set_up = || {
            let raft = leader();
            assert!(raft.poll_transmit(NOW, id(2), &mut [0; FRAME]).is_some());
            // The response may be a repeated one.
            raft.peers[1].matched.0 += case as u64 % 2 * 2;
            LEADERS[case / 2 % 9](raft);
            raft
        };
        let mut response = response(set_up(), 2, 3);
        responses[case / 18](&mut response);
        let frame = frame(set_up(), 2, &Message::AppendResponse(response), &[]);
        compare(case, set_up, [&|raft| raft.handle_message(NOW, &frame), &|raft| raft.handle_any(NOW, &frame)]);
        assert!(case != 0 || set_up().handle_steady_response(NOW, &frame).is_some());
    }
}

#[test]
fn a_leader_sends_and_shares_appends_by_the_general_rules() {
    let others: &[Change<Raft<'static>>] = &[
        |raft| raft.peers[1].next = LogIndex(3),
        #[cfg(feature = "membership")]
        |raft| raft.state.membership.append(LogIndex(3), Members::voters(NodeSet::first(2))),
        |raft| raft.become_follower(NOW, None),
        #[cfg(feature = "membership")]
        |raft| raft.state.change.replicate_to(NodeSet::first(2)),
        #[cfg(feature = "witness")]
        |raft| raft.config.witness = Some(id(2)),
        #[cfg(feature = "digests")]
        |raft| raft.state.digests.unsent.insert(id(2)),
    ];
    for (case, change) in LEADERS.iter().chain(others).enumerate() {
        // Node 1 gets its frame before the change.
        let send = |raft: &mut Raft<'static>, poll: fn(&mut Raft<'static>, &RingBatch, &mut [u8]) -> bool| {
            let mut frame = [0; FRAME];
            let Some(Transmit::FromRing(batch)) = raft.poll_transmit(NOW, id(1), &mut frame) else { panic!() };
            change(raft);
            let is_sent = poll(raft, &batch, &mut frame) || raft.poll_transmit(NOW, id(2), &mut frame).is_some();
            is_sent.then_some(frame)
        };
        let polled = |raft: &mut Raft<'static>| send(raft, |_, _, _| false);
        let shared = |raft: &mut Raft<'static>| send(raft, |raft, batch, frame| raft.share_append(batch, id(2), frame));
        let general = |raft: &mut Raft<'static>| send(raft, |raft, _, frame| raft.poll_append(NOW, 1, frame).is_some());
        // Entries that were copied may be sent even if the store has purged them since.
        if case != 3 {
            compare(case, leader, [&shared, &polled]);
        }
        if case <= LEADERS.len() + usize::from(cfg!(feature = "membership")) {
            compare(case, leader, [&polled, &general]);
        }
    }
    let (raft, mut frame) = (leader(), [0; FRAME]);
    let Some(Transmit::FromRing(batch)) = raft.poll_steady_append(0, &mut frame) else { panic!("it is not steady") };
    assert!(raft.share_append(&batch, id(2), &mut frame));
}
