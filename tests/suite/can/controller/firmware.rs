//! Mistakes in a product's `main`, which a [`Machine`] does not make.

use embassy_futures::select::{Either, select};
use quoring::Instant;
use quoring::clock::OnBoard;
use quoring::controller::{
    Board, Controller, Handle, IdMask, KeyMemory, Memory, SecondBusMemory, SetupError, WitnessController, WitnessMemory,
};
use quoring::testing::can_bus::{Bus, BusController, BusPort, Format};
use quoring::testing::{Executor, VirtualClock};
use quoring::transport::can::{CanFrame, NotSent};
use quoring_flash_log::mock::MockFlash;
use quoring_ports::Geometry;

use super::long_frames::{ECHO, PROFILE};
use super::*;

/// A board with one CAN controller and no random numbers.
struct SimpleBoard {
    id: u8,
    executor: Executor,
    flash: MockFlash,
}

fn board(id: u8) -> SimpleBoard {
    let flash = MockFlash::new(Geometry { word: 8, page: 2048, pages: 8, erased: Some(0xFF), ordered: true });
    SimpleBoard { id, executor: Executor::default(), flash }
}

impl Board for SimpleBoard {
    type Flash = MockFlash;
    type Port = BusPort;
    type Clock = OnBoard<VirtualClock>;

    fn id(&self) -> u8 {
        self.id
    }

    fn clock(&self) -> Self::Clock {
        OnBoard::new(self.executor.clock(), b"a unique id", 0)
    }

    fn flash(&mut self) -> &mut MockFlash {
        &mut self.flash
    }

    fn flash_timing(&self) -> FlashTiming {
        FlashTiming::STM32G0
    }

    fn start_can(
        &mut self,
        number: u8,
        bus: CanConfig,
        _: &mut dyn Iterator<Item = IdMask>,
        _: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<BusPort, &'static str> {
        if number > 0 {
            return Err("the board has one CAN controller");
        }
        let bus = Bus::start(&self.executor, bus.bit_rate().into(), 0, 1);
        Ok(bus.attach(0, BusController::new(|_| true), Format::Classic))
    }

    fn take_command_overrun(&mut self) -> bool {
        false
    }

    fn send_until(&mut self, _: u8, _: &CanFrame, _: Instant) -> Result<(), NotSent> {
        Err(NotSent::Full)
    }

    fn drive_until(&mut self, number: u8, _: Instant) -> bool {
        number == 0
    }

    fn margin(&self) -> Duration {
        ms(1)
    }

    fn feed_watchdog(&mut self) {}

    fn is_begin_pressed(&mut self) -> bool {
        false
    }

    fn is_erase_pressed(&mut self) -> bool {
        false
    }

    fn reset(&mut self) {}
}

#[track_caller]
fn assert_refused<T>(started: Result<T, SetupError>, fix: &str) {
    let text = started.err().expect("the start must fail").to_string();
    assert!(text.contains(fix), "{text}");
}

#[test]
fn a_controller_names_the_memory_that_it_lacks() {
    const LONG_COMMAND: &[CommandInput<Command>] = &[CommandInput::new(NOTE, 9, |_| None)];
    let cases = [
        (SETTINGS.with_key(KEY), "`Memory::with_key`"),
        (SETTINGS.with_second_bus(SECOND_BUS), "`Memory::with_second_bus`"),
        (settings(3, FD_BUS).with_inputs(&[PROFILE]), "`Memory::with_long_frames`"),
        (settings(3, FD_BUS).with_outputs(&[ECHO]), "`Memory::with_long_frames`"),
        (settings(3, FD_BUS).with_commands(LONG_COMMAND), "`Memory::with_long_frames`"),
        (settings(4, BUS).with_witness(MACHINE_ID), "raise `PEERS`"),
    ];
    for (settings, fix) in cases {
        let mut memory: Memory<_> = Memory::new();
        assert_refused(Controller::new(settings, board(0), &mut memory), fix);
    }
}

#[test]
fn memory_for_a_key_reveals_settings_without_one() {
    let (mut memory, mut key): (Memory<_>, _) = (Memory::new(), KeyMemory::new());
    assert_refused(Controller::new(SETTINGS, board(0), memory.with_key(&mut key)), "`Settings::with_key`");
}

#[test]
fn a_second_bus_needs_a_second_can_controller() {
    let (mut memory, mut second_bus): (Memory<_>, _) = (Memory::new(), SecondBusMemory::new());
    let memory = memory.with_second_bus(&mut second_bus);
    assert_refused(Controller::new(SETTINGS.with_second_bus(SECOND_BUS), board(0), memory), "one CAN controller");
}

#[test]
fn a_board_with_one_pin_refuses_a_second() {
    const TWO_PINS: &[Pin] = &[Pin::new(0), Pin::new(1)];
    let mut memory: Memory<_> = Memory::new();
    assert_refused(Controller::new(SETTINGS.with_pins(TWO_PINS), board(0), &mut memory), "`Board::drive_until`");
}

#[test]
fn the_memory_needs_a_slot_for_each_timer_and_each_live_output() {
    const LIVE: &[Output] = &[SPEED.live()];
    let bare = bare(3, BUS);
    for settings in [bare.with_timers(&[|pump| pump.until, |_| None]), bare.with_inputs(&[FLOW]).with_outputs(LIVE)] {
        let mut memory: Memory<_, 2, 128, 32, 1> = Memory::new();
        assert_refused(Controller::new(settings, board(0), &mut memory), "raise `SLOTS`");
    }
}

#[test]
fn run_with_answers_another_task() {
    static HANDLE: Handle<Pump> = Handle::new();
    let (board, mut memory): (_, Memory<_>) = (board(0), Memory::new());
    let executor = board.executor.clone();
    let mut controller = Controller::new(bare(1, BUS), board, &mut memory).unwrap();
    let task = async {
        executor.sleep(seconds(4)).await;
        HANDLE.view().await
    };
    let Either::Second(view) = executor.run(select(controller.run_with(&HANDLE, |_| {}), task));
    assert_eq!((view.report.reason, view.is_active), (Some(Reason::NoMachineId), false));

    controller.press(Button::Begin);
    let task = async {
        while !HANDLE.view().await.is_active {}
        (HANDLE.submit(Command::Note(7)).await, HANDLE.view().await.state.last_note)
    };
    let Either::Second(result) = executor.run(select(controller.run_with(&HANDLE, |_| {}), task));
    assert_eq!(result, (Ok(1), 7));
}

#[test]
fn a_witness_names_what_it_lacks() {
    const PAIR: Settings<Pump> = settings(2, BUS).with_witness(MACHINE_ID);
    let cases = [
        (SETTINGS, "`Settings::with_witness`"),
        (PAIR.with_key(KEY), "`KeyMemory`"),
        (PAIR.with_second_bus(SECOND_BUS), "`SecondBusMemory`"),
        (PAIR, "a new random number at each start"),
    ];
    for (settings, fix) in cases {
        let mut memory: WitnessMemory<_> = WitnessMemory::new();
        assert_refused(WitnessController::new(settings, board(2), &mut memory), fix);
    }
}
