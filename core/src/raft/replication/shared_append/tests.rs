//! Compares a shared append with the one that `poll_transmit` makes for the same peer.

use std::format;
use std::string::String;

use super::*;
use crate::raft::tests::{Change, MESSAGE, NOW, id, leader};
use crate::{Instant, Transmit};

/// Changes of a leader that concern node 2.
const CHANGES: &[Change<Raft<'static>>] = &[
    |_| {},
    |raft| _ = raft.transfer(Instant(1), Some(id(2))).unwrap(),
    |raft| raft.state.leading.begin(NOW, LogIndex(2), raft.ring.flushed()),
    |raft| _ = raft.peers[1].instances.observe(9, 0),
    |raft| raft.peers[1].mode = ReplicationMode::Probe,
    |raft| raft.peers[1].pending.set(Pending::HEARTBEAT),
    |raft| raft.peers[1].size_reduction = u8::MAX,
    |raft| raft.peers[1].credit = 40,
    |raft| raft.peers[1].next = LogIndex(3),
    #[cfg(feature = "membership")]
    |raft| raft.state.membership.append(LogIndex(3), crate::Members::voters(crate::NodeSet::first(2))),
    |raft| raft.at(NOW).become_follower(None),
    #[cfg(feature = "membership")]
    |raft| raft.state.change = crate::raft::members::change::MemberChange::new(crate::NodeSet::first(2)),
    #[cfg(feature = "witness")]
    |raft| raft.config.witness = Some(id(2)),
    #[cfg(feature = "digests")]
    |raft| raft.schedule_digest(id(2)),
];

/// Returns the append for node 1, and its message.
fn first_append(raft: &mut Raft<'_>) -> (RingBatch, [u8; MESSAGE]) {
    let mut buffer = [0; MESSAGE];
    let Some(Transmit::FromRing(batch)) = raft.poll_transmit(NOW, id(1), &mut buffer) else { panic!("no entries") };
    (batch, buffer)
}

/// Returns the message for node 2 and the state of the leader. It is polled unless `share` makes
/// it.
fn outcome(change: Change<Raft<'static>>, share: fn(&mut Raft<'static>, &RingBatch, &mut [u8]) -> bool) -> String {
    let raft = leader();
    raft.take_changes();
    let (batch, mut buffer) = first_append(raft);
    change(raft);
    let is_sent = share(raft, &batch, &mut buffer) || raft.poll_transmit(NOW, id(2), &mut buffer).is_some();
    let peers = raft.take_changes().peers;
    format!("{:#?}", (is_sent.then_some(buffer), peers, raft.status(), &raft.state, &raft.peers, raft.refusals))
}

#[test]
fn a_shared_append_has_the_same_effect_as_a_polled_one() {
    for (case, &change) in CHANGES.iter().enumerate() {
        let shared = outcome(change, |raft, batch, buffer| raft.share_append(batch, id(2), buffer));
        let polled = outcome(change, |_, _, _| false);
        let difference = shared.lines().zip(polled.lines()).find(|(shared, polled)| shared != polled);
        assert_eq!(difference, None, "case {case}");
    }
}

#[test]
fn a_peer_that_needs_the_same_entries_shares_the_append() {
    let raft = leader();
    let (batch, mut buffer) = first_append(raft);
    assert!(raft.share_append(&batch, id(2), &mut buffer));
}

/// The next peer may be a learner, which gets only committed entries until then.
#[test]
fn no_append_is_shared_before_an_entry_of_the_term_is_committed() {
    let raft = leader();
    raft.state.leading.first_index = LogIndex(2);
    let (batch, mut buffer) = first_append(raft);
    assert!(!raft.share_append(&batch, id(2), &mut buffer));
}
