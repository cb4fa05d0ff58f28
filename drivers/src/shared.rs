//! The state that the tasks and handles of a node share: the core under its lock, the ring, the
//! platform's devices, and the wakers.

mod effects;
mod store_access;
pub(crate) mod waiter_list;
pub(crate) mod waiter_table;
pub(crate) mod wake;

use core::cell::RefCell;
use core::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, Ordering};

use embassy_sync::blocking_mutex::Mutex;
use embassy_sync::mutex::Mutex as StoreMutex;
#[cfg(feature = "recording")]
use quoring_core::recording::RecordedRaft as Core;
use quoring_core::sessions::SessionTable;
use quoring_core::{Changes, CloseReason, EntryId, Instant, LogIndex, Lost, NodeId, NodeSet, Response};
use quoring_ring::{Checksum, Crc32c, Flusher, Position, Reader};

#[cfg(not(feature = "recording"))]
use self::PlainCore as Core;
use self::effects::{Effects, SpaceWaiters};
use crate::client::read::ReadTarget;
#[cfg(feature = "session-guard")]
use crate::client::session_guard::SessionGuard;
use crate::client::stream::StreamState;
use crate::clock::Clock;
use crate::engine::Halt;
use crate::node::Platform;
use crate::node::resources::Devices;
use crate::shared::waiter_list::{DeferredWake, WaiterList};
use crate::shared::waiter_table::{RequestKey, WaiterTable, WakeSet};
use crate::shared::wake::{Doorbell, Idle, TaskWaker, Wake};
use crate::store::LogStore;

/// The shared state of a node.
pub(crate) struct Shared<'a, P: Platform> {
    pub(crate) state: Mutex<P::Mutex, RefCell<State<'a>>>,
    pub(crate) ring: Reader<'a>,
    pub(crate) checksum: Checksum,
    pub(crate) crc: Crc32c,
    /// Size in bytes of the largest snapshot that the store takes.
    pub(crate) snapshot_limit: u64,
    pub(crate) store: &'a StoreMutex<P::Mutex, P::Store>,
    pub(crate) transport: &'a P::Transport,
    pub(crate) clock: &'a P::Clock,
    pub(crate) peers: NodeSet,
    pub(crate) wakers: Wakers<'a, P>,
    /// How many sessions this node has space for.
    pub(crate) sessions: u32,
    /// Number and status of the newest stream, in one word that interrupts can read.
    pub(crate) stream_status: AtomicU32,
    /// Whether the node has stopped. The reason is in `state`.
    halted: AtomicBool,
    /// Whether the application must check for a snapshot to save or to restore.
    pub(crate) snapshot_pending: AtomicBool,
    /// Whether the log writer must check what may be purged.
    pub(crate) purge_pending: AtomicBool,
    /// Whether a task waits for the store.
    pub(crate) store_is_awaited: AtomicBool,
    /// Whether the log writer waits for the store. It goes first.
    pub(crate) writer_is_waiting: AtomicBool,
    /// Whether one loop runs all tasks.
    pub(crate) has_one_loop: AtomicBool,
    pub(crate) writer_idle: Idle,
    /// Whether a replicator in that loop has only a commit index to send.
    pub(crate) awaits_entry: AtomicBool,
    /// The number of pages that the store has given up, at most 255.
    pub(crate) worn_pages: AtomicU8,
}

/// The wakers of the tasks. Each task sleeps until the value changes that it watches.
pub(crate) struct Wakers<'a, P: Platform> {
    /// The log writer, or the loop that runs all tasks.
    pub(crate) log_writer: Wake<P::Mutex>,
    pub(crate) receiver: Wake<P::Mutex>,
    pub(crate) ticker: Doorbell<P::Mutex>,
    pub(crate) committed: Wake<P::Mutex>,
    /// The task that saves a snapshot.
    pub(crate) saver: Wake<P::Mutex>,
    /// The task that opens a stream, or waits to send into it.
    pub(crate) stream: Wake<P::Mutex>,
    /// The task that waits until the stream is closed.
    pub(crate) stream_closed: Wake<P::Mutex>,
    pub(crate) replicators: &'a [Doorbell<P::Mutex>],
    /// The clients in the table of waiters, by slot.
    pub(crate) waiters: &'a [TaskWaker<P::Mutex>],
}

/// The core of a node, if it is not recorded.
#[cfg(not(feature = "recording"))]
type PlainCore<'a> = &'a mut quoring_core::Raft<'a>;

