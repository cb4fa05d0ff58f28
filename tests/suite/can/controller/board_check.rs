//! The board check, on a model of a board with one port bug at a time.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::task::{Context, Poll};

use quoring::Instant;
use quoring::clock::Clock;
use quoring::controller::{Board, BoardCheck, IdMask};
use quoring::transport::can::{BusState, CanFrame, CanPort, NotSent};
use quoring_flash_log::mock::{Error, MockFlash};
use quoring_ports::{Geometry, Medium};

use super::*;

const PAGE: u32 = 1024;
const PAGES: u32 = 6;
const ERASE: Duration = ms(22);
const WATCHDOG: Duration = ms(1000);
const MARGIN: Duration = ms(30);
const MAILBOXES: usize = 3;

#[derive(Clone, Copy, PartialEq, Default, Debug)]
enum Bug {
    #[default]
    None,
    StoppedClock,
    TickStopsInErase,
    NoWatchdog,
    OtherReset,
    DataLostInReset,
    SmallerChip,
    LargerSectors,
    SlowWrite,
    SlowErase,
    EraseBlocks,
    ShortMargin,
    NoWithdrawal,
    PartialWithdrawal,
    NoRetransmission,
    BusOff,
    InvertedPin,
    DeadPin,
    MissingPin,
    PinNeedsInterrupt,
    PinEndsEarly,
    PinIgnoresPast,
    PinKeepsFirstEnd,
}

/// The chip. It is global, because the check reads a pin through a plain function.
#[derive(Default)]
struct Chip {
    bug: Cell<Bug>,
    now: Cell<Instant>,
    fed_at: Cell<Option<Instant>>,
    pin_ends: [Cell<Instant>; 2],
    /// The ends of the queued frames of each bus.
    mailboxes: [RefCell<Vec<Instant>>; 2],
    /// From when to when ERASE is held.
    erase_button: Cell<(Instant, Instant)>,
}

thread_local!(static CHIP: &'static Chip = Box::leak(Box::default()));

fn chip() -> &'static Chip {
    CHIP.with(|chip| *chip)
}

fn has(bug: Bug) -> bool {
    chip().bug.get() == bug
}

fn spend(time: Duration) {
    chip().now.set(chip().now.get() + time);
}

/// Why the program stops.
enum Stop {
    Watchdog,
    Summary,
    /// It has waited for a minute.
    Waiting,
}

/// Each reading takes time, and lets the interrupts run.
#[derive(Clone)]
struct Timer;

impl Clock for Timer {
    fn now(&self) -> Instant {
        spend(Duration(if has(Bug::StoppedClock) { 0 } else { 50 }));
        let now = chip().now.get();
        if chip().fed_at.get().is_some_and(|time| now > time + WATCHDOG) && !has(Bug::NoWatchdog) {
            resume_unwind(Box::new(Stop::Watchdog));
        }
        if now > Instant(0) + seconds(60) {
            resume_unwind(Box::new(Stop::Waiting));
        }
        for mut queue in chip().mailboxes.iter().map(RefCell::borrow_mut) {
            let is_due = queue.first().is_some_and(|end| now + MARGIN >= *end);
            match chip().bug.get() {
                Bug::NoWithdrawal => {}
                Bug::PartialWithdrawal if is_due && queue.len() == MAILBOXES => *queue = vec![Instant(u64::MAX)],
                Bug::NoRetransmission => queue.clear(),
                _ if is_due => queue.clear(),
                _ => {}
            }
        }
        now
    }

    async fn sleep_until(&self, _: Instant) {}
}

fn is_pin_on(number: u8) -> bool {
    let (now, end) = (chip().now.get(), chip().pin_ends[usize::from(number)].get());
    match chip().bug.get() {
        _ if number == 0 => now < end,
        Bug::InvertedPin => now >= end,
        Bug::DeadPin => false,
        // The check waits for the end with interrupts off.
        Bug::PinNeedsInterrupt => end > Instant(0),
        Bug::PinEndsEarly => now + MARGIN + ms(1) < end,
        _ => now < end,
    }
}

struct Flash<'f>(&'f mut MockFlash);

impl Flash<'_> {
    fn address(offset: u32) -> u32 {
        if has(Bug::SmallerChip) { offset % (4 * PAGE) } else { offset }
    }
}

