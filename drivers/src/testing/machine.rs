//! A simulated machine on a host: boards running a product's controller, their buses, and sensors.

mod actuators;
mod board;
mod cabinet;
mod cable;
mod chip;
mod firmware;
mod flash;
#[cfg(feature = "sealed")]
mod keys;
mod ledger;
mod peripherals;
mod port;
mod sensors;
mod witness;

use std::boxed::Box;
use std::cell::{RefCell, RefMut};
use std::marker::PhantomData;
use std::rc::Rc;
use std::string::String;
use std::vec::Vec;
use std::{fmt, format};

use quoring_core::{Members, NodeSet, Status};
use quoring_flash_log::mock::{MockFlash, Tear};

use self::cabinet::{BoardSlot, Cabinet};
use self::cable::bus_id;
use self::firmware::{Observed, Program};
use self::peripherals::Peripherals;
use self::sensors::{SensorBehavior, Sensors};
use super::Executor;
use crate::controller::{Button, Cycle, FlashTiming, Input, Output, Report, Settings};
use crate::engine::controller::FrameAddress;
use crate::transport::can::CanFrame;
use crate::typed::TypedState;
use crate::{Duration, Health, Instant};

const SECOND: Duration = Duration::from_millis(1000);
/// A button acts after a hold of 3 to 15 seconds, and a repair after 10 seconds without a leader.
const HOLD: Duration = SECOND.times(4);
const NO_LEADER: Duration = SECOND.times(10);
/// Longer than the debouncing.
const PAUSE: Duration = Duration::from_millis(200);
/// How long a test waits for a condition, and the time between two checks.
const PATIENCE: Duration = SECOND.times(120);
const STEP: Duration = Duration::from_millis(1);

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
/// #     .with_commands(&[CommandInput::new(0x300, 1, |data| Some(data[0] == 1))]);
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
/// assert!(machine.state().is_on);
/// ```
///
/// Boards are numbered from 0. Time passes only in methods that say "runs", and tests are
/// deterministic. Each board has a watchdog of 1 s, and by default the flash of an STM32G0, whose
/// erase stalls it for 40 ms.
///
/// The machine has the second bus, the key and the witness that the settings name. The witness is
/// the last board, and takes the same faults as the others.
///
/// # Panics
/// The test fails on split brain (two active boards), a lost command, diverging states, invalid
/// settings, or a wait of two virtual minutes.
pub struct Machine<S> {
    executor: Executor,
    cabinet: Rc<Cabinet>,
    program: Program,
    sensors: RefCell<Sensors>,
    state: PhantomData<fn() -> S>,
}

