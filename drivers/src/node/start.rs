//! Starting a node.

use core::fmt;
use core::num::NonZeroU32;

use embassy_sync::mutex::Mutex as StoreMutex;
#[cfg(feature = "versions")]
use quoring_core::Capabilities;
#[cfg(not(feature = "recording"))]
use quoring_core::Raft;
#[cfg(feature = "recording")]
use quoring_core::recording::RecordedRaft as Raft;
use quoring_core::sessions::SessionTable;
use quoring_core::wire::CHUNK_HEADER;
use quoring_core::{Config, ConfigError, Duration, Generations, LogGenerations, Recovered, Recovery, RecoveryError};
use quoring_ring::{ALIGN, Checksum};

#[cfg(feature = "session-guard")]
use crate::client::session_guard::SessionGuard;
#[cfg(feature = "versions")]
use crate::node::firmware::check_own_firmware;
use crate::node::resources::{Devices, InitGuard, Resources};
use crate::parts::{Assembled, Parts};
use crate::shared::Shared;
use crate::shared::waiter_table::WaiterTable;
use crate::{
    Clock, Committed, Halt, LogStore, LogWriter, Node, Platform, Receiver, Replicator, Runner, Tasks, Ticker, Transport,
};

/// The reason why a node did not start. The node has written nothing, except for repairs that the
/// store made by itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum StartError<E> {
    /// The configuration is invalid, or does not fit the resources or the store. Correct it.
    Config(ConfigError),
    /// The store could not read its log. [Operations](crate::guide::operations) says what to do.
    Store(E),
    /// The log in the store is inconsistent. [Operations](crate::guide::operations) says what to
    /// do.
    Recovery(RecoveryError),
}

/// The three handles of a node: for clients, for the application, and for the executor.
type Started<'a, P, const PEERS: usize> = (Node<'a, P>, Committed<'a, P>, Runner<'a, P, PEERS>);

/// Starts a node: recovers its log from the store and returns its three handles. The node does
/// nothing until its [`Runner`] runs.
///
/// Cancel-safe: if the future is dropped, so are store, transport and clock.
///
/// # Errors
/// See [`StartError`].
// Not an `async fn`: its future would contain store and transport twice, as arguments and as
// variables.
pub fn new<
    'a,
    P,
    const RING: usize,
    const ENTRIES: usize,
    const PEERS: usize,
    const FRAME: usize,
    const CLIENTS: usize,
    const SESSIONS: usize,
    const FORWARD: usize,
    const BATCH: usize,
>(
    config: Config,
    store: P::Store,
    transport: P::Transport,
    clock: P::Clock,
    resources: &'a mut Resources<'a, P, RING, ENTRIES, PEERS, FRAME, CLIENTS, SESSIONS, FORWARD, BATCH>,
) -> impl Future<Output = Result<Started<'a, P, PEERS>, StartError<<P::Store as LogStore>::Error>>>
where
    P: Platform,
{
    let Resources {
        storage,
        raft,
        peers,
        buffers,
        waiters,
        sessions,
        #[cfg(feature = "session-guard")]
        session_uses,
        wakers,
        devices,
        shared,
    } = resources;
    let mut devices = InitGuard::new(devices, Devices { store: StoreMutex::new(store), transport, clock });
    async move {
        let found = recover(devices.get().store.get_mut(), &config, frame_limit::<P>(FRAME)).await?;
        let parts = Parts {
            storage: storage.borrowed(),
            raft,
            shared,
            peers,
            receiver: &mut buffers.receiver,
            log_writer: &mut buffers.log_writer,
            committed: &mut buffers.committed,
            forwarder: &mut buffers.forwarder,
            waiters,
            sessions,
            #[cfg(feature = "session-guard")]
            session_uses,
            doorbells: &wakers.replicators,
            wakers: &wakers.waiters,
        };
        let Assembled { node, committed, log_writer, receiver, ticker } = assemble(config, found, devices, parts)?;
        let mut peers = node.shared.peers.iter();
        let replicators = buffers.replicators.each_mut().map(|frame| Replicator::new(node.shared, peers.next(), frame));
        Ok((node, committed, Runner::new(Tasks { log_writer, replicators, receiver, ticker })))
    }
}

