//! A second CAN bus, which carries the cluster's frames and the maintenance frames as well.

use core::cell::RefCell;
use core::fmt;

use quoring_core::{Config, Late};
use quoring_ports::{Link, LinkReport};

use super::hardware::{BoardBus, ClusterFrames, ClusterPort, Hardware};
use super::link::{BoardLink, BusLink, LinkLayer};
use super::{Board, IdMask, SetupError};
use crate::transport::can::{CanBuffers, CanConfig};
use crate::transport::redundant::{LinkStatus, Redundant, RedundantError, Side};

type TwoBuses<'a, B, const PEERS: usize> = Redundant<BoardLink<'a, B>, BoardLink<'a, B>, <B as Board>::Clock, PEERS>;

/// The memory for a second bus: see [`Memory::with_second_bus`](super::Memory::with_second_bus).
pub struct SecondBusMemory<'a, B: Board, const PEERS: usize = 2, const FRAME: usize = 128> {
    cluster_frames: ClusterFrames,
    bus: Late<BoardBus<'a, B::Port>>,
    links: JoinMemory<'a, B, PEERS, FRAME>,
}

struct JoinMemory<'a, B: Board, const PEERS: usize, const FRAME: usize> {
    buffers: CanBuffers<FRAME, PEERS>,
    second: Late<BusLink<'a, B>>,
    both: Late<TwoBuses<'a, B, PEERS>>,
}

/// A running second bus, and the memory for its link.
type StartedBus<'a, B> = (&'a mut BoardBus<'a, <B as Board>::Port>, &'a mut dyn Join<'a, B>);

/// A [`SecondBusMemory`] of any size.
pub(super) trait SecondBus<'a, B: Board> {
    /// Checks that each bus suffices alone, and starts the board's second CAN controller.
    fn start(
        &'a mut self,
        board: &mut B,
        config: &Config,
        buses: [CanConfig; 2],
        commands: &mut dyn Iterator<Item = IdMask>,
        others: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<StartedBus<'a, B>, SetupError>;
}

/// The memory for the link on both buses.
pub(super) trait Join<'a, B: Board> {
    /// Returns the link that consists of `first` and the second bus.
    fn join(
        &'a mut self,
        first: BoardLink<'a, B>,
        hardware: &'a RefCell<Hardware<'a, B>>,
        config: &Config,
    ) -> Result<&'a mut dyn LinkLayer, SetupError>;
}

impl<B: Board, const PEERS: usize, const FRAME: usize> SecondBusMemory<'_, B, PEERS, FRAME> {
    /// Creates empty memory.
    #[must_use]
    #[inline(always)] // So that it is built in place, not on the stack.
    pub const fn new() -> Self {
        const {
            let links = JoinMemory { buffers: CanBuffers::new(), second: Late::Empty, both: Late::Empty };
            Self { cluster_frames: ClusterFrames::new(), bus: Late::Empty, links }
        }
    }
}

impl<'a, B: Board, const PEERS: usize, const FRAME: usize> SecondBus<'a, B> for SecondBusMemory<'a, B, PEERS, FRAME> {
    fn start(
        &'a mut self,
        board: &mut B,
        config: &Config,
        [first, bus]: [CanConfig; 2],
        commands: &mut dyn Iterator<Item = IdMask>,
        others: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<StartedBus<'a, B>, SetupError> {
        self.links.buffers.check(config, bus).map_err(SetupError::SecondBus)?;
        for (side, bus) in [(Side::First, first), (Side::Second, bus)] {
            if !self.links.buffers.suits(config, bus) {
                return Err(SetupError::TwoBuses(RedundantError::Timeouts(side)));
            }
        }
        let port = board.start_can(1, bus, commands, others).map_err(SetupError::Board)?;
        Ok((self.bus.fill(BoardBus::new(port, bus, &mut self.cluster_frames)), &mut self.links))
    }
}

impl<'a, B: Board, const PEERS: usize, const FRAME: usize> Join<'a, B> for JoinMemory<'a, B, PEERS, FRAME> {
    fn join(
        &'a mut self,
        first: BoardLink<'a, B>,
        hardware: &'a RefCell<Hardware<'a, B>>,
        config: &Config,
    ) -> Result<&'a mut dyn LinkLayer, SetupError> {
        let second =
            BoardLink::on_bus(ClusterPort { hardware, bus: 1 }, config, self.buffers.parts(), &mut self.second)?;
        let clock = hardware.borrow().board.clock();
        Ok(self.both.fill(Redundant::new(first, second, clock, config).map_err(SetupError::TwoBuses)?))
    }
}

impl<B: Board, const PEERS: usize> LinkLayer for TwoBuses<'_, B, PEERS> {
    fn layer_report(&self) -> LinkReport {
        self.report()
    }

    fn bus_status(&self, bus: u8) -> Option<LinkStatus> {
        Some(self.status(if bus == 0 { Side::First } else { Side::Second }))
    }

    #[cfg(feature = "sealed")]
    fn below_seal(&mut self) -> Option<&mut dyn crate::transport::redundant::BelowSeal> {
        Some(self)
    }
}

impl<B: Board, const PEERS: usize, const FRAME: usize> Default for SecondBusMemory<'_, B, PEERS, FRAME> {
    fn default() -> Self {
        Self::new()
    }
}

impl<B: Board, const PEERS: usize, const FRAME: usize> fmt::Debug for SecondBusMemory<'_, B, PEERS, FRAME> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecondBusMemory of {} bytes", size_of::<Self>())
    }
}
