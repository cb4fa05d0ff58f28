//! Single-node tests of edge cases that a whole cluster rarely reaches.

use std::vec::Vec;

use quoring_ring::{Kind, Records};

use super::recover::Recovering;
use crate::raft::tests::{NOW, append, encoded, follower, follower_with_flusher, id, poll, start, start_with};
use crate::wire::{Mark, Message, Recover};
use crate::{Duration, EntryId, LogIndex, Members, NodeSet, Raft, Recovered, Recovery, Term, Wait};

/// Returns node 1 of three with a blank medium.
fn blank() -> &'static mut Raft<'static> {
    start_with(1, Recovered::default()).0
}

/// Returns the state of another node of three: a voter with this many entries.
fn voter(bootstrap_id: u32, entries: u64) -> Recover {
    let (members, last) = (Members::voters(NodeSet::first(3)), EntryId { term: Term(1), index: LogIndex(entries) });
    Recover { nonce: 3, bootstrap_id, members, last, is_recovering: false }
}

#[test]
fn only_a_blank_node_waits_for_an_unlisted_one() {
    for (raft, node, waits) in [(blank(), 5, true), (blank(), 2, false), (follower(2), 5, false)] {
        raft.handle_unlisted_node(NOW, id(node));
        assert_eq!(raft.has_heard_log(), waits);
        assert_eq!(raft.recovery_wait() == Wait::Configuration { unlisted: id(node) }, waits);
    }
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
    let nonce = raft.state.recovering.nonce;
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
fn a_voter_with_an_empty_log_stops_asking_while_it_follows_a_running_cluster() {
    let asks = |raft: &mut Raft<'_>| {
        raft.at(NOW).retry_recovery_requests();
        poll(raft, 2).is_some()
    };
    let raft = start().0;
    raft.start_recovery_requests();
    let heartbeat = encoded(raft, 1, &Message::Append(append(0, &[])), &[]);
    assert!(raft.handle_message(NOW, &heartbeat).is_ok());
    assert!(asks(raft), "it has heard of no log yet");
    raft.at(NOW).note_log(id(1), &voter(1, 2));
    assert!(!asks(raft));
    raft.set_leader(None);
    assert!(asks(raft), "the cluster may have another bootstrap id by now");
}

/// An even bootstrap id is that of a rescued cluster, in which entry 1 may not be committed. A
/// store may keep the newest vote record with a payload for longer than the reset record.
#[test]
#[cfg_attr(not(feature = "membership"), ignore = "a rescue needs changes of members")]
fn a_node_cancels_its_commit_index_before_it_empties_its_log_for_a_rescued_cluster() {
    let (raft, flusher) = follower_with_flusher(2);
    raft.restore_commit(LogIndex(1));
    raft.at(NOW).begin_recovery();
    assert_eq!(raft.state.stored_commit.index(), LogIndex(1));
    assert!(raft.check_cluster(id(2), &voter(8, 5)));
    assert_eq!((raft.last(), raft.state.stored_commit.index()), (LogIndex::ZERO, LogIndex::ZERO));

    let mut bytes = [0; 128];
    let len = flusher.gather(&mut bytes).bytes;
    let mut recovery = Recovery::new(raft.config.cluster, raft.config.crc);
    recovery.removed_commit(LogIndex(1));
    let records = Records::new(&bytes[..len]).map(Result::unwrap);
    for record in records.take_while(|record| record.header.kind != Kind::Reset) {
        recovery.record(&record).unwrap();
    }
    assert_eq!(recovery.committed(), LogIndex::ZERO);
}
