//! Divergence detection for the application state. Each node reports a digest of it after the same
//! entries to the leader, which finds the nodes that differ from the majority.
//!
//! ```text
//!   follower                                     leader
//!   StateDigest(entry, its digest)         -->   compares the digests of all nodes
//!                                          <--   StateDigest(entry, the digest of the majority)
//!   differs: it halts, unless the application opts out
//! ```
//!
//! The next such entry may be months away. So a leader whose log is idle also asks its application
//! for a digest at intervals, and then the other nodes: with a `StateDigest` for entry 0.
//!
//! A lost message costs only one comparison. Nodes without this feature ignore them.

use super::digests::Digests;
use crate::base::node_set::NodeSet;
use crate::base::types::{Duration, Instant, LogIndex, NodeId};
use crate::raft::Raft;
use crate::report::changes::Changes;
use crate::report::event::{Event, Role, count};
use crate::report::output::{Handled, Transmit};
use crate::wire::{FrameError, StateDigest};

/// How many times in a term a leader tells nodes that their state differs.
const MAX_TOLD: u8 = 3;
/// The time between two comparisons while the log is idle. On a slow link it is longer.
const IDLE_INTERVAL: Duration = Duration::from_millis(10_000);
const IDLE_TIMEOUTS: u32 = 10;
/// A leader's request for digests. No node has a digest of this entry.
const REQUEST: StateDigest = StateDigest { index: LogIndex::ZERO, value: 0 };

