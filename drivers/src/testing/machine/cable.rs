//! One CAN bus of a machine, with a plug for each board.

use std::cell::Cell;

use crate::parts::controller::{BOARDS, FrameAddress};
use crate::testing::Executor;
use crate::testing::can_bus::{Bus, BusController, BusPort, Format};
use crate::transport::can::{CanConfig, CanFrame, Id};

/// The most buses of a machine.
pub(super) const BUSES: usize = 2;

/// The number of a bus, and an identifier on it.
pub(super) type BusId = (usize, Id);

pub(super) struct Cable {
    pub(super) bus: &'static Bus,
    config: CanConfig,
    is_cut: Cell<bool>,
    is_unplugged: [Cell<bool>; BOARDS],
}

impl Cable {
    pub(super) fn new(executor: &Executor, config: CanConfig) -> Self {
        let bus = Bus::start(executor, config.bit_rate().into(), 0, 1);
        bus.wires().data_bit_rate = Some(config.data_bit_rate().into());
        // Sensors and actuators acknowledge the frames of a board that is otherwise alone.
        bus.attach(BOARDS, BusController::new(|_| false), Format::Classic);
        Self { bus, config, is_cut: false.into(), is_unplugged: Default::default() }
    }

    /// Returns whether a board with this configuration can use the bus.
    pub(super) fn suits(&self, config: CanConfig) -> bool {
        let timing = |config: CanConfig| (config.bit_rate(), config.data_bit_rate(), config.is_fd());
        timing(config) == timing(self.config)
    }

    /// Starts the CAN controller of a board.
    pub(super) fn attach(&self, board: usize, controller: BusController) -> BusPort {
        let format = if self.config.is_fd() { Format::Fd(self.config.data_bit_rate().into()) } else { Format::Classic };
        let port = self.bus.attach(board, controller, format);
        self.update(board);
        port
    }

    /// Resets the CAN controller of a board.
    pub(super) fn detach(&self, board: usize) {
        self.bus.wires().controllers[board] = None;
    }

    /// Separates all boards from each other and from the devices.
    pub(super) fn cut(&self) {
        self.is_cut.set(true);
        (0..BOARDS).for_each(|board| self.update(board));
    }

    pub(super) fn restore(&self) {
        self.is_cut.set(false);
        (0..BOARDS).for_each(|board| self.update(board));
    }

    pub(super) fn unplug(&self, board: usize) {
        self.is_unplugged[board].set(true);
        self.update(board);
    }

    pub(super) fn plug(&self, board: usize) {
        self.is_unplugged[board].set(false);
        self.update(board);
    }

    pub(super) const fn is_cut(&self) -> bool {
        self.is_cut.get()
    }

    pub(super) const fn is_unplugged(&self, board: usize) -> bool {
        self.is_unplugged[board].get()
    }

    pub(super) const fn reaches(&self, board: usize) -> bool {
        !self.is_cut() && !self.is_unplugged(board)
    }

    /// Returns the frame of a sensor or a tool, if this bus can carry it.
    #[track_caller]
    pub(super) fn frame(&self, address: FrameAddress, data: &[u8]) -> CanFrame {
        assert!(
            data.len() <= self.config.frame_size(),
            "the frame {:#x} has {} bytes, but classic CAN carries 8, and a bus `with_fd` 64",
            address.id,
            data.len()
        );
        CanFrame::new(bus_id(address).1, data)
    }

    /// Tells the bus whether it reaches a board, once that board's CAN controller has started.
    fn update(&self, board: usize) {
        let has_started = self.bus.wires().controllers[board].is_some();
        match self.reaches(board) {
            _ if !has_started => {}
            true => self.bus.plug(board),
            false => self.bus.unplug(board),
        }
    }
}

#[track_caller]
pub(super) fn bus_id(address: FrameAddress) -> BusId {
    (address.bus.into(), address.can_id().expect("a CAN identifier has at most 29 bits"))
}
