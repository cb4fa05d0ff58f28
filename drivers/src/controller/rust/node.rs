//! Starting a board's node once the machine id is known, and repairing its log.

use core::cell::RefCell;

use quoring_core::{Config, Late, NodeSet};
use quoring_ports::{LogStore, Medium};

use super::flash::LogFlash;
use super::hardware::Hardware;
use super::link::{BoardLink, LinkParts};
use super::memory::SESSIONS;
use super::{Board, FlashFailed, Reason, SetupError};
use crate::StartError;
use crate::plain::PlainNode;
use crate::plain::memory::{Parts, snapshot_overhead};
use crate::repair::LogTag;
use crate::store::paged::{self, Layout, LogMemory, Owner, PagedLog, Slices};

/// The longest flash word.
const WORD: usize = 32;
const LEAST_LOG_PAGES: u32 = 3;

pub(super) type BoardLog<'a, B> = PagedLog<LogFlash<'a, B>, 0, WORD, 0, Slices<'a>>;
pub(super) type BoardNode<'a, B> = PlainNode<'a, BoardLog<'a, B>, BoardLink<'a, B>, <B as Board>::Clock>;

/// The memory of a node that has not started.
pub(super) struct NodeParts<'a, B: Board, const FRAME: usize, const PAGES: usize> {
    pub(super) node: Parts<'a>,
    pub(super) log_memory: &'a mut LogMemory<PAGES, FRAME>,
    pub(super) log: &'a mut Late<BoardLog<'a, B>>,
    pub(super) link: LinkParts<'a, B>,
}

/// Starts the node of a board, and repairs its log while it does not run.
pub(super) struct Launcher<'a, B: Board, const FRAME: usize, const PAGES: usize> {
    hardware: &'a RefCell<Hardware<'a, B>>,
    /// Its cluster is the machine id; 0 on a blank board.
    pub(super) config: Config,
    layout: Layout,
    /// `None` after the start.
    pub(super) parts: Option<NodeParts<'a, B, FRAME, PAGES>>,
    /// The buffers of the stopped node's log.
    log_buffers: Option<Slices<'a>>,
}

impl<'a, B: Board, const FRAME: usize, const PAGES: usize> Launcher<'a, B, FRAME, PAGES> {
    /// Checks that the flash has room for a log and a state of `state_bytes`.
    #[inline(never)] // The log is on the stack only during this call.
    pub(super) fn new(
        config: Config,
        (snapshot_pages, state_bytes): (u16, usize),
        parts: NodeParts<'a, B, FRAME, PAGES>,
    ) -> Result<Self, SetupError> {
        let hardware = parts.link.hardware;
        let taken = 2 * u32::from(snapshot_pages);
        let log_pages = LogFlash(hardware).geometry().pages.saturating_sub(taken);
        if log_pages < LEAST_LOG_PAGES {
            return Err(SetupError::FlashTooSmall(LEAST_LOG_PAGES + taken + u32::from(hardware.borrow().has_id_page)));
        }
        if log_pages as usize > PAGES {
            return Err(SetupError::FlashTooLarge(log_pages));
        }
        let layout = Layout { log_pages: log_pages as u16, snapshot_pages };
        let launcher = Self { hardware, config, layout, parts: None, log_buffers: None };
        // Otherwise the machine would work until its log is full.
        if launcher.open_log(parts.log_memory.slices())?.snapshot_limit()
            < (state_bytes + snapshot_overhead(SESSIONS)) as u64
        {
            return Err(SetupError::SnapshotPages);
        }
        Ok(Self { parts: Some(parts), ..launcher })
    }

    /// Starts the node, once the board has a machine id.
    #[inline(never)]
    pub(super) fn start(&mut self, place: &mut Option<BoardNode<'a, B>>) -> Result<(), Reason> {
        let Some(parts) = self.parts.take() else { return Err(Reason::Restarting) };
        let link = parts.link.connect(&self.config)?;
        let log = self.place_log(parts.log, parts.log_memory)?;
        let clock = self.hardware.borrow().board.clock();
        // With `?`, the node would be on the stack three more times.
        match PlainNode::start_in(&self.config, log, link, clock, parts.node) {
            Ok(node) => *place = Some(node),
            Err(error) => return Err(Reason::Start(error)),
        }
        Ok(())
    }

    /// Drops the node, and waits for an erase that it has started.
    pub(super) fn stop(&mut self, node: &mut Option<BoardNode<'a, B>>) {
        self.log_buffers = node.as_mut().map(|node| node.store_mut().take_buffers());
        *node = None;
        self.hardware.borrow_mut().is_blocking = true;
        LogFlash(self.hardware).finish_erase();
    }

    /// Continues the log of the stopped node with these voters.
    #[inline(never)]
    pub(super) fn continue_log(&mut self, tag: LogTag, voters: NodeSet) {
        let Some(buffers) = self.log_buffers.take() else { return };
        // A reference, because a move would put a second log on the stack.
        if let Ok(log) = &mut self.open_log(buffers) {
            _ = embassy_futures::block_on(crate::repair::continue_log(log, &self.config, tag, voters));
        }
    }

    /// Erases the log. Its buffers are on the stack, because a failed start keeps those of the
    /// node.
    #[inline(never)]
    pub(super) fn format_log(&self) -> bool {
        let mut memory = LogMemory::<PAGES, FRAME>::NEW;
        self.open_log(memory.slices()).as_mut().is_ok_and(|log| log.blocking_format().is_ok())
    }

    #[inline(never)] // So that no copy of the log is on the stack while it is read.
    fn place_log(
        &self,
        place: &'a mut Late<BoardLog<'a, B>>,
        memory: &'a mut LogMemory<PAGES, FRAME>,
    ) -> Result<&'a mut BoardLog<'a, B>, SetupError> {
        self.open_log(memory.slices()).map(|log| place.fill(log))
    }

    fn open_log<'m>(
        &self,
        buffers: Slices<'m>,
    ) -> Result<PagedLog<LogFlash<'a, B>, 0, WORD, 0, Slices<'m>>, SetupError> {
        let owner = Owner { cluster: self.config.cluster, node: self.config.id };
        let log = buffers.into_log(LogFlash(self.hardware), owner, self.layout);
        log.map(|log| log.with_crc(self.config.crc)).map_err(SetupError::Layout)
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