impl Medium for Flash<'_> {
    type Error = Error;

    fn geometry(&self) -> Geometry {
        self.0.geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Error> {
        self.0.read(Self::address(offset), bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Error> {
        spend(if has(Bug::SlowWrite) { ms(5) } else { ms(2) });
        self.0.write(Self::address(offset), bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), Error> {
        match chip().bug.get() {
            Bug::TickStopsInErase => spend(ms(1)),
            Bug::SlowErase => spend(ms(30)),
            _ => spend(ERASE),
        }
        if has(Bug::LargerSectors) {
            self.0.erase_now(offset ^ PAGE)?;
        }
        self.0.erase_now(Self::address(offset))
    }

    async fn sync(&mut self) -> Result<(), Error> {
        self.0.sync_now()
    }
}

struct Port;

impl CanPort for Port {
    fn poll_send(&mut self, _: &mut Context<'_>, _: &CanFrame) -> Poll<()> {
        panic!("nothing would withdraw this frame")
    }

    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        Poll::Pending
    }

    fn state(&mut self) -> BusState {
        if has(Bug::BusOff) { BusState::Off } else { BusState::Passive }
    }
}

fn queue(bus: usize, end: Instant) -> Result<(), NotSent> {
    if Timer.now() + MARGIN >= end {
        return Err(NotSent::Expired);
    }
    let mut queue = chip().mailboxes[bus].borrow_mut();
    (queue.len() < MAILBOXES).then(|| queue.push(end)).ok_or(NotSent::Full)
}

struct ModelBoard<'f>(Flash<'f>);

impl<'f> Board for ModelBoard<'f> {
    type Flash = Flash<'f>;
    type Port = Port;
    type Clock = Timer;

    fn id(&self) -> u8 {
        1
    }

    fn clock(&self) -> Timer {
        Timer
    }

    fn flash(&mut self) -> &mut Flash<'f> {
        &mut self.0
    }

    fn flash_timing(&self) -> FlashTiming {
        FlashTiming { erases_in_background: has(Bug::EraseBlocks), ..FlashTiming::STM32G4 }
    }

    fn start_can(
        &mut self,
        _: u8,
        _: CanConfig,
        _: &mut dyn Iterator<Item = IdMask>,
        _: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<Port, &'static str> {
        Ok(Port)
    }

    fn take_command_overrun(&mut self) -> bool {
        false
    }

    fn send_until(&mut self, number: u8, _: &CanFrame, end: Instant) -> Result<(), NotSent> {
        queue(number.into(), end)
    }

    fn drive_until(&mut self, number: u8, end: Instant) -> bool {
        if number == 0 {
            chip().pin_ends[0].set(end);
            return true;
        }
        let is_ignored = has(Bug::PinIgnoresPast) && end < Timer.now()
            || has(Bug::PinKeepsFirstEnd) && end > Timer.now() && is_pin_on(number);
        if !is_ignored {
            chip().pin_ends[1].set(end);
        }
        !has(Bug::MissingPin)
    }

    fn margin(&self) -> Duration {
        if has(Bug::ShortMargin) { ms(3) } else { MARGIN }
    }

    fn feed_watchdog(&mut self) {
        chip().fed_at.set(Some(chip().now.get()));
    }

    fn is_begin_pressed(&mut self) -> bool {
        false
    }

    fn is_erase_pressed(&mut self) -> bool {
        let (start, end) = chip().erase_button.get();
        (start..end).contains(&Timer.now())
    }

    fn reset(&mut self) {
        panic!("only the watchdog may reset the chip")
    }
}

fn blank_flash() -> MockFlash {
    MockFlash::new(Geometry::flash(8, PAGE, PAGES))
}

/// Runs the check through its resets, and returns its lines.
fn check(bug: Bug, flash: &mut MockFlash, mut is_watchdog_reset: bool) -> Vec<String> {
    const BOTH: &[Pin] = &[Pin::new(0), Pin::new(1)];
    let settings = SETTINGS.with_second_bus(SECOND_BUS).with_pins(BOTH);
    let mut lines = Vec::new();
    chip().bug.set(bug);
    for _ in 0..2 {
        chip().now.take();
        chip().fed_at.take();
        chip().pin_ends.iter().for_each(|end| _ = end.take());
        chip().mailboxes.iter().for_each(|queue| _ = queue.take());
        let print = |line: std::fmt::Arguments<'_>| {
            lines.push(line.to_string());
            if line.to_string().ends_with("skipped") {
                resume_unwind(Box::new(Stop::Summary));
            }
        };
        let check = BoardCheck::new(ERASE, is_watchdog_reset).with_pins(is_pin_on);
        let stop = catch_unwind(AssertUnwindSafe(|| check.run(&settings, ModelBoard(Flash(flash)), print)));
        match *stop.unwrap_err().downcast().unwrap() {
            Stop::Watchdog => is_watchdog_reset = bug != Bug::OtherReset,
            Stop::Summary | Stop::Waiting => return lines,
        }
        if bug == Bug::DataLostInReset {
            *flash = blank_flash();
        }
    }
    panic!("{bug:?} causes a reset loop: {lines:#?}")
}

