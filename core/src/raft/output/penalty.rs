//! The penalty: a node remembers that it has lost the output, and the others then come first.
//!
//! Only the output is evidence. A node has a penalty for 60 election timeouts after a *lapse*: its
//! own lease or its fitness has run out, or it has restarted, while it led. Errors on a link are no
//! lapse, because they may all be those of another board. A follower tells its leader of its
//! penalty. Other nodes are *clean*.
//!
//! A penalty never moves the output. It only changes the order of successors and of candidates.

use crate::base::capabilities::Capabilities;
use crate::base::types::Instant;
use crate::planted::Planted;
use crate::raft::Raft;
use crate::raft::replication::progress::Progress;
use crate::report::changes::Changes;

/// For how many election timeouts a node has a penalty after a lapse.
const PENALTY_LENGTH: u32 = 60;
/// For how many heartbeat ticks a leader still offers the output after it has got it back. It may
/// have stood still itself, and needs a round to learn which nodes are ready.
const OFFER_TICKS: u8 = 2;
/// A lapse is *early* if it comes within this many election timeouts after the election.
const EARLY: u32 = 2;

/// What a node remembers of its own lapses.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Penalty {
    /// Whether the program has a job for the leader, if it says so.
    has_job: Option<bool>,
    /// For how many more ticks with the output this leader offers it, because of a lapse.
    offer_ticks: u8,
    /// The number of early lapses in a row, at most 2.
    early_lapses: u8,
    /// That number at the election, if the last leader has handed over to this one.
    pauses: u8,
    /// When the penalty ends; 0 without one.
    until: Instant,
}

impl Raft<'_> {
    /// Does nothing, because the errors on a link may all be those of another board.
    #[deprecated(since = "0.1.4", note = "a node notices by itself when its lease runs out")]
    pub fn handle_link_loss(&mut self, now: Instant) {
        let _ = now;
    }

    /// Says whether the program has a job for the leader. From now on, this node reports a penalty
    /// exactly while it has no job, and then hands over to a node that has one.
    pub fn set_has_job(&mut self, has_job: bool) {
        self.state.output.penalty.has_job = Some(has_job);
        self.use_fitness();
    }

    /// Says whether the program could drive, but a node without its fault would do better. A
    /// degraded node acts like one without a job. Otherwise, its lapses count as usual.
    #[doc(hidden)]
    pub const fn set_degraded(&mut self, is_degraded: bool) {
        self.state.output.penalty.has_job = if is_degraded { Some(false) } else { None };
    }

    /// Notes that the lease or the fitness of this leader has run out.
    #[inline(never)]
    pub(super) fn note_lapse(&mut self) {
        let is_early = !self.is_settled();
        let penalty = &mut self.state.output.penalty;
        if penalty.offer_ticks == 0 {
            penalty.early_lapses = if is_early { (penalty.early_lapses + 1).min(2) } else { 0 };
        }
        penalty.offer_ticks = OFFER_TICKS;
        self.begin_penalty();
    }

    /// Gives a node that starts a penalty if it has led its last term, and so has not handed over.
    /// The log cannot tell that from a lost election, but a needless penalty costs little.
    pub(crate) fn restore_penalty(&mut self) {
        let hard = &self.state.hard;
        let has_led = hard.vote == Some(self.config.id) && self.state.terms.last_term() == hard.term;
        if has_led && self.config.lease_drift.is_some() {
            self.begin_penalty();
        }
    }

    fn begin_penalty(&mut self) {
        self.state.output.penalty.until = self.now + self.config.election_timeout.times(PENALTY_LENGTH);
    }

    /// Notes how this node has got the term that it has just won.
    pub(super) fn begin_office(&mut self) {
        let is_last_resort = self.state.election.is_successor() && !self.is_renewing_term() && self.has_penalty();
        let penalty = &mut self.state.output.penalty;
        penalty.pauses = if is_last_resort { penalty.early_lapses } else { 0 };
        penalty.offer_ticks = 0;
    }

    /// Counts a tick in which this leader has found no successor, and drives.
    pub(super) const fn count_tick_with_output(&mut self) {
        self.state.output.penalty.offer_ticks = self.state.output.penalty.offer_ticks.saturating_sub(1);
    }

    /// Ends a penalty that is old enough. The node then asks for votes earlier.
    pub(super) fn check_penalty(&mut self) {
        if self.has_penalty() && self.now >= self.state.output.penalty.until {
            self.state.output.penalty.until = Instant(0);
            self.state.changes.add(Changes::DEADLINE);
        }
    }

    /// Returns whether this node has had a lapse lately.
    pub(super) fn has_penalty(&self) -> bool {
        self.state.output.penalty.until > Instant(0) && !self.has_fault(Planted::ForgetLapses)
    }

    /// Returns whether this follower tells its leader that it has a penalty.
    pub(super) fn reports_penalty(&self) -> bool {
        self.state.output.penalty.has_job.map_or(self.has_penalty(), |has_job| !has_job)
    }

    /// Returns whether this leader has had a lapse just now.
    pub(crate) const fn has_just_lapsed(&self) -> bool {
        self.state.output.penalty.offer_ticks > 0
    }

    /// Returns whether this leader would rather have a clean node drive, even if it could itself.
    pub(super) fn prefers_clean_node(&self) -> bool {
        if self.has_fault(Planted::StayAfterLapse) {
            return false;
        }
        self.state.output.penalty.has_job.map_or(self.has_just_lapsed(), |has_job| !has_job)
    }

    /// Returns whether a leader that cannot drive may hand over to a node with a penalty now.
    ///
    /// All nodes may have the same fault, such as a broken actuator. Without a pause, they would
    /// pass the output around as fast as they can elect each other. The first pause is short,
    /// because the early lapse may have been chance.
    pub(super) fn has_led_long_enough(&self) -> bool {
        self.has_led_for(EARLY * u32::from(self.state.output.penalty.pauses))
    }

    /// Returns whether this node has led for so long that a lapse is not early.
    pub(super) fn is_settled(&self) -> bool {
        self.has_led_for(EARLY)
    }

    fn has_led_for(&self, timeouts: u32) -> bool {
        let office = self.config.heartbeat_interval.times(self.state.leading.ticks_in_office());
        office >= self.config.election_timeout.times(timeouts)
    }
}

impl Progress {
    /// Returns whether the peer has reported to this leader that it has no penalty.
    pub(super) fn is_clean(&self) -> bool {
        self.capabilities.is_some_and(|reported| !reported.has_any(Capabilities::PENALTY))
    }
}
