//! Single-node tests of edge cases that a whole cluster rarely reaches.

use quoring_ring::HEADER;

use super::progress::ReplicationMode::{self, Probe, Replicate};
use crate::raft::pending::Pending;
use crate::raft::tests::{
    MESSAGE, NOW, append, config, follower, id, leader, poll, records, response, start, start_as, start_with, stored,
};
use crate::report::output::Interruption;
use crate::wire::{APPEND_HEADER, Append, AppendRefusal, AppendResponse, ConfirmLeadership};
use crate::{
    Capabilities, Capacity, Config, Duration, EntryId, Fingerprint, Instant, LogIndex, Progress, Raft, RingBatch,
    StoreBatch, Term, Transmit,
};

/// Returns a follower with five entries in its store only. It knows their terms from entry 2 on.
fn restarted() -> &'static mut Raft<'static> {
    let mut recovered = stored(5);
    recovered.terms.reset(EntryId { term: Term(1), index: LogIndex(2) });
    start_with(0, recovered).0
}

/// Returns that node as a leader whose next entry for node 1 is `next`.
fn restarted_leader(mode: ReplicationMode, next: u64) -> &'static mut Raft<'static> {
    let raft = restarted();
    raft.at(NOW).become_leader();
    (raft.peers[0].mode, raft.peers[0].next) = (mode, LogIndex(next));
    raft
}

/// Returns what the leader reads from its store for the next append to node 1.
fn store_batch(raft: &mut Raft<'_>) -> Option<StoreBatch> {
    if let Some(Transmit::FromStore(batch)) = raft.poll_append(0, &mut [0; MESSAGE]) { Some(batch) } else { None }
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
        let len = raft.finish_append(NOW, &batch, Fingerprint::default(), LogIndex(last), bytes, &mut [0; MESSAGE]);
        assert_eq!(len, is_sent.then_some(offset + bytes), "{first} to {last}, {bytes} bytes");
        // If no entry fits, the leader does not read the store again at once.
        assert_eq!(poll(raft, 1).is_none(), is_sent, "{first} to {last}, {bytes} bytes");
    }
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

#[test]
fn a_follower_reads_its_store_unless_the_previous_entry_is_committed_or_its_term_decides() {
    // The previous entry, the leader's checksum of it, the commit index, and whether it matches.
    let cases = [(3, 7, 0, false), (3, 0, 0, true), (3, 7, 3, true), (1, 0, 0, false), (1, 7, 1, true)];
    for (case, (prev, checksum, committed, matches)) in cases.into_iter().enumerate() {
        let (raft, prev_fingerprint) = (restarted(), Fingerprint { term: Term(1), checksum });
        raft.commit(LogIndex(committed));
        let interruption = raft.handle_append(id(1), &Append { prev_fingerprint, ..append(prev, &[]) });
        let reads = matches!(interruption, Some(Interruption::NeedsFingerprint(index)) if index.0 == prev);
        assert_eq!((raft.durable_match().0 == prev, reads), (matches, !matches), "case {case}");
    }
}

#[test]
fn a_follower_appends_no_damaged_entry_and_none_of_a_later_term() {
    let mut damaged = records(0, &[2]);
    damaged[HEADER] ^= 1;
    for (records, refusals) in [(damaged, (1, 0)), (records(0, &[3]), (0, 1))] {
        let raft = start().0;
        raft.handle_append(id(1), &Append { records: &records, ..append(0, &records) });
        assert_eq!((raft.last(), (raft.refusals.record, raft.refusals.invalid)), (LogIndex::ZERO, refusals));
    }
}

#[test]
fn a_late_request_does_not_replace_a_newer_round_that_is_yet_to_be_confirmed() {
    // The first round, whether its response has left, the second round, and the one to confirm.
    for (first, has_left, second, round) in
        [(5, false, 4, 5), (5, false, 6, 6), (u32::MAX, false, 0, 0), (5, true, 4, 4)]
    {
        let raft = follower(2);
        let request = |round| ConfirmLeadership { round, capabilities: Capabilities::ALL, promise: 0 };
        raft.handle_confirm(id(1), &request(first));
        assert!(!has_left || poll(raft, 1).is_some());
        raft.handle_confirm(id(1), &request(second));
        assert_eq!(raft.state.following.confirm_round(), round, "{first}, then {second}");
    }
}

#[test]
fn the_last_entry_on_a_quorum_does_not_depend_on_the_order_of_the_peers() {
    for matched in [[1, 2, 3, 4], [4, 3, 2, 1], [3, 1, 2, 4]] {
        let raft = start_as(config(5), stored(5)).0;
        raft.peers.iter_mut().zip(matched).for_each(|(peer, matched)| peer.matched = LogIndex(matched));
        assert_eq!(raft.last_on_quorum(LogIndex(5)), LogIndex(3), "{matched:?}");
    }
}

#[test]
fn a_pair_commits_an_earlier_term_only_if_the_partner_has_no_space_for_the_largest_entry() {
    for (lacking, committed) in [(0, 0), (1, 1)] {
        let (raft, mut flusher) = start_as(config(2), stored(1));
        raft.at(NOW).become_leader();
        flusher.publish(raft.ring.accepted());
        raft.handle_flushed(NOW);
        let credit = raft.state.store.largest() as u32 - lacking;
        raft.handle_append_response(id(1), &AppendResponse { credit, ..response(raft, 1, 1) });
        assert_eq!(raft.committed(), LogIndex(committed));
    }
}

