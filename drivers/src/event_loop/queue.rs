//! The tasks that are ready to run, and the wakers that make them so.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Wake;

use super::lock;

/// The spawned tasks that are ready, in the order in which they were woken.
#[derive(Debug)]
pub(super) struct RunQueue {
    state: Mutex<RunState>,
    wake_up: mio::Waker,
}

#[derive(Debug, Default)]
struct RunState {
    ready: VecDeque<usize>,
    /// Only then a wake-up needs a system call, and it comes from another thread.
    is_sleeping: bool,
}

/// The waker of a task.
pub(super) struct TaskSignal {
    queue: Arc<RunQueue>,
    /// The key of a spawned task; `None` for the main future, which is never in the queue.
    key: Option<usize>,
    is_raised: AtomicBool,
}

impl RunQueue {
    pub(super) fn new(wake_up: mio::Waker) -> Self {
        Self { state: Mutex::default(), wake_up }
    }

    /// Adds a task if there is one, and ends the sleep of the loop.
    pub(super) fn notify(&self, key: Option<usize>) {
        let mut state = lock(&self.state);
        state.ready.extend(key);
        if std::mem::take(&mut state.is_sleeping) {
            drop(state);
            self.wake_up.wake().expect("the system wakes the loop");
        }
    }

    pub(super) fn pop(&self) -> Option<usize> {
        lock(&self.state).ready.pop_front()
    }

    pub(super) fn is_idle(&self, main: &TaskSignal) -> bool {
        lock(&self.state).is_idle(main)
    }

    /// Returns whether the loop may sleep. If so, the next wake-up ends that sleep.
    pub(super) fn begin_sleep(&self, main: &TaskSignal) -> bool {
        let mut state = lock(&self.state);
        state.is_sleeping = state.is_idle(main);
        state.is_sleeping
    }

    pub(super) fn end_sleep(&self) {
        lock(&self.state).is_sleeping = false;
    }
}

impl RunState {
    fn is_idle(&self, main: &TaskSignal) -> bool {
        self.ready.is_empty() && !main.is_raised.load(Ordering::Acquire)
    }
}

impl TaskSignal {
    /// Returns the waker of a new task, which is ready.
    pub(super) fn raised(queue: &Arc<RunQueue>, key: Option<usize>) -> Arc<Self> {
        queue.notify(key);
        Arc::new(Self { queue: Arc::clone(queue), key, is_raised: AtomicBool::new(true) })
    }

    /// Returns whether the task was woken since the last call. Call it before the task runs.
    pub(super) fn take(&self) -> bool {
        self.is_raised.swap(false, Ordering::AcqRel)
    }
}

impl Wake for TaskSignal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.is_raised.swap(true, Ordering::AcqRel) {
            self.queue.notify(self.key);
        }
    }
}