/// The state under the node's lock.
pub(crate) struct State<'a> {
    pub(crate) raft: Core<'a>,
    /// The clients that wait for the response to a command.
    pub(crate) waiter_table: WaiterTable<'a>,
    /// The deadline at which the ticker wakes up.
    pub(crate) ticker_deadline: Option<Instant>,
    /// The clients that wait for a read, or for a transfer of leadership.
    pub(crate) waiter_list: WaiterList,
    /// The tasks that wait for a change of the status, or for an event.
    pub(crate) watchers: WaiterList,
    /// How often the status has changed.
    pub(crate) status_changes: u32,
    pub(crate) read_target: ReadTarget,
    pub(crate) stream: StreamState,
    /// Whether a request of a session waits for space in the log.
    pub(crate) session_awaits_space: bool,
    #[cfg(feature = "session-guard")]
    pub(crate) session_guard: SessionGuard<'a>,
    /// How many snapshots the application has restored.
    pub(crate) restores: u32,
    /// Whether a snapshot is being saved that is detached from the application's handle.
    pub(crate) is_saving: bool,
    /// All entries that were committed before this time of the node's clock are applied.
    #[cfg(feature = "time")]
    pub(crate) up_to_date_at: Option<Instant>,
    halt: Option<Halt>,
}

impl<'a, P: Platform> Shared<'a, P> {
    #[allow(clippy::too_many_arguments)] // Called once, by `start::assemble`.
    pub(crate) fn new(
        raft: Core<'a>,
        waiter_table: WaiterTable<'a>,
        ring: Reader<'a>,
        checksum: Checksum,
        snapshot_limit: u64,
        devices: &'a Devices<P>,
        replicators: &'a [Doorbell<P::Mutex>],
        waiters: &'a [TaskWaker<P::Mutex>],
        sessions: u32,
    ) -> Self {
        let peers = raft.config().peers();
        let (crc, has_snapshot) = (raft.config().crc, raft.snapshot().is_some());
        Self {
            state: Mutex::new(RefCell::new(State {
                raft,
                waiter_table,
                ticker_deadline: None,
                waiter_list: WaiterList::default(),
                watchers: WaiterList::default(),
                status_changes: 0,
                read_target: ReadTarget::default(),
                stream: StreamState::default(),
                session_awaits_space: false,
                #[cfg(feature = "session-guard")]
                session_guard: SessionGuard::default(),
                restores: 0,
                is_saving: false,
                #[cfg(feature = "time")]
                up_to_date_at: None,
                halt: None,
            })),
            ring,
            checksum,
            crc,
            snapshot_limit,
            store: &devices.store,
            transport: &devices.transport,
            clock: &devices.clock,
            peers,
            wakers: Wakers {
                log_writer: Wake::new(TaskWaker::new()),
                receiver: Wake::new(TaskWaker::new()),
                ticker: Doorbell::new(),
                committed: Wake::new(TaskWaker::new()),
                saver: Wake::new(TaskWaker::new()),
                stream: Wake::new(TaskWaker::new()),
                stream_closed: Wake::new(TaskWaker::new()),
                replicators,
                waiters,
            },
            sessions,
            stream_status: AtomicU32::new(0),
            halted: AtomicBool::new(false),
            snapshot_pending: AtomicBool::new(has_snapshot),
            purge_pending: AtomicBool::new(true),
            store_is_awaited: AtomicBool::new(false),
            writer_is_waiting: AtomicBool::new(false),
            has_one_loop: AtomicBool::new(false),
            writer_idle: Idle::new(),
            awaits_entry: AtomicBool::new(false),
            worn_pages: AtomicU8::new(0),
        }
    }

