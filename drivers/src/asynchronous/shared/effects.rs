//! The clients that a step of the core affects. They are found under the node's lock, and woken
//! after it.

use quoring_core::{Changes, CloseReason, LogIndex};

use super::State;
use crate::asynchronous::shared::waiter_list::DeferredWake;
use crate::asynchronous::shared::waiter_table::WakeSet;
use crate::engine::clients::{ClientSession, Interruption, Operation};

/// The clients and tasks that a step of the core affects, other than replicators, log writer and
/// application.
#[derive(Default)]
pub(super) struct Effects {
    /// Whether the ticker would sleep too long.
    pub(super) is_deadline_earlier: bool,
    pub(super) table: WakeSet,
    pub(super) list: DeferredWake,
    pub(super) watchers: DeferredWake,
    /// Whether the stream must check its forwarder, the leader, or the free space.
    pub(super) wakes_stream: bool,
    pub(super) closed_stream: Option<(u16, CloseReason)>,
}

impl State<'_> {
    /// Returns the changes of a step, and adds the clients and tasks that it affects. Most steps
    /// affect none.
    pub(super) fn take_changes(&mut self, effects: &mut Option<Effects>) -> Changes {
        const AFFECTING: u16 = ClientSession::WAKES_ON | Operation::WAKES_ON | Changes::DEADLINE | Changes::EVENT;
        let changes = self.raft.take_changes();
        if changes.has(AFFECTING) {
            self.find_affected(changes, effects);
        }
        changes
    }

    #[cold]
    #[inline(never)]
    fn find_affected(&mut self, changes: Changes, effects: &mut Option<Effects>) {
        let effects = effects.insert(Effects::default());
        let deadline = self.raft.poll_timeout();
        effects.is_deadline_earlier = deadline.is_some_and(|deadline| deadline < self.ticker_deadline);
        if changes.has(Changes::RESIGNED) {
            effects.table = self.waiter_table.interrupt(&Interruption::Resigned);
        }
        if changes.has(ClientSession::WAKES_ON) {
            // A command that waits for space, and a stream, are woken like session requests.
            let waiters = self.waiter_table.session_waiters().union(self.waiter_table.space_waiters());
            effects.table = effects.table.union(waiters);
            effects.wakes_stream = self.has_stream();
        }
        if changes.has(Operation::WAKES_ON) {
            effects.list = self.waiter_list.wake_all();
        }
        if changes.has(Changes::STATUS | Changes::EVENT) {
            self.status_changes = self.status_changes.wrapping_add(changes.has(Changes::STATUS).into());
            effects.watchers = self.watchers.wake_all();
        }
        if changes.has(Changes::LEADER | Changes::FORWARDER) {
            let (finished, closed_stream) = self.update_stream(changes.has(Changes::LEADER));
            effects.table = effects.table.union(finished);
            effects.closed_stream = closed_stream;
        }
    }

    /// Returns whether a client, a stream or a read may wait for applied entries.
    #[cfg_attr(target_pointer_width = "32", inline(always))]
    pub(crate) fn awaits_application(&self) -> bool {
        !self.waiter_table.is_unused() || self.has_stream() || self.read_target.is_set()
    }

    /// Returns the clients that wait for space in the log.
    #[cfg_attr(target_pointer_width = "32", inline(always))]
    pub(super) fn take_space_waiters(&mut self) -> SpaceWaiters {
        let session_waits = core::mem::replace(&mut self.session_awaits_space, false);
        let sessions = if session_waits { self.waiter_table.session_waiters() } else { WakeSet::default() };
        SpaceWaiters { table: self.waiter_table.space_waiters().union(sessions), stream: self.has_stream() }
    }

    /// Wakes the reads if one of them waited for the application to reach `index`.
    #[cfg_attr(target_pointer_width = "32", inline(always))]
    pub(super) fn wake_reads(&mut self, index: LogIndex) -> DeferredWake {
        if self.read_target.take_reached(index) { self.waiter_list.wake_all() } else { DeferredWake::default() }
    }
}

/// The clients that wait for space in the log.
#[derive(Clone, Copy, Default)]
pub(super) struct SpaceWaiters {
    pub(super) table: WakeSet,
    /// Whether there is a stream, which may wait too.
    pub(super) stream: bool,
}

impl SpaceWaiters {
    /// Adds clients that must be woken for another reason.
    pub(super) const fn and(self, others: WakeSet) -> Self {
        Self { table: self.table.union(others), ..self }
    }
}
