//! Wakers of tasks, for hosts and for bare metal.

use core::sync::atomic::AtomicBool;
use core::task::Waker;

use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_ring::WakerCell;

use crate::engine::Flag;

/// The cell in which a task leaves its waker.
pub(crate) struct TaskWaker<M: RawMutex> {
    // Tasks of hosts run on threads, where a lock-free cell is best. On bare metal an interrupt can
    // preempt `wake`; a lock-free `register` would then wake its own task forever (ring rule 6).
    // There the node's mutex guards the cell.
    #[cfg(feature = "std")]
    cell: atomic_waker::AtomicWaker,
    #[cfg(not(feature = "std"))]
    cell: embassy_sync::blocking_mutex::Mutex<M, Option<Waker>>,
    _mutex: core::marker::PhantomData<M>,
}

/// Wakes the one task that watches a watermark.
pub(crate) type Wake<M> = quoring_ring::Wake<TaskWaker<M>>;

/// A flag with a waker. It tells a replicator that the core may have a message for its peer, or the
/// ticker that there is an earlier deadline. The task reads the flag before it sleeps, and needs no
/// lock for that.
pub(crate) struct Doorbell<M: RawMutex> {
    pub(crate) flag: Flag,
    pub(crate) task: Sleeper<M>,
}

impl<M: RawMutex> Doorbell<M> {
    pub(crate) const fn new() -> Self {
        Self { flag: Flag::new(false), task: Sleeper::new() }
    }

    /// Raises the flag and wakes the task. Call this after a step of the core.
    #[cfg_attr(target_pointer_width = "32", inline(always))]
    pub(crate) fn notify(&self) {
        // If it is raised, the task will lower it before its own next step, which comes after this
        // one.
        if !self.flag.is_raised() {
            self.flag.raise();
            self.task.wake.notify();
        }
    }
}

/// The wake-up state of a task that waits for work.
pub(crate) struct Sleeper<M: RawMutex> {
    /// Its waker, if it is a future of its own.
    pub(crate) wake: Wake<M>,
    /// Whether it waits, if one loop runs all tasks.
    pub(crate) is_idle: AtomicBool,
}

impl<M: RawMutex> Sleeper<M> {
    pub(crate) const fn new() -> Self {
        Self { wake: Wake::new(TaskWaker::new()), is_idle: AtomicBool::new(false) }
    }
}

impl<M: RawMutex> TaskWaker<M> {
    pub(crate) const fn new() -> Self {
        Self {
            #[cfg(feature = "std")]
            cell: atomic_waker::AtomicWaker::new(),
            #[cfg(not(feature = "std"))]
            cell: embassy_sync::blocking_mutex::Mutex::new(None),
            _mutex: core::marker::PhantomData,
        }
    }
}

#[cfg(feature = "std")]
impl<M: RawMutex> WakerCell for TaskWaker<M> {
    fn register(&self, waker: &Waker) {
        self.cell.register(waker);
    }

    fn wake(&self) {
        self.cell.wake();
    }
}

#[cfg(not(feature = "std"))]
impl<M: RawMutex> WakerCell for TaskWaker<M> {
    fn register(&self, waker: &Waker) {
        self.cell.lock(|cell| match cell {
            Some(known) => known.clone_from(waker),
            None => *cell = Some(waker.clone()),
        });
    }

    fn wake(&self) {
        // The mutex is not reentrant, so the executor's code runs after it is released.
        if let Some(waker) = self.cell.lock(Option::take) {
            waker.wake();
        }
    }
}
