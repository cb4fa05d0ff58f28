//! The processor of a board. It polls one task at a time, and a blocking driver stops all of them.
//!
//! Virtual time cannot pass during a poll. So the clock of the board runs ahead while a driver
//! blocks, and the next poll waits until the virtual time has caught up.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Wake, Waker};

use embassy_sync::signal::Signal;
use quoring::mutex::CriticalSectionRawMutex;
use quoring::{Clock, Duration, Instant};
use quoring_kit::{clock, executor, now};

/// The time of one poll. A command then costs a leader about as much as its instructions take at
/// 100 MHz.
const POLL: Duration = Duration(10);

type Interrupt = Arc<Signal<CriticalSectionRawMutex, ()>>;

#[derive(Default)]
pub(crate) struct Processor {
    /// The task that has run last is at the end.
    tasks: RefCell<VecDeque<Task>>,
    interrupt: Interrupt,
    busy_until: Cell<Instant>,
    /// The end of the last time without interrupts.
    pub(crate) stalled_until: Cell<Instant>,
}

struct Task {
    future: Pin<Box<dyn Future<Output = ()>>>,
    alarm: Arc<Alarm>,
}

struct Alarm {
    has_rung: AtomicBool,
    interrupt: Interrupt,
}

impl Processor {
    pub(crate) fn spawn(&self, future: impl Future<Output = ()> + 'static) {
        let alarm = Arc::new(Alarm { has_rung: AtomicBool::new(false), interrupt: Arc::clone(&self.interrupt) });
        alarm.wake_by_ref();
        self.tasks.borrow_mut().push_back(Task { future: Box::pin(future), alarm });
    }

    /// Runs the tasks for ever.
    pub(crate) async fn run(&self, after_poll: impl Fn()) {
        loop {
            let mut task = self.next_task().await;
            executor().sleep(POLL).await;
            task.alarm.has_rung.store(false, Relaxed);
            let waker = Waker::from(Arc::clone(&task.alarm));
            if task.future.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
                self.tasks.borrow_mut().push_back(task);
            }
            if now() < self.stalled_until.get() {
                // The interrupts that were held off come afterwards.
                self.tasks.borrow().iter().for_each(|task| task.alarm.wake_by_ref());
            }
            after_poll();
            self.catch_up().await;
        }
    }

    /// Spends time in a driver.
    pub(crate) fn block(&self, time: Duration) {
        self.busy_until.set(self.now() + time);
    }

    /// Does the same with interrupts off.
    pub(crate) fn stall(&self, time: Duration) {
        self.block(time);
        self.stalled_until.set(self.now());
    }

    /// Waits until the virtual time is that of the board.
    pub(crate) async fn catch_up(&self) {
        clock().sleep_until(self.now()).await;
    }

    async fn next_task(&self) -> Task {
        loop {
            let woken = self.tasks.borrow().iter().position(|task| task.alarm.has_rung.load(Relaxed));
            if let Some(task) = woken.and_then(|place| self.tasks.borrow_mut().remove(place)) {
                return task;
            }
            self.interrupt.wait().await;
        }
    }
}

impl Clock for &Processor {
    fn now(&self) -> Instant {
        now().max(self.busy_until.get())
    }

    async fn sleep_until(&self, deadline: Instant) {
        if self.now() < deadline {
            clock().sleep_until(deadline).await;
        }
    }
}

impl Wake for Alarm {
    fn wake(self: Arc<Self>) {
        self.has_rung.store(true, Relaxed);
        self.interrupt.signal(());
    }
}