impl Raft<'_> {
    /// Handles a digest of this node's application. All nodes must compute one after the same
    /// entries, and when the node [wants one](Self::wants_digest).
    pub fn handle_digest(&mut self, digest: StateDigest) {
        self.state.digests.own = digest;
        self.state.digests.expected = None;
        let is_idle = core::mem::take(&mut self.state.digests.is_wanted);
        if self.state.role == Role::Leader {
            if is_idle {
                self.request_digests();
            }
            self.compare_digest(self.config.id, digest);
        } else if let Some(leader) = self.state.leader {
            self.schedule_digest(leader);
        }
    }

    /// Returns whether the application should report a digest of its present state, because the
    /// log is idle. It may ignore that, as for a large state.
    pub const fn wants_digest(&self) -> bool {
        self.state.digests.is_wanted
    }

    /// Returns the nodes whose application state differs from the majority's. Only a leader knows
    /// them.
    pub fn different_states(&self) -> NodeSet {
        if self.state.role == Role::Leader { self.state.digests.different } else { NodeSet::EMPTY }
    }

    /// Returns the entry after which the state of this node differs from that of most others. The
    /// node should then discard its state: hand over if it leads, [halt](Self::halt), and start
    /// again without its log. Its peers are a quorum without it.
    pub fn state_differs(&self) -> Option<LogIndex> {
        let Digests { own, expected, .. } = self.state.digests;
        expected.filter(|expected| expected.index == own.index && expected.value != own.value).map(|_| own.index)
    }

    /// Forgets the digests of others, when this node starts to lead.
    pub(crate) fn reset_digests(&mut self) {
        self.state.digests.restart(self.next_idle_comparison());
    }

    /// Starts a comparison on a leader whose log is idle, if one is due.
    pub(crate) fn tick_digests(&mut self) {
        if self.now >= self.state.digests.idle_due && self.applied() == self.last() {
            self.state.digests.idle_due = self.next_idle_comparison();
            self.want_digest();
        }
    }

    fn next_idle_comparison(&self) -> Instant {
        self.now + IDLE_INTERVAL.max(self.config.election_timeout.times(IDLE_TIMEOUTS))
    }

    const fn want_digest(&mut self) {
        self.state.digests.is_wanted = true;
        self.state.changes.add(Changes::DIGEST);
    }

    fn request_digests(&mut self) {
        self.state.digests.expected = Some(REQUEST);
        for peer in self.config.without_witness(self.members().all()).without(self.config.id).iter() {
            self.schedule_digest(peer);
        }
    }

    /// Returns whether a digest waits to be sent to this peer.
    pub(crate) const fn has_digest_for(&self, peer: NodeId) -> bool {
        self.state.digests.unsent.contains(peer)
    }

    /// Handles a follower's digest; or from the leader, a request or the majority's digest.
    pub(crate) fn handle_digest_message(&mut self, bytes: &[u8]) -> Result<Handled, FrameError> {
        let digest = self.decode(bytes, StateDigest::decode)?;
        match self.sender(bytes)? {
            Some((_, term)) if term != self.state.hard.term => count(&mut self.refusals.stale_term),
            Some((from, _)) if self.state.role == Role::Leader => self.compare_digest(from, digest),
            Some((from, _)) if self.state.leader != Some(from) => {}
            Some(_) if digest == REQUEST => self.want_digest(),
            Some(_) => self.note_difference(digest),
            None => {}
        }
        Ok(Handled::Done)
    }

    /// Returns the next message with a digest for a peer.
    pub(crate) fn poll_digest(&mut self, to: NodeId, buffer: &mut [u8]) -> Option<Transmit> {
        let Digests { own, expected, unsent, .. } = &mut self.state.digests;
        if !unsent.contains(to) {
            return None;
        }
        unsent.remove(to);
        let digest = match self.state.role {
            Role::Leader => (*expected)?,
            _ if self.state.leader == Some(to) => *own,
            _ => return None,
        };
        digest.encode(&self.state.envelope, to, self.state.hard.term, buffer).map(Transmit::Frame)
    }

    /// Compares the digest of a node with those of the others after the same entry.
    fn compare_digest(&mut self, node: NodeId, digest: StateDigest) {
        let members = self.config.without_witness(self.members().all());
        let Some(comparison) = self.state.digests.add(node, digest) else { return };
        let (reported, majority) = (comparison.reported(), comparison.majority(members));
        let same = match majority {
            Some(group) => group.nodes,
            // There is no way to tell which state is correct.
            None if members.difference(reported).is_empty() => comparison.group_of(self.config.id),
            None => return,
        };
        let different = reported.difference(same);
        for node in different.difference(self.state.digests.different).iter() {
            self.report(Event::StateDiffers { node, index: digest.index, same });
        }
        self.state.digests.different = self.state.digests.different.difference(same).union(different);
        let Some(group) = majority else { return };
        let expected = StateDigest { value: group.value, ..digest };
        // One node at a time. And not forever: an application that is not deterministic soon
        // differs again.
        if self.state.digests.told < MAX_TOLD
            && let Some(node) = different.iter().find(|node| self.can_spare(*node))
        {
            self.state.digests.told += 1;
            if node == self.config.id {
                self.note_difference(expected);
            } else {
                self.state.digests.expected = Some(expected);
                self.schedule_digest(node);
            }
        }
    }

    /// Returns whether the other nodes are a quorum, and have all committed entries.
    fn can_spare(&self, node: NodeId) -> bool {
        let committed = self.committed();
        self.is_quorum(|peer| peer.node != node && peer.has_caught_up(committed), self.config.id != node)
    }

    /// Records the majority's digest, from which that of this node may differ.
    fn note_difference(&mut self, expected: StateDigest) {
        self.state.digests.expected = Some(expected);
        self.state.changes.add(Changes::DIGEST);
    }

    pub(crate) fn schedule_digest(&mut self, to: NodeId) {
        self.state.digests.unsent.insert(to);
        self.state.changes.peers.insert(to);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::types::Term;
    use crate::raft::tests::{MESSAGE, NOW, follower, id, leader};
    use crate::wire::Envelope;

    fn receive(raft: &mut Raft<'_>, from: u8, term: u32, (index, value): (u64, u32)) {
        let (envelope, mut buffer) = (Envelope { node: id(from), ..raft.state.envelope }, [0; MESSAGE]);
        let len = StateDigest { index: LogIndex(index), value }.encode(&envelope, id(0), Term(term), &mut buffer);
        assert!(raft.handle_message(NOW, &buffer[..len.unwrap()]).is_ok());
    }

    /// Gives a leader the digests of all nodes after an entry. Returns the node that it tells.
    fn compare(raft: &mut Raft<'_>, index: u64, values: [u32; 3]) -> Option<u8> {
        raft.take_changes();
        raft.handle_digest(StateDigest { index: LogIndex(index), value: values[0] });
        (1..3).for_each(|from| receive(raft, from, 2, (index, values[usize::from(from)])));
        let changes = raft.take_changes();
        let own = raft.state_differs().filter(|_| changes.has(Changes::DIGEST)).map(|_| id(0));
        own.or(changes.peers.iter().find(|peer| raft.poll_digest(*peer, &mut [0; MESSAGE]).is_some())).map(NodeId::get)
    }

    #[test]
    fn a_leader_tells_a_node_that_differs_if_it_can_spare_it_and_three_times_at_most() {
        let raft = leader();
        raft.peers[0].next = raft.committed();
        assert_eq!(compare(raft, 1, [7, 7, 8]), None, "node 1 lacks a committed entry");
        raft.peers[0].next = raft.committed().next();
        let digests = [[7, 8, 9], [7, 7, 8], [8, 7, 7], [7, 8, 7], [7, 7, 8]];
        let told = (2..).zip(digests).map(|(index, values)| compare(raft, index, values));
        assert!(told.eq([None, Some(2), Some(0), Some(1), None]));
        assert_eq!(raft.different_states(), NodeSet::EMPTY.with(id(2)));
        for change in [
            |raft: &mut Raft<'_>| raft.at(NOW).become_follower(None),
            |raft: &mut Raft<'_>| raft.at(NOW).become_leader(),
        ] {
            change(raft);
            assert_eq!(raft.different_states(), NodeSet::EMPTY);
        }
    }

    #[test]
    fn a_follower_computes_a_digest_only_for_its_leader() {
        let raft = follower(2);
        receive(raft, 2, 2, (0, 0));
        assert!(!raft.wants_digest());
        receive(raft, 1, 2, (0, 0));
        assert!(raft.wants_digest() && raft.take_changes().has(Changes::DIGEST));
        raft.handle_digest(StateDigest { index: LogIndex(5), value: 7 });
        assert!(!raft.wants_digest() && raft.has_digest_for(id(1)));
    }

    #[test]
    fn a_follower_believes_only_its_leader_and_only_about_the_same_entry() {
        let raft = follower(2);
        raft.handle_digest(StateDigest { index: LogIndex(5), value: 7 });
        for (from, term, digest) in [(2, 2, (5, 8)), (1, 1, (5, 8)), (1, 2, (4, 8)), (1, 2, (5, 7)), (1, 2, (5, 8))] {
            assert_eq!(raft.state_differs(), None);
            receive(raft, from, term, digest);
        }
        assert_eq!(raft.state_differs(), Some(LogIndex(5)));
    }
}
