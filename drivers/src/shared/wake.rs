//! Wakers of tasks, for hosts and for bare metal.

use core::future::poll_fn;
use core::sync::atomic::{AtomicBool, Ordering};
use core::task::{Poll, Waker};

use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_ring::WakerCell;

/// The cell in which a task leaves its waker.
pub(crate) struct TaskWaker<M: RawMutex> {
    // Tasks of hosts run on threads, where a lock-free cell is best. On bare metal an interrupt can
    // preempt `wake`; a lock-free `register` would then wake its own task forever (ring rule 6).
    // There the node's mutex guards the cell.
    #[cfg(feature = "std")]
    cell: atomic_waker::AtomicWaker,
    #[cfg(not(feature = "std"))]
    cell: embassy_sync::waitqueue::GenericAtomicWaker<M>,
    _mutex: core::marker::PhantomData<M>,
}

/// Wakes the one task that watches a watermark.
pub(crate) type Wake<M> = quoring_ring::Wake<TaskWaker<M>>;

/// A flag with a waker. It tells a replicator that the core may have a message for its peer, or the
/// ticker that there is an earlier deadline. The task reads the flag before it sleeps, and needs no
/// lock for that.
pub(crate) struct Doorbell<M: RawMutex> {
    is_set: AtomicBool,
    pub(crate) idle: Idle,
    pub(crate) wake: Wake<M>,
}

impl<M: RawMutex> Doorbell<M> {
    pub(crate) const fn new() -> Self {
        Self { is_set: AtomicBool::new(false), idle: Idle::new(), wake: Wake::new(TaskWaker::new()) }
    }

    /// Sets the flag and wakes the task. Call this after a step of the core.
    #[cfg_attr(target_pointer_width = "32", inline(always))]
    pub(crate) fn notify(&self) {
        // If it is set, the task will clear it before its own next step, which comes after this
        // one.
        if !self.is_set() {
            self.is_set.store(true, Ordering::Release);
            self.wake.notify();
        }
    }

    /// Returns whether the task must ask the core.
    pub(crate) fn is_set(&self) -> bool {
        self.is_set.load(Ordering::Acquire)
    }

    /// Clears the flag. The task calls this right before it asks the core.
    pub(crate) fn clear(&self) {
        // This may clear a flag that was set just now. Nothing is lost: the step of the core that
        // set it is over, and the task asks the core after this.
        self.is_set.store(false, Ordering::Relaxed);
    }
}

/// Whether a task in the loop of [`Runner::run`](crate::Runner::run) waits for work. Such a task
/// registers no waker: the loop polls it when it has work.
pub(crate) struct Idle(AtomicBool);

impl Idle {
    pub(crate) const fn new() -> Self {
        Self(AtomicBool::new(false))
    }

    pub(crate) fn get(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Waits until `has_work`.
    pub(crate) fn until(&self, mut has_work: impl FnMut() -> bool) -> impl Future<Output = ()> {
        poll_fn(move |_| {
            let is_idle = !has_work();
            self.0.store(is_idle, Ordering::Relaxed);
            if is_idle { Poll::Pending } else { Poll::Ready(()) }
        })
    }
}

impl<M: RawMutex> TaskWaker<M> {
    pub(crate) const fn new() -> Self {
        Self {
            #[cfg(feature = "std")]
            cell: atomic_waker::AtomicWaker::new(),
            #[cfg(not(feature = "std"))]
            cell: embassy_sync::waitqueue::GenericAtomicWaker::new(M::INIT),
            _mutex: core::marker::PhantomData,
        }
    }
}

impl<M: RawMutex> WakerCell for TaskWaker<M> {
    fn register(&self, waker: &Waker) {
        self.cell.register(waker);
    }

    fn wake(&self) {
        self.cell.wake();
    }
}
