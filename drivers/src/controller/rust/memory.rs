//! The memory of a controller.

use core::cell::{Cell, RefCell};
use core::fmt;

use quoring_core::Late;

use super::frame_data::{ClassicFrameMemory, FrameData};
use super::link::LinkMemory;
use super::listener::{Listener, QUEUE};
use super::node::BoardLog;
use super::submissions::IN_FLIGHT;
use super::{Board, Input, LARGEST_FRAME, LongFrameMemory, PINS, SecondBusMemory};
use crate::parts::controller::{
    InputMailbox, InputState, Maintenance, OutputState, PendingFrame, PinState, QueueCounters,
};
use crate::plain::PlainResources;
use crate::store::paged::LogMemory;

/// The same as in C, because all boards of a machine must agree on it.
pub(super) const SESSIONS: usize = 8;

pub(crate) const DEFAULT_SLOTS: usize = 8;

/// The memory of a controller on the board `B`. The defaults suit three boards:
/// `let mut memory: Memory<_> = Memory::new();`
///
/// | parameter | minimum |
/// |---|---|
/// | `PEERS` | the number of other boards, with the witness |
/// | `FRAME` | the same as in the [`Settings`](super::Settings) |
/// | `PAGES` | the number of flash pages, less one for the machine id and those for snapshots |
/// | `SLOTS` | each of these: inputs with command inputs and live outputs; outputs; timers |
///
/// A key, a second bus and long frames each need more memory, which the program lends:
///
/// ```
/// # use quoring::controller::{Board, Controller, Memory, SecondBusMemory, Settings};
/// # fn main_of<S: quoring::typed::TypedState + Default>(settings: Settings<S>, board: impl Board)
/// { let mut memory: Memory<_> = Memory::new(); let mut second_bus = SecondBusMemory::new(); let
/// controller = Controller::new(settings, board, memory.with_second_bus(&mut second_bus));
/// # }
/// ```
pub struct Memory<
    'a,
    B: Board,
    const PEERS: usize = 2,
    const FRAME: usize = 128,
    const PAGES: usize = 32,
    const SLOTS: usize = DEFAULT_SLOTS,
> {
    /// One more request is that of a handle, of the stop, or of a rescue.
    pub(super) node: PlainResources<'a, 128, 16, PEERS, FRAME, { IN_FLIGHT + 1 }, SESSIONS>,
    pub(super) links: LinkMemory<'a, B, PEERS, FRAME>,
    pub(super) log_memory: LogMemory<PAGES, FRAME>,
    pub(super) log: Late<BoardLog<'a, B>>,
    pub(super) maintenance: Late<RefCell<Maintenance>>,
    pub(super) listener: Late<Listener<'a>>,
    pub(super) mailboxes: Late<[(Input, InputMailbox); SLOTS]>,
    pub(super) inputs: Late<[InputState; SLOTS]>,
    pub(super) outputs: Late<[OutputState; SLOTS]>,
    pub(super) pins: Late<[PinState; PINS]>,
    #[cfg(feature = "time")]
    pub(super) timers: Late<[crate::state::LocalTimer; SLOTS]>,
    pub(super) queue: Late<QueueCounters>,
    /// Not `Late`, which would be filled from a copy on the stack.
    pub(super) pending: [Cell<PendingFrame>; QUEUE],
    pub(super) data: ClassicFrameMemory<SLOTS>,
    /// It replaces `data`.
    pub(super) long_data: Option<FrameData<'a>>,
}

impl<B: Board, const PEERS: usize, const FRAME: usize, const PAGES: usize, const SLOTS: usize>
    Memory<'_, B, PEERS, FRAME, PAGES, SLOTS>
{
    /// Creates empty memory.
    #[must_use]
    #[inline(always)] // So that it is built in place, not on the stack.
    pub const fn new() -> Self {
        const {
            assert!(
                FRAME >= 128 && FRAME <= LARGEST_FRAME && FRAME.is_multiple_of(16),
                "FRAME must be 128, 144, ... or 256"
            );
            Self {
                node: PlainResources::new(),
                links: LinkMemory::NEW,
                log_memory: LogMemory::NEW,
                log: Late::Empty,
                maintenance: Late::Empty,
                mailboxes: Late::Empty,
                listener: Late::Empty,
                inputs: Late::Empty,
                outputs: Late::Empty,
                pins: Late::Empty,
                #[cfg(feature = "time")]
                timers: Late::Empty,
                queue: Late::Empty,
                pending: [const { Cell::new(PendingFrame::EMPTY) }; _],
                data: ClassicFrameMemory::new(),
                long_data: None,
            }
        }
    }
}

impl<'a, B: Board, const PEERS: usize, const FRAME: usize, const PAGES: usize, const SLOTS: usize>
    Memory<'a, B, PEERS, FRAME, PAGES, SLOTS>
{
    /// Lends the memory that [`Settings::with_key`](super::Settings::with_key) needs.
    #[cfg(feature = "sealed")]
    pub fn with_key(&mut self, memory: &'a mut super::KeyMemory<'a, B, PEERS>) -> &mut Self {
        self.links.seal = Some(memory);
        self
    }

    /// Lends the memory that [`Settings::with_second_bus`](super::Settings::with_second_bus) needs.
    pub fn with_second_bus(&mut self, memory: &'a mut SecondBusMemory<'a, B, PEERS, FRAME>) -> &mut Self {
        self.links.second_bus = Some(memory);
        self
    }

    /// Lends the memory for inputs, command inputs and outputs of 9 to 64 bytes. Their bus must
    /// have [CAN FD](super::CanConfig::with_fd).
    pub fn with_long_frames(&mut self, memory: &'a mut LongFrameMemory<SLOTS>) -> &mut Self {
        self.long_data = Some(memory.0.lend());
        self
    }
}

impl<B: Board, const PEERS: usize, const FRAME: usize, const PAGES: usize, const SLOTS: usize> Default
    for Memory<'_, B, PEERS, FRAME, PAGES, SLOTS>
{
    fn default() -> Self {
        Self::new()
    }
}

impl<B: Board, const PEERS: usize, const FRAME: usize, const PAGES: usize, const SLOTS: usize> fmt::Debug
    for Memory<'_, B, PEERS, FRAME, PAGES, SLOTS>
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Memory of {} bytes", size_of::<Self>())
    }
}
