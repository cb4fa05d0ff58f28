//! The tests of a clock.

use std::future::{poll_fn, ready};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::{thread, time};

use embassy_futures::select::select;
use quoring_core::{Duration, Instant};

use crate::clock::Clock;

/// The real time after which a sleep of a few milliseconds counts as hanging.
const SLEEP_LIMIT: time::Duration = time::Duration::from_secs(10);

/// Tests a [`Clock`] for a host: it counts microseconds, never goes back, and wakes no sleeper too
/// early. The test takes about 100 ms. For a counter that wraps around after hours or weeks, also
/// call [`check_clock_over_time`].
///
/// ```
/// use quoring::clock::system::SystemClock;
/// use quoring::testing::check_clock;
///
/// futures_lite::future::block_on(check_clock(&SystemClock::new()));
/// ```
///
/// # Panics
/// The clock does something else. The panic message explains what.
pub async fn check_clock(clock: &impl Clock) {
    let mut clock = CheckedClock::new(clock);
    for _ in 0..10_000 {
        clock.now();
    }

    clock.sleep_until(Instant(0)).await; // a deadline that has passed
    for micros in [0, 1, 100, 1_000, 5_000] {
        // A sleep that is dropped does not disturb the next one.
        select(clock.inner.sleep_until(clock.now() + Duration(1)), ready(())).await;
        let deadline = clock.now() + Duration(micros);
        clock.sleep_until(deadline).await;
    }

    let (real, deadline) = (time::Instant::now(), clock.now() + Duration::from_millis(40));
    while clock.now() < deadline && real.elapsed() < time::Duration::from_secs(2) {
        thread::sleep(time::Duration::from_millis(1));
    }
    let elapsed = real.elapsed();
    let is_right = (time::Duration::from_millis(36)..time::Duration::from_secs(2)).contains(&elapsed);
    assert!(is_right, "40 ms of the clock take {elapsed:?}: does it count microseconds?");

    // A clock that keeps only 32 bits of a deadline takes these for one that comes soon.
    for far in [Duration::from_micros(1 << 32), Duration::from_millis(1 << 32)] {
        let deadline = clock.now() + far + Duration::from_millis(10);
        let mut sleep = pin!(clock.inner.sleep_until(deadline));
        for pause in [0, 20] {
            thread::sleep(time::Duration::from_millis(pause));
            let is_pending = poll_fn(|cx| Poll::Ready(sleep.as_mut().poll(cx).is_pending())).await;
            assert!(is_pending, "a sleep of {} us ended early: does the clock count in 32 bits?", far.0);
        }
    }
}

/// Tests that a [`Clock`] does not wrap around within 100 days, as a 32-bit counter does: after 72
/// minutes if it counts microseconds, and after 49.7 days if it counts milliseconds.
///
/// Give the clock a counter that the test controls. `advance` moves it forward by the given time,
/// which is one minute.
///
/// ```
/// use std::cell::Cell;
///
/// use quoring::testing::check_clock_over_time;
/// use quoring::{Clock, Instant};
///
/// /// A counter of milliseconds, extended to 64 bits. A node reads it between two wraps.
/// #[derive(Default)]
/// struct Extended {
///     hardware: Cell<u32>,
///     millis: Cell<u64>,
/// }
///
/// impl Clock for Extended {
///     fn now(&self) -> Instant {
///         // If interrupts read the clock too, do this in a critical section.
///         let elapsed = self.hardware.get().wrapping_sub(self.millis.get() as u32);
///         self.millis.set(self.millis.get() + u64::from(elapsed));
///         Instant(self.millis.get() * 1000)
///     }
///
///     async fn sleep_until(&self, deadline: Instant) {
///         while self.now() < deadline {
///             embassy_futures::yield_now().await; // on a board, wait for the timer's interrupt
///         }
///     }
/// }
///
/// let clock = Extended::default();
/// let counter = &clock.hardware;
/// check_clock_over_time(&clock, |time| {
///     counter.set(counter.get().wrapping_add((time.0 / 1000) as u32));
/// });
/// ```
///
/// # Panics
/// The clock goes back, jumps, or ends a sleep too early.
pub fn check_clock_over_time(clock: &impl Clock, mut advance: impl FnMut(Duration)) {
    const MINUTE: Duration = Duration::from_millis(60_000);
    let mut clock = CheckedClock::new(clock);
    for minute in 0..100 * 24 * 60 {
        let before = clock.now();
        let sleep = pin!(clock.inner.sleep_until(before + MINUTE));
        let is_pending = sleep.poll(&mut Context::from_waker(Waker::noop())).is_pending();
        assert!(is_pending, "after {minute} minutes, a sleep ends at once: does its deadline wrap around?");
        advance(MINUTE);
        let passed = (clock.now() - before).0;
        assert!(passed.abs_diff(MINUTE.0) < MINUTE.0 / 2, "after {minute} minutes, one minute takes {passed} us");
    }
}

/// A clock of which each reading is compared with the one before.
struct CheckedClock<'c, C> {
    inner: &'c C,
    latest: Instant,
}

impl<'c, C: Clock> CheckedClock<'c, C> {
    fn new(inner: &'c C) -> Self {
        Self { inner, latest: inner.now() }
    }

    fn now(&mut self) -> Instant {
        let (before, now) = (self.latest, self.inner.now());
        assert!(now >= before, "the clock went back from {before:?} to {now:?}: does a counter wrap around?");
        self.latest = now;
        now
    }

    /// Sleeps, but not forever: a clock that wraps around meanwhile never reaches the deadline.
    async fn sleep_until(&mut self, deadline: Instant) {
        let waker = Arc::new(Mutex::new(Waker::noop().clone()));
        let (start, alarm) = (time::Instant::now(), Arc::downgrade(&waker));
        thread::spawn(move || {
            thread::sleep(SLEEP_LIMIT);
            alarm.upgrade().inspect(|waker| waker.lock().unwrap().wake_by_ref());
        });
        let mut sleep = pin!(self.inner.sleep_until(deadline));
        poll_fn(|cx| {
            self.now();
            waker.lock().unwrap().clone_from(cx.waker());
            assert!(start.elapsed() < SLEEP_LIMIT, "a sleep until {deadline:?} does not end");
            sleep.as_mut().poll(cx)
        })
        .await;
        let now = self.now();
        assert!(now >= deadline, "woken at {now:?}, before the deadline {deadline:?}");
    }
}
