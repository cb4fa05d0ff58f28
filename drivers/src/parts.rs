//! The memory of a node as slices, so that the C library can choose its sizes at run time. This
//! module is not a part of the interface for users, and may change in any version.

use core::fmt;

use embassy_futures::block_on;
use embassy_sync::mutex::Mutex as StoreMutex;
use quoring_core::sessions::{IMAGE_HEADER, SESSION_HEADER, Session};
use quoring_core::wire::APPEND_HEADER;
use quoring_core::{Config, Late, LogState, NodeId, Progress, RESPONSE_LIMIT, Raft, Recovery, RequestId};
pub use quoring_ring::Memory;
use quoring_ring::{ALIGN, BorrowedStorage, HEADER};

#[cfg(feature = "session-guard")]
use crate::client::session_guard::SessionUse;
use crate::node::resources::{Devices, InitGuard};
use crate::node::start::{assemble, finish_recovery, frame_limit};
use crate::shared::Shared;
use crate::shared::waiter_table::WaiterState;
use crate::shared::wake::{Doorbell, TaskWaker};
use crate::{Committed, LogStore, LogWriter, Node, Platform, Receiver, Replicator, StartError, Ticker};

/// The sizes of a node. They are the parameters of [`Resources`](crate::Resources).
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "`Resources` describes them")]
pub struct Sizes {
    pub ring: usize,
    pub entries: usize,
    pub peers: usize,
    pub frame: usize,
    pub clients: usize,
    pub sessions: usize,
    pub forward: usize,
    pub batch: usize,
}

impl Sizes {
    /// Returns the size of the largest command of a session, if the ring holds two frames or more.
    pub const fn command_limit<P: Platform>(&self) -> usize {
        let record = frame_limit::<P>(self.frame).saturating_sub(APPEND_HEADER) / ALIGN * ALIGN;
        record.saturating_sub(HEADER + RequestId::SIZE)
    }

    /// Returns the most bytes that a snapshot takes besides the state of the application.
    pub const fn snapshot_overhead(&self) -> usize {
        IMAGE_HEADER + LogState::SIZE + self.sessions * (SESSION_HEADER + RESPONSE_LIMIT)
    }
}

/// The memory of a node, except for its devices and the frames of its replicators.
pub struct Parts<'a, P: Platform> {
    pub(crate) storage: BorrowedStorage<'a>,
    pub(crate) raft: &'a mut Late<Raft<'a>>,
    pub(crate) shared: &'a mut Late<Shared<'a, P>>,
    pub(crate) peers: &'a mut [Progress],
    pub(crate) receiver: &'a mut [u8],
    pub(crate) log_writer: &'a mut [u8],
    pub(crate) committed: &'a mut [u8],
    pub(crate) forwarder: &'a mut [u8],
    pub(crate) waiters: &'a mut [WaiterState],
    pub(crate) sessions: &'a mut [Session],
    #[cfg(feature = "session-guard")]
    pub(crate) session_uses: &'a mut [SessionUse],
    pub(crate) doorbells: &'a [Doorbell<P::Mutex>],
    pub(crate) wakers: &'a [TaskWaker<P::Mutex>],
}

impl<'a, P: Platform + 'a> Parts<'a, P> {
    /// Takes all parts from `memory`. The sizes must be such as `Resources` accepts.
    pub fn take(sizes: &Sizes, memory: &mut impl Memory<'a>) -> Option<Self> {
        let storage = BorrowedStorage::take(sizes.ring, sizes.entries, memory);
        let (raft, shared) = (memory.take_one(|| Late::Empty), memory.take_one(|| Late::Empty));
        let peers = memory.take(sizes.peers, || Progress::EMPTY);
        let [receiver, log_writer, committed, forwarder] =
            [sizes.frame, sizes.batch, sizes.frame, sizes.forward].map(|size| memory.take_bytes(size));
        let waiters = memory.take(sizes.clients, || WaiterState::Free);
        let sessions = memory.take(sizes.sessions, || Session::FREE);
        #[cfg(feature = "session-guard")]
        let session_uses = memory.take(sizes.sessions, || SessionUse::NONE);
        let (doorbells, wakers) = (memory.take(sizes.peers, Doorbell::new), memory.take(sizes.clients, TaskWaker::new));
        Some(Self {
            storage: storage?,
            raft: raft?,
            shared: shared?,
            peers: peers?,
            receiver: receiver?,
            log_writer: log_writer?,
            committed: committed?,
            forwarder: forwarder?,
            waiters: waiters?,
            sessions: sessions?,
            #[cfg(feature = "session-guard")]
            session_uses: session_uses?,
            doorbells: doorbells?,
            wakers: wakers?,
        })
    }
}

