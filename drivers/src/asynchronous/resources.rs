//! The memory of a node.

use core::fmt;

use quoring_core::sessions::Session;
use quoring_core::{Late, Progress, Raft};
use quoring_ring::Storage;

use crate::asynchronous::platform::{Devices, Platform};
use crate::asynchronous::shared::Shared;
#[cfg(feature = "session-guard")]
use crate::asynchronous::shared::session_guard::SessionUse;
use crate::asynchronous::shared::waiter_table::WaiterState;
use crate::asynchronous::shared::wake::{Doorbell, TaskWaker};
use crate::engine::start::check_sizes;
use crate::sizes::{checked_entries, checked_ring};

/// The type of a node's [`Resources`], with sizes by name. Only the first two are necessary:
///
/// ```
/// use quoring::{Platform, resources};
/// use static_cell::StaticCell;
///
/// // A node of three, with messages of up to 256 bytes.
/// type Memory<Board> = resources!(Board, nodes: 3, frame: 256);
///
/// // The same with all sizes.
/// type Same<Board> =
///     resources!(Board, nodes: 3, frame: 256, ring: 256, entries: 32, clients: 8, sessions: 8);
///
/// fn same<Board: Platform>(memory: Memory<Board>) -> Same<Board> {
///     memory
/// }
/// ```
///
/// The ring has space for eight messages, and one entry for each 64 bytes, by default. `ring`
/// counts units of 8 bytes. It and `entries` are powers of two, so this does not compile:
///
/// ```compile_fail,E0080
/// # use quoring::{Platform, resources};
/// fn start<Board: Platform>(memory: &mut resources!(Board, nodes: 3, frame: 256, ring: 100)) {}
/// ```
///
/// Use one constant for `frame` and for the largest record in the type of the store. If the store's
/// limit is lower, the start fails with [`RecordTooSmall`](crate::ConfigError::RecordTooSmall).
#[macro_export]
macro_rules! resources {
    ($platform:ty, nodes: $nodes:expr, frame: $frame:expr $(, ring: $ring:expr)? $(, entries: $entries:expr)?
     $(, clients: $clients:expr)? $(, sessions: $sessions:expr)?
     $(, forward: $forward:expr)? $(, batch: $batch:expr)? $(,)?) => {
        $crate::Resources<
            'static,
            $platform,
            { $crate::parts::checked_ring($crate::size_or(&[$($ring)?], usize::next_power_of_two($frame))) },
            {
                $crate::parts::checked_entries($crate::size_or(
                    &[$($entries)?],
                    $crate::parts::usual_entries($crate::size_or(&[$($ring)?], usize::next_power_of_two($frame))),
                ))
            },
            { $crate::parts::peers_of($nodes) },
            { $frame },
            { $crate::size_or(&[$($clients)?], 8) },
            { $crate::size_or(&[$($sessions)?], 8) },
            { $crate::size_or(&[$($forward)?], $frame) },
            { $crate::size_or(&[$($batch)?], $frame) },
        >
    };
}

/// All memory of one node. The node allocates nothing.
///
/// | parameter | meaning |
/// |---|---|
/// | `RING` | the size of the log buffer in RAM, in units of 8 bytes: a power of two |
/// | `ENTRIES` | the largest number of entries in that buffer: a power of two |
/// | `PEERS` | the number of other nodes |
/// | `FRAME` | the size of the largest message in bytes |
/// | `CLIENTS` | the largest number of clients that wait for a response on this node, 1 to 64 |
/// | `SESSIONS` | the largest number of sessions in the cluster; 0 if you use none |
/// | `FORWARD` | the buffer for commands being forwarded to the leader, in bytes; usually `FRAME` |
/// | `BATCH` | the maximum size of one write to the store, in bytes; at least `FRAME` |
///
/// [Tuning](crate::guide::tuning) explains how to choose them. Use the same `SESSIONS` on all
/// nodes: a node [halts](crate::Halt::Sessions) if the cluster keeps more sessions than it has
/// space for.
///
/// The initial image is all zero, so a static goes into `.bss`:
///
/// ```
/// use quoring::{Platform, Resources};
/// use static_cell::ConstStaticCell;
///
/// type Memory<Board> = Resources<'static, Board, 256, 64, 2, 256>;
///
/// const fn memory<Board: Platform>() -> ConstStaticCell<Memory<Board>> {
///     ConstStaticCell::new(Memory::new())
/// }
/// ```
///
/// A node borrows its resources for its whole life.
pub struct Resources<
    'a,
    P: Platform,
    const RING: usize,
    const ENTRIES: usize,
    const PEERS: usize,
    const FRAME: usize,
    const CLIENTS: usize = 8,
    const SESSIONS: usize = 8,
    const FORWARD: usize = FRAME,
    const BATCH: usize = FRAME,