    /// Runs `access` under the lock. It must change nothing that a task watches; use
    /// [`step`](Self::step) for that.
    pub(crate) fn with<R>(&self, access: impl FnOnce(&mut State<'a>) -> R) -> R {
        // `borrow_mut` would be a call in a build for size.
        self.state.lock(|state| match state.try_borrow_mut() {
            Ok(mut state) => access(&mut state),
            Err(_) => panic!("the node was called under its own lock"),
        })
    }

    /// Gives the core one input, then wakes the tasks and clients that it affects.
    pub(crate) fn step<R>(&self, input: impl FnOnce(&mut State<'a>) -> R) -> R {
        // Written in place, because most steps affect nobody: returned values would be copied.
        let (mut changes, mut effects) = (Changes::default(), None);
        let result = self.with(|state| {
            let result = input(state);
            changes = state.take_changes(&mut effects);
            result
        });
        self.wake(changes, effects);
        result
    }

    /// Returns the time for the stamp of a command. Without time stamps, the clock is not read.
    pub(crate) fn stamp_time(&self) -> Instant {
        if cfg!(feature = "time") { self.clock.now() } else { Instant(0) }
    }

    /// Handles that the log writer has used the store. If it has written entries, moves `flushed`
    /// to their end, so that the core can acknowledge and commit them. Returns the index up to
    /// which the log may be purged.
    ///
    /// Must be called before the store is released: another task could otherwise look there for an
    /// entry that was purged, and take the store for a damaged one.
    pub(crate) fn handle_stored(
        &self,
        now: Instant,
        store: &P::Store,
        written: Option<(&mut Flusher<'_>, Position)>,
    ) -> LogIndex {
        let capacity = store.capacity();
        self.worn_pages.store(u8::try_from(store.worn_pages()).unwrap_or(u8::MAX), Ordering::Relaxed);
        let (waiters, purgeable, can_apply) = self.step(|state| {
            // Together: entries that are not flushed yet count against the free space.
            state.raft.handle_capacity(&capacity);
            if let Some((flusher, end)) = written {
                flusher.publish(end);
            }
            state.raft.handle_flushed(now);
            (state.take_space_waiters(), state.raft.purgeable(), state.raft.applied() < state.raft.committed())
        });
        // These entries were committed before they were durable here. `step` wakes the application
        // only when `committed` moves.
        if can_apply {
            self.wakers.committed.notify();
        }
        self.wake_space_waiters(waiters);
        purgeable
    }

    /// Completes `entry`, which the application has applied, for the clients that wait for it or
    /// for its request.
    pub(crate) fn handle_applied(&self, entry: EntryId, request: Option<RequestKey>, outcome: Result<&Response, Lost>) {
        let (mut changes, mut effects) = (Changes::default(), None);
        // Written in place, as in `step`.
        let (mut waiters, mut list) = (SpaceWaiters::default(), DeferredWake::default());
        self.with(|state| {
            state.raft.handle_applied();
            changes = state.take_changes(&mut effects);
            // On most nodes, nobody waits.
            if state.awaits_application() {
                let finished = state.waiter_table.complete_entry(entry, request, outcome);
                waiters = state.take_space_waiters().and(finished);
                waiters.stream |= state.count_streamed(request);
                list = state.wake_reads(entry.index);
            }
        });
        // Clients with a response go before the replicators: they have waited longest.
        list.wake();
        self.wake_space_waiters(waiters);
        self.wake(changes, effects);
    }

    /// Completes the entries up to `index`, which a restored snapshot with these `sessions` covers.
    pub(crate) fn handle_restored(&self, index: LogIndex, sessions: &SessionTable<'_>) {
        let (waiters, list, uncounted) = self.step(|state| {
            state.raft.handle_applied();
            let finished = state.waiter_table.complete_restored(index, sessions);
            // The other requests of sessions are submitted again.
            state.restores = state.restores.wrapping_add(1);
            let finished = finished.union(state.waiter_table.session_waiters());
            (state.take_space_waiters().and(finished), state.wake_reads(index), state.uncounted_stream())
        });
        list.wake();
        self.wake_space_waiters(waiters);
        if let Some(number) = uncounted {
            self.close_stream(number, CloseReason::LeaderLost);
        }
    }

    /// Tells the log writer that a new snapshot is durable, which lets it purge more; and the
    /// application, which must restore the snapshot if it came from a leader.
    pub(crate) fn handle_durable_snapshot(&self) {
        self.purge_pending.store(true, Ordering::Release);
        self.wakers.log_writer.notify();
        self.snapshot_pending.store(true, Ordering::Release);
        self.wakers.committed.notify();
    }

    /// Stops the node, and tells all tasks and clients. Returns the first reason why it was
    /// stopped.
    pub(crate) fn halt(&self, halt: Halt) -> Halt {
        let (halt, waiters) = self.step(|state| {
            state.raft.halt();
            let waiters = state.waiter_table.space_waiters().union(state.waiter_table.fail_all(Lost::Halted));
            let halt = *state.halt.get_or_insert(halt);
            // Before `step` wakes the tasks that then ask for the reason.
            self.halted.store(true, Ordering::Relaxed);
            (halt, waiters)
        });
        self.wake_waiters(waiters);
        self.notify_all();
        halt
    }

    /// Returns the reason why the node has stopped; `None` while it runs.
    #[cfg_attr(target_pointer_width = "32", inline(always))]
    pub(crate) fn halted(&self) -> Option<Halt> {
        if self.is_halted() { self.halt_reason() } else { None }
    }

    #[cold]
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    fn halt_reason(&self) -> Option<Halt> {
        self.with(|state| state.halt)
    }

    pub(crate) fn is_halted(&self) -> bool {
        // The lock orders the access to the reason.
        self.halted.load(Ordering::Relaxed)
    }

    /// Fails if the node has stopped. A task must call this before it writes to the store, because
    /// the store may have failed for another task meanwhile ([`LogStore`], rule 4).
    pub(crate) fn check_halted(&self) -> Result<(), Halt> {
        self.halted().map_or(Ok(()), Err)
    }

    /// Returns the doorbell of the replicator to `peer`.
    pub(crate) fn replicator(&self, peer: NodeId) -> Option<&Doorbell<P::Mutex>> {
        self.wakers.replicators.get(self.peers.rank(peer))
    }

    /// Wakes the tasks and clients that a step affects. Many steps affect none.
    #[cfg_attr(target_pointer_width = "64", inline)]
    #[cfg_attr(target_pointer_width = "32", inline(always))]
    fn wake(&self, changes: Changes, effects: Option<Effects>) {
        if changes != Changes::default() {
            self.wake_changed(changes, effects);
        } else {
            // It is `None` without changes, but a chip would call a function to drop it.
            core::mem::forget(effects);
        }
    }

    #[inline(never)]
    fn wake_changed(&self, changes: Changes, effects: Option<Effects>) {
        let snapshot = changes.has(Changes::SNAPSHOT) && self.snapshot_limit > 0;
        if snapshot {
            self.snapshot_pending.store(true, Ordering::Release);
        }
        if snapshot || changes.has(Changes::COMMITTED) {
            self.wakers.committed.notify();
        }
        if !changes.peers.is_empty() {
            self.notify_replicators(changes.peers);
        }
        // After the replicators: the peers then write at the same time as this node.
        if changes.has(Changes::ACCEPTED) {
            self.wakers.log_writer.notify();
        }
        if let Some(effects) = effects {
            self.wake_affected(effects);
        }
    }

    #[cold]
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    fn wake_affected(&self, effects: Effects) {
        if effects.is_deadline_earlier {
            self.wakers.ticker.notify();
            self.notify_loop();
        }
        self.wake_waiters(effects.table);
        effects.list.wake();
        effects.watchers.wake();
        if effects.wakes_stream {
            self.wakers.stream.notify();
        }
        if let Some((number, closed)) = effects.closed_stream {
            self.close_stream(number, closed);
        }
    }

    pub(crate) fn notify_replicators(&self, peers: NodeSet) {
        // The doorbells are in the order of the peers.
        let mut rest = self.peers.bits();
        for doorbell in self.wakers.replicators {
            let lowest = rest & rest.wrapping_neg();
            if peers.bits() & lowest != 0 {
                doorbell.notify();
            }
            rest ^= lowest;
        }
        self.notify_loop();
    }

    /// Wakes the loop that runs all tasks, if there is one.
    #[cfg_attr(target_pointer_width = "32", inline(always))]
    fn notify_loop(&self) {
        if self.has_one_loop.load(Ordering::Relaxed) {
            self.wakers.log_writer.notify();
        }
    }

    #[cfg_attr(target_pointer_width = "32", inline(always))]
    fn wake_space_waiters(&self, waiters: SpaceWaiters) {
        if waiters.table != WakeSet::NONE {
            self.wake_waiters(waiters.table);
        }
        if waiters.stream {
            self.wakers.stream.notify();
        }
    }

    fn wake_waiters(&self, set: WakeSet) {
        for slot in set {
            if let Some(waker) = self.wakers.waiters.get(slot) {
                quoring_ring::WakerCell::wake(waker);
            }
        }
    }

    pub(crate) fn notify_all(&self) {
        let Wakers { log_writer, receiver, ticker, committed, saver, replicators, .. } = &self.wakers;
        let replicators = replicators.iter().map(|doorbell| &doorbell.wake);
        [log_writer, receiver, &ticker.wake, committed, saver].into_iter().chain(replicators).for_each(Wake::notify);
    }
}