#[test]
fn a_leader_replaces_a_provisional_no_op_and_waits_for_no_snapshot_that_would_be_empty() {
    let raft = start_with(0, stored(1)).0;
    raft.state.terms.mark_provisional();
    raft.at(NOW).become_leader();
    assert_eq!(raft.last_entry(), EntryId { term: Term(2), index: LogIndex(1) });
    raft.handle_capacity(&Capacity::new(8192, 1024, LogIndex::ZERO));
    raft.confirm_no_op();
    assert!(!raft.ends_provisionally());
}

#[test]
fn a_leader_whose_store_hangs_steps_down_for_a_peer_with_more_entries() {
    let raft = leader();
    let last = raft.propose(Instant(1), b"on").unwrap().index;
    raft.tick_leader();
    for (wait, leads) in [(raft.config.election_timeout, true), (Config::LONGEST_ERASE.times(2), false)] {
        let response = response(raft, 1, last.0);
        raft.at(Instant(1) + wait).handle_append_response(id(1), &response);
        raft.tick_leader();
        assert_eq!(raft.leads().is_some(), leads);
    }
}

#[test]
fn a_stored_commit_index_that_is_known_already_does_not_count_as_progress() {
    let raft = leader();
    raft.restore_commit(raft.committed());
    (0..3).for_each(|_| raft.tick_leader());
    assert_eq!(raft.state.leading.ticks_without_commit(), 3);
}

#[test]
fn a_commit_index_is_stored_once_and_not_in_the_reserve_of_the_log() {
    let stores = |free| {
        let raft = leader();
        raft.handle_capacity(&Capacity::new(8192, free, LogIndex::ZERO));
        assert!(raft.fits_commands(0), "{free} bytes");
        let end = raft.ring.accepted();
        raft.count_growth(8192);
        assert_eq!(raft.ring.accepted(), end, "{free} bytes");
        raft.state.stored_commit.index() == raft.committed()
    };
    assert!((0..512).step_by(8).filter(|free| stores(*free)).count() > 0);
}

#[test]
fn a_leader_needs_the_checksum_of_the_previous_entry_only_while_the_logs_may_differ() {
    for (mode, matched, may_differ) in [(Probe, 0, true), (Probe, 3, false), (Replicate, 0, false)] {
        let raft = restarted_leader(mode, 4);
        raft.peers[0].matched = LogIndex(matched);
        let known = (!may_differ).then_some(Fingerprint { term: Term(1), checksum: 0 });
        assert_eq!(store_batch(raft).unwrap().prev_fingerprint, known, "{mode:?} after {matched}");
    }
}

#[test]
fn entries_from_the_store_are_sent_one_at_a_time_after_two_losses() {
    for (losses, last) in [(0, 5), (1, 5), (2, 3)] {
        let raft = restarted_leader(Replicate, 3);
        (0..losses).for_each(|_| raft.peers[0].shorten_messages());
        assert_eq!(store_batch(raft).unwrap().last, LogIndex(last), "{losses} losses");
    }
}

#[test]
fn with_an_append_in_flight_the_store_is_read_only_if_any_entry_fits() {
    for (credit, reads) in [(2 * HEADER, false), (2 * MESSAGE, true)] {
        let raft = restarted_leader(Replicate, 3);
        raft.peers[0].record_sent(LogIndex(3), 32);
        raft.peers[0].credit = credit as u32;
        assert_eq!(store_batch(raft).is_some(), reads, "{credit} bytes");
    }
}

#[test]
fn a_heartbeat_reads_the_store_only_to_reveal_a_lost_append_or_to_probe_a_full_log() {
    let cases = [(Replicate, true, true), (Replicate, false, false), (Probe, false, true), (Probe, true, false)];
    for (case, (mode, is_in_flight, reads)) in cases.into_iter().enumerate() {
        let raft = restarted_leader(mode, 2);
        match mode {
            Replicate if is_in_flight => raft.peers[0].record_sent(LogIndex(1), 32),
            Probe if is_in_flight => raft.peers[0].record_probe(NOW),
            _ => {}
        }
        raft.peers[0].credit = 0;
        raft.schedule(id(1), Pending::HEARTBEAT);
        assert_eq!(store_batch(raft).is_some(), reads, "case {case}");
    }
}

#[test]
fn a_shortened_message_has_all_entries_that_fit() {
    let raft = leader();
    (0..2).for_each(|_| raft.peers[0].shorten_messages());
    assert!(matches!(poll(raft, 1), Some(Transmit::FromRing(batch)) if batch.count == 2));
}

/// A board without random numbers has the same seed at each start.
#[test]
fn another_pipeline_of_the_leader_gives_a_follower_other_random_numbers() {
    let [first, second] = [5, 6].map(|pipeline| {
        let raft = start().0;
        raft.accept_leader(id(1), pipeline);
        raft.state.random.draw()
    });
    assert_ne!(first, second);
}
