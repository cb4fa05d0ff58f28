//! A single-threaded executor with a virtual clock.

use std::boxed::Box;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::fmt;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::vec::Vec;

use quoring_core::{Duration, Instant};

use crate::clock::Clock;

/// The longest virtual time that a test may wait.
const TIME_LIMIT: Duration = Duration(600_000_000);

/// More polls without any passing time are a livelock.
const POLLS_PER_MOMENT: usize = 1_000_000;

/// Sleeping tasks for which memory is allocated at the start.
const SLEEPERS: usize = 64;

/// The task number of the test itself.
const MAIN: usize = 0;

type BoxedFuture = Pin<Box<dyn Future<Output = ()>>>;

/// A single-threaded executor with a virtual clock. All clones are one executor.
///
/// Only woken tasks are polled, and time passes only when no task is ready. A lost wake-up
/// therefore shows as passing time. After its tasks have started, the executor allocates no memory.
#[derive(Clone)]
pub struct Executor(Rc<ExecutorState>);

#[derive(Default)]
struct ExecutorState {
    tasks: RefCell<Vec<Task>>,
    ready: Arc<Mutex<VecDeque<usize>>>,
    clock: VirtualClock,
    /// Wakers of tasks that wait until no other task is ready.
    idle: RefCell<Vec<Waker>>,
    checks: RefCell<Vec<Box<dyn Fn()>>>,
}

struct Task {
    /// `None` during its poll, and after its end.
    future: Option<(BoxedFuture, Waker)>,
    signal: Arc<Signal>,
}

/// The waker of a task.
struct Signal {
    task: usize,
    is_ready: AtomicBool,
    ready: Arc<Mutex<VecDeque<usize>>>,
}

impl Default for Executor {
    fn default() -> Self {
        let state = ExecutorState { idle: Vec::with_capacity(1).into(), ..ExecutorState::default() };
        state.add(None);
        Self(Rc::new(state))
    }
}

impl ExecutorState {
    fn add(&self, future: Option<BoxedFuture>) -> usize {
        let (mut tasks, ready) = (self.tasks.borrow_mut(), Arc::clone(&self.ready));
        let task = tasks.len();
        ready.lock().unwrap().reserve(task + 1);
        let signal = Arc::new(Signal { task, is_ready: AtomicBool::new(false), ready });
        tasks.push(Task { future: future.map(|future| (future, Arc::clone(&signal).into())), signal });
        task
    }

    fn waker(&self, task: usize) -> Waker {
        Arc::clone(&self.tasks.borrow()[task].signal).into()
    }
}

impl Executor {
    /// Starts a task and returns its number.
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) -> usize {
        let task = self.0.add(Some(Box::pin(task)));
        self.0.waker(task).wake();
        task
    }

    /// Drops a task at its current await point.
    pub fn kill(&self, task: usize) {
        let killed = self.0.tasks.borrow_mut()[task].future.take();
        drop(killed);
    }

    /// Starts a client.
    pub fn client<T: 'static>(&self, client: impl Future<Output = T> + 'static) -> Client<T> {
        let (outcome, polls) = (Rc::<RefCell<Option<T>>>::default(), Rc::<Cell<usize>>::default());
        let (found, counter) = (Rc::clone(&outcome), Rc::clone(&polls));
        let task = self.spawn(async move {
            let mut client = pin!(client);
            let polled = poll_fn(|cx| {
                counter.set(counter.get() + 1);
                client.as_mut().poll(cx)
            });
            found.replace(Some(polled.await));
        });
        Client { outcome, polls, task }
    }

    /// Drops the future of a client at its current await point.
    pub fn cancel<T>(&self, client: &Client<T>) {
        self.kill(client.task);
    }

    /// Calls `check` after each poll of any task.
    pub fn check(&self, check: impl Fn() + 'static) {
        self.0.checks.borrow_mut().push(Box::new(check));
    }

    /// Returns the clock of this executor.
    #[must_use]
    pub fn clock(&self) -> VirtualClock {
        self.0.clock.clone()
    }

    /// Returns the virtual time.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.0.clock.now()
    }

    /// Waits for `span` of virtual time.
    pub async fn sleep(&self, span: Duration) {
        self.0.clock.sleep(span).await;
    }

    /// Waits until no other task is ready. No time passes.
    pub async fn idle(&self) {
        let mut waited = false;
        poll_fn(|cx| {
            if std::mem::replace(&mut waited, true) {
                return Poll::Ready(());
            }
            self.0.idle.borrow_mut().push(cx.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// Runs all tasks until `main` ends, and returns its result.
    ///
    /// # Panics
    /// All tasks wait for each other, or wake each other forever.
    pub fn run<T>(&self, main: impl Future<Output = T>) -> T {
        let (mut main, main_waker) = (pin!(main), self.0.waker(MAIN));
        main_waker.wake_by_ref();
        let (mut polls, end) = (0, self.now() + TIME_LIMIT);
        loop {
            let next = self.0.ready.lock().unwrap().pop_front();
            match next {
                Some(MAIN) => {
                    self.0.tasks.borrow()[MAIN].signal.is_ready.store(false, Relaxed);
                    if let Poll::Ready(value) = main.as_mut().poll(&mut Context::from_waker(&main_waker)) {
                        return value;
                    }
                }
                Some(task) => self.poll(task),
                None => {
                    polls = 0;
                    self.rest();
                    assert!(self.now() < end, "what the test waits for never happens");
                }
            }
            polls += 1;
            assert!(polls < POLLS_PER_MOMENT, "tasks wake each other forever");
            self.0.checks.borrow().iter().for_each(|check| check());
        }
    }

    /// Polls a task even if it was not woken.
    pub fn poll(&self, task: usize) {
        // Do not borrow the list meanwhile: the task may start and stop others.
        self.0.tasks.borrow()[task].signal.is_ready.store(false, Relaxed);
        let Some((mut future, waker)) = self.0.tasks.borrow_mut()[task].future.take() else { return };
        if future.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
            self.0.tasks.borrow_mut()[task].future = Some((future, waker));
        }
    }

    /// Polls each ready task once and advances the time by `step`. If none is ready, it advances to
    /// the next deadline.
    ///
    /// This is for tests whose tasks are always ready. Others call [`run`](Self::run).
    pub fn turn(&self, step: Duration) {
        let ready = self.0.ready.lock().unwrap().len();
        for _ in 0..ready {
            let next = self.0.ready.lock().unwrap().pop_front();
            next.into_iter().for_each(|task| self.poll(task));
        }
        if ready == 0 { self.0.clock.advance() } else { self.0.clock.pass(step) }
    }

    /// Wakes the tasks that wait for idleness. If there are none, advances the time.
    fn rest(&self) {
        let mut idle = self.0.idle.borrow_mut();
        if idle.is_empty() {
            self.0.clock.advance();
        }
        idle.drain(..).for_each(Waker::wake);
    }
}

impl fmt::Debug for Executor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Executor").field("now", &self.now()).finish_non_exhaustive()
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.is_ready.swap(true, Relaxed) {
            self.ready.lock().unwrap().push_back(self.task);
        }
    }
}

