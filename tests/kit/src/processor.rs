//! The processor on which a main loop runs.
//!
//! Virtual time cannot pass during a poll. So the time of the processor runs ahead while a driver
//! blocks, and the next poll waits until the virtual time has caught up.

use std::cell::Cell;
use std::sync::Arc;
use std::task::Waker;

use quoring::{Clock, Duration, Instant};

use crate::time::Alarm;
use crate::{clock, executor, now};

/// The processor of a board with a polled node.
#[derive(Default)]
pub struct Processor {
    /// The time of each poll, without that of the drivers.
    pub poll_time: Cell<Duration>,
    busy_until: Cell<Instant>,
    stalled_until: Cell<Instant>,
    alarm: Arc<Alarm>,
}

impl Processor {
    /// Spends time in a driver.
    pub fn block(&self, time: Duration) {
        self.busy_until.set(self.now() + time);
    }

    /// Spends time in a driver with interrupts off.
    pub fn stall(&self, time: Duration) {
        self.block(time);
        self.stalled_until.set(self.now());
        // The interrupts that were held off come afterwards.
        self.interrupt().wake();
    }

    /// Returns the end of the last time without interrupts.
    pub fn stalled_until(&self) -> Instant {
        self.stalled_until.get()
    }

    /// Returns a waker that causes a poll.
    pub fn interrupt(&self) -> Waker {
        Arc::clone(&self.alarm).into()
    }

    /// Spends the time of a poll, which then handles all interrupts so far.
    pub(crate) async fn begin_poll(&self) {
        executor().sleep(self.poll_time.get()).await;
        self.alarm.take();
    }

    /// Waits until the virtual time is that of the processor.
    pub(crate) async fn catch_up(&self) {
        clock().sleep_until(self.now()).await;
    }

    pub(crate) async fn wait_for_interrupt(&self) {
        self.alarm.wait().await;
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
