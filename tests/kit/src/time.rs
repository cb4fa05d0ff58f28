//! The virtual time of a test, and the ways to let it pass. Each thread has its own executor.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};

use embassy_futures::select::{Either, select};
use quoring::{Clock, Duration, Instant};

use crate::{Client, Executor, VirtualClock, shared};

/// The time after which a test is taken to wait in vain.
const END: Instant = Instant(1_000_000_000);

thread_local! {
    static EXECUTOR: Cell<&'static Executor> = Cell::new(shared());
}

/// Gives this thread a new executor, whose time begins at 0. Earlier tasks never run again.
pub fn reset_time() {
    EXECUTOR.set(shared());
}

pub fn executor() -> &'static Executor {
    EXECUTOR.get()
}

pub fn clock() -> VirtualClock {
    executor().clock()
}

pub fn now() -> Instant {
    executor().now()
}

pub const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Runs all tasks for a span of time.
pub fn sleep(span: Duration) {
    executor().sleep(span).wait();
}

/// Runs all tasks until none is ready. No time passes.
pub fn idle() {
    executor().idle().wait();
}

/// Runs all tasks until a condition holds, and returns the time for that. It is checked each 10 ms.
pub fn until(holds: impl FnMut() -> bool) -> Duration {
    until_every(ms(10), holds)
}

/// Does the same with another time between the checks.
pub fn until_every(step: Duration, mut holds: impl FnMut() -> bool) -> Duration {
    let begin = now();
    while !holds() {
        sleep(step);
    }
    now() - begin
}

/// The ways in which a test runs a future.
pub trait Drive: Future + Sized {
    /// Runs all tasks until this future ends, as `await` does in a task.
    fn wait(self) -> Self::Output {
        let mut output = None;
        drive(pin!(async { output = Some(self.await) }));
        output.expect("it has ended")
    }

    /// Waits, and asserts that no time passes: no wake-up is lost, and nothing needs a timeout.
    #[track_caller]
    fn at_once(self) -> Self::Output {
        let (before, output) = (now(), self.wait());
        assert_eq!(now(), before, "it had to wait for a timeout");
        output
    }

    /// Waits, but drops the future after a span of time.
    fn within(self, span: Duration) -> Option<Self::Output> {
        let Either::First(output) = select(self, executor().sleep(span)).wait() else { return None };
        Some(output)
    }

    /// Makes the future a task of its own.
    fn start(self) -> Client<Self::Output>
    where
        Self: 'static,
    {
        executor().client(self)
    }

    /// Starts the future, and asserts that it still waits when no task is ready.
    #[track_caller]
    fn start_waiting(self) -> Client<Self::Output>
    where
        Self: 'static,
    {
        let client = self.start();
        idle();
        assert!(!client.is_done(), "it does not wait");
        client
    }
}

impl<F: Future> Drive for F {}

/// Polls a future before any task, and then only when it was woken, so that a lost wake-up shows.
fn drive(mut future: Pin<&mut dyn Future<Output = ()>>) {
    assert!(now() < END, "what the test waits for never happens");
    let alarm = Arc::<Alarm>::default();
    let waker = Waker::from(Arc::clone(&alarm));
    let mut poll = || future.as_mut().poll(&mut Context::from_waker(&waker));
    if poll().is_pending() {
        executor().run(poll_fn(|cx| if alarm.poll(cx).is_ready() { poll() } else { Poll::Pending }));
        alarm.sleeper.lock().unwrap().take();
    }
}

/// A waker that remembers that it was woken, and wakes the test or a task in turn.
#[derive(Default)]
pub(crate) struct Alarm {
    has_rung: AtomicBool,
    sleeper: Mutex<Option<Waker>>,
}

impl Alarm {
    /// Returns whether it has rung since the last call.
    pub(crate) fn take(&self) -> bool {
        self.has_rung.swap(false, Relaxed)
    }

    pub(crate) async fn wait(&self) {
        poll_fn(|cx| self.poll(cx)).await;
    }

    fn poll(&self, cx: &Context<'_>) -> Poll<()> {
        *self.sleeper.lock().unwrap() = Some(cx.waker().clone());
        if self.take() { Poll::Ready(()) } else { Poll::Pending }
    }
}

impl Wake for Alarm {
    fn wake(self: Arc<Self>) {
        self.has_rung.store(true, Relaxed);
        self.sleeper.lock().unwrap().iter().for_each(Waker::wake_by_ref);
    }
}

/// The clock of a board: a function from the virtual time to the time that it shows.
#[derive(Clone)]
pub struct BoardClock(pub Rc<dyn Fn(Instant) -> Instant>);

impl Clock for BoardClock {
    fn now(&self) -> Instant {
        self.0(now())
    }

    async fn sleep_until(&self, deadline: Instant) {
        while self.now() < deadline {
            executor().sleep(deadline - self.now()).await;
        }
    }
}
