//! The record: a node remembers that it has lost the output, and the others then come first.
//!
//! Only the output is evidence. A node has a record for 60 election timeouts after a *lapse*: its
//! own lease or its fitness has run out while it led. Errors on a link are none, because they may
//! all be those of another board. A follower tells its leader of its record. Other nodes are
//! *clean*.
//!
//! A record never moves the output. It only changes the order of successors and of candidates.

use crate::base::capabilities::Capabilities;
use crate::base::types::Instant;
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::replication::progress::Progress;
use crate::report::changes::Changes;

/// For how many election timeouts a node has a record after a lapse.
const RECORD_LENGTH: u32 = 60;
/// For how many heartbeat ticks a leader still offers the output after it has got it back. It may
/// have stood still itself, and needs a round to learn which nodes are ready.
const OFFER_TICKS: u8 = 2;
/// For how many election timeouts a node leads if it was handed the output as a last resort.
const SHORTEST_OFFICE: u32 = 3;

/// What a node remembers of its own lapses.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Record {
    /// Whether the program has a job for the leader, if it says so.
    has_job: Option<bool>,
    /// For how many more ticks with the output this leader offers it, because of a lapse.
    offer_ticks: u8,
    /// Whether the last lapse came soon after the election.
    has_failed_early: bool,
    /// Whether this leader had a record of such a lapse when the last one handed over to it.
    is_last_resort: bool,
    /// When the record ends; 0 without one.
    until: Instant,
}

impl Raft<'_> {
    /// Does nothing, because the errors on a link may all be those of another board.
    #[deprecated(since = "0.1.4", note = "a node notices by itself when its lease runs out")]
    pub fn handle_link_loss(&mut self, now: Instant) {
        let _ = now;
    }

    /// Says whether the program has a job for the leader. From now on, this node reports a record
    /// exactly while it has no job, and then hands over to a node that has one.
    pub fn set_has_job(&mut self, has_job: bool) {
        self.state.output.record.has_job = Some(has_job);
        self.use_fitness();
    }

    /// Notes that the lease or the fitness of this leader has run out.
    #[inline(never)]
    pub(super) fn note_lapse(&mut self) {
        let is_early = self.is_new_in_office();
        let record = &mut self.state.output.record;
        record.has_failed_early = is_early;
        record.offer_ticks = OFFER_TICKS;
        record.until = self.now + self.config.election_timeout.times(RECORD_LENGTH);
    }

    /// Notes how this node has got the term that it has just won.
    pub(super) fn begin_office(&mut self) {
        let is_handed_over = self.state.is_successor && !self.is_renewing_term();
        let has_failed_early = self.has_record() && self.state.output.record.has_failed_early;
        self.state.output.record.is_last_resort = is_handed_over && has_failed_early;
        self.state.output.record.offer_ticks = 0;
    }

    /// Counts a tick in which this leader has found no successor, and drives.
    pub(super) const fn count_tick_with_output(&mut self) {
        self.state.output.record.offer_ticks = self.state.output.record.offer_ticks.saturating_sub(1);
    }

    /// Ends a record that is old enough. The node then asks for votes earlier.
    pub(super) fn check_record(&mut self) {
        if self.has_record() && self.now >= self.state.output.record.until {
            self.state.output.record.until = Instant(0);
            self.state.changes.add(Changes::DEADLINE);
        }
    }

    /// Returns whether this node has had a lapse lately.
    pub(super) fn has_record(&self) -> bool {
        self.state.output.record.until > Instant(0) && !self.has_fault(Planted::ForgetLapses)
    }

    /// Returns whether this follower tells its leader that it has a record.
    pub(super) fn reports_record(&self) -> bool {
        self.state.output.record.has_job.map_or(self.has_record(), |has_job| !has_job)
    }

    /// Returns whether this leader has had a lapse just now.
    pub(crate) const fn has_just_lapsed(&self) -> bool {
        self.state.output.record.offer_ticks > 0
    }

    /// Returns whether this leader would rather have a clean node drive, even if it could itself.
    pub(super) fn prefers_clean_node(&self) -> bool {
        if self.has_fault(Planted::StayAfterLapse) {
            return false;
        }
        self.state.output.record.has_job.map_or(self.has_just_lapsed(), |has_job| !has_job)
    }

    /// Returns whether a leader that cannot drive may hand over to a node with a record now.
    ///
    /// All nodes may have the same fault, such as a broken actuator. Without a pause, they would
    /// pass the output around as fast as they can elect each other.
    pub(super) fn has_led_long_enough(&self) -> bool {
        !self.state.output.record.is_last_resort || !self.is_new_in_office()
    }

    fn is_new_in_office(&self) -> bool {
        let office = self.config.heartbeat_interval.times(self.state.leading.ticks_in_office());
        office < self.config.election_timeout.times(SHORTEST_OFFICE)
    }
}

impl Progress {
    /// Returns whether the peer has reported to this leader that it has no record.
    pub(super) fn is_clean(&self) -> bool {
        self.capabilities.is_some_and(|reported| !reported.has_any(Capabilities::RECORD))
    }
}