/// Builds a node in its memory, from the log that was found in its store.
// Inlined, so that the sizes of `Resources` stay constants.
#[inline(always)]
pub(crate) fn assemble<'a, P: Platform>(
    mut config: Config,
    found: FoundLog,
    mut devices: InitGuard<'a, Devices<P>>,
    parts: Parts<'a, P>,
) -> Result<Assembled<'a, P>, StartError<<P::Store as LogStore>::Error>> {
    // Tell the peers for how many sessions this node has space.
    let sessions = parts.sessions.len() as u32;
    let session_limit = match config.capabilities.sessions() {
        0 => sessions,
        fewer => fewer.min(sessions),
    };
    config.capabilities = config.capabilities.with_sessions(session_limit as u16);
    let checksum = Checksum::new(config.cluster.0, config.crc);
    let ring = parts.storage.split(found.recovered.origin(config.origin), checksum);
    let Devices { store, transport, clock } = devices.get();
    let store = store.get_mut();
    // Boards without random numbers at least draw different ones.
    config.seed ^= clock.seed() ^ u64::from(clock.board());
    config.has_authentic_frames = P::Transport::AUTHENTICATES;
    let (frame, now) = (frame_limit::<P>(parts.receiver.len()), clock.now());
    #[cfg_attr(not(feature = "recording"), allow(unused_mut))]
    let mut raft = Raft::new(parts.raft, config, frame, found.recovered, ring.writer, parts.peers, now)
        .map_err(StartError::Config)?;
    raft.restore_promise(now, found.promise);
    raft.use_generations(&found.generations.unwrap_or_default());
    if let Some(board) = NonZeroU32::new(clock.board()) {
        // A copy of a log would vote and acknowledge in the name of its original.
        store.claim(board).map_err(StartError::Store)?;
    }
    raft.check_store(&store.capacity(), store.record_limit()).map_err(StartError::Config)?;
    raft.handle_capacity(&store.capacity());
    raft.set_forward_buffer(parts.forwarder, transport.pipelines());
    let waiters = WaiterTable::new(parts.waiters);
    let limit = store.snapshot_limit();
    let shared = parts.shared.fill(Shared::new(
        raft,
        waiters,
        ring.reader,
        checksum,
        limit,
        devices.keep(),
        parts.doorbells,
        parts.wakers,
        sessions,
    ));
    #[cfg(feature = "session-guard")]
    shared.with(|state| state.session_guard = SessionGuard::new(parts.session_uses));
    if found.generations.is_none() {
        shared.halt(Halt::Snapshot);
    }
    // Before the node votes or applies anything, and even if it never hears a leader.
    #[cfg(feature = "versions")]
    if let Err(halt) = check_own_firmware(&config, found.needed) {
        shared.halt(halt);
    }
    Ok(Assembled {
        node: Node::new(shared),
        committed: Committed::new(shared, ring.applier, parts.committed, SessionTable::new(parts.sessions)),
        log_writer: LogWriter::new(shared, ring.flusher, parts.log_writer),
        receiver: Receiver::new(shared, parts.receiver),
        ticker: Ticker::new(shared),
    })
}

/// Returns the size of the largest frame of the core, which leaves space for what the transport
/// appends.
pub(crate) const fn frame_limit<P: Platform>(buffer: usize) -> usize {
    buffer.saturating_sub(P::Transport::TRAILER)
}

/// The log that a store holds.
pub(crate) struct FoundLog {
    pub(crate) recovered: Recovered,
    promise: Duration,
    /// `None` if the snapshot could not be read.
    generations: Option<LogGenerations>,
    /// The capabilities that the log asks for.
    #[cfg(feature = "versions")]
    needed: Capabilities,
}

/// Reads the log from the store, and lets the store purge what the newest snapshot covers.
pub(crate) async fn recover<S: LogStore>(
    store: &mut S,
    config: &Config,
    frame: usize,
) -> Result<FoundLog, StartError<S::Error>> {
    if store.snapshot_limit() > 0 && frame < CHUNK_HEADER + ALIGN {
        return Err(StartError::Config(ConfigError::FrameTooSmall));
    }
    let mut recovery = Recovery::new(config.cluster, config.crc);
    store.recover(&mut recovery).await.map_err(StartError::Store)?;
    let in_snapshot = crate::generations::read(store, recovery.newest_snapshot()).await;
    finish_recovery(store, recovery, in_snapshot)
}

/// The part of [`recover`] after the store has read its log.
#[inline(always)]
pub(crate) fn finish_recovery<S: LogStore>(
    store: &mut S,
    recovery: Recovery,
    in_snapshot: Option<Generations>,
) -> Result<FoundLog, StartError<S::Error>> {
    #[cfg(feature = "versions")]
    let capabilities = recovery.needed_capabilities();
    let promise = recovery.promise();
    let generations = in_snapshot.map(|in_snapshot| recovery.generations(&in_snapshot));
    let recovered = recovery.finish().map_err(StartError::Recovery)?;
    store.purge(recovered.purgeable());
    Ok(FoundLog {
        #[cfg(feature = "versions")]
        needed: if recovered.needs_reset { Capabilities::NONE } else { capabilities },
        recovered,
        promise,
        generations,
    })
}

impl<E: fmt::Display> fmt::Display for StartError<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Config(error) => write!(f, "configuration: {error}"),
            Self::Store(error) => write!(f, "store: {error}"),
            Self::Recovery(error) => write!(f, "the log in the store is inconsistent: {error}"),
        }
    }
}

impl<E: fmt::Debug + fmt::Display> core::error::Error for StartError<E> {}
