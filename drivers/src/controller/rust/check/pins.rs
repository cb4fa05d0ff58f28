//! Whether hardware switches an output pin off in time.

use quoring_core::{Duration, Instant};
use quoring_ports::Clock;

use super::verdict::Verdicts;
use super::{Board, hang, next_tick};

/// For how long a pin is on, beyond the board's margin.
const PULSE: Duration = Duration::from_millis(10);

/// The time for a pin to follow its driver.
const SETTLING: Duration = Duration::from_millis(1);

pub(super) fn check(board: &mut impl Board, number: u8, is_on: fn(u8) -> bool, verdicts: &mut Verdicts<'_>) {
    let result = measure(board, number, || is_on(number));
    board.drive_until(number, Instant(0));
    match result {
        Ok(Duration(early)) => verdicts.pass(
            format_args!("pin {number}"),
            format_args!("with interrupts off, the timer has switched it off {early} us before its end"),
        ),
        Err(cause) => verdicts.fail(format_args!("pin {number}"), format_args!("{cause}")),
    }
}

/// Returns how long before its end the pin goes off.
fn measure(board: &mut impl Board, number: u8, is_on: impl Fn() -> bool) -> Result<Duration, &'static str> {
    let (clock, margin) = (board.clock(), board.margin());
    let mut is_on_after = |end: Instant| {
        let has_pin = board.drive_until(number, end);
        hang(board, SETTLING);
        has_pin.then(&is_on).ok_or("the board lacks it: add it to `outputs`, or support it in `drive_until`")
    };
    let pulse_end = || clock.now() + margin + PULSE;
    if is_on() {
        return Err("it is on before the first cycle: check its polarity and its pull-down resistor");
    }
    if !is_on_after(pulse_end())? {
        return Err("it does not go on: check its timer channel, and which pin `with_pins` reads");
    }
    if is_on_after(Instant(0))? {
        return Err("it stays on after an end in the past: switch it off at once");
    }
    // As in a renewal of the lease, a later end replaces an earlier one.
    is_on_after(pulse_end())?;
    let end = pulse_end() + margin + PULSE;
    is_on_after(end)?;
    let early = end - critical_section::with(|_| await_off(&clock, end, &is_on))?;
    if early > margin {
        Err("it goes off earlier than `margin` allows: check the timer's prescaler")
    } else {
        Ok(early)
    }
}

/// Returns when the pin was first seen off.
fn await_off(clock: &impl Clock, end: Instant, is_on: impl Fn() -> bool) -> Result<Instant, &'static str> {
    let mut now = clock.now();
    while is_on() {
        if now > end {
            return Err("it stays on after its end while interrupts are off: end it with a hardware compare");
        }
        now = next_tick(clock, now).ok_or("the clock stops while interrupts are off: read a hardware counter")?;
    }
    Ok(clock.now())
}
