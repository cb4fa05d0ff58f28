//! An intrusive list of waiting tasks. It costs the node one waker, however many tasks wait.
//!
//! Each task leaves its waker at the head of the list, and keeps the waker that was there before in
//! its own future. A task that is woken wakes the next one:
//!
//! ```text
//!   node            task 3         task 2         task 1
//!   head: waker 3   next: waker 2  next: waker 1  next: none
//! ```
//!
//! A task that leaves early cuts off the tasks after it. It therefore wakes them, and they join
//! again at the head.

use core::task::{Context, Poll, Waker};

use quoring_core::Instant;

use crate::asynchronous::Platform;
use crate::asynchronous::shared::{Shared, State};

/// The node's part of the list.
#[derive(Debug, Default)]
pub(crate) struct WaiterList {
    head: Option<Waker>,
    /// The number of the current list. A registration with another number must join again.
    generation: u32,
}

/// The registration of one task in the list, kept in its future.
#[derive(Debug, Default)]
pub(crate) struct Registration {
    own: Option<Waker>,
    next: Option<Waker>,
    generation: u32,
}

/// Wakers to wake and to drop after the lock is released, because they run the executor's code.
#[derive(Debug, Default)]
#[must_use]
pub(crate) struct DeferredWake {
    wake: Option<Waker>,
    _drop: Option<Waker>,
}

impl Registration {
    /// A registration in no list.
    pub(crate) const NONE: Self = Self { own: None, next: None, generation: 0 };
}

impl WaiterList {
    /// Adds a task to the list, unless it is in it already.
    pub(crate) fn join(&mut self, registration: &mut Registration, waker: &Waker) -> DeferredWake {
        if registration.generation == self.generation
            && let Some(own) = &registration.own
        {
            if own.will_wake(waker) {
                return DeferredWake::default();
            }
            // The future has moved to another task. It leaves its place, and cuts off those after
            // it.
            self.generation = self.generation.wrapping_add(1);
        }
        registration.generation = self.generation;
        let drop = registration.own.replace(waker.clone());
        let next = self.head.replace(waker.clone());
        DeferredWake { wake: core::mem::replace(&mut registration.next, next), _drop: drop }
    }

    /// Removes a task from the list.
    pub(crate) fn leave(&mut self, registration: &mut Registration) -> DeferredWake {
        let next = registration.next.take();
        if next.is_some() {
            // The tasks after this one can no longer be reached from the head.
            self.generation = self.generation.wrapping_add(1);
        }
        DeferredWake { wake: next, _drop: registration.own.take() }
    }

    /// Wakes all tasks.
    pub(crate) fn wake_all(&mut self) -> DeferredWake {
        self.generation = self.generation.wrapping_add(1);
        DeferredWake { wake: self.head.take(), _drop: None }
    }
}

impl DeferredWake {
    pub(crate) fn wake(self) {
        if let Some(waker) = self.wake {
            waker.wake();
        }
    }
}

/// A future's place in a list of its node. Dropping it leaves the list.
///
/// `WATCHES` selects the list: that of the tasks that watch the status, or that of the clients that
/// wait for a read or for a change of leader or members.
pub(crate) struct ListWaiter<'a, P: Platform, const WATCHES: bool = false> {
    shared: &'a Shared<'a, P>,
    registration: Registration,
}

impl<'a, P: Platform, const WATCHES: bool> ListWaiter<'a, P, WATCHES> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>) -> Self {
        Self { shared, registration: Registration::NONE }
    }

    /// Returns the outcome of `advance`. If there is none yet, the task is woken after a change.
    pub(crate) fn poll<T>(
        &mut self,
        cx: &Context<'_>,
        advance: impl FnOnce(&mut State<'a>, Instant) -> Option<T>,
    ) -> Poll<T> {
        let Self { shared, registration } = self;
        let now = shared.now();
        let (outcome, deferred) = shared.step(|state| match advance(state, now) {
            Some(outcome) => (Poll::Ready(outcome), state.list::<WATCHES>().leave(registration)),
            // In the same step, so that no change after the check is missed.
            None => (Poll::Pending, state.list::<WATCHES>().join(registration, cx.waker())),
        });
        deferred.wake();
        outcome
    }
}

impl<P: Platform, const WATCHES: bool> Drop for ListWaiter<'_, P, WATCHES> {
    fn drop(&mut self) {
        let registration = &mut self.registration;
        self.shared.with(|state| state.list::<WATCHES>().leave(registration)).wake();
    }
}

impl State<'_> {
    const fn list<const WATCHES: bool>(&mut self) -> &mut WaiterList {
        if WATCHES { &mut self.watchers } else { &mut self.waiter_list }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
    use std::task::Wake;
    use std::vec::Vec;

    use super::*;

    /// Counts how often a task was woken.
    #[derive(Default)]
    struct WakeCount(AtomicUsize);

    impl Wake for WakeCount {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, SeqCst);
        }
    }

    /// A list and its tasks.
    struct Tasks {
        list: WaiterList,
        tasks: Vec<(Arc<WakeCount>, Registration)>,
    }

    impl Tasks {
        fn new(count: usize) -> Self {
            let tasks = (0..count).map(|_| Default::default()).collect();
            let mut tasks = Self { list: WaiterList::default(), tasks };
            (0..count).for_each(|task| tasks.join(task));
            tasks
        }

        fn join(&mut self, task: usize) {
            let (count, registration) = &mut self.tasks[task];
            self.list.join(registration, &Waker::from(Arc::clone(count))).wake();
        }

        fn leave(&mut self, task: usize) {
            self.list.leave(&mut self.tasks[task].1).wake();
        }

        /// Runs `act` for each task that is woken, until none is. Returns these tasks.
        fn run_woken(&mut self, act: impl Fn(&mut Self, usize)) -> Vec<usize> {
            let mut all = Vec::new();
            loop {
                let woken = (0..self.tasks.len()).filter(|&task| self.tasks[task].0.0.swap(0, SeqCst) > 0);
                let woken: Vec<_> = woken.collect();
                if woken.is_empty() {
                    return all;
                }
                woken.iter().for_each(|&task| act(self, task));
                all.extend(woken);
            }
        }
    }

    #[test]
    fn each_woken_task_wakes_the_next_one() {
        let mut tasks = Tasks::new(1000);
        assert_eq!(tasks.run_woken(Tasks::leave), []);
        tasks.list.wake_all().wake();
        assert_eq!(tasks.run_woken(Tasks::leave).len(), 1000);
    }

    #[test]
    fn a_future_that_moves_to_another_task_does_not_cut_off_the_others() {
        let mut tasks = Tasks::new(3);
        tasks.tasks[1].0 = Arc::default();
        tasks.join(1);
        tasks.run_woken(Tasks::join);
        tasks.list.wake_all().wake();
        let woken = tasks.run_woken(Tasks::leave);
        assert!(woken.contains(&0), "{woken:?}");
    }

    #[test]
    fn a_task_that_leaves_early_does_not_cut_off_the_others() {
        let mut tasks = Tasks::new(10);
        tasks.leave(4);
        tasks.run_woken(Tasks::join);
        tasks.leave(9);
        tasks.run_woken(Tasks::join);
        // Polled again without having been woken, and once with another waker.
        tasks.join(2);
        tasks.tasks[3].0 = Arc::default();
        tasks.join(3);
        tasks.run_woken(Tasks::join);
        tasks.list.wake_all().wake();
        let woken = tasks.run_woken(Tasks::leave);
        assert!([0, 1, 2, 3, 5, 6, 7, 8].iter().all(|task| woken.contains(task)), "{woken:?}");
    }
}
