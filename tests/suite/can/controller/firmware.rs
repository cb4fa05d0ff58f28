//! Mistakes in a product's `main`, which a [`Machine`] does not make.

use quoring::Instant;
use quoring::clock::OnBoard;
use quoring::controller::{
    Board, Controller, IdFilter, KeyMemory, Memory, SecondBusMemory, SetupError, WitnessController, WitnessMemory,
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

    fn start_can(&mut self, bus: CanConfig, _: &mut dyn Iterator<Item = IdFilter>) -> Result<BusPort, &'static str> {
        let bus = Bus::start(&self.executor, bus.bit_rate().into(), 0, 1);
        Ok(bus.attach(0, BusController::new(|_| true), Format::Classic))
    }

    fn send_until(&mut self, _: &CanFrame, _: Instant) -> Result<(), NotSent> {
        Err(NotSent::Full)
    }

    fn drive_until(&mut self, _: Instant) {}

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
    assert_refused(Controller::new(SETTINGS.with_second_bus(SECOND_BUS), board(0), memory), "`second_can`");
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
