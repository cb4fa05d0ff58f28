//! The link of a board's node: one bus or two, with or without a key.
//!
//! The code for a second bus and for a key is reached only through the memory that a program lends
//! for them. So a program without that memory links none of it.

use core::cell::RefCell;

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring_core::{Config, Late, NodeId};
use quoring_ports::{Link, LinkReport, Received, Sending};

use super::hardware::{BoardBus, ClusterFrames, ClusterPort, Hardware};
#[cfg(feature = "sealed")]
use super::key::{Keys, Seal};
use super::second_bus::{Join, SecondBus};
use super::{Board, IdMask, Settings, SetupError};
use crate::transport::can::{Can, CanBuffers, CanParts};
#[cfg(feature = "sealed")]
use crate::transport::redundant::BelowSeal;
use crate::transport::redundant::LinkStatus;
use crate::typed::TypedState;

pub(super) type BusLink<'a, B> = Can<'a, NoopRawMutex, ClusterPort<'a, B>, <B as Board>::Clock>;

/// The link of a node, or one of the links below it.
pub(super) enum BoardLink<'a, B: Board> {
    Can(&'a mut BusLink<'a, B>),
    Layer(&'a mut dyn LinkLayer),
}

/// A link above other links: two buses, or a key.
pub(super) trait LinkLayer: Link {
    /// Returns [`Link::report`], which a trait object lacks.
    fn layer_report(&self) -> LinkReport;

    /// Returns the status of this bus, if there are two.
    fn bus_status(&self, bus: u8) -> Option<LinkStatus>;

    /// Returns the link if it consists of two buses without a key.
    #[cfg(feature = "sealed")]
    fn below_seal(&mut self) -> Option<&mut dyn BelowSeal> {
        None
    }

    /// Replaces the keys, if the link has some.
    #[cfg(feature = "sealed")]
    fn set_keys(&self, keys: Keys) {
        let _ = keys;
    }
}

/// The memory that a controller and a witness both have.
pub(super) struct LinkMemory<'a, B: Board, const PEERS: usize, const FRAME: usize> {
    hardware: Late<RefCell<Hardware<'a, B>>>,
    cluster_frames: ClusterFrames,
    buffers: CanBuffers<FRAME, PEERS>,
    can: Late<BusLink<'a, B>>,
    link: Late<BoardLink<'a, B>>,
    pub(super) second_bus: Option<&'a mut dyn SecondBus<'a, B>>,
    #[cfg(feature = "sealed")]
    pub(super) seal: Option<&'a mut dyn Seal<'a, B>>,
}

/// All that is needed to create the link, once the machine id is known.
pub(super) struct LinkParts<'a, B: Board> {
    pub(super) hardware: &'a RefCell<Hardware<'a, B>>,
    buffers: CanParts<'a>,
    can: &'a mut Late<BusLink<'a, B>>,
    link: &'a mut Late<BoardLink<'a, B>>,
    join: Option<&'a mut dyn Join<'a, B>>,
    #[cfg(feature = "sealed")]
    pub(super) seal: Option<(&'a mut dyn Seal<'a, B>, Keys)>,
}

impl<'a, B: Board, const PEERS: usize, const FRAME: usize> LinkMemory<'a, B, PEERS, FRAME> {
    pub(super) const NEW: Self = Self {
        hardware: Late::Empty,
        cluster_frames: ClusterFrames::new(),
        buffers: CanBuffers::new(),
        can: Late::Empty,
        link: Late::Empty,
        second_bus: None,
        #[cfg(feature = "sealed")]
        seal: None,
    };

