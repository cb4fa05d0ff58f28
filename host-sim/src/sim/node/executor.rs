//! The executor of one node. It polls one ready task at a time, in an order that the seed decides.
//!
//! ```text
//!   wake ---> ReadySet (one bit a task) ---> choose: a random set bit ---> poll: the task, once
//! ```
//! The simulator can cut the node's power between any two polls, and so at every `await`.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use quoring::Halt;

use crate::sim::prng::Prng;

/// The ready tasks of a node. Bit `n` stands for task `n`, the last bit for the node's start.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadySet(Arc<AtomicU64>);

impl ReadySet {
    /// The bit of the node's start, which comes before all tasks.
    pub(crate) const START: usize = 63;

    pub(crate) fn mask(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Returns a waker that makes `task` ready. Cloning and waking it do not allocate.
    pub(crate) fn waker(&self, task: usize) -> Waker {
        Waker::from(Arc::new(TaskWaker { ready: Arc::clone(&self.0), bit: 1 << task }))
    }

    pub(crate) fn clear(&self, task: usize) {
        self.0.fetch_and(!(1 << task), Ordering::Relaxed);
    }
}

struct TaskWaker {
    ready: Arc<AtomicU64>,
    bit: u64,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.ready.fetch_or(self.bit, Ordering::Relaxed);
    }
}

/// A task that waits for another one.
#[derive(Default)]
pub(crate) struct WaitingTask(Cell<Option<Waker>>);

impl WaitingTask {
    /// Tries something now and after each wake-up, until it has a result.
    pub(crate) async fn wait_for<T>(&self, mut attempt: impl FnMut() -> Option<T>) -> T {
        poll_fn(|cx| {
            self.register(cx);
            attempt().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    pub(crate) fn register(&self, cx: &Context<'_>) {
        self.0.set(Some(cx.waker().clone()));
    }

    pub(crate) fn wake(&self) {
        self.0.take().into_iter().for_each(Waker::wake);
    }
}

/// The tasks of a started node. A task ends only with the reason why the node has stopped.
pub(super) struct Executor<'t> {
    pub(super) ready: ReadySet,
    pub(super) tasks: Vec<Task<'t>>,
}

pub(super) struct Task<'t> {
    name: &'static str,
    pub(super) waker: Waker,
    future: Option<Pin<Box<dyn Future<Output = Halt> + 't>>>,
}

impl<'t> Executor<'t> {
    /// Adds a task. It is ready at once.
    pub(crate) fn spawn(&mut self, name: &'static str, future: impl Future<Output = Halt> + 't) {
        assert!(self.tasks.len() < ReadySet::START, "there is one bit for each task");
        let waker = self.ready.waker(self.tasks.len());
        waker.wake_by_ref();
        self.tasks.push(Task { name, waker, future: Some(Box::pin(future)) });
    }

    /// Chooses a random ready task, and marks it as not ready.
    pub(crate) fn choose(&self, prng: &mut Prng) -> Option<usize> {
        let task = prng.pick_bit(self.ready.mask() & !(1 << ReadySet::START))? as usize;
        self.ready.clear(task);
        Some(task)
    }

    /// Polls `task` once, unless it has ended. Returns its name, and what it ends with.
    pub(crate) fn poll(&mut self, task: usize) -> Option<(&'static str, Option<Halt>)> {
        let Task { name, waker, future } = &mut self.tasks[task];
        let polled = future.as_mut()?.as_mut().poll(&mut Context::from_waker(waker));
        future.take_if(|_| polled.is_ready());
        Some((name, if let Poll::Ready(halt) = polled { Some(halt) } else { None }))
    }
}
