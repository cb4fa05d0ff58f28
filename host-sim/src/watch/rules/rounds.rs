//! Whether the cluster has a lease, so that each heartbeat has a round. Reads have rounds, too.
//!
//! The search makes the first guess. After that, only this rule and a health frame change it.

use quoring::transport::can::{Gist, Heard};

use super::leadership::Leader;
use super::{NORMAL, Series};
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;

/// This many rounds, each within a timeout of the last, are more likely a lease than reads.
const ROUNDS_OF_LEASE: u32 = 12;

#[derive(Default)]
pub(crate) struct Rounds {
    /// Those of the present leader.
    series: Series,
    /// Whether a leader has asked for a promise.
    is_lease_certain: bool,
}

impl Rounds {
    pub(super) fn hear_leader(&mut self, heard: &Heard, journal: &mut Journal) {
        let Gist::Request { round: Some(_), .. } = heard.gist else { return };
        journal.heartbeat.has_rounds |= self.series.add(1, journal) >= ROUNDS_OF_LEASE;
        if let Some(promise @ 1..) = heard.details.and_then(|details| details.promise) {
            self.is_lease_certain = true;
            journal.heartbeat.has_rounds = true;
            journal.learn_timeout(promise.into());
        }
    }

    /// Call it while the leader keeps sending. Rounds that have ended were those of reads.
    pub(super) fn check_for_end(&mut self, journal: &mut Journal) {
        let have_ended = self.series.count > 0 && !self.series.is_within(journal.timeout / 2, journal);
        if have_ended && !self.is_lease_certain {
            self.forget();
            journal.heartbeat.has_rounds = false;
        }
    }

    /// Forgets the rounds so far, as when the leader changes.
    pub(super) fn forget(&mut self) {
        self.series = Series::default();
    }

    /// Finds a leader that sends no rounds, although it has a lease, and no witness has elected it.
    pub(super) fn check_for_absence(&self, leader: Leader, journal: &mut Journal) {
        let needs_rounds = journal.heartbeat.has_rounds && leader.drives_from.is_none();
        if needs_rounds && self.series.count == 0 && journal.has_passed(2 * NORMAL, leader.since) {
            journal.find(Symptom::NoRenewal.of(leader.id), leader.since);
        }
    }
}
