//! The edges of these rules that a whole cluster rarely reaches, on single nodes.

use crate::raft::pending::Pending;
use crate::raft::tests::{MESSAGE, NOW, id, leader, poll};
use crate::wire::{APPEND_HEADER, AppendRefusal};
use crate::{Duration, Fingerprint, Instant, LogIndex, Progress, RingBatch, StoreBatch, Term, Transmit};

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