fn assert_passes(lines: &[String]) {
    assert_eq!(lines.last().unwrap(), "board check: 8 passed, 0 failed, 0 skipped", "{lines:#?}");
}

#[test]
fn a_correct_board_passes_and_its_flash_is_blank_afterwards() {
    for mut flash in [blank_flash(), MockFlash::from_image(Geometry::overwritable(1, PAGE, PAGES), &[0; 6144])] {
        let blank = flash.image().to_vec();
        assert_passes(&check(Bug::None, &mut flash, false));
        assert_eq!(flash.image(), blank);
    }
}

#[test]
fn each_port_bug_fails_its_own_check_with_the_cause() {
    let bugs = [
        (Bug::StoppedClock, "clock", "does not run"),
        (Bug::TickStopsInErase, "clock", "not a tick"),
        (Bug::NoWatchdog, "watchdog", "no reset"),
        (Bug::OtherReset, "watchdog", "another cause"),
        (Bug::DataLostInReset, "flash data", "the reset has lost data"),
        (Bug::SmallerChip, "flash data", "offset 0x1000, "),
        (Bug::LargerSectors, "flash data", "more than a page"),
        (Bug::SlowWrite, "flash times", "raise `flash_timing`"),
        (Bug::SlowErase, "flash times", "raise `flash_timing`"),
        (Bug::EraseBlocks, "flash times", "`erases_in_background`"),
        (Bug::ShortMargin, "bus", "an erase delays the withdrawal"),
        (Bug::NoWithdrawal, "bus", "frames remain"),
        (Bug::PartialWithdrawal, "bus", "frames remain"),
        (Bug::NoRetransmission, "bus", "frames leave"),
        (Bug::BusOff, "bus", "bus-off"),
        (Bug::InvertedPin, "pin 1", "polarity"),
        (Bug::DeadPin, "pin 1", "does not go on"),
        (Bug::MissingPin, "pin 1", "lacks it"),
        (Bug::PinNeedsInterrupt, "pin 1", "hardware compare"),
        (Bug::PinEndsEarly, "pin 1", "earlier than `margin`"),
        (Bug::PinIgnoresPast, "pin 1", "end in the past"),
        (Bug::PinKeepsFirstEnd, "pin 1", "earlier than `margin`"),
    ];
    for (bug, subject, cause) in bugs {
        let lines = check(bug, &mut blank_flash(), false);
        let failures = Vec::from_iter(lines.iter().filter_map(|line| line.strip_prefix("FAIL ")));
        let is_expected = |line: &&str| line.starts_with(subject) && line.contains(cause);
        assert!(!failures.is_empty() && failures.iter().all(is_expected), "{bug:?}: {lines:#?}");
        assert!(lines.last().unwrap().contains(&format!(" {} failed", failures.len())));
    }
}

#[test]
fn a_log_is_erased_only_after_erase_has_been_held() {
    let log = commissioned(1).flash(0).image()[..(PAGE * PAGES) as usize].to_vec();
    let at = |millis| Instant(0) + ms(millis);
    let presses = [(at(0), at(0)), (at(0), at(100_000)), (at(500), at(3400)), (at(500), at(3600))];
    for (press, is_watchdog_reset) in presses.into_iter().flat_map(|press| [(press, false), (press, true)]) {
        let mut flash = MockFlash::from_image(Geometry::flash(8, PAGE, PAGES), &log);
        chip().erase_button.set(press);
        let lines = check(Bug::None, &mut flash, is_watchdog_reset);
        assert!(lines[1].contains("hold ERASE"), "{lines:#?}");
        if press == presses[3] {
            assert_passes(&lines);
        } else {
            assert!(lines.len() == 2 && flash.image() == log, "{press:?}: {lines:#?}");
        }
    }
}
