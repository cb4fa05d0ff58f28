//! The state that the tasks and handles of a node share: the core under its lock, the ring, the
//! platform's devices, and the wakers.

mod effects;
mod front_end;
mod read_target;
#[cfg(feature = "session-guard")]
pub(crate) mod session_guard;
pub(crate) mod snapshots;
mod store_access;
pub(crate) mod stream;
pub(crate) mod waiter_list;
pub(crate) mod waiter_table;
pub(crate) mod wake;

use core::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use embassy_sync::blocking_mutex::Mutex;
use embassy_sync::mutex::Mutex as StoreMutex;
use quoring_core::{Changes, Instant, NodeId, NodeSet};

use self::effects::{Effects, SpaceWaiters};
use self::read_target::ReadTarget;
#[cfg(feature = "session-guard")]
use self::session_guard::SessionGuard;
use self::stream::StreamState;
use self::waiter_list::WaiterList;
use self::waiter_table::{WaiterTable, WakeSet};
use self::wake::{Doorbell, Sleeper, TaskWaker, Wake};
use crate::asynchronous::Platform;
use crate::asynchronous::platform::Devices;
use crate::engine::clients::Interruption;
use crate::engine::{Common, Core, FrontEnd, Halt};

/// The deadline of a ticker that has none.
pub(crate) const NEVER: Instant = Instant(u64::MAX);

/// The shared state of a node.
pub(crate) struct Shared<'a, P: Platform> {
    pub(crate) state: Mutex<P::Mutex, State<'a>>,
    pub(crate) common: Common<'a>,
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
    /// Whether a task waits for the store.
    pub(crate) store_is_awaited: AtomicBool,
    /// Whether the log writer waits for the store. It goes first.
    pub(crate) writer_is_waiting: AtomicBool,
    /// Whether one loop runs all tasks.
    pub(crate) has_one_loop: AtomicBool,
    /// Whether a replicator in that loop has only a commit index to send.
    pub(crate) awaits_entry: AtomicBool,
}

/// The wakers of the tasks. Each task sleeps until the value changes that it watches.
pub(crate) struct Wakers<'a, P: Platform> {
    /// The log writer, or the loop that runs all tasks.
    pub(crate) log_writer: Sleeper<P::Mutex>,
    pub(crate) receiver: Sleeper<P::Mutex>,
    pub(crate) ticker: Doorbell<P::Mutex>,
    pub(crate) committed: Wake<P::Mutex>,
    /// The task that saves a snapshot.
    pub(crate) saver: Wake<P::Mutex>,
    /// The task that opens a stream, or waits to send into it.
    pub(crate) stream: Wake<P::Mutex>,
    /// The task that waits until the stream is closed.
    pub(crate) stream_closed: Wake<P::Mutex>,
    pub(crate) replicators: &'a [Doorbell<P::Mutex>],
    /// The clients in the waiter table, by slot.
    pub(crate) waiters: &'a [TaskWaker<P::Mutex>],
}

/// The state under the node's lock.
pub(crate) struct State<'a> {
    pub(crate) raft: Core<'a>,
    /// The clients that wait for the response to a command.
    pub(crate) waiter_table: WaiterTable<'a>,
    /// The deadline at which the ticker wakes up.
    pub(crate) ticker_deadline: Instant,
    /// The latest clock reading.
    pub(crate) latest_time: Instant,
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
    pub(crate) fn new(
        raft: Core<'a>,
        common: Common<'a>,
        waiter_table: WaiterTable<'a>,
        devices: &'a Devices<P>,
        replicators: &'a [Doorbell<P::Mutex>],
        waiters: &'a [TaskWaker<P::Mutex>],
        sessions: u32,
    ) -> Self {
        let peers = raft.config().peers();
        Self {
            state: Mutex::new(State {
                raft,
                waiter_table,
                ticker_deadline: NEVER,
                latest_time: Instant(0),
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
            }),
            common,
            store: &devices.store,
            transport: &devices.transport,
            clock: &devices.clock,
            peers,
            wakers: Wakers {
                log_writer: Sleeper::new(),
                receiver: Sleeper::new(),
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
            store_is_awaited: AtomicBool::new(false),
            writer_is_waiting: AtomicBool::new(false),
            has_one_loop: AtomicBool::new(false),
            awaits_entry: AtomicBool::new(false),
        }
    }

    /// Runs `access` under the lock. It must change nothing that a task watches; use
    /// [`step`](Self::step) for that.
    pub(crate) fn with<R>(&self, access: impl FnOnce(&mut State<'a>) -> R) -> R {
        self.state.lock(access)
    }

    /// Gives the core one input, then wakes the tasks and clients that it affects.
    pub(crate) fn step<R>(&self, input: impl FnOnce(&mut State<'a>) -> R) -> R {
        // Written in place, because most steps affect nobody: returned values would be copied.
        let mut changes = Changes::default();
        let mut effects = None;
        let result = self.with(|state| {
            let result = input(state);
            changes = state.take_changes(&mut effects);
            result
        });
        self.wake(changes, effects);
        result
    }

    /// Returns the time, and stops the node if it has gone back. It takes the lock.
    #[inline]
    pub(crate) fn now(&self) -> Instant {
        let mut front = self;
        FrontEnd::now(&mut front)
    }

    /// Returns the time for the stamp of a command. Without timestamps, the clock is not read.
    pub(crate) fn stamp_time(&self) -> Instant {
        if cfg!(feature = "time") { self.now() } else { Instant(0) }
    }

    /// Stops the node, and tells all tasks and clients. Returns the first reason why it was
    /// stopped.
    pub(crate) fn halt(&self, halt: Halt) -> Halt {
        let (halt, waiters) = self.step(|state| {
            state.raft.halt();
            let waiters = state.waiter_table.space_waiters().union(state.waiter_table.interrupt(&Interruption::Halted));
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
    /// the store may have failed for another task meanwhile (rule 4 of `LogStore`).
    #[cfg_attr(target_pointer_width = "32", inline(always))]
    pub(crate) fn check_halted(&self) -> Result<(), Halt> {
        self.halted().map_or(Ok(()), Err)
    }

    /// Returns the doorbell of the replicator to `peer`.
    pub(crate) fn replicator(&self, peer: NodeId) -> Option<&Doorbell<P::Mutex>> {
        self.wakers.replicators.get(self.peers.rank(peer))
    }

    /// Wakes the tasks and clients that a step affects. Many steps affect none.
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
        if self.common.note_changes(changes) {
            self.wakers.committed.notify();
        }
        if !changes.peers.is_empty() {
            self.notify_replicators(changes.peers);
        }
        // After the replicators: the peers then write at the same time as this node.
        if changes.has(Changes::ACCEPTED) {
            self.wakers.log_writer.wake.notify();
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
            let lowest = rest.isolate_lowest_one();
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
            self.wakers.log_writer.wake.notify();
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
        let replicators = replicators.iter().map(|doorbell| &doorbell.task.wake);
        let others = [&log_writer.wake, &receiver.wake, &ticker.task.wake, committed, saver];
        others.into_iter().chain(replicators).for_each(Wake::notify);
    }
}
