//! The renewals of the lease: the rounds of a leader that a majority confirms.

use quoring::transport::can::{Gist, Heard};
use quoring::{NodeId, NodeSet};

use super::leadership::Reign;
use super::{LongestPause, NORMAL, Series};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;

/// So many rounds, each within a timeout of the last, are more likely a lease than reads.
const ROUNDS_OF_LEASE: u32 = 12;

#[derive(Default)]
pub(crate) struct Renewals {
    /// The rounds of the present leader.
    rounds: Series,
    /// Whether a leader has asked for a promise, and whether its rounds look as if it did.
    is_certain: bool,
    is_likely: bool,
    confirmed_by: NodeSet,
    /// The last renewal, and its leader.
    last: Option<(Micros, NodeId)>,
    longest_pause: LongestPause,
}

impl Renewals {
    pub(super) fn hear_call(&mut self, heard: &Heard, journal: &mut Journal) {
        if matches!(heard.gist, Gist::Request { round: Some(_), .. }) {
            self.is_likely |= self.rounds.add(1, journal) >= ROUNDS_OF_LEASE;
        }
        if let Some(promise @ 1..) = heard.details.and_then(|details| details.promise) {
            self.is_certain = true;
            journal.learn_timeout(promise.into());
        }
    }

    pub(super) fn change_leader(&mut self) {
        (self.rounds, self.confirmed_by) = (Series::default(), NodeSet::EMPTY);
    }

    /// Counts a confirmation. Returns the gap that it ends, if the lease has changed hands or run
    /// out.
    pub(super) fn confirm(
        &mut self,
        follower: NodeId,
        leader: NodeId,
        members: NodeSet,
        journal: &Journal,
    ) -> Option<Micros> {
        self.confirmed_by.insert(follower);
        if !self.confirmed_by.with(leader).is_quorum_of(members) {
            return None;
        }
        self.confirmed_by = NodeSet::EMPTY;
        let (before, holder) = self.last.replace((journal.now, leader)).filter(|_| self.is_used())?;
        self.longest_pause.add(before, journal.now);
        (holder != leader || journal.has_passed(1, before)).then_some(journal.now - before)
    }

    /// Judges the time since the last renewal. `reign` is that of a leader that gets answers.
    pub(super) fn look(&mut self, reign: Option<Reign>, journal: &mut Journal) {
        let Some((last, _)) = self.last.filter(|_| self.is_used()) else { return };
        self.longest_pause.add(last, journal.now);
        let Some(reign) = reign else { return };
        if self.rounds.count == 0 && reign.last_answer >= reign.since + NORMAL * journal.timeout {
            journal.find(Symptom::NoRenewal.of(reign.leader), reign.since);
        }
        // The leader goes on without rounds, so they were those of reads.
        if self.rounds.count > 0 && reign.last_answer > self.rounds.last + journal.timeout / 2 && !self.is_certain {
            *self = Self::default();
        }
    }

    /// Returns the longest time between two renewals, if the cluster has a lease.
    pub(crate) fn longest_pause(&self) -> Option<LongestPause> {
        (self.is_used() && self.last.is_some()).then_some(self.longest_pause)
    }

    const fn is_used(&self) -> bool {
        self.is_certain || self.is_likely
    }
}
