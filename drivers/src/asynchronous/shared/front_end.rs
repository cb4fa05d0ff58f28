//! The shared state as the engine uses it. Each call takes the lock, and wakes tasks and clients
//! after it has released the lock.

use quoring_core::sessions::SessionTable;
use quoring_core::{Changes, CloseReason, EntryId, Instant, LogIndex, Lost, Response};

use super::Shared;
use super::effects::SpaceWaiters;
use super::waiter_list::DeferredWake;
use crate::engine::clients::{Interruption, RequestKey};
use crate::engine::{ApplyHints, Common, Core, FrontEnd, Halt};
use crate::{Clock, Platform};

impl<'a, P: Platform> FrontEnd<'a> for &Shared<'a, P> {
    #[inline(always)]
    fn common(&self) -> &Common<'a> {
        &self.common
    }

    #[inline(always)]
    fn clock(&self) -> &impl Clock {
        self.clock
    }

    #[inline(always)]
    fn advance_latest_time(&mut self, now: Instant) -> Instant {
        self.with(|state| {
            state.latest_time = state.latest_time.max(now);
            state.latest_time
        })
    }

    #[inline(always)]
    fn with_core<R>(&mut self, access: impl FnOnce(&mut Core<'a>) -> R) -> R {
        self.with(|state| access(&mut state.raft))
    }

    #[inline(always)]
    fn step_core<R>(&mut self, input: impl FnOnce(&mut Core<'a>) -> R) -> R {
        self.step(|state| input(&mut state.raft))
    }

    fn step_after_write<R>(&mut self, input: impl FnOnce(&mut Core<'a>) -> R) -> R {
        let (result, waiters, can_apply) = self.step(|state| {
            let result = input(&mut state.raft);
            (result, state.take_space_waiters(), state.raft.applied() < state.raft.committed())
        });
        // These entries were committed before they were durable here. `step` wakes the application
        // only when `committed` moves.
        if can_apply {
            self.wakers.committed.notify();
        }
        self.wake_space_waiters(waiters);
        result
    }

    #[inline(always)]
    fn halt(&mut self, halt: Halt) -> Halt {
        Shared::halt(self, halt)
    }

    #[inline(always)]
    fn is_halted(&self) -> bool {
        Shared::is_halted(self)
    }

    #[inline(always)]
    fn check_halted(&self) -> Result<(), Halt> {
        Shared::check_halted(self)
    }

    fn schedule_snapshot_users(&mut self) {
        self.wakers.log_writer.wake.notify();
        self.wakers.committed.notify();
    }

    fn apply_hints(&mut self) -> ApplyHints {
        self.with(|state| ApplyHints {
            next_snapshot: state.raft.next_snapshot(),
            is_awaited: state.awaits_application(),
            #[cfg(feature = "time")]
            up_to_date_at: state.up_to_date_at,
        })
    }

    fn handle_applied(&mut self, entry: EntryId, request: Option<&RequestKey>, outcome: Result<&Response, Lost>) {
        let shared = *self;
        // These are written in place, as in `step`.
        let mut changes = Changes::default();
        let mut effects = None;
        let mut waiters = SpaceWaiters::default();
        let mut reads = DeferredWake::default();
        shared.with(|state| {
            state.raft.handle_applied();
            changes = state.take_changes(&mut effects);
            // On most nodes, nobody waits.
            if state.awaits_application() {
                let finished = state.waiter_table.complete_entry(entry, request.copied(), outcome);
                waiters = state.take_space_waiters().and(finished);
                waiters.stream |= state.count_streamed(request);
                reads = state.wake_reads(entry.index);
            }
        });
        // Clients with a response go before the replicators: they have waited longest.
        reads.wake();
        shared.wake_space_waiters(waiters);
        shared.wake(changes, effects);
    }

    fn handle_restored(&mut self, index: LogIndex, sessions: &SessionTable<'_>) {
        let (waiters, reads, uncounted) = self.step(|state| {
            state.raft.handle_applied();
            let finished = state.waiter_table.interrupt(&Interruption::Restored(index, sessions));
            // The other requests of sessions are submitted again.
            state.restores = state.restores.wrapping_add(1);
            let finished = finished.union(state.waiter_table.session_waiters());
            (state.take_space_waiters().and(finished), state.wake_reads(index), state.uncounted_stream())
        });
        reads.wake();
        self.wake_space_waiters(waiters);
        if let Some(number) = uncounted {
            self.close_stream(number, CloseReason::LeaderLost);
        }
    }

    fn has_detached_save(&self) -> bool {
        self.with(|state| state.is_saving)
    }

    #[cfg(feature = "session-guard")]
    fn note_session_use(&mut self, index: LogIndex, request: &quoring_core::RequestId, position: usize) {
        let now = self.now();
        self.with(|state| state.session_guard.note_request(now, index, request, position));
    }
}
