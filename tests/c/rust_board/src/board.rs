//! The hardware of the board that the simulator has entered.

use core::future::poll_fn;
use core::task::{Context, Poll};

use quoring::clock::{Clock, OnBoard};
use quoring::controller::{Board, FlashTiming, IdMask};
use quoring::store::medium::{Geometry, Medium};
use quoring::transport::can::{BusState, CanConfig, CanFrame, CanPort, Id, NotSent, StandardId};
use quoring::{Duration, Instant};

use crate::ffi::{self, BUSY, BoardConfig, OK, SimulatedFrame};

/// `QUORING_BEGIN`
const BEGIN: u8 = 1;
/// `QUORING_ERASE`
const ERASE: u8 = 2;

pub struct SimulatedBoard {
    id: u8,
    clock: OnBoard<SimulatedClock>,
    flash: SimulatedFlash,
    flash_timing: FlashTiming,
}

impl SimulatedBoard {
    pub fn new(config: &BoardConfig) -> Self {
        let BoardConfig { word_size: word, page_size: page, pages, .. } = *config;
        let erased = (!config.overwrites).then_some(0xFF);
        Self {
            id: config.id,
            clock: OnBoard::new(SimulatedClock, &config.chip_id.to_ne_bytes(), config.random),
            flash: SimulatedFlash(Geometry { word, page, pages, erased, ordered: true }),
            flash_timing: FlashTiming {
                write: Duration(config.write_us.into()),
                erase: Duration(config.erase_us.into()),
                erases_in_background: config.erases_in_background,
            },
        }
    }
}

impl Board for SimulatedBoard {
    type Flash = SimulatedFlash;
    type Port = SimulatedPort;
    type Clock = OnBoard<SimulatedClock>;

    fn id(&self) -> u8 {
        self.id
    }

    fn clock(&self) -> Self::Clock {
        self.clock
    }

    fn flash(&mut self) -> &mut SimulatedFlash {
        &mut self.flash
    }

    fn flash_timing(&self) -> FlashTiming {
        self.flash_timing
    }

    fn start_can(
        &mut self,
        number: u8,
        _: CanConfig,
        commands: &mut dyn Iterator<Item = IdMask>,
        others: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<SimulatedPort, &'static str> {
        SimulatedPort::start(number, others.chain(commands))
    }

    fn take_command_overrun(&mut self) -> bool {
        false
    }

    fn send_until(&mut self, number: u8, frame: &CanFrame, end: Instant) -> Result<(), NotSent> {
        send_until(number, frame, end)
    }

    fn drive_until(&mut self, number: u8, end: Instant) -> bool {
        if number == 0 {
            ffi::rust_board_drive_until(end.0);
        }
        number == 0
    }

    fn margin(&self) -> Duration {
        Duration::ZERO
    }

    fn feed_watchdog(&mut self) {
        ffi::rust_board_feed_watchdog();
    }

    fn is_begin_pressed(&mut self) -> bool {
        ffi::rust_board_buttons() & BEGIN != 0
    }

    fn is_erase_pressed(&mut self) -> bool {
        ffi::rust_board_buttons() & ERASE != 0
    }

    fn reset(&mut self) {
        ffi::rust_board_reset();
    }
}

fn send_until(bus: u8, frame: &CanFrame, end: Instant) -> Result<(), NotSent> {
    match ffi::rust_board_send_until(bus, &frame.into(), end.0) {
        OK => Ok(()),
        BUSY => Err(NotSent::Full),
        _ => Err(NotSent::Expired),
    }
}

#[derive(Clone, Copy)]
pub struct SimulatedClock;

impl Clock for SimulatedClock {
    fn now(&self) -> Instant {
        Instant(ffi::rust_board_now())
    }

    async fn sleep_until(&self, _: Instant) {
        unreachable!("virtual time passes only between cycles");
    }
}

pub struct SimulatedFlash(Geometry);

/// The power has failed, or the chip was misused, which also fails the run.
#[derive(Debug)]
pub struct ChipFailed;

const fn check(result: i32) -> Result<(), ChipFailed> {
    if result == OK { Ok(()) } else { Err(ChipFailed) }
}

impl Medium for SimulatedFlash {
    type Error = ChipFailed;

    fn geometry(&self) -> Geometry {
        self.0
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), ChipFailed> {
        check(ffi::read(offset, bytes))
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), ChipFailed> {
        check(ffi::write(offset, bytes))
    }

    async fn erase(&mut self, offset: u32) -> Result<(), ChipFailed> {
        poll_fn(|_| self.poll_erase(offset)).await
    }

    fn poll_erase(&mut self, offset: u32) -> Poll<Result<(), ChipFailed>> {
        match ffi::rust_board_erase(offset) {
            BUSY => Poll::Pending,
            result => Poll::Ready(check(result)),
        }
    }

    async fn sync(&mut self) -> Result<(), ChipFailed> {
        Ok(())
    }
}

pub struct SimulatedPort {
    bus: u8,
}

impl SimulatedPort {
    fn start(bus: u8, filters: impl Iterator<Item = IdMask>) -> Result<Self, &'static str> {
        for IdMask { id, mask } in filters {
            let count = u8::try_from((!mask & 0x7FF) + 1).ok().filter(|count| count.is_power_of_two());
            ffi::rust_board_accept(bus, number_of(id) & mask, count.ok_or("the simulator filters only by ranges")?);
        }
        Ok(Self { bus })
    }
}

impl CanPort for SimulatedPort {
    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        if ffi::rust_board_send(self.bus, &frame.into()) == OK { Poll::Ready(()) } else { Poll::Pending }
    }

    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        let mut frame = SimulatedFrame { id: 0, size: 0, data: [0; _] };
        if ffi::rust_board_receive(self.bus, &mut frame) != OK {
            return Poll::Pending;
        }
        let id = frame.id.try_into().ok().and_then(StandardId::new).expect("the bus has standard identifiers");
        Poll::Ready(CanFrame::new(id.into(), &frame.data[..frame.size.into()]))
    }

    fn state(&mut self) -> BusState {
        match ffi::rust_board_bus_state(self.bus) {
            0 => BusState::Active,
            1 => BusState::Passive,
            _ => BusState::Off,
        }
    }
}

fn number_of(id: Id) -> u32 {
    let Id::Standard(id) = id else { panic!("the bus has standard identifiers") };
    id.as_raw().into()
}

impl From<&CanFrame> for SimulatedFrame {
    fn from(frame: &CanFrame) -> Self {
        let mut data = [0; _];
        data[..frame.data().len()].copy_from_slice(frame.data());
        Self { id: number_of(frame.id()), size: frame.data().len() as u8, data }
    }
}