impl<S: TypedState + Default + 'static> Machine<S> {
    /// Powers up blank boards. Set the inputs, and then call [`commission`](Self::commission).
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
    /// # const SETTINGS: Settings<Vent> = Settings::new(3, BUS, 0x6C0);
    /// let is_open: &[std::cell::Cell<bool>; 3] = Box::leak(Box::default());
    /// let machine = Machine::with_factory(SETTINGS, move |board| {
    ///     move |cycle| if is_open[board].get() { cycle.unfit() }
    /// });
    /// machine.commission();
    /// let first = machine.active().unwrap();
    /// is_open[first].set(true);
    /// machine.run_until(|| machine.active().is_some_and(|board| board != first));
    /// ```
    pub fn with_factory<const BYTES: usize, const FRAME: usize, F: FnMut(&mut Cycle<'_, S>) + 'static>(
        settings: Settings<S, BYTES, FRAME>,
        create: impl Fn(usize) -> F + 'static,
    ) -> Self {
        let executor = Executor::default();
        let machine = Self {
            cabinet: Cabinet::new(&executor, &settings),
            executor,
            program: Rc::new(move |parts: Rc<Peripherals>| {
                if parts.cabinet.witness == Some(parts.board) {
                    return Box::pin(witness::main(parts, settings));
                }
                let control = create(parts.board);
                Box::pin(firmware::main(parts, settings, control))
            }),
            sensors: RefCell::default(),
            state: PhantomData,
        };
        machine.with_seed(0)
    }

    /// Returns the newest state of any board.
    #[must_use]
    pub fn state(&self) -> S {
        let ledger = self.cabinet.ledger.borrow();
        ledger.state().map_or_else(S::default, |state| postcard::from_bytes(state).expect("serde can decode the state"))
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

    fn with_blank_boards(self) -> Self {
        self.boards().for_each(|board| self.replace(board));
        // Refused settings fail here, not in a later call.
        self.executor.run(self.executor.idle());
        self
    }

    /// Holds BEGIN on board 0 of a new machine, and runs until the machine is ready.
    #[track_caller]
    pub fn commission(&self) {
        self.hold(0, Button::Begin);
        self.run_until_ready();
    }

    /// Holds BEGIN on the only surviving board, and runs until the machine is ready. First
    /// [`replace`](Self::replace) all other boards.
    #[track_caller]
    pub fn rescue(&self, survivor: usize) {
        assert!(self.cabinet.witness.is_none(), "a machine with a witness has no rescue: bring a lost board back");
        self.run_for(Duration(NO_LEADER.0 + 2 * self.election_timeout().0));
        self.hold(survivor, Button::Begin);
        self.run_until_ready();
    }

    /// Runs for a time.
    pub fn run_for(&self, time: Duration) {
        let end = self.now() + time;
        // The executor limits a single wait.
        while self.now() < end {
            self.executor.run(self.executor.sleep(PATIENCE.min(end - self.now())));
        }
    }

    /// Runs until a condition holds, and returns how long that took.
    #[track_caller]
    pub fn run_until(&self, condition: impl FnMut() -> bool) -> Duration {
        self.wait("the condition has not come true", condition)
    }

    /// Runs until a board is active, and all boards on a bus have its state. If no board of a
    /// machine with a witness is missing, it also runs until any one of them may fail.
    #[track_caller]
    pub fn run_until_ready(&self) -> Duration {
        let members = Members::voters(NodeSet::first(self.boards().len() as u32));
        // Under a stream of commands, the standby boards never have the very last one.
        let mut goal: Option<Status> = None;
        let mut tolerant_since = None;
        self.wait("the machine has not become ready", || {
            let active = self.active().and_then(|board| self.slot(board).observed.get());
            tolerant_since = active.filter(|seen| seen.tolerates_failure).and(tolerant_since.or(Some(self.now())));
            let Some(seen) = active.filter(|seen| !seen.waits_for_time) else { return false };
            let Some(active) = seen.status.filter(|active| active.members == members) else { return false };
            let goal = goal.insert(goal.filter(|goal| goal.term == active.term).unwrap_or(active));
            let is_ready = |board: usize| {
                if Some(board) != self.cabinet.witness {
                    return self.status(board).is_some_and(|it| !it.is_recovering && it.applied >= goal.last);
                }
                // Only the leader knows whether the witness counts, and notices a change late.
                tolerant_since.is_some_and(|since| self.now() >= since + seen.election_timeout)
                    || !self.boards().all(|board| self.is_present(board))
            };
            self.boards().filter(|board| self.is_present(*board)).all(is_ready)
        })
    }

    /// Lets a sensor send `data` once in each `period`.
    #[track_caller]
    pub fn set_input(&self, input: Input, data: &[u8], period: Duration) {
        self.set_sensor(input, data, period, Rc::new(|| true));
    }

    /// Like [`set_input`](Self::set_input), for a drive that sends its status only while it
    /// receives `output`.
    #[track_caller]
    pub fn set_reply(&self, input: Input, data: &[u8], period: Duration, output: Output) {
        let (cabinet, executor) = (Rc::clone(&self.cabinet), self.executor.clone());
        self.set_sensor(input, data, period, Rc::new(move || recent_frame(&cabinet, executor.now(), output).is_some()));
    }

    /// Stops a sensor.
    pub fn silence_input(&self, input: Input) {
        self.sensors.borrow_mut().silence(&self.executor, bus_id(input.address));
    }

    /// Blocks a sensor's frames for one board.
    pub fn block_input(&self, board: usize, input: Input) {
        self.slot(board).blocked.borrow_mut().push(bus_id(input.address));
    }

    /// Undoes [`block_input`](Self::block_input).
    pub fn unblock_input(&self, board: usize, input: Input) {
        self.slot(board).blocked.borrow_mut().retain(|id| *id != bus_id(input.address));
    }

    /// Sends one frame, as a tool does. It arrives when the machine runs.
    #[track_caller]
    pub fn send(&self, id: u32, data: &[u8]) {
        self.inject(FrameAddress::of(id), data);
    }

    /// Like [`send`](Self::send), on the second bus.
    #[track_caller]
    pub fn send_on_second_bus(&self, id: u32, data: &[u8]) {
        self.inject(FrameAddress { bus: 1, ..FrameAddress::of(id) }, data);
    }

    /// Holds a button for four seconds, during which the machine runs.
    pub fn hold(&self, board: usize, button: Button) {
        for (held, time) in [(None, PAUSE), (Some(button), HOLD), (None, PAUSE)] {
            self.slot(board).held.set(held);
            self.run_for(time);
        }
    }

    /// Calls [`Controller::press`](crate::controller::Controller::press) on a board.
    #[track_caller]
    pub fn press(&self, board: usize, button: Button) {
        assert!(Some(board) != self.cabinet.witness, "board {board} is the witness, which has no buttons");
        self.slot(board).pressed.set(Some(button));
    }

    /// Stores keys on a board or the witness, which passes them to
    /// [`Controller::set_keys`](crate::controller::Controller::set_keys) in its next cycle and at
    /// each start. A spare has only the key of the settings.
    #[cfg(feature = "sealed")]
    pub fn set_keys(&self, board: usize, key: [u8; 16], other: Option<[u8; 16]>) {
        self.slot(board).keys.store(key, other);
    }

    /// Lets a board run without a key, from its next start until it is replaced.
    #[cfg(feature = "sealed")]
    #[doc(hidden)]
    pub fn remove_key(&self, board: usize) {
        self.slot(board).keys.remove();
    }

    /// Switches a board off.
    pub fn cut_power(&self, board: usize) {
        if let Some(task) = self.slot(board).task.take() {
            self.executor.kill(task);
            self.cabinet.stop(board);
        }
    }

    /// Switches a board off in the middle of a flash write or erase, after `skip` words or pages.
    pub fn cut_power_in_write(&self, board: usize, skip: u64) {
        let tear = Tear::ALL[(self.cabinet.random() % Tear::ALL.len() as u64) as usize];
        self.flash(board).cut_after(skip, tear);
    }

    /// Switches a board on, and cancels a cut that has not happened yet.
    pub fn restore_power(&self, board: usize) {
        // The power may have failed within a cycle that has not ended.
        if !self.flash(board).is_on() {
            self.cut_power(board);
        }
        self.flash(board).restore_power();
        if !self.has_power(board) {
            let task = firmware::power(Rc::clone(&self.cabinet), board, Rc::clone(&self.program));
            self.slot(board).task.set(Some(self.executor.spawn(task)));
        }
    }

    /// Pulls a board's CAN plug; with two buses, both plugs.
    pub fn unplug(&self, board: usize) {
        self.buses().for_each(|bus| self.unplug_from(board, bus));
    }

    /// Puts a board's plugs back.
    pub fn plug(&self, board: usize) {
        self.check_board(board);
        self.cabinet.cables.iter().for_each(|cable| cable.plug(board));
    }

    /// Pulls a board's plug from one bus: 0, or 1 for the second. [`plug`](Self::plug) undoes it.
    #[track_caller]
    pub fn unplug_from(&self, board: usize, bus: usize) {
        self.check_board(board);
        self.cabinet.cable(bus).unplug(board);
    }

    /// Cuts a bus, so that no board sends or receives on it: 0, or 1 for the second.
    #[track_caller]
    pub fn cut_bus(&self, bus: usize) {
        self.cabinet.cable(bus).cut();
    }

    /// Undoes [`cut_bus`](Self::cut_bus).
    #[track_caller]
    pub fn restore_bus(&self, bus: usize) {
        self.cabinet.cable(bus).restore();
    }

    /// Stops a board's program until its watchdog resets it.
    pub fn hang(&self, board: usize) {
        self.slot(board).is_hung.set(self.has_power(board));
    }

    /// Replaces a board with a blank spare, plugs that in, and switches it on.
    pub fn replace(&self, board: usize) {
        self.cut_power(board);
        self.cabinet.insert_blank(board);
        self.restore_power(board);
    }

    /// Sets the id that a board reads at its next start.
    pub fn set_jumper(&self, board: usize, id: u8) {
        self.slot(board).jumper.set(id);
    }

    /// Returns the active board.
    #[must_use]
    pub fn active(&self) -> Option<usize> {
        let holds_lease = |slot: &BoardSlot| slot.observed.get().is_some_and(|seen| self.now() < seen.lease_end);
        let successor = self.cabinet.actuators.borrow().successor();
        successor.filter(|board| holds_lease(self.slot(*board)) && !self.slot(*board).is_hung.get())
    }

    /// Returns whether the pin of any board is on.
    #[must_use]
    pub fn is_pin_on(&self) -> bool {
        self.cabinet.actuators.borrow().is_pin_on(self.now())
    }

    /// Returns the total time for which the pins have been on.
    #[must_use]
    pub fn pin_time(&self) -> Duration {
        self.cabinet.actuators.borrow().pin_time(self.now())
    }

    /// Returns the data of an output; `None` if no frame has arrived for three periods.
    #[must_use]
    pub fn output(&self, output: Output) -> Option<Vec<u8>> {
        recent_frame(&self.cabinet, self.now(), output).map(|frame| frame.data().to_vec())
    }

    /// Returns the data of the last frame that any board has sent with this identifier.
    #[must_use]
    pub fn last_frame(&self, id: u32) -> Option<Vec<u8>> {
        self.last_data(FrameAddress::of(id))
    }

    /// Like [`last_frame`](Self::last_frame), on the second bus.
    #[must_use]
    pub fn last_frame_on_second_bus(&self, id: u32) -> Option<Vec<u8>> {
        self.last_data(FrameAddress { bus: 1, ..FrameAddress::of(id) })
    }

    /// Returns what is wrong with a board; `None` if it is off or has not finished a cycle.
    #[must_use]
    pub fn report(&self, board: usize) -> Option<Report> {
        self.slot(board).report.get()
    }

    /// Returns the last health frame of a board, on either bus. A witness sends none.
    #[must_use]
    pub fn health(&self, board: usize) -> Option<Health> {
        self.slot(board).health.get()
    }

    /// Returns whether a board is switched on.
    #[must_use]
    pub fn has_power(&self, board: usize) -> bool {
        self.slot(board).task.get().is_some()
    }

    /// Returns the election timeout of the boards.
    #[must_use]
    #[track_caller]
    pub fn election_timeout(&self) -> Duration {
        self.any_board().election_timeout
    }

    /// Returns the boards' [worst-case failover time](crate::controller::Controller::longest_gap).
    #[must_use]
    #[track_caller]
    pub fn longest_gap(&self) -> Duration {
        self.any_board().longest_gap
    }

    /// Returns the virtual time.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.executor.now()
    }

    /// Returns the status of a board's node.
    #[doc(hidden)]
    #[must_use]
    pub fn status(&self, board: usize) -> Option<Status> {
        self.slot(board).observed.get()?.status
    }

    /// Returns the flash of a board.
    #[doc(hidden)]
    #[must_use]
    pub fn flash(&self, board: usize) -> RefMut<'_, MockFlash> {
        self.slot(board).flash.borrow_mut()
    }

    /// Sets how many microseconds a board's clock counts in a second, from its next start on.
    #[doc(hidden)]
    pub fn set_clock_rate(&self, board: usize, rate: u64) {
        self.slot(board).clock_rate.set(rate.max(1));
    }

    #[track_caller]
    fn set_sensor(&self, input: Input, data: &[u8], period: Duration, is_awake: Rc<dyn Fn() -> bool>) {
        let cable = self.cabinet.cable(input.address.bus.into());
        let behavior = SensorBehavior { frame: cable.frame(input.address, data), period, is_awake };
        self.sensors.borrow_mut().set(&self.executor, bus_id(input.address), cable.bus, behavior);
    }

    #[track_caller]
    fn inject(&self, address: FrameAddress, data: &[u8]) {
        let cable = self.cabinet.cable(address.bus.into());
        cable.bus.inject(cable.frame(address, data));
    }

    fn last_data(&self, address: FrameAddress) -> Option<Vec<u8>> {
        let (_, frame) = self.cabinet.actuators.borrow().last_frame(bus_id(address))?;
        Some(frame.data().to_vec())
    }

    /// Returns whether a board has power and a bus.
    fn is_present(&self, board: usize) -> bool {
        self.has_power(board) && self.cabinet.cables.iter().any(|cable| cable.reaches(board))
    }

    #[track_caller]
    fn any_board(&self) -> Observed {
        self.cabinet.slots.iter().find_map(|slot| slot.observed.get()).expect("a board must be running")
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

    #[track_caller]
    fn wait(&self, failure: &str, mut condition: impl FnMut() -> bool) -> Duration {
        let start = self.now();
        while !condition() {
            assert!(self.now() < start + PATIENCE, "{failure} in two minutes:\n{self}");
            self.run_for(STEP);
        }
        self.now() - start
    }

    fn describe(&self, board: usize) -> String {
        let (slot, is_active) = (self.slot(board), self.active() == Some(board));
        let unplugged = Vec::from_iter(self.cabinet.cables.iter().map(|cable| cable.is_unplugged(board)));
        let notes = [
            (is_active, " (active)"),
            (self.cabinet.witness == Some(board), " (witness)"),
            (!unplugged.contains(&false), " (unplugged)"),
            (unplugged == [true, false], " (unplugged from bus 0)"),
            (unplugged == [false, true], " (unplugged from bus 1)"),
            (slot.is_hung.get(), " (hung)"),
        ];
        let notes = String::from_iter(notes.iter().filter(|(applies, _)| *applies).map(|(_, note)| *note));
        match self.report(board) {
            Some(report) => format!("board {board}{notes}: {report}"),
            None if self.has_power(board) => format!("board {board}{notes}: it is starting"),
            None => format!("board {board}{notes}: it is off"),
        }
    }
}

/// Returns the last frame of an output, unless that is older than three periods.
fn recent_frame(cabinet: &Cabinet, now: Instant, output: Output) -> Option<CanFrame> {
    let (time, frame) = cabinet.actuators.borrow().last_frame(bus_id(output.address))?;
    (now <= time + output.period.times(3)).then_some(frame)
}

/// One line for each board, with its report, and one for each bus that is cut.
impl<S> fmt::Display for Machine<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.boards().try_for_each(|board| writeln!(f, "{}", self.describe(board)))?;
        let mut cut = self.buses().filter(|bus| self.cabinet.cable(*bus).is_cut());
        cut.try_for_each(|bus| writeln!(f, "bus {bus} is cut"))
    }
}

impl<S> fmt::Debug for Machine<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Machine").field("now", &self.now()).field("active", &self.active()).finish_non_exhaustive()
    }
}
