//! Starting a board's node once the machine id is known, and repairing its log.

use core::cell::RefCell;

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring_core::{ClusterId, Config, Late, NodeSet};
use quoring_ports::{Clock, LogStore, Medium};

use super::flash::LogFlash;
use super::hardware::{ClusterPort, Hardware};
use super::memory::SESSIONS;
use super::{Board, FlashFailed, Reason, SetupError};
use crate::StartError;
use crate::plain::PlainNode;
use crate::plain::memory::{Parts, snapshot_overhead};
use crate::store::paged::{self, Layout, Owner, PagedLog};
use crate::transport::can::{Can, CanConfig, CanParts};

/// The longest flash word.
const WORD: usize = 32;
const LEAST_LOG_PAGES: u32 = 3;

pub(super) type BoardLog<'a, B, const FRAME: usize, const PAGES: usize> = PagedLog<LogFlash<'a, B>, PAGES, WORD, FRAME>;
pub(super) type BoardLink<'a, B> = Can<'a, NoopRawMutex, ClusterPort<'a, B>, <B as Board>::Clock>;
pub(super) type BoardNode<'a, B, const FRAME: usize, const PAGES: usize> =
    PlainNode<'a, BoardLog<'a, B, FRAME, PAGES>, BoardLink<'a, B>, <B as Board>::Clock>;

/// The memory of a node that has not started.
pub(super) struct NodeParts<'a, B: Board, const FRAME: usize, const PAGES: usize> {
    pub(super) node: Parts<'a>,
    pub(super) buffers: CanParts<'a>,
    pub(super) log: &'a mut Late<BoardLog<'a, B, FRAME, PAGES>>,
    pub(super) link: &'a mut Late<BoardLink<'a, B>>,
}

/// Starts the node of a board, and repairs its log while it does not run.
pub(super) struct Launcher<'a, B: Board, const FRAME: usize, const PAGES: usize> {
    hardware: &'a RefCell<Hardware<'a, B>>,
    /// Its cluster is the machine id; 0 on a blank board.
    pub(super) config: Config,
    layout: Layout,
    /// `None` after the start.
    parts: Option<NodeParts<'a, B, FRAME, PAGES>>,
}

impl<'a, B: Board, const FRAME: usize, const PAGES: usize> Launcher<'a, B, FRAME, PAGES> {
    /// Checks that the flash holds a log and a state of `state_bytes`.
    #[inline(never)] // The log is on the stack only during this call.
    pub(super) fn new(
        hardware: &'a RefCell<Hardware<'a, B>>,
        config: Config,
        (snapshot_pages, state_bytes): (u16, usize),
        parts: NodeParts<'a, B, FRAME, PAGES>,
    ) -> Result<Self, SetupError> {
        let taken = 2 * u32::from(snapshot_pages);
        let log_pages = LogFlash(hardware).geometry().pages.saturating_sub(taken);
        if log_pages < LEAST_LOG_PAGES {
            return Err(SetupError::FlashTooSmall(LEAST_LOG_PAGES + taken + 1));
        }
        if log_pages as usize > PAGES {
            return Err(SetupError::FlashTooLarge(log_pages));
        }
        let layout = Layout { log_pages: log_pages as u16, snapshot_pages };
        let launcher = Self { hardware, config, layout, parts: Some(parts) };
        // Otherwise the machine would work until its log is full.
        if launcher.open_log()?.snapshot_limit() < (state_bytes + snapshot_overhead(SESSIONS)) as u64 {
            return Err(SetupError::SnapshotPages);
        }
        Ok(launcher)
    }

    /// Starts the node as soon as the board has a machine id.
    #[inline(never)]
    pub(super) fn start(&mut self, bus: CanConfig) -> Result<Option<BoardNode<'a, B, FRAME, PAGES>>, Reason> {
        let Some(parts) = self.parts.take_if(|_| self.config.cluster.0 != 0) else { return Ok(None) };
        let clock = self.hardware.borrow().board.clock();
        let link = Can::new_in(ClusterPort(self.hardware), clock.clone(), &self.config, bus, parts.buffers);
        let link = parts.link.fill(link.map_err(SetupError::Bus)?);
        let log = self.place_log(parts.log)?;
        let mut node = PlainNode::start_in(&self.config, log, link, clock, parts.node).map_err(Reason::Start)?;
        node.require_commission();
        Ok(Some(node))
    }

    /// Reads the machine id.
    pub(super) fn load_machine_id(&mut self) -> Result<(), Reason> {
        self.config.cluster = ClusterId(LogFlash(self.hardware).load_machine_id()?);
        Ok(())
    }

    /// Stores a machine id, unless the board turns out to have one: the first read may have failed.
    pub(super) fn adopt(&mut self, machine: u32) -> Result<(), Reason> {
        self.load_machine_id()?;
        if self.config.cluster.0 == 0 {
            LogFlash(self.hardware).store_machine_id(machine)?;
            self.config.cluster = ClusterId(machine);
        }
        Ok(())
    }

    /// Returns an id for a new machine. The time differs between machines even if the chip has no
    /// unique id and no random numbers.
    pub(super) fn new_machine_id(&self, clock: &B::Clock) -> u32 {
        let numbers = [clock.seed(), clock.now().0, clock.board().into()].map(u64::to_le_bytes);
        quoring_ring::continue_crc32c(self.config.crc, 0, numbers.as_flattened()).max(1)
    }

    /// Makes this board the only voter of its log. The next start shows whether that has worked.
    #[inline(never)]
    pub(super) fn rescue(&self, tag: crate::LogTag) {
        LogFlash(self.hardware).finish_erase();
        // A reference, because a move would put a second log on the stack.
        if let Ok(log) = &mut self.open_log() {
            let survivor = NodeSet::EMPTY.with(self.config.id);
            _ = embassy_futures::block_on(crate::continue_log(log, &self.config, tag, survivor));
        }
    }

    /// Makes the board blank. The id is erased last, so that a log never exists without it.
    #[inline(never)]
    pub(super) fn erase(&self) {
        LogFlash(self.hardware).finish_erase();
        if self.open_log().as_mut().is_ok_and(|log| log.blocking_format().is_ok()) {
            _ = LogFlash(self.hardware).store_machine_id(0);
        }
    }

    #[inline(never)] // So that no copy of the log is on the stack while it is read.
    fn place_log(
        &self,
        place: &'a mut Late<BoardLog<'a, B, FRAME, PAGES>>,
    ) -> Result<&'a mut BoardLog<'a, B, FRAME, PAGES>, SetupError> {
        self.open_log().map(|log| place.fill(log))
    }

    #[inline(always)] // So that the log is built where it stays.
    fn open_log(&self) -> Result<BoardLog<'a, B, FRAME, PAGES>, SetupError> {
        let owner = Owner { cluster: self.config.cluster, node: self.config.id };
        let log = PagedLog::new(LogFlash(self.hardware), owner, self.layout).map_err(SetupError::Layout)?;
        Ok(log.with_crc(self.config.crc))
    }
}

impl From<FlashFailed> for Reason {
    fn from(_: FlashFailed) -> Self {
        Self::Flash
    }
}

impl From<SetupError> for Reason {
    fn from(error: SetupError) -> Self {
        Self::Setup(error)
    }
}

/// Why the node of a board has not started.
pub(super) type LogError = StartError<paged::Error<FlashFailed>>;
