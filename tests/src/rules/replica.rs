//! The state of one node, and sets of nodes.

use heapless::Vec;
use quoring_core::Role;

/// The largest number of nodes, and the length of the longest log.
pub(super) const NODES: usize = 5;
pub(super) const LOG: usize = 12;

/// One more than the last term.
pub(super) const TERMS: usize = 40;

/// Term and index of the last entry. Logs are compared by it (Raft paper, section 5.4.1).
pub(super) type Last = (u8, u8);

/// A set of up to eight nodes, one bit for each.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Ids(pub(super) u8);

impl Ids {
    pub const fn first(count: usize) -> Self {
        Self((1 << count) - 1)
    }

    pub(super) fn subsets(count: usize) -> impl Iterator<Item = Self> {
        (0..1 << count).map(Self)
    }

    pub(super) fn iter(self) -> impl Iterator<Item = usize> {
        (0..8).filter(move |&id| self.has(id))
    }

    pub(super) const fn has(self, id: usize) -> bool {
        self.0 >> id & 1 == 1
    }

    pub(super) const fn contains(self, other: Self) -> bool {
        other.0 & !self.0 == 0
    }

    pub(super) fn with(self, ids: impl IntoIterator<Item = usize>) -> Self {
        Self(ids.into_iter().fold(self.0, |bits, id| bits | 1 << id))
    }

    pub(super) const fn without(self, id: usize) -> Self {
        Self(self.0 & !(1 << id))
    }

    pub(super) const fn is_majority_of(self, voters: Self) -> bool {
        (self.0 & voters.0).count_ones() * 2 > voters.0.count_ones()
    }

    pub fn of(ids: impl IntoIterator<Item = usize>) -> Self {
        Self(0).with(ids)
    }
}

impl std::fmt::Debug for Ids {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

/// The voters as of an entry (Raft paper, section 6). All nodes receive the log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Configuration {
    pub(super) voters: Ids,
    /// In a joint configuration the voters before the change; otherwise empty.
    pub(super) outgoing: Ids,
}

impl Configuration {
    pub(super) const fn is_quorum(self, nodes: Ids) -> bool {
        nodes.is_majority_of(self.voters) && (!self.is_joint() || nodes.is_majority_of(self.outgoing))
    }

    /// Whether committed entries may be lost if these nodes have lost their logs.
    pub(super) const fn has_lost_majority(self, nodes: Ids) -> bool {
        nodes.is_majority_of(self.voters) || nodes.is_majority_of(self.outgoing)
    }

    pub(super) const fn is_joint(self) -> bool {
        self.outgoing.0 != 0
    }

    pub(super) const fn electorate(self) -> Ids {
        Ids(self.voters.0 | self.outgoing.0)
    }
}

/// An entry of the log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Item {
    pub(super) term: u8,
    /// The new configuration; `None` for a command.
    pub(super) configuration: Option<Configuration>,
}

/// One node. The witness uses only `term`, `vote` and `is_recovering`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Replica {
    // Durable state.
    pub(super) term: u8,
    pub(super) vote: Option<usize>,
    pub(super) log: Vec<Item, LOG>,
    pub(super) is_recovering: bool,
    // Volatile state.
    pub(super) role: Role,
    pub(super) committed: u8,
    /// The nodes that voted for this one in its term.
    pub(super) votes: Ids,
    /// On a leader: the index up to which each log is known to be the same.
    pub(super) matched: [u8; NODES],
    /// The index and the configuration of the two newest configurations in the log.
    pub(super) newest: (u8, Configuration),
    pub(super) previous: (u8, Configuration),
    pub(super) recovery: Responses,
}

/// The responses that a recovering node has received since its last start.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Responses {
    /// The number of this start.
    pub(super) nonce: u8,
    pub(super) from: Ids,
    /// The responding nodes that are recovering as well.
    pub(super) recovering: Ids,
    /// The newest last entry, and the configuration of the node that has it.
    pub(super) target: Last,
    pub(super) newest: Configuration,
    /// The commit index of a leader that confirmed that this node is no voter.
    pub(super) confirmed: Option<u8>,
    /// The last vote of the witness: the term and the node.
    pub(super) witness_vote: Option<(u8, usize)>,
}

impl Replica {
    /// Returns the last entry; (0, 0) if the log is empty.
    pub(super) fn last(&self) -> Last {
        (self.log.last().map_or(0, |item| item.term), self.log.len() as u8)
    }

    pub(super) fn is_leader(&self) -> bool {
        self.role == Role::Leader
    }

    /// Returns the term after the current one, if there is one.
    pub(super) fn next_term(&self) -> Option<u8> {
        Some(self.term + 1).filter(|&term| usize::from(term) < TERMS)
    }

    pub(super) fn enter(&mut self, term: u8) {
        if term > self.term {
            (self.term, self.vote) = (term, None);
            self.follow();
        }
    }

    pub(super) fn follow(&mut self) {
        (self.role, self.votes, self.matched) = (Role::Follower, Ids(0), [0; NODES]);
    }

    pub(super) fn append(&mut self, item: Item) {
        self.log.push(item).expect("the log has space");
        if let Some(configuration) = item.configuration {
            self.previous = self.newest;
            self.newest = (self.log.len() as u8, configuration);
        }
    }

    /// Returns the last configuration up to entry `index`; `first` if there is none.
    pub(super) fn configuration_at(&self, index: u8, first: Configuration) -> (u8, Configuration) {
        let items = (1..=index).zip(&self.log);
        items.filter_map(|(index, item)| Some((index, item.configuration?))).next_back().unwrap_or((0, first))
    }

    /// Returns the term of an entry; 0 if the log does not have it.
    pub(super) fn term_at(&self, index: u8) -> u8 {
        self.log.get(usize::from(index).wrapping_sub(1)).map_or(0, |item| item.term)
    }
}
