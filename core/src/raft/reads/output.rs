//! The output lease: the part of a leader's lease in which its application may drive outputs.
//!
//! The leader publishes its end in the ring. The application writes that time to a timer, so an
//! output may be on until the latest end that was ever published, whatever the node says later.

use crate::base::types::Instant;
use crate::raft::Raft;
use crate::report::event::count;

impl Raft<'_> {
    /// Returns how often the output lease of this node has ended since its start, other than in a
    /// planned handover. The number wraps on overflow.
    pub fn lease_drops(&self, now: Instant) -> u32 {
        self.lease_drops.wrapping_add(self.has_output_dropped(now).into())
    }

    /// Publishes until when the application may drive outputs.
    #[inline(never)]
    pub(crate) fn publish_output(&mut self) {
        self.state.leading.awaits_application = self.applied() < self.state.leading.first_index();
        let end = self.output_end();
        // A lease that is given up counts as a drop, even if its end is still ahead.
        if self.has_output_dropped(if end == Instant(0) { Instant(u64::MAX) } else { self.now }) {
            count(&mut self.lease_drops);
            if self.has_output_dropped(self.now) || self.now >= self.state.fitness.until() {
                self.note_lapse();
            }
        }
        self.state.leading.drive_until(end);
        self.ring.set_lease(end.0);
    }

    /// Returns until when the application may drive outputs; 0 if it may not drive now.
    #[inline(never)]
    fn output_end(&self) -> Instant {
        let leading = &self.state.leading;
        // The application must first apply all entries of earlier leaders, and their timers must
        // have run out.
        if leading.awaits_application || self.now < leading.outputs_from() {
            return Instant(0);
        }
        let mut end = self.state.read_rounds.lease_end.min(self.state.fitness.until());
        if leading.plan().is_some() || !self.state.fitness.is_fit() {
            end = end.min(leading.driven_until());
        }
        if self.now < end { end } else { Instant(0) }
    }

    /// Returns whether the published lease is over at the time `at`, although no handover is
    /// planned.
    fn has_output_dropped(&self, at: Instant) -> bool {
        (1..=at.0).contains(&self.ring.reader().lease()) && self.state.leading.plan().is_none()
    }
}
