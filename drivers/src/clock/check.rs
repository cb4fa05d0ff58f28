//! The check that the clock of a running node does not go back.

use quoring_core::{Duration, Instant};

use super::Clock;
use crate::shared::Shared;
use crate::{Halt, Platform};

impl<P: Platform> Shared<'_, P> {
    /// Returns the time, and stops the node if it is before `latest`, which is then updated. With
    /// such a clock, the node would miss its deadlines and keep its lease for too long.
    ///
    /// Each task has its own `latest`, because tasks on several threads may overtake each other.
    /// The ticker alone would not do: it may sleep until a time that never comes.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn checked_now(&self, latest: &mut Instant) -> Instant {
        let now = self.clock.now();
        if now >= *latest {
            *latest = now;
        } else {
            self.handle_step_back(*latest - now);
        }
        now
    }

    #[cold]
    fn handle_step_back(&self, step: Duration) {
        // Leases allow for a resolution of half an interval, and a smaller step does no more harm.
        if step.0 >= self.with(|state| state.raft.config().heartbeat_interval.0 / 2) {
            self.halt(Halt::Clock);
        }
    }
}
