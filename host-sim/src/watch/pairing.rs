//! Detects whether two interfaces are the two links of one cluster.
//!
//! Identifiers, leaders and timing prove nothing: two machines of one series share them. But the
//! check of a message depends on the history of its cluster, and is the same on both links.

use std::collections::{HashSet, VecDeque};

use quoring::transport::can::{Gist, Heard};
use quoring::{NodeId, NodeSet};

/// The most checks that are kept. A slow link is behind a fast one by fewer messages.
const CHECKS: usize = 1024;

/// This many equal checks are not a coincidence.
const EQUAL_CHECKS: usize = 3;

/// What one interface has shown of a cluster.
#[derive(Clone, Default)]
pub(super) struct Fingerprint {
    /// The checks of the last messages, each with its sender.
    checks: VecDeque<(NodeId, u32)>,
    /// The receiver of the last response, and the nodes that have responded to it.
    leader: NodeSet,
    followers: NodeSet,
    /// The nodes that have asked for hellos, and those for which they have asked last.
    askers: NodeSet,
    asked: NodeSet,
}

impl Fingerprint {
    pub(super) fn hear(&mut self, heard: &Heard) {
        // Boards without a source of random numbers begin with equal handshakes.
        if let Some(check) = heard.check.filter(|_| !matches!(heard.gist, Gist::Handshake { .. })) {
            if self.checks.len() == CHECKS {
                self.checks.pop_front();
            }
            self.checks.push_back((heard.sender, check));
        }
        let (target, senders) = match heard.gist {
            Gist::Response { .. } => (&mut self.leader, &mut self.followers),
            Gist::Hello { .. } if !heard.receivers.is_empty() => (&mut self.asked, &mut self.askers),
            _ => return,
        };
        if std::mem::replace(target, heard.receivers) != heard.receivers {
            *senders = NodeSet::EMPTY;
        }
        senders.insert(heard.sender);
    }

    pub(super) fn is_of_same_cluster(&self, other: &Self) -> bool {
        let own = HashSet::<_>::from_iter(&self.checks);
        let equal = other.checks.iter().filter(|check| own.contains(check)).count();
        equal >= EQUAL_CHECKS || self.lacks_leader_of(other) || other.lacks_leader_of(self)
    }

    /// Returns whether the followers of the other's leader only ask for that leader here. A link
    /// without the leader has no messages, and nodes without any leader would exchange some.
    fn lacks_leader_of(&self, other: &Self) -> bool {
        self.checks.is_empty() && self.asked == other.leader && self.askers.intersection(other.followers).len() >= 2
    }
}
