//! A simulated machine on a host: boards running a product's controller, their buses, and sensors.

mod actuators;
mod availability;
mod bench;
mod board;
mod cabinet;
mod cable;
mod chip;
mod devices;
mod diagnosis;
mod faults;
mod field;
mod firmware;
mod flash;
mod frames;
mod incidents;
#[cfg(feature = "sealed")]
mod keys;
mod largest;
mod ledger;
mod observer;
mod operation;
mod peripherals;
mod port;
mod senders;
mod sensors;
mod state_type;
mod update;
mod wishes;
mod witness;
mod workshop;

use std::cell::RefCell;
use std::fmt;
use std::marker::PhantomData;
use std::rc::Rc;

pub use self::availability::Availability;
use self::cabinet::{BoardSlot, Cabinet};
pub use self::field::FieldFault;
use self::firmware::BoardFirmware;
pub use self::frames::SentFrame;
pub use self::observer::{BoardObserver, NodeView};
use self::sensors::Sensors;
pub use self::workshop::UsedBoard;
use super::Executor;
use crate::Instant;
use crate::controller::{Cycle, DEFAULT_SLOTS, FlashTiming, Settings, SetupError};
use crate::typed::TypedState;

/// Runs your product on simulated boards with a CAN bus, in virtual time.
///
/// ```
/// use quoring::testing::Machine;
/// # use quoring::Duration;
/// # use quoring::controller::{CanConfig, CommandInput, Cycle, Input, Settings};
/// # #[derive(Default, serde::Serialize, serde::Deserialize)]
/// # struct Doser { is_on: bool }
/// # impl quoring::typed::TypedState for Doser {
/// #     type Command = bool;
/// #     type Reply = ();
/// #     fn apply(&mut self, is_on: bool) { self.is_on = is_on }
/// # }
/// # const FLOW: Input = Input::required(0x182, 1, Duration::from_millis(300));
/// # const SETTINGS: Settings<Doser> = Settings::new(3, CanConfig::standard(0x680, 250_000), 0x6C0)
/// #     .with_inputs(&[FLOW])
/// #     .with_commands(&[CommandInput::new(0x300, 1, |data| Some(data[0] == 1))])
/// #     .with_stop_command(&false)
/// #     .with_release(Duration::ZERO);
/// # fn control(cycle: &mut Cycle<'_, Doser>) { if cycle.state().is_on { cycle.drive_pin() } }
///
/// let machine = Machine::new(SETTINGS, control); // the same as in your firmware
/// machine.set_input(FLOW, &[10], Duration::from_millis(100));
/// machine.commission();
///
/// machine.send(0x300, &[1]); // a tool starts a dose
/// machine.run_until(|| machine.is_pin_on());
///
/// let first = machine.active().unwrap();
/// machine.cut_power(first); // another board takes over
/// machine.run_until(|| machine.is_pin_on());
///
/// let second = machine.active().unwrap();
/// machine.replace(first); // two boards are lost
/// machine.replace(second);
/// machine.rescue(3 - first - second);
/// machine.run_until(|| !machine.state().is_on); // a rescue applies the stop command
/// ```
///
/// Boards are numbered from 0. Time passes only in methods that say "runs", and tests are
/// deterministic. Each board has a watchdog of 1 s, and by default the flash of an STM32G0, whose
/// erase stalls it for 40 ms. Set `opt-level = 1` or more in `[profile.test]`, because unoptimized
/// tests are very slow.
///
/// The machine has the second bus, the key and the witness that the settings name. The witness is
/// the last board, and takes the same faults as the others.
///
/// # Panics
/// The test fails on split brain (two active boards), a lost command, diverging states, two boards
/// that send different data with one identifier, or a wait of two virtual minutes. It fails at the
/// start on invalid settings, a state that can exceed `BYTES`, or a `MIGRATION` beyond the command
/// version.
///
/// Dropping the machine fails the test if a board has halted or has had a
/// [state warning](crate::controller::Warning::State) that the test has not looked at, with
/// [`report`](Self::report) or by printing the machine. So does a warning of the command rate that
/// has lasted ten minutes, and a pin, timer or kind of output that the settings do not list.
pub struct Machine<S> {
    executor: Executor,
    cabinet: Rc<Cabinet>,
    sensors: RefCell<Sensors>,
    /// `SLOTS` of the firmware's memory.
    slots: usize,
    state: PhantomData<fn() -> S>,
}

