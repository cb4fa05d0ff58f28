use core::cell::RefCell;
use core::pin::pin;
use core::sync::atomic::{AtomicBool, Ordering};
use core::task::Waker;
use std::boxed::Box;
use std::sync::Arc;
use std::task::Wake;

use super::*;

const MILLISECOND: Duration = Duration::from_millis(1);

/// A timer whose channels act only when the counter equals their value. It wraps after 5 ms.
#[derive(Default)]
struct TimerModel {
    count: u32,
    alarm: u32,
    tick: u32,
    /// The compare value of the pin, while that is on.
    pin: Option<u32>,
    is_pending: bool,
    /// After this many accesses, the processor stalls for this long.
    stall: Option<(u32, Duration)>,
}

impl TimerModel {
    fn pass(&mut self, time: Duration) {
        for _ in 0..time.0 {
            self.count = self.count.wrapping_add(1);
            self.is_pending |= [self.alarm, self.tick].contains(&self.count);
            self.pin.take_if(|end| *end == self.count);
        }
    }
}

#[derive(Clone, Copy)]
struct ModelRegisters(&'static RefCell<TimerModel>);

impl ModelRegisters {
    /// Each access takes a microsecond.
    fn access<T>(self, access: impl FnOnce(&mut TimerModel) -> T) -> T {
        let model = &mut *self.0.borrow_mut();
        let stall = model.stall.take_if(|(accesses, _)| *accesses == 0).map_or(0, |(_, time)| time.0);
        model.stall = model.stall.map(|(accesses, time)| (accesses - 1, time));
        model.pass(Duration(1 + stall));
        access(model)
    }
}

impl TimerRegisters for ModelRegisters {
    const STALL: Duration = Duration::ZERO;

    fn count(self) -> u32 {
        self.access(|model| model.count)
    }

    fn set_alarm(self, count: u32) {
        self.access(|model| model.alarm = count);
    }

    fn set_tick(self, count: u32) {
        self.access(|model| model.tick = count);
    }

    fn clear_interrupt(self) {
        self.access(|model| model.is_pending = false);
    }

    fn switch_on_until(self, count: u32) {
        self.access(|model| model.pin = Some(count));
    }

    fn switch_off(self) {
        self.access(|model| model.pin = None);
    }
}

fn start() -> (BoardTimer<ModelRegisters>, &'static RefCell<TimerModel>) {
    let model = &*Box::leak(Box::new(RefCell::new(TimerModel { count: u32::MAX - 5000, ..TimerModel::default() })));
    let timer = BoardTimer::new(ModelRegisters(model), Box::leak(Box::new(TimerState::new())));
    timer.handle_interrupt();
    (timer, model)
}

/// Returns stalls at each of the first accesses, up to a length that passes all deadlines here.
fn stalls() -> impl Iterator<Item = (u32, Duration)> {
    (0..6).flat_map(|accesses| (0..12_000).step_by(250).map(move |time| (accesses, Duration(time))))
}

#[test]
fn the_clock_continues_when_the_counter_wraps() {
    let (timer, model) = start();
    let before = timer.now();
    model.borrow_mut().pass(MILLISECOND.times(10));
    assert_eq!(timer.now() - before, Duration(10_001));
}

#[test]
fn the_pin_is_on_until_its_end_and_no_stall_hides_the_match() {
    for stall in stalls() {
        let (timer, model) = start();
        let end = timer.now() + MILLISECOND.times(10);
        model.borrow_mut().stall = Some(stall);
        timer.drive_until(end);
        model.borrow_mut().stall = None;
        let left = end.0.saturating_sub(timer.now().0);
        if left > SHORTEST_DRIVE.0 {
            model.borrow_mut().pass(Duration(left - 1));
            assert!(model.borrow().pin.is_some(), "early after {stall:?}");
            model.borrow_mut().pass(Duration(1));
        } else {
            model.borrow_mut().pass(Duration(left));
        }
        assert!(model.borrow().pin.is_none(), "late after {stall:?}");
    }
}

#[test]
fn an_end_in_the_past_switches_the_pin_off_and_a_distant_one_is_limited() {
    let (timer, model) = start();
    timer.drive_until(Instant(u64::MAX));
    let (count, end) = (model.borrow().count, model.borrow().pin.unwrap());
    assert!((1 << 30..=1 << 31).contains(&end.wrapping_sub(count)));
    timer.drive_until(Instant(0));
    assert_eq!(model.borrow().pin, None);
}

#[test]
fn no_stall_in_the_handler_stops_the_tick() {
    for stall in stalls() {
        let (timer, model) = start();
        model.borrow_mut().stall = Some(stall);
        timer.handle_interrupt();
        model.borrow_mut().pass(BoardTimer::<ModelRegisters>::LATENCY);
        assert!(model.borrow().is_pending, "{stall:?}");
    }
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
fn a_sleep_ends_at_its_deadline_between_two_ticks() {
    let (timer, model) = start();
    let (woken, deadline) = (Arc::new(Woken::default()), timer.now() + Duration(6500));
    let waker = Waker::from(woken.clone());
    let (mut sleep, cx) = (pin!(timer.sleep_until(deadline)), &mut Context::from_waker(&waker));
    assert!(sleep.as_mut().poll(cx).is_pending());
    while !woken.0.load(Ordering::Relaxed) {
        assert!(timer.now() < deadline + Duration(10));
        if model.borrow().is_pending {
            timer.handle_interrupt();
        }
    }
    assert!(timer.now() >= deadline && sleep.poll(cx).is_ready());
}
