//! Compares the steady state with the general rules, while one of its conditions does not hold.

use std::format;

use super::*;
use crate::log::Membership;
use crate::raft::replication::following::Following;
use crate::raft::tests::{Change, FRAME, NOW, append, follower, frame, id, leader, records, response};
use crate::wire::Message;
use crate::{EntryId, Instant, Members, NodeSet, Term};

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
            raft.state.hard.set_voter(false);
        },
        |raft| raft.state.hard.vote_for(id(0)),
        |raft| raft.state.snapshots.pending_install = Some(EntryId::ZERO),
        |raft| {
            raft.state.following = Following::default();
            raft.match_appended();
        },
        |raft| raft.state.following.matched = LogIndex::ZERO,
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
        compare(case, set_up, [&|raft| raft.handle_message(NOW, &frame), &|raft| raft.at(NOW).handle_any(&frame)]);
        assert!(case != 1 || set_up().at(NOW).handle_steady_append(&frame).is_some());
    }
}

/// Changes of a leader that concern node 2.
const LEADERS: [Change<Raft<'static>>; 9] = [
    |_| {},
    |raft| _ = raft.transfer(Instant(1), Some(id(2))).unwrap(),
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
        compare(case, set_up, [&|raft| raft.handle_message(NOW, &frame), &|raft| raft.at(NOW).handle_any(&frame)]);
        assert!(case != 0 || set_up().at(NOW).handle_steady_response(&frame).is_some());
    }
}

#[test]
fn a_leader_sends_and_shares_appends_by_the_general_rules() {
    let others: &[Change<Raft<'static>>] = &[
        |raft| raft.peers[1].next = LogIndex(3),
        #[cfg(feature = "membership")]
        |raft| raft.state.membership.append(LogIndex(3), Members::voters(NodeSet::first(2))),
        |raft| raft.at(NOW).become_follower(None),
        #[cfg(feature = "membership")]
        |raft| raft.state.change = crate::raft::members::member_change::MemberChange::new(NodeSet::first(2)),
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
        let general =
            |raft: &mut Raft<'static>| send(raft, |raft, _, frame| raft.at(NOW).poll_append(1, frame).is_some());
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

/// The next peer may be a learner, which gets only committed entries until then.
#[test]
fn no_append_is_shared_before_an_entry_of_the_term_is_committed() {
    let (raft, mut frame) = (leader(), [0; FRAME]);
    raft.state.leading.first_index = LogIndex(2);
    let Some(Transmit::FromRing(batch)) = raft.poll_transmit(NOW, id(1), &mut frame) else { panic!("no entries") };
    assert!(!raft.share_append(&batch, id(2), &mut frame));
}
