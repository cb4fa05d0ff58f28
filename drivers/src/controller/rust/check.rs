//! The board check: a test on the target of what the controller assumes about a [`Board`].
//!
//! Only a reset proves the watchdog, so the check takes two starts:
//!
//! ```text
//!  first start    clock, write the flash, hang --> watchdog reset
//!  second start   clock, watchdog, flash, pins, frame withdrawal, summary
//! ```

mod flash;
mod frames;
mod pins;
mod verdict;

use core::fmt;

use quoring_core::{Duration, Instant};
use quoring_ports::{Clock, Medium};

use self::flash::{Contents, FlashCheck};
use self::verdict::Verdicts;
use super::{Board, Settings};
use crate::typed::TypedState;

/// Longer than the longest timeout of an STM32's watchdog.
const WATCHDOG_WAIT: Duration = Duration::from_millis(35_000);

/// For how long ERASE must be held.
const HOLD: Duration = Duration::from_millis(3_000);

/// A clock that shows the same time so often in a row has stopped.
const CLOCK_READS: u32 = 100_000;

/// Tests a [`Board`] on the target, and prints a verdict for each assumption of the controller.
/// [Board bring-up](crate::guide::board#check-the-board) explains the output.
///
/// **Disconnect the loads**, because each pin goes on briefly. Unplug the CAN cables, but keep the
/// transceivers, each with a terminating resistor. The check leaves the log's flash blank. If that
/// contains data, it changes nothing until you hold ERASE for 3 seconds.
#[derive(Clone, Copy, Debug)]
pub struct BoardCheck {
    typical_erase: Duration,
    is_watchdog_reset: bool,
    is_pin_on: Option<fn(u8) -> bool>,
}

impl BoardCheck {
    /// Creates the check. `typical_erase` is the data sheet's typical time to erase a page, or zero
    /// for FRAM. `is_watchdog_reset` is the chip's flag for the cause of this start: clear it after
    /// reading.
    #[must_use]
    pub const fn new(typical_erase: Duration, is_watchdog_reset: bool) -> Self {
        Self { typical_erase, is_watchdog_reset, is_pin_on: None }
    }

    /// Also checks the [pins](super::Pin) of the settings. `is_on` gets the number of a pin, and
    /// returns its level from the port's input register.
    #[must_use]
    pub const fn with_pins(self, is_on: fn(u8) -> bool) -> Self {
        Self { is_pin_on: Some(is_on), ..self }
    }

    /// Runs the check with the buses and pins of the product's `settings`, and calls `print` for
    /// each line. The watchdog resets the chip once, so call it at each start.
    pub fn run<S: TypedState, const BYTES: usize, const FRAME: usize>(
        self,
        settings: &Settings<S, BYTES, FRAME>,
        mut board: impl Board,
        mut print: impl FnMut(fmt::Arguments<'_>),
    ) -> ! {
        let (board, verdicts) = (&mut board, &mut Verdicts::new(&mut print));
        describe(board, verdicts);
        // Each other check waits by this clock.
        if check_clock(&board.clock(), verdicts) {
            self.check_flash_and_watchdog(board, verdicts);
            for (number, bus) in (0..).zip([Some(settings.bus), settings.second_bus].into_iter().flatten()) {
                frames::check(board, number, bus, verdicts);
            }
            match self.is_pin_on {
                Some(is_on) => settings.pins.iter().for_each(|pin| pins::check(board, pin.number, is_on, verdicts)),
                None => verdicts.skip("pins", "to check them, call `with_pins`"),
            }
        }
        verdicts.summarize();
        loop {
            board.feed_watchdog();
        }
    }

    fn check_flash_and_watchdog(self, board: &mut impl Board, verdicts: &mut Verdicts<'_>) {
        let mut flash = FlashCheck::new(board);
        let contents = flash.contents();
        if contents == Contents::Other {
            verdicts.note(format_args!("the flash holds data, such as a log: to erase it, hold ERASE for 3 s"));
            await_erase_button(flash.board);
        }
        let is_second_start = contents == Contents::Pattern || contents == Contents::Blank && self.is_watchdog_reset;
        if is_second_start {
            match self.is_watchdog_reset {
                true => verdicts.pass("watchdog", format_args!("it has reset the chip after a hang")),
                false => {
                    verdicts.fail("watchdog", format_args!("the last reset had another cause: run the check again"))
                }
            }
        } else if let Err(fault) = flash.fill() {
            verdicts.fail("flash data", format_args!("{fault}"));
            verdicts.skip("watchdog", "its check needs the flash");
            // The next start should find blank flash.
            _ = flash.erase_all();
            return;
        } else {
            verdicts.note(format_args!("the program hangs now, and continues after the watchdog's reset"));
            hang(flash.board, WATCHDOG_WAIT);
            verdicts.fail("watchdog", format_args!("no reset in 35 s: start it, and feed it only in `feed_watchdog`"));
        }
        flash.finish(self.typical_erase, verdicts);
    }
}

/// Prints what a bug report needs to know about the board.
fn describe(board: &mut impl Board, verdicts: &mut Verdicts<'_>) {
    let (version, id, flash) = (env!("CARGO_PKG_VERSION"), board.id(), board.flash().geometry());
    let (pages, page, word) = (flash.pages, flash.page, flash.word);
    verdicts.note(format_args!("Quoring {version}, board {id}, {pages} pages of {page} bytes, words of {word}"));
}

/// Returns whether the clock advances.
fn check_clock(clock: &impl Clock, verdicts: &mut Verdicts<'_>) -> bool {
    let start = clock.now();
    let cause = match next_tick(clock, start) {
        Some(time) if time > start => return true,
        Some(_) => "it has gone back: extend its counter to 64 bits",
        None => "it does not run: start its timer first",
    };
    verdicts.fail("clock", format_args!("{cause}"));
    false
}

/// Returns the clock's next time after `last`; `None` if it has stopped.
fn next_tick(clock: &impl Clock, last: Instant) -> Option<Instant> {
    (0..CLOCK_READS).map(|_| clock.now()).find(|time| *time != last)
}

/// Waits until ERASE has been up, and then held. A button that is stuck thus erases nothing.
fn await_erase_button(board: &mut impl Board) {
    let clock = board.clock();
    let mut released_at = None;
    while released_at.is_none_or(|time| clock.now() < time + HOLD) {
        board.feed_watchdog();
        if !board.is_erase_pressed() {
            released_at = Some(clock.now());
        }
    }
}

/// Feeds the watchdog for the last time, and then spins. Interrupts keep running.
fn hang(board: &mut impl Board, time: Duration) {
    board.feed_watchdog();
    let clock = board.clock();
    let end = clock.now() + time;
    while clock.now() < end {}
}
