//! An executor and a clock for whole nodes on one thread. They take few instructions, so that the
//! nodes alone count.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Wake, Waker};

use quoring::{Clock, Instant};

/// A clock that the benchmark sets. All clones show the same time.
#[derive(Clone, Default, Debug)]
pub struct ManualClock(Rc<(Cell<Instant>, RefCell<Vec<Waker>>)>);

impl ManualClock {
    /// Advances the time and wakes all sleepers.
    pub fn advance(&self, millis: u64) {
        self.0.0.set(Instant(self.now().0 + millis * 1000));
        self.0.1.take().into_iter().for_each(Waker::wake);
    }
}

impl Clock for ManualClock {
    fn now(&self) -> Instant {
        self.0.0.get()
    }

    async fn sleep_until(&self, deadline: Instant) {
        poll_fn(|cx| {
            if self.now() >= deadline {
                return Poll::Ready(());
            }
            let mut sleepers = self.0.1.borrow_mut();
            if !sleepers.iter().any(|waker| waker.will_wake(cx.waker())) {
                sleepers.push(cx.waker().clone());
            }
            Poll::Pending
        })
        .await;
    }
}

/// The tasks that are ready to run, one bit for each.
type Ready = Arc<[AtomicU64; 2]>;

/// A task.
pub type BoxedTask = Pin<Box<dyn Future<Output = ()>>>;

/// An executor for up to 128 tasks.
#[derive(Default)]
pub struct Executor {
    tasks: Vec<(BoxedTask, Waker)>,
    ready: Ready,
}

struct ReadyBit {
    task: usize,
    ready: Ready,
}

impl Executor {
    /// Adds a task.
    ///
    /// # Panics
    /// There are 128 tasks already.
    pub fn spawn(&mut self, task: impl Future<Output = ()> + 'static) {
        let bit = Arc::new(ReadyBit { task: self.tasks.len(), ready: Arc::clone(&self.ready) });
        bit.wake_by_ref();
        self.tasks.push((Box::pin(task), bit.into()));
    }

    /// Exchanges the task that was added as this number for another, to stop or to resume it.
    pub fn swap(&mut self, number: usize, task: &mut BoxedTask) {
        std::mem::swap(&mut self.tasks[number].0, task);
        self.tasks[number].1.wake_by_ref();
    }

    /// Runs the tasks that are ready, until none is.
    pub fn run(&mut self) {
        let is_ready = |word: &AtomicU64| word.load(Relaxed) != 0;
        while self.ready.iter().any(is_ready) {
            for (word, tasks) in self.ready.iter().zip(self.tasks.chunks_mut(64)) {
                let mut ready = word.swap(0, Relaxed);
                while ready != 0 {
                    let (task, waker) = &mut tasks[ready.trailing_zeros() as usize];
                    ready &= ready - 1;
                    // A task that has ended is never woken again.
                    let _ = task.as_mut().poll(&mut Context::from_waker(waker));
                }
            }
        }
    }
}

impl Wake for ReadyBit {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let word = &self.ready[self.task / 64];
        // There is one thread, so this needs no atomic instruction.
        word.store(word.load(Relaxed) | 1 << (self.task % 64), Relaxed);
    }
}
