//! Cluster deadlines on the node's own clock, which keeps running without a quorum.

use quoring_core::{Instant, Timestamp};

use super::Committed;
use crate::asynchronous::Platform;
use crate::asynchronous::client::Node;
use crate::clock::Clock;
use crate::engine::Halt;
use crate::engine::applier::LocalTimer;
use crate::engine::clients::{NextPoll, Routine, TimerReads};

impl LocalTimer {
    /// Sets the current value of the output's field, and returns the time on the node's clock until
    /// which the output may stay on. Call it after each update or step.
    ///
    /// The result changes only with the deadline. It is 0 without a deadline, and for one that was
    /// set before this node had caught up after its start.
    #[must_use]
    pub fn update<P: Platform>(&mut self, committed: &Committed<'_, P>, deadline: Option<Timestamp>) -> Instant {
        let before = *self;
        let end = committed.applier.update_local_timer(self, deadline);
        committed.shared.step(|state| self.report_among_others(&mut state.raft, &before));
        end
    }
}

impl<P: Platform> Node<'_, P> {
    /// Bounds the age of the commands that this node applies, with one [`read`](Self::read) per
    /// heartbeat interval. Without it, a [`LocalTimer`] never enables its output. Run it in its own
    /// task. Returns when the node has stopped.
    ///
    /// Cancel-safe.
    pub async fn run_local_timers(&self) -> Halt {
        let mut reads = TimerReads::NEW;
        loop {
            let next = self.advance(|state, now| {
                let next = reads.poll(&mut state.raft, now);
                state.read_target.watch(&reads.read, &state.raft);
                // Another task may have run these reads before.
                state.up_to_date_at = reads.up_to_date_at.or(state.up_to_date_at);
                next
            });
            if let NextPoll::At(time) = next.await
                && !self.shared.is_halted()
            {
                self.shared.clock.sleep_until(time).await;
            }
            if let Some(halt) = self.halted() {
                return halt;
            }
        }
    }
}
