//! The [`Board`] that a controller runs on in a test.

use std::boxed::Box;
use std::rc::Rc;
use std::vec::Vec;

use super::chip::{ChipClock, Effect};
use super::flash::ChipFlash;
use super::peripherals::{Peripherals, WithdrawingPort};
use super::port::ChipPort;
use crate::clock::OnBoard;
use crate::controller::{Board, Button, FlashTiming, IdMask};
use crate::parts::controller::FrameAddress;
use crate::testing::can_bus::BusController;
use crate::transport::can::{CanConfig, CanFrame, Id, NotSent, SharedPort, raw_id};
use crate::{Clock, Duration, Instant};

pub(super) struct VirtualBoard {
    parts: Rc<Peripherals>,
    flash: ChipFlash,
    clock: OnBoard<ChipClock>,
    /// The jumpers are read at the start.
    id: u8,
}

impl VirtualBoard {
    pub(super) fn new(parts: &Rc<Peripherals>) -> Self {
        let (slot, clock) = (parts.slot(), ChipClock(Rc::clone(&parts.chip)));
        let speed = parts.cabinet.bench.flash_speed.get().unwrap_or(parts.cabinet.flash_timing.get());
        Self {
            parts: Rc::clone(parts),
            flash: ChipFlash::new(Rc::clone(&parts.chip), Rc::clone(&slot.flash), speed),
            clock: OnBoard::new(clock, &slot.uid.get().to_le_bytes(), parts.cabinet.random()),
            id: slot.jumper.get(),
        }
    }

    fn start_port(
        &self,
        bus: usize,
        config: CanConfig,
        commands: Vec<IdMask>,
        mut filters: Vec<IdMask>,
    ) -> &'static WithdrawingPort {
        let Peripherals { cabinet, board, chip, can, .. } = &*self.parts;
        assert!(can[bus].get().is_none(), "the controller starts each bus once");
        let blocked = Rc::clone(&self.parts.slot().blocked);
        let (field, place) = (Rc::clone(&cabinet.field), *board);
        filters.extend(&commands);
        let controller = BusController::new(move |id| {
            let is_wanted = config.sender(id).is_some() || filters.iter().any(|filter| accepts(*filter, id));
            let is_wanted = is_wanted && !field.blocks(place, (bus, id));
            let (id, is_extended) = raw_id(id);
            let address = FrameAddress { id, is_extended, bus: bus as u8 };
            is_wanted && !blocked.borrow().iter().any(|input| input.accepts(address))
        });
        let controller = controller.with_command_fifo(move |id| commands.iter().any(|filter| accepts(*filter, id)));
        let port = cabinet.cable(bus).attach(*board, controller);
        let (driver, clock) = (ChipPort { chip: Rc::clone(chip), bus, port, config }, ChipClock(Rc::clone(chip)));
        let shared = &*Box::leak(Box::new(SharedPort::new(driver, clock, config, self.parts.latency())));
        can[bus].set(Some((shared, port)));
        shared
    }

    fn send(&self, bus: usize, frame: &CanFrame, end: Instant) -> Result<(), NotSent> {
        let (shared, _) = self.parts.can[bus].get().expect("the controller starts a bus before it sends");
        if let Some(sender) = self.parts.sender.get() {
            self.parts.cabinet.senders.borrow_mut().check(sender, bus, frame);
        }
        shared.send_until(frame, end).inspect(|()| self.parts.has_sent.signal(()))
    }
}

fn accepts(filter: IdMask, id: Id) -> bool {
    let ((wanted, is_extended), (raw, has_29_bits)) = (raw_id(filter.id), raw_id(id));
    is_extended == has_29_bits && (raw ^ wanted) & filter.mask == 0
}

impl Board for VirtualBoard {
    type Flash = ChipFlash;
    type Port = &'static WithdrawingPort;
    type Clock = OnBoard<ChipClock>;

    fn id(&self) -> u8 {
        self.id
    }

    fn clock(&self) -> Self::Clock {
        self.clock.clone()
    }

    fn flash(&mut self) -> &mut ChipFlash {
        &mut self.flash
    }

    fn flash_timing(&self) -> FlashTiming {
        self.parts.cabinet.flash_timing.get()
    }

    fn start_can(
        &mut self,
        number: u8,
        bus: CanConfig,
        commands: &mut dyn Iterator<Item = IdMask>,
        others: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<Self::Port, &'static str> {
        Ok(self.start_port(number.into(), bus, commands.collect(), others.collect()))
    }

    fn take_command_overrun(&mut self) -> bool {
        self.parts.ports().any(|(_, port)| port.bus.controller(port.place).take_command_overrun())
    }

    fn send_until(&mut self, number: u8, frame: &CanFrame, end: Instant) -> Result<(), NotSent> {
        self.send(number.into(), frame, end)
    }

    fn drive_until(&mut self, number: u8, end: Instant) -> bool {
        self.parts.chip.cause(Effect::Drive(number.into(), self.parts.chip.machine_time(end)));
        true
    }

    fn margin(&self) -> Duration {
        self.parts.ports().map(|(shared, _)| shared.margin()).max().expect("the controller starts CAN before it asks")
    }

    fn feed_watchdog(&mut self) {
        self.parts.feed_watchdog();
    }

    fn is_begin_pressed(&mut self) -> bool {
        self.parts.slot().held.borrow().contains(&Button::Begin)
    }

    fn is_erase_pressed(&mut self) -> bool {
        self.parts.slot().held.borrow().contains(&Button::Erase)
    }

    fn reset(&mut self) {
        let Peripherals { cabinet, board, chip, .. } = &*self.parts;
        chip.is_stopped.set(true);
        cabinet.notify(|observer| observer.note_reset(*board, cabinet.time.now(), &self.parts.slot().flash.borrow()));
    }
}