/// A client that runs concurrently with a test.
#[derive(Debug)]
pub struct Client<T> {
    outcome: Rc<RefCell<Option<T>>>,
    polls: Rc<Cell<usize>>,
    task: usize,
}

impl<T> Client<T> {
    /// Returns whether the client has ended and its result is still there.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.outcome.borrow().is_some()
    }

    /// Takes the result of the client.
    ///
    /// # Panics
    /// The client has not ended, or its result was already taken.
    #[must_use]
    pub fn outcome(&self) -> T {
        self.outcome.take().expect("the client has ended, and its result is taken once")
    }

    /// Returns how often the client was polled.
    #[must_use]
    pub fn polls(&self) -> usize {
        self.polls.get()
    }
}

/// The clock of an [`Executor`]. All clones show the same time.
#[derive(Clone, Debug)]
pub struct VirtualClock(Rc<Time>);

#[derive(Debug)]
struct Time {
    now: Cell<Instant>,
    /// The number of sleeps so far. It orders the sleepers with the same deadline.
    sleeps: Cell<u64>,
    sleepers: RefCell<Vec<(Instant, u64, Waker)>>,
}

impl Default for VirtualClock {
    fn default() -> Self {
        let sleepers = RefCell::new(Vec::with_capacity(SLEEPERS));
        Self(Rc::new(Time { now: Cell::default(), sleeps: Cell::default(), sleepers }))
    }
}

impl VirtualClock {
    /// Waits for `span` of virtual time.
    pub async fn sleep(&self, span: Duration) {
        self.sleep_until(self.now() + span).await;
    }

    /// Advances the time to the next deadline and wakes its sleeper.
    fn advance(&self) {
        let next = self.0.sleepers.borrow().iter().map(|(deadline, number, _)| (*deadline, *number)).min();
        let (deadline, number) = next.expect("every task waits for another one");
        self.0.now.set(deadline.max(self.now()));
        self.0.forget(number).expect("it sleeps").wake();
    }

    /// Advances the time by `span` and wakes all sleepers whose deadline has passed.
    pub(super) fn pass(&self, span: Duration) {
        let now = self.now() + span;
        self.0.now.set(now);
        let sleepers = self.0.sleepers.borrow();
        sleepers.iter().filter(|(deadline, ..)| *deadline <= now).for_each(|(.., waker)| waker.wake_by_ref());
    }
}

impl Time {
    /// Removes a sleeper and returns its waker; `None` if it does not sleep.
    fn forget(&self, number: u64) -> Option<Waker> {
        let mut sleepers = self.sleepers.borrow_mut();
        let place = sleepers.iter().position(|(_, other, _)| *other == number)?;
        Some(sleepers.swap_remove(place).2)
    }
}

impl Clock for VirtualClock {
    fn now(&self) -> Instant {
        self.0.now.get()
    }

    async fn sleep_until(&self, deadline: Instant) {
        let number = self.0.sleeps.replace(self.0.sleeps.get() + 1);
        if self.now() >= deadline {
            return;
        }
        let sleep = Sleep { time: &self.0, number };
        poll_fn(|cx| {
            if self.now() >= deadline {
                return Poll::Ready(());
            }
            let sleepers = &mut *sleep.time.sleepers.borrow_mut();
            match sleepers.iter_mut().find(|(_, other, _)| *other == number) {
                Some((.., waker)) => waker.clone_from(cx.waker()),
                None => sleepers.push((deadline, number, cx.waker().clone())),
            }
            Poll::Pending
        })
        .await;
    }
}

/// A registered sleep. Dropping it removes it from the clock.
struct Sleep<'t> {
    time: &'t Time,
    number: u64,
}

impl Drop for Sleep<'_> {
    fn drop(&mut self) {
        self.time.forget(self.number);
    }
}
