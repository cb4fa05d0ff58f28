//! The edges of rules that a whole cluster rarely reaches, on single nodes.

use std::boxed::Box;
use std::vec;
use std::vec::Vec;

use quoring_ring::{DEFAULT_CRC32C, Flusher, Kind, Origin, Storage};

use super::*;
use crate::raft::election::hard::WriteState;
use crate::wire::{APPEND_HEADER, Append, AppendRefusal, AppendResponse, Mark, Message, Recover, SnapshotResponse};
use crate::{ClusterId, Duration, HardState, RingBatch, StoreBatch, Transmit};

pub(super) const NOW: Instant = Instant(1_000_000_000);
pub(super) const FRAME: usize = 512;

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
fn start() -> (&'static mut Raft<'static>, Flusher<'static>) {
    let hard = HardState { term: Term(2), vote: Some(id(0)), is_voter: true, ..HardState::default() };
    start_with(0, Recovered { hard, bootstrap_id: 1, ..Recovered::default() })
}

fn start_with(node: u8, recovered: Recovered) -> (&'static mut Raft<'static>, Flusher<'static>) {
    let storage = Box::leak(Box::new(Storage::<512, 64>::new()));
    let ring = storage.split(Origin::default(), Checksum::new(7, DEFAULT_CRC32C));
    let (config, peers) = (Config::new(id(node), ClusterId(7), NodeSet::first(3)), vec![Progress::EMPTY; 2].leak());
    let memory = Box::leak(Box::new(Late::Empty));
    (Raft::new(memory, config, FRAME, recovered, ring.writer, peers, Instant(0)).unwrap(), ring.flusher)
}

fn poll(raft: &mut Raft<'_>, to: u8) -> Option<Transmit> {
    raft.poll_transmit(NOW, id(to), &mut [0; FRAME])
}

/// Returns a frame of this peer with these records.
pub(super) fn frame(raft: &Raft<'_>, from: u8, message: &Message<'_>, records: &[u8]) -> Vec<u8> {
    let (envelope, mut frame) = (Envelope { node: id(from), instance: 9, ..raft.state.envelope }, [0; FRAME]);
    let len = envelope.encode(id(0), Term(2), message, &mut frame).unwrap();
    [&frame[..len], records].concat()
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
    let ((raft, mut flusher), records) = (start(), records(0, &[term]));
    let frame = frame(raft, 1, &Message::Append(append(0, &records)), &records);
    assert!(raft.at(Instant(1)).handle_any(&frame).is_ok());
    flusher.publish(raft.ring.accepted());
    raft.handle_flushed(Instant(1));
    assert!(raft.poll_transmit(Instant(1), id(1), &mut [0; FRAME]).is_some());
    raft
}

