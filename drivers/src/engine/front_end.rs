//! The interface that the engine's tasks need from a front end.

use core::sync::atomic::{AtomicBool, AtomicU8, Ordering};

#[cfg(feature = "recording")]
pub(crate) use quoring_core::recording::RecordedRaft as Core;
use quoring_core::sessions::SessionTable;
use quoring_core::{Changes, Duration, EntryId, Instant, LogIndex, Lost, Planted, Response, Snapshot};
use quoring_ports::Clock;
use quoring_ring::{Checksum, Crc32c, Reader};

use super::Halt;
use super::clients::RequestKey;
use super::clock_check::checked_now;
use super::snapshot_fault::SnapshotFault;

/// The Raft core of a node, if it is not recorded.
#[cfg(not(feature = "recording"))]
pub(crate) type Core<'a> = &'a mut quoring_core::Raft<'a>;

/// The owner of the core and of the waiting clients. It may guard them with a lock, so other tasks
/// may run between two calls.
pub(crate) trait FrontEnd<'a>: Sized {
    fn common(&self) -> &Common<'a>;

    /// Returns the clock. Tasks read it with [`now`](Self::now).
    fn clock(&self) -> &impl Clock;

    /// Records a clock reading, and returns the latest time seen so far.
    fn advance_latest_time(&mut self, now: Instant) -> Instant;

    /// Runs `access`, which must not give another task work.
    fn with_core<R>(&mut self, access: impl FnOnce(&mut Core<'a>) -> R) -> R;

    /// Gives the core an input, and schedules the tasks and clients that it affects.
    fn step_core<R>(&mut self, input: impl FnOnce(&mut Core<'a>) -> R) -> R;

    /// Gives the core the end of a write. It also schedules the applier, which waits for durable
    /// entries, and the clients that wait for space.
    fn step_after_write<R>(&mut self, input: impl FnOnce(&mut Core<'a>) -> R) -> R;

    /// Stops the node. Returns a reason to pass on; the node keeps the first one.
    fn halt(&mut self, halt: Halt) -> Halt;

    fn is_halted(&self) -> bool;

    /// Fails if the node has stopped.
    fn check_halted(&self) -> Result<(), Halt>;

    /// Schedules the log writer and the applier, because of a new snapshot.
    fn schedule_snapshot_users(&mut self);

    fn apply_hints(&mut self) -> ApplyHints;

    /// Tells the core that `entry` is applied, and its clients the outcome.
    fn handle_applied(&mut self, entry: EntryId, request: Option<&RequestKey>, outcome: Result<&Response, Lost>);

    /// Tells the core and the clients that a snapshot up to `index` is restored, with `sessions`.
    fn handle_restored(&mut self, index: LogIndex, sessions: &SessionTable<'_>);

    /// Returns whether a snapshot is being saved while the applier continues.
    fn has_detached_save(&self) -> bool {
        false
    }

    /// Notes that entry `index` has opened or used the session at `position` in the table.
    #[cfg(feature = "session-guard")]
    fn note_session_use(&mut self, index: LogIndex, request: &quoring_core::RequestId, position: usize) {
        let _ = (index, request, position);
    }

    // The rest is the same for all front ends.

    /// Returns the time, and stops the node if it has gone back.
    #[inline(always)]
    fn now(&mut self) -> Instant {
        checked_now(self)
    }

    /// Tells the log writer that a new snapshot is durable, which lets it purge more; and the
    /// applier, which must restore the snapshot if it came from a leader.
    fn handle_durable_snapshot(&mut self) {
        self.common().snapshot_fault.clear();
        self.common().purge_pending.raise();
        self.common().snapshot_pending.raise();
        self.schedule_snapshot_users();
    }

    /// Returns whether the newest snapshot covers the entry.
    fn is_covered(&mut self, index: LogIndex) -> bool {
        self.with_core(|raft| raft.snapshot().is_some_and(|newest| newest.last.index >= index))
    }

    /// Returns whether another snapshot is the newest one.
    fn is_superseded(&mut self, snapshot: &Snapshot) -> bool {
        self.with_core(|raft| raft.snapshot().is_none_or(|newest| !newest.equals(snapshot)))
    }

    /// Returns whether this node has an injected bug, for a test. Normal builds have none.
    fn has_fault(&mut self, fault: Planted) -> bool {
        cfg!(feature = "planted-faults") && self.with_core(|raft| has_fault(raft, fault))
    }
}

/// Returns whether a core has an injected bug, for a test. Normal builds have none.
#[cfg_attr(not(feature = "planted-faults"), expect(unused_variables))]
pub(crate) fn has_fault(raft: &Core<'_>, fault: Planted) -> bool {
    #[cfg(feature = "planted-faults")]
    let planted = raft.config().planted;
    #[cfg(not(feature = "planted-faults"))]
    let planted = None;
    planted == Some(fault)
}

/// What the applier must know before it copies committed entries.
pub(crate) struct ApplyHints {
    /// The entry after which the next snapshot is due.
    pub(crate) next_snapshot: LogIndex,
    /// Whether a client may wait for one of the entries.
    pub(crate) is_awaited: bool,
    /// All entries that were committed before this time of the node's clock are applied.
    #[cfg(feature = "time")]
    pub(crate) up_to_date_at: Option<Instant>,
}

/// What all tasks may read without the core, and so without a lock.
pub(crate) struct Common<'a> {
    pub(crate) ring: Reader<'a>,
    /// See [`lease_horizon`](super::clock_check::lease_horizon).
    pub(crate) lease_horizon: Duration,
    pub(crate) checksum: Checksum,
    pub(crate) crc: Crc32c,
    /// The size in bytes of the largest snapshot that the store accepts.
    pub(crate) snapshot_limit: u64,
    /// The applier must look for a snapshot to save or to restore.
    pub(crate) snapshot_pending: Flag,
    /// The log writer must check what may be purged.
    pub(crate) purge_pending: Flag,
    /// The number of pages that the store has retired, at most 255.
    pub(crate) worn_pages: AtomicU8,
    pub(crate) snapshot_fault: SnapshotFault,
    /// The applier has stopped calling a deadline handler that keeps its deadline.
    #[cfg(feature = "time")]
    pub(crate) keeps_deadline: Flag,
}

impl Common<'_> {
    #[inline]
    pub(crate) const fn uses_lease(&self) -> bool {
        self.lease_horizon.0 > 0
    }

    /// Notes that the core asks for a snapshot, if it does. Returns whether the applier has work.
    #[inline]
    pub(crate) fn note_changes(&self, changes: Changes) -> bool {
        // Digests are rare, so the applier looks for them where it looks for snapshots.
        let has_rare_work = changes.has(Changes::SNAPSHOT) && self.snapshot_limit > 0
            || cfg!(feature = "digests") && changes.has(Changes::DIGEST);
        if has_rare_work {
            self.snapshot_pending.raise();
        }
        has_rare_work || changes.has(Changes::COMMITTED)
    }

    /// Returns whether there are records to write, or entries may have become purgeable.
    #[inline]
    pub(crate) fn has_work_for_store(&self) -> bool {
        self.ring.accepted() != self.ring.flushed() || self.purge_pending.is_raised()
    }
}

/// A flag that tells one task to ask the core.
pub(crate) struct Flag(AtomicBool);

impl Flag {
    pub(crate) const fn new(is_raised: bool) -> Self {
        Self(AtomicBool::new(is_raised))
    }

    /// Raises the flag. Call this after the step of the core that gives the task work.
    #[inline(always)]
    pub(crate) fn raise(&self) {
        self.0.store(true, Ordering::Release);
    }

    /// Lowers the flag. The task calls this before it asks the core, so it sees the effect of each
    /// step whose flag it has lowered.
    #[inline(always)]
    pub(crate) fn lower(&self) {
        self.0.store(false, Ordering::Relaxed);
    }

    #[inline(always)]
    pub(crate) fn is_raised(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}