> {
    pub(crate) storage: Storage<RING, ENTRIES>,
    pub(crate) raft: Late<Raft<'a>>,
    pub(crate) peers: [Progress; PEERS],
    pub(crate) buffers: MessageBuffers<PEERS, FRAME, FORWARD, BATCH>,
    pub(crate) waiters: [WaiterState; CLIENTS],
    pub(crate) sessions: [Session; SESSIONS],
    #[cfg(feature = "session-guard")]
    pub(crate) session_uses: [SessionUse; SESSIONS],
    pub(crate) wakers: WakerArrays<P, PEERS, CLIENTS>,
    pub(crate) devices: Late<Devices<P>>,
    pub(crate) shared: Late<Shared<'a, P>>,
}

/// A buffer for each task that needs one. They are aligned, so that they are copied word by word.
#[repr(align(8))]
pub(crate) struct MessageBuffers<const PEERS: usize, const FRAME: usize, const FORWARD: usize, const BATCH: usize> {
    pub(crate) replicators: [[u8; FRAME]; PEERS],
    pub(crate) receiver: [u8; FRAME],
    pub(crate) log_writer: [u8; BATCH],
    pub(crate) committed: [u8; FRAME],
    /// The commands that this node forwards to the leader, until the leader has them.
    pub(crate) forwarder: [u8; FORWARD],
}

/// The wakers whose number depends on the parameters.
pub(crate) struct WakerArrays<P: Platform, const PEERS: usize, const CLIENTS: usize> {
    pub(crate) replicators: [Doorbell<P::Mutex>; PEERS],
    pub(crate) waiters: [TaskWaker<P::Mutex>; CLIENTS],
}

/// A guard that empties a place again when it is dropped, unless the value is [kept](Self::keep).
pub(crate) struct InitGuard<'a, T>(Option<&'a mut Late<T>>);

impl<
    P: Platform,
    const RING: usize,
    const ENTRIES: usize,
    const PEERS: usize,
    const FRAME: usize,
    const CLIENTS: usize,
    const SESSIONS: usize,
    const FORWARD: usize,
    const BATCH: usize,
> Resources<'_, P, RING, ENTRIES, PEERS, FRAME, CLIENTS, SESSIONS, FORWARD, BATCH>
{
    const CHECKED: () = {
        check_sizes(checked_ring(RING), checked_entries(ENTRIES), PEERS, FRAME, SESSIONS);
        assert!(CLIENTS >= 1 && CLIENTS <= 64, "CLIENTS must be 1 to 64: there is one bit of a u64 for each");
        assert!(BATCH >= FRAME, "BATCH must not be smaller than FRAME: the largest entry must fit");
    };

    /// Creates empty resources.
    #[must_use]
    pub const fn new() -> Self {
        const { Self::CHECKED };
        Self {
            storage: Storage::new(),
            raft: Late::Empty,
            peers: [Progress::EMPTY; PEERS],
            buffers: MessageBuffers {
                replicators: [[0; FRAME]; PEERS],
                receiver: [0; FRAME],
                log_writer: [0; BATCH],
                committed: [0; FRAME],
                forwarder: [0; FORWARD],
            },
            waiters: [WaiterState::Free; CLIENTS],
            sessions: [Session::FREE; SESSIONS],
            #[cfg(feature = "session-guard")]
            session_uses: [SessionUse::NONE; SESSIONS],
            wakers: WakerArrays {
                replicators: [const { Doorbell::new() }; PEERS],
                waiters: [const { TaskWaker::new() }; CLIENTS],
            },
            devices: Late::Empty,
            shared: Late::Empty,
        }
    }
}

impl<
    P: Platform,
    const RING: usize,
    const ENTRIES: usize,
    const PEERS: usize,
    const FRAME: usize,
    const CLIENTS: usize,
    const SESSIONS: usize,
    const FORWARD: usize,
    const BATCH: usize,
> Default for Resources<'_, P, RING, ENTRIES, PEERS, FRAME, CLIENTS, SESSIONS, FORWARD, BATCH>
{
    fn default() -> Self {
        Self::new()
    }
}

impl<
    P: Platform,
    const RING: usize,
    const ENTRIES: usize,
    const PEERS: usize,
    const FRAME: usize,
    const CLIENTS: usize,
    const SESSIONS: usize,
    const FORWARD: usize,
    const BATCH: usize,
> fmt::Debug for Resources<'_, P, RING, ENTRIES, PEERS, FRAME, CLIENTS, SESSIONS, FORWARD, BATCH>
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Resources of {} bytes", size_of::<Self>())
    }
}

impl<'a, T> InitGuard<'a, T> {
    pub(crate) fn new(place: &'a mut Late<T>, value: T) -> Self {
        place.fill(value);
        Self(Some(place))
    }

    pub(crate) fn get(&mut self) -> &mut T {
        match &mut self.0 {
            Some(Late::Filled(value)) => value,
            _ => unreachable!("the guard holds a value"),
        }
    }

    /// Ends the guard and leaves the value in its place.
    pub(crate) fn keep(mut self) -> &'a T {
        match self.0.take() {
            Some(Late::Filled(value)) => value,
            _ => unreachable!("the guard holds a value"),
        }
    }
}

impl<T> Drop for InitGuard<'_, T> {
    fn drop(&mut self) {
        if let Some(place) = self.0.take() {
            *place = Late::Empty;
        }
    }
}