/// Returns a leader whose peers have acknowledged entry 1. It has two more entries.
pub(super) fn leader() -> &'static mut Raft<'static> {
    let (raft, mut flusher) = start();
    raft.at(Instant(1)).become_leader();
    for peer in [1, 2] {
        assert!(raft.poll_transmit(Instant(1), id(peer), &mut [0; FRAME]).is_some());
        let response = Message::AppendResponse(response(raft, peer, 1));
        let frame = frame(raft, peer, &response, &[]);
        assert!(raft.at(Instant(1)).handle_any(&frame).is_ok());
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

/// Returns node 1 of three with a blank medium.
fn blank() -> &'static mut Raft<'static> {
    start_with(1, Recovered::default()).0
}

/// Returns the state of another node of three: a voter with this many entries.
fn voter(bootstrap_id: u32, entries: u64) -> Recover {
    let (members, last) = (Members::voters(NodeSet::first(3)), EntryId { term: Term(1), index: LogIndex(entries) });
    Recover { nonce: 3, bootstrap_id, members, last, is_recovering: false, may_be_joint: false }
}

#[test]
fn a_blank_node_joins_one_cluster() {
    let stranger = |entries| Recover { members: Members::voters(NodeSet::first(4)), ..voter(5, entries) };
    // What node 1 hears, whether the last sender belongs to its cluster, and its bootstrap id then.
    let cases: [(&[_], bool, u32); 12] = [
        (&[(2, stranger(0))], false, 0),
        (&[(2, stranger(1))], false, 0),
        (&[(2, Recover { is_recovering: true, ..voter(5, 0) })], true, 0),
        (&[(2, voter(5, 0))], true, 5),
        (&[(2, voter(5, 0)), (0, voter(0, 0))], true, 5),
        (&[(2, voter(5, 0)), (0, voter(7, 0))], true, 7),
        (&[(0, voter(5, 0)), (2, voter(7, 0))], true, 5),
        (&[(0, voter(5, 0)), (2, voter(7, 1))], true, 7),
        (&[(2, voter(5, 1)), (0, voter(7, 1))], false, 5),
        // An even id is that of a cluster that an operator has continued.
        (&[(2, voter(5, 1)), (0, voter(8, 1))], true, 8),
        (&[(2, voter(8, 1)), (0, voter(5, 1))], false, 8),
        (&[(2, voter(8, 1)), (0, voter(6, 1))], false, 8),
    ];
    for (case, (heard, is_same, bootstrap_id)) in cases.into_iter().enumerate() {
        let raft = blank();
        let results = heard.iter().map(|(from, state)| {
            raft.at(NOW).note_log(id(*from), state);
            raft.at(NOW).check_cluster(id(*from), state)
        });
        assert_eq!(results.collect::<Vec<_>>().pop(), Some(is_same), "case {case}");
        assert_eq!(
            (raft.state.envelope.bootstrap_id, raft.refusals.voters),
            (bootstrap_id, (!is_same).into()),
            "{case}"
        );
    }
    let raft = follower(2);
    raft.config.id = id(2);
    assert!(!raft.at(NOW).check_cluster(id(1), &voter(8, 1)) && raft.at(NOW).check_cluster(id(1), &voter(8, 0)));
    assert_eq!(raft.state.envelope.bootstrap_id, 1, "a node with a log stays");
}

#[test]
fn responses_of_another_cluster_do_not_count() {
    let raft = blank();
    for (from, bootstrap_id) in [(2, 5), (0, 7)] {
        let response = Recover { nonce: raft.state.recovering.nonce, ..voter(bootstrap_id, 0) };
        raft.at(NOW).handle_recover_response(id(from), &response, Mark::default());
        assert_eq!(raft.state.recovering.answered, NodeSet::EMPTY.with(id(from)));
    }
}

#[test]
fn a_silent_cluster_is_asked_again_and_then_forgotten() {
    let raft = blank();
    let (nonce, timeout) = (raft.state.recovering.nonce, raft.config.election_timeout);
    raft.at(NOW).note_log(id(2), &Recover { members: Members::voters(NodeSet::first(4)), ..voter(5, 1) });
    assert!(!raft.has_heard_log() && !raft.at(NOW).forget_silent_cluster(), "that log has unknown members");
    raft.at(NOW).handle_recover_response(id(2), &Recover { nonce, ..voter(5, 1) }, Mark::default());
    // The log of another cluster does not keep this one in mind.
    raft.at(NOW + timeout).note_log(id(0), &voter(7, 1));
    for (timeouts, more, asks, remembers) in
        [(5, 0, false, true), (5, 1, true, true), (10, 0, true, true), (10, 1, true, false)]
    {
        let now = NOW + timeout.times(timeouts) + Duration(more);
        assert_eq!(
            (raft.at(now).forget_silent_cluster(), raft.has_heard_log()),
            (asks, remembers),
            "{timeouts} + {more}"
        );
    }
    assert_eq!(
        (raft.state.envelope.bootstrap_id, raft.state.recovering),
        (0, Recovering { nonce, ..Recovering::default() })
    );

    let raft = start().0;
    raft.at(NOW).note_log(id(2), &voter(1, 1));
    assert!(raft.at(NOW + timeout.times(11)).forget_silent_cluster());
    assert_eq!(raft.state.envelope.bootstrap_id, 1, "a voter stays");
}

#[test]
fn the_range_of_election_timeouts_grows_with_failures_up_to_a_limit() {
    let raft = start().0;
    for range in [250, 250, 2000, 3000, 4000, 4000].map(|millis| Duration::from_millis(millis).0) {
        let mut draw = || {
            raft.at(NOW).reset_election_timer();
            (raft.state.timers.election_deadline() - NOW).0 - raft.config.election_timeout.0
        };
        let longest = (0..200).map(|_| draw()).max().unwrap();
        assert!((range * 9 / 10..=range).contains(&longest), "{longest} of {range}");
        raft.at(NOW).start_pre_vote();
    }
    raft.at(NOW).become_follower(Some(id(1)));
    assert!(raft.poll_timeout() <= Some(NOW + Duration::from_millis(1250)), "a leader ends the failures");
}

#[test]
fn each_role_acts_at_its_deadline_and_not_before() {
    let nodes: [(Role, Change<Raft<'static>>, bool); 4] = [
        (Role::Follower, |_| {}, false),
        (Role::Follower, |raft| _ = raft.begin_read(Instant(1)), true),
        (Role::Follower, |raft| raft.at(Instant(1)).start_pre_vote(), true),
        (Role::Leader, |_| {}, true),
    ];
    for (case, (role, change, ticks)) in nodes.into_iter().enumerate() {
        let raft = if role == Role::Leader { leader() } else { follower(2) };
        change(raft);
        let deadline = raft.poll_timeout().unwrap();
        assert_eq!(deadline == Instant(1) + raft.config.heartbeat_interval, ticks, "case {case}");
        raft.handle_timeout(Instant(deadline.0 - 1));
        assert_eq!(raft.poll_timeout(), Some(deadline), "case {case}");
        raft.handle_timeout(deadline);
        assert_eq!(raft.poll_timeout(), Some(deadline + raft.config.heartbeat_interval), "case {case}");
    }
}

#[test]
fn a_follower_trusts_its_leader_for_one_timeout_and_keeps_its_promise() {
    let raft = follower(2);
    let end = Instant(1) + raft.config.election_timeout;
    assert!(raft.at(Instant(end.0 - 1)).has_live_leader() && !raft.at(end).has_live_leader());
    assert!(leader().at(NOW).has_live_leader() && !start().0.at(Instant(1)).has_live_leader());
    raft.state.vote_lockout = NOW;
    assert_eq!(raft.poll_timeout(), Some(NOW));
}

#[test]
fn a_node_that_could_not_lead_does_not_campaign() {
    let obstacles: &[Change<Raft<'static>>] = &[
        |raft| raft.set_voter(false),
        |raft| raft.state.envelope.bootstrap_id = 0,
        |raft| raft.state.hard.vote_for(id(0)),
        |raft| raft.state.snapshots.pending_install = Some(EntryId::ZERO),
        |raft| while raft.ring.room() >= 32 && raft.ring.append_vote(2, 0, 0).is_ok() {},
        #[cfg(feature = "membership")]
        |raft| raft.state.membership.append(LogIndex(1), Members::voters(NodeSet::first(3).without(id(0)))),
    ];
    assert!(follower(2).can_campaign());
    for (case, obstacle) in obstacles.iter().enumerate() {
        let raft = follower(2);
        obstacle(raft);
        raft.at(NOW).start_pre_vote();
        assert_eq!((raft.state.role, raft.refusals.election), (Role::Follower, 1), "case {case}");
    }
}

#[test]
fn frames_wait_for_the_record_that_they_depend_on() {
    let messages = [Pending::VOTE_RESPONSE, Pending::HIGHER_TERM, Pending::RECOVER_RESPONSE, Pending::CONFIRM_RESPONSE];
    let others: [Change<Raft<'static>>; 3] = [
        |raft| raft.respond(),
        |raft| raft.at(NOW).start_election(),
        // The term is durable here, but not the incarnation.
        |raft| {
            raft.begin_read(NOW).unwrap();
            raft.state.hard.set_vote_write(WriteState::Durable);
        },
    ];
    for case in 0..messages.len() + others.len() {
        let (raft, mut flusher) = start();
        raft.at(NOW).become_follower(Some(id(1)));
        raft.write_hard_state();
        match messages.get(case) {
            Some(message) => raft.schedule(id(1), *message),
            None => others[case - messages.len()](raft),
        }
        assert!(poll(raft, 1).is_none(), "case {case}");
        flusher.publish(raft.ring.accepted());
        raft.handle_flushed(NOW);
        assert!(poll(raft, 1).is_some() && poll(raft, 1).is_none(), "case {case}");
    }
}

#[test]
fn only_a_bare_commit_index_may_be_delayed() {
    let raft = leader();
    assert!(!raft.has_only_commit_pending(id(1)));
    raft.peers[0].next = raft.last();
    assert!(!raft.has_only_commit_pending(id(1)));
    assert!(poll(raft, 1).is_some() && raft.has_only_commit_pending(id(1)));
    raft.schedule(id(1), Pending::HEARTBEAT);
    assert!(!raft.has_only_commit_pending(id(1)));
}

#[test]
fn entries_that_left_the_ring_are_sent_again_once() {
    let raft = leader();
    let credit = raft.peers[0].credit;
    let Some(Transmit::FromRing(batch)) = poll(raft, 1) else { panic!("no entries") };
    raft.retry_from_store(NOW, &RingBatch { term: Term(1), ..batch });
    assert!(poll(raft, 1).is_none(), "that batch is of another term");
    raft.take_changes();
    raft.retry_from_store(NOW, &batch);
    assert_eq!((raft.has_more(id(1)), raft.peers[0].credit), (true, credit));
    assert!(matches!(poll(raft, 1), Some(Transmit::FromRing(again)) if again.first == batch.first));
    raft.retry_from_store(NOW, &batch);
    assert!(poll(raft, 1).is_none(), "that batch is of an earlier pipeline, and a probe is in flight");
    assert_eq!(raft.peers[0].retry_at, NOW + raft.config.heartbeat_interval);
}

#[test]
fn entries_from_the_store_are_sent_only_as_they_were_asked_for() {
    // The first entry that was asked for, the last one that was read, their bytes, and the result.
    let cases = [
        (2, 3, 64, true),
        (2, 1, 0, true),
        (2, 3, 65, false),
        (2, 4, 64, false),
        (2, 2, 0, false),
        (2, 1, 32, false),
        (3, 3, 32, false),
    ];
    for (first, last, bytes, is_sent) in cases {
        let (raft, first) = (leader(), LogIndex(first));
        let (peer, pipeline, offset) = (id(1), raft.peers[0].pipeline, APPEND_HEADER);
        let batch = StoreBatch {
            term: Term(2),
            first,
            last: LogIndex(3),
            offset,
            limit: 64,
            prev_fingerprint: None,
            peer,
            pipeline,
        };
        let len = raft.finish_append(NOW, &batch, Fingerprint::default(), LogIndex(last), bytes, &mut [0; FRAME]);
        assert_eq!(len, is_sent.then_some(offset + bytes), "{first} to {last}, {bytes} bytes");
        // If no entry fits, the leader does not read the store again at once.
        assert_eq!(poll(raft, 1).is_none(), is_sent, "{first} to {last}, {bytes} bytes");
    }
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
fn a_peer_counts_for_one_election_timeout_after_its_response() {
    for (late, counts) in [(0, true), (1, false)] {
        let raft = leader();
        let now = Instant(1 + raft.config.election_timeout.0 + late);
        let is_silent = matches!(raft.waits_for(now), Some(crate::Wait::Members { .. }));
        let signs = [raft.at(now).alive().len() == 3, !is_silent, raft.transfer(now, None).is_ok()];
        raft.at(now).tick_leader();
        assert_eq!((signs, raft.leads().is_some()), ([counts; 3], counts));
    }
}

#[test]
fn a_transfer_takes_one_election_timeout_at_most_and_the_next_one_waits_as_long() {
    let raft = leader();
    let timeout = raft.config.election_timeout.0;
    raft.transfer(Instant(1), None).unwrap();
    for (now, goes_on) in [(timeout, true), (timeout + 1, false)] {
        raft.at(Instant(now)).tick_transfer();
        assert_eq!(raft.state.leading.successor().is_some(), goes_on);
    }
    assert_eq!([0, 1].map(|late| raft.state.leading.can_transfer(Instant(2 * timeout + late))), [false, true]);
}

#[test]
fn the_pause_before_a_snapshot_is_sent_again_has_a_limit() {
    let mut peer = Progress::EMPTY;
    (0..40).for_each(|_| peer.restart_snapshot(Instant(0), Duration(1)));
    assert_eq!((peer.retry_at, peer.has_probe_in_flight), (Instant(256), true));
}

#[test]
fn the_oldest_event_is_lost_first() {
    let (raft, event) = (start().0, |term| Event::BecameLeader { term: Term(term) });
    (0..=EVENTS as u32).for_each(|term| raft.report(event(term)));
    assert_eq!((raft.poll_event(), raft.refusals.lost_events), (Some(event(1)), 1));
}

#[test]
fn only_a_response_about_the_snapshot_that_is_sent_counts() {
    let (last, members) = (EntryId { term: Term(2), index: LogIndex(1) }, Members::voters(NodeSet::first(3)));
    let snapshot = crate::Snapshot { last, length: 64, checksum: 0, bootstrap_id: core::num::NonZeroU32::MIN, members };
    for (is_sent, index, received, offset) in [(true, 1, 64, 64), (true, 1, 65, 0), (true, 2, 8, 0), (false, 1, 8, 0)] {
        let raft = leader();
        raft.handle_snapshot_saved(&snapshot);
        if is_sent {
            raft.peers[0].start_snapshot(last.index, NOW);
        }
        let response = SnapshotResponse { pipeline: raft.peers[0].pipeline, last: LogIndex(index), received };
        raft.at(NOW).handle_snapshot_response(id(1), &response);
        assert_eq!((raft.peers[0].snapshot_offset, raft.refusals.stale_response), (offset, u32::from(offset == 0)));
    }
}

#[test]
fn a_refusal_counts_only_for_the_probe_that_is_in_flight() {
    for (refused, next) in [(2, 4), (3, 2)] {
        let raft = leader();
        raft.peers[0].start_probe(LogIndex(4), NOW);
        let (pipeline, refused, hint) = (raft.peers[0].pipeline, LogIndex(refused), LogIndex::ZERO);
        raft.at(NOW)
            .handle_append_refusal(id(1), &AppendRefusal { pipeline, credit: 9, refused, hint, hint_term: Term(0) });
        assert_eq!(raft.peers[0].next, LogIndex(next), "entry 1 is known to match");
    }
}