    /// Starts the CAN controllers. `filters` returns the identifiers of the command inputs on a
    /// bus, or with `false` the others to receive there.
    pub(super) fn open<S: TypedState, const BYTES: usize, F: Iterator<Item = IdMask>>(
        &'a mut self,
        mut board: B,
        settings: &Settings<S, BYTES, FRAME>,
        config: &Config,
        filters: impl Fn(u8, bool) -> F,
    ) -> Result<LinkParts<'a, B>, SetupError> {
        #[cfg(feature = "sealed")]
        let seal = match settings.key {
            Some(key) => Some((self.seal.take().ok_or(SetupError::KeyMemory)?, Keys::new(key, None)?)),
            // The program probably passes the wrong settings, and would run unprotected.
            None if self.seal.is_some() => return Err(SetupError::NoKey),
            None => None,
        };
        let second = match settings.second_bus {
            Some(bus) => Some((self.second_bus.take().ok_or(SetupError::SecondBusMemory)?, bus)),
            None => None,
        };
        self.buffers.check(config, settings.bus).map_err(SetupError::Bus)?;
        let (commands, others) = &mut (filters(0, true), filters(0, false));
        let port = board.start_can(0, settings.bus, commands, others).map_err(SetupError::Board)?;
        let second = second.map(|(memory, bus)| {
            let (commands, others) = &mut (filters(1, true), filters(1, false));
            memory.start(&mut board, config, [settings.bus, bus], commands, others)
        });
        let (second, join) = second.transpose()?.unzip();
        let hardware = self.hardware.fill(RefCell::new(Hardware {
            board,
            first: BoardBus::new(port, settings.bus, &mut self.cluster_frames),
            second,
            listener: None,
            has_id_page: config.cluster.0 == 0,
            is_blocking: true,
            erasing: None,
            busy_since: None,
        }));
        Ok(LinkParts {
            hardware,
            buffers: self.buffers.parts(),
            can: &mut self.can,
            link: &mut self.link,
            join,
            #[cfg(feature = "sealed")]
            seal,
        })
    }
}

impl<'a, B: Board> LinkParts<'a, B> {
    /// Creates the link.
    pub(super) fn connect(self, config: &Config) -> Result<&'a mut BoardLink<'a, B>, SetupError> {
        let mut link =
            BoardLink::on_bus(ClusterPort { hardware: self.hardware, bus: 0 }, config, self.buffers, self.can)?;
        if let Some(join) = self.join {
            link = BoardLink::Layer(join.join(link, self.hardware, config)?);
        }
        #[cfg(feature = "sealed")]
        if let Some((seal, keys)) = self.seal {
            let clock = self.hardware.borrow().board.clock();
            link = BoardLink::Layer(seal.seal(link, clock, config, keys)?);
        }
        Ok(self.link.fill(link))
    }
}

impl<'a, B: Board> BoardLink<'a, B> {
    /// Creates the link on one bus, in `place`.
    #[inline(never)] // So that no copy of the link is on the stack while the log is read.
    pub(super) fn on_bus(
        port: ClusterPort<'a, B>,
        config: &Config,
        buffers: CanParts<'a>,
        place: &'a mut Late<BusLink<'a, B>>,
    ) -> Result<Self, SetupError> {
        let clock = port.hardware.borrow().board.clock();
        let bus = port.with_bus(|bus| bus.config);
        Can::new_in(port, clock, config, bus, buffers).map(|link| Self::Can(place.fill(link))).map_err(SetupError::Bus)
    }

    /// See [`LinkLayer::bus_status`].
    pub(super) fn bus_status(&self, bus: u8) -> Option<LinkStatus> {
        if let Self::Layer(layer) = self { layer.bus_status(bus) } else { None }
    }
}

/// Calls a method of the link, whichever kind it is.
macro_rules! forward {
    ($link:ident.$method:ident($($argument:ident),*)) => {
        match $link {
            Self::Can(link) => link.$method($($argument),*),
            Self::Layer(link) => link.$method($($argument),*),
        }
    };
}

impl<B: Board> Link for BoardLink<'_, B> {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        forward!(self.try_send(peer, message))
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        forward!(self.try_receive(buffer))
    }

    // Only the layer with a key overrides the next five.

    #[cfg(feature = "sealed")]
    fn trailer(&self) -> usize {
        forward!(self.trailer())
    }

    #[cfg(feature = "sealed")]
    fn authenticates(&self) -> bool {
        forward!(self.authenticates())
    }

    #[cfg(feature = "sealed")]
    fn seal(&mut self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        forward!(self.seal(peer, buffer, len))
    }

    #[cfg(feature = "sealed")]
    fn needs_incarnation(&self) -> bool {
        forward!(self.needs_incarnation())
    }

    #[cfg(feature = "sealed")]
    fn set_incarnation(&mut self, incarnation: u32) {
        forward!(self.set_incarnation(incarnation));
    }

    fn pipelines(&self) -> bool {
        forward!(self.pipelines())
    }

    fn take_unlisted_node(&mut self) -> Option<NodeId> {
        forward!(self.take_unlisted_node())
    }

    fn report(&self) -> LinkReport {
        match self {
            Self::Can(link) => link.report(),
            Self::Layer(link) => link.layer_report(),
        }
    }

    // Only a layer above this link asks these two, and the only layer below another is two buses.

    fn suits(&self, config: &Config) -> bool {
        if let Self::Can(link) = self { link.suits(config) } else { true }
    }

    fn delivers_twice(&self) -> bool {
        matches!(self, Self::Layer(_))
    }
}
