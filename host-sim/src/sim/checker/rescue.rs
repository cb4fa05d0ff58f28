//! A rescue adds one entry with the new voters to the survivor's log, and changes nothing else. Its
//! term is above all in which the old cluster has had a leader, so that the fencing token
//! increases.

use quoring_core::{Members, NodeSet};

use super::{CheckResult, Checkers, VOTER, recovery};
use crate::sim::node::{ReplayedState, id_of};

impl Checkers {
    /// Whether the node has a seat and all committed entries, of which there are some.
    pub(crate) fn has_all_committed(&self, node: usize) -> bool {
        let last = self.commit.last();
        last > 0 && self.has_full_log(node) && self.has_committed(node, last)
    }

    /// Whether the node recovers, and has copied only entries from before the last rescue. It
    /// cannot tell them from those of the lost cluster, and no commit relies on them.
    pub(super) fn may_empty_log(&self, node: usize) -> bool {
        !self.logs[node].is_voter && self.logs[node].end() < self.rescue_index
    }

    /// The log of the survivor was continued with these voters, and its medium now contains
    /// `found`. All other media are blank.
    pub(crate) fn on_rescue(&mut self, survivor: usize, voters: NodeSet, found: &ReplayedState) -> CheckResult {
        let entry = *found.entries.last().ok_or("has no entry after the rescue")?;
        require!(entry.members == Some(Members::voters(voters)), "was rescued, but not with the voters {voters}")?;
        let (term, newest) = (entry.term, self.election.newest_term());
        require!(term > newest, "was rescued in term {term}, although term {newest} has had a leader")?;
        self.rescue_index = self.logs[survivor].last() + 1;
        self.logs.append_entry(survivor, self.rescue_index, entry)?;
        self.logs.append_vote(survivor, term, VOTER, found.incarnation);

        // Each later leader has the survivor's whole log. The old logs no longer count, and neither
        // do generations that only they have named.
        self.commit.add_entries(&self.logs[survivor], self.rescue_index, term);
        self.logs.forget_lost_logs();
        let generations = self.logs[survivor].generations(&self.commit);
        for (node, watched) in self.nodes.iter_mut().enumerate() {
            watched.newest_generation = generations.of(id_of(node));
        }
        self.logs.each[survivor].generation = generations.of(id_of(survivor));
        self.nodes[survivor].seats += 1;
        recovery::compare(&self.logs[survivor], found)
    }
}