/// The place for the store, the transport and the clock of a node.
pub struct DevicePlace<'a, P: Platform>(&'a mut Late<Devices<P>>);

/// The store, the transport and the clock of a node, in their place.
pub struct PlacedDevices<'a, P: Platform>(InitGuard<'a, Devices<P>>);

impl<'a, P: Platform + 'a> DevicePlace<'a, P> {
    /// Takes the place from `memory`.
    pub fn take(memory: &mut impl Memory<'a>) -> Option<Self> {
        memory.take_one(|| Late::Empty).map(Self)
    }

    /// Moves the devices there.
    pub fn fill(self, store: P::Store, transport: P::Transport, clock: P::Clock) -> PlacedDevices<'a, P> {
        PlacedDevices(InitGuard::new(self.0, Devices { store: StoreMutex::new(store), transport, clock }))
    }
}

impl<'a, P: Platform> PlacedDevices<'a, P> {
    /// Returns the store.
    pub fn store(&mut self) -> &mut P::Store {
        self.0.get().store.get_mut()
    }

    /// Starts a node, like [`new`](crate::new). It blocks, and asks a busy store again at once: as
    /// a future, it would need several more copies of the log's state on the stack. A frame must
    /// have space for a chunk of a snapshot.
    ///
    /// # Errors
    /// See [`StartError`].
    pub fn start(
        mut self,
        config: &Config,
        parts: Parts<'a, P>,
    ) -> Result<Assembled<'a, P>, StartError<<P::Store as LogStore>::Error>> {
        let mut recovery = Recovery::new(config.cluster, config.crc);
        block_on(self.store().recover(&mut recovery)).map_err(StartError::Store)?;
        let in_snapshot = block_on(crate::generations::read(self.store(), recovery.newest_snapshot()));
        let found = finish_recovery(self.store(), recovery, in_snapshot)?;
        assemble(*config, found, self.0, parts)
    }
}

/// The handles and the tasks of a node, except for its replicators.
#[derive(Debug)]
#[expect(missing_docs, reason = "their types describe them")]
pub struct Assembled<'a, P: Platform> {
    pub node: Node<'a, P>,
    pub committed: Committed<'a, P>,
    pub log_writer: LogWriter<'a, P>,
    pub receiver: Receiver<'a, P>,
    pub ticker: Ticker<'a, P>,
}

/// Returns the replicator of `node` to `peer`. `frame` has [`Sizes::frame`] bytes.
pub fn replicator<'a, P: Platform>(node: Node<'a, P>, peer: NodeId, frame: &'a mut [u8]) -> Replicator<'a, P> {
    Replicator::new(node.shared, Some(peer), frame)
}

/// Returns how many snapshots the application of `node` has restored. While this number stays the
/// same, a client of this node sees each entry that is applied.
pub fn restores<P: Platform>(node: Node<'_, P>) -> u32 {
    node.shared.with(|state| state.restores)
}

/// Lets the core of `node` run the code of a microcontroller, for the simulator.
#[cfg(feature = "general-rules")]
pub fn use_general_rules<P: Platform>(node: Node<'_, P>) {
    node.shared.with(|state| state.raft.use_general_rules());
}

impl<P: Platform> fmt::Debug for Parts<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Parts")
    }
}

impl<P: Platform> fmt::Debug for DevicePlace<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DevicePlace")
    }
}

impl<P: Platform> fmt::Debug for PlacedDevices<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PlacedDevices")
    }
}
