//! The [`Board`] that a controller runs on in a test.

use std::boxed::Box;
use std::rc::Rc;
use std::vec::Vec;

use super::chip::{ChipClock, Effect};
use super::flash::ChipFlash;
use super::peripherals::{Peripherals, WithdrawingPort};
use super::port::ChipPort;
use crate::clock::OnBoard;
use crate::controller::{Board, Button, FlashTiming, IdFilter};
use crate::testing::can_bus::{BusController, Format};
use crate::transport::can::{CanConfig, CanFrame, Id, NotSent, SharedPort, raw_id};
use crate::{Duration, Instant};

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
        Self {
            parts: Rc::clone(parts),
            flash: ChipFlash::new(Rc::clone(&parts.chip), Rc::clone(&slot.flash), parts.cabinet.flash_timing.get()),
            clock: OnBoard::new(clock, &slot.uid.get().to_le_bytes(), parts.cabinet.random()),
            id: slot.jumper.get(),
        }
    }
}

fn accepts(filter: IdFilter, id: Id) -> bool {
    let ((first, is_extended), (raw, has_29_bits)) = (raw_id(filter.first), raw_id(id));
    is_extended == has_29_bits && raw.wrapping_sub(first) < filter.count.into()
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
        self.flash.timing
    }

    fn start_can(
        &mut self,
        bus: CanConfig,
        filters: &mut dyn Iterator<Item = IdFilter>,
    ) -> Result<Self::Port, &'static str> {
        let Peripherals { cabinet, board, chip, can, .. } = &*self.parts;
        assert!(can.get().is_none(), "the controller starts CAN once");
        let (filters, blocked) = (Vec::from_iter(filters), Rc::clone(&self.parts.slot().blocked));
        let controller = BusController::new(move |id| {
            let is_wanted = bus.sender(id).is_some() || filters.iter().any(|filter| accepts(*filter, id));
            is_wanted && !blocked.borrow().contains(&id)
        });
        let format = if bus.is_fd() { Format::Fd(bus.data_bit_rate().into()) } else { Format::Classic };
        let port = cabinet.bus.attach(*board, controller, format);
        cabinet.update_plug(*board);
        let driver = ChipPort { chip: Rc::clone(chip), port, config: bus };
        let shared =
            &*Box::leak(Box::new(SharedPort::new(driver, ChipClock(Rc::clone(chip)), bus, self.parts.latency())));
        can.set(Some((shared, port)));
        Ok(shared)
    }

    fn send_until(&mut self, frame: &CanFrame, end: Instant) -> Result<(), NotSent> {
        let (shared, _) = self.parts.can.get().expect("the controller starts CAN before it sends");
        shared.send_until(frame, end).inspect(|()| self.parts.has_sent.signal(()))
    }

    fn drive_until(&mut self, end: Instant) {
        self.parts.chip.cause(Effect::Drive(self.parts.chip.machine_time(end)));
    }

    fn margin(&self) -> Duration {
        let (shared, _) = self.parts.can.get().expect("the controller starts CAN before it asks");
        shared.margin()
    }

    fn feed_watchdog(&mut self) {
        self.parts.feed_watchdog();
    }

    fn is_begin_pressed(&mut self) -> bool {
        self.parts.slot().held.get() == Some(Button::Begin)
    }

    fn is_erase_pressed(&mut self) -> bool {
        self.parts.slot().held.get() == Some(Button::Erase)
    }

    fn reset(&mut self) {
        self.parts.chip.is_stopped.set(true);
    }
}