impl<S: TypedState + Default + 'static> Machine<S> {
    /// Powers up blank boards. Set the inputs, and then call [`commission`](Self::commission).
    #[track_caller]
    pub fn new<const BYTES: usize, const FRAME: usize>(
        settings: Settings<S, BYTES, FRAME>,
        control: fn(&mut Cycle<'_, S>),
    ) -> Self {
        Self::with_factory(settings, move |_| control)
    }

    /// Like [`new`](Self::new), for a closure with local state: `create(board)` returns it at each
    /// start. This gives each board a door switch, which the test can open:
    ///
    /// ```
    /// # use quoring::{controller::{CanConfig, Settings}, testing::Machine};
    /// # #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// # struct Vent;
    /// # impl quoring::typed::TypedState for Vent {
    /// #     type Command = ();
    /// #     type Reply = ();
    /// #     fn apply(&mut self, _: ()) {}
    /// # }
    /// # const BUS: CanConfig = CanConfig::standard(0x680, 250_000);
    /// # const SETTINGS: Settings<Vent> = Settings::new(3, BUS, 0x6C0).without_stop_command();
    /// let is_open: &[std::cell::Cell<bool>; 3] = Box::leak(Box::default());
    /// let machine = Machine::with_factory(SETTINGS, move |board| {
    ///     move |cycle| if is_open[board].get() { cycle.unfit() }
    /// });
    /// machine.commission();
    /// let first = machine.active().unwrap();
    /// is_open[first].set(true);
    /// machine.run_until(|| machine.active().is_some_and(|board| board != first));
    /// ```
    #[track_caller]
    pub fn with_factory<const BYTES: usize, const FRAME: usize, F: FnMut(&mut Cycle<'_, S>) + 'static>(
        settings: Settings<S, BYTES, FRAME>,
        create: impl Fn(usize) -> F + 'static,
    ) -> Self {
        let executor = Executor::default();
        let cabinet = Cabinet::new(&executor, &settings, &BoardFirmware::new(settings, create));
        state_type::check(&settings);
        let machine = Self { executor, cabinet, sensors: RefCell::default(), slots: DEFAULT_SLOTS, state: PhantomData };
        machine.with_seed(0)
    }

    /// Returns the newest state of any board whose firmware has the state type `S`.
    #[must_use]
    #[track_caller]
    pub fn state(&self) -> S {
        self.state_as()
    }
}

impl<S> Machine<S> {
    /// Starts again with blank boards that have other clocks and random numbers.
    #[must_use]
    pub fn with_seed(self, seed: u64) -> Self {
        self.cabinet.set_seed(seed);
        self.with_blank_boards()
    }

    /// Starts again with blank boards that have this flash. Their timeouts are derived from it, so
    /// use your firmware's timing, such as `FlashTiming::STM32G4.in_separate_bank()`.
    #[must_use]
    pub fn with_flash(self, timing: FlashTiming) -> Self {
        self.cabinet.flash_timing.set(timing);
        self.with_blank_boards()
    }

    /// Declares that the firmware raises `SLOTS` of its [`Memory`](crate::controller::Memory) to
    /// this number. [`commission`](Self::commission) and [`install`](Self::install) refuse settings
    /// that need more, as the chip would.
    #[must_use]
    pub const fn with_slots(mut self, slots: usize) -> Self {
        self.slots = slots;
        self
    }

    #[track_caller]
    fn check_slots(&self, firmware: &BoardFirmware) {
        let (error, slots) = (SetupError::Slots, firmware.slots);
        assert!(slots <= self.slots, "{error} to {slots} in the firmware, and call `Machine::with_slots({slots})`");
    }

    fn with_blank_boards(self) -> Self {
        self.boards().for_each(|board| self.replace(board));
        self.check_start();
        self
    }

    /// Lets refused settings fail now, not in a later call.
    fn check_start(&self) {
        self.executor.run(self.executor.idle());
    }

    /// Returns the virtual time.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.executor.now()
    }

    fn boards(&self) -> std::ops::Range<usize> {
        0..self.cabinet.slots.len()
    }

    fn buses(&self) -> std::ops::Range<usize> {
        0..self.cabinet.cables.len()
    }

    #[track_caller]
    fn check_board(&self, board: usize) {
        assert!(self.boards().contains(&board), "there is no board {board}: the boards are {:?}", self.boards());
    }

    #[track_caller]
    fn slot(&self, board: usize) -> &BoardSlot {
        self.check_board(board);
        &self.cabinet.slots[board]
    }
}

impl<S> Drop for Machine<S> {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.cabinet.incidents.borrow_mut().check();
        }
    }
}

impl<S> fmt::Debug for Machine<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Machine").field("now", &self.now()).field("active", &self.active()).finish_non_exhaustive()
    }
}
