//! Starting the engine from the log that a front end has replayed.

use core::fmt;
use core::num::NonZeroU32;
use core::sync::atomic::AtomicU8;

#[cfg(not(feature = "recording"))]
use quoring_core::Raft;
#[cfg(feature = "recording")]
use quoring_core::recording::RecordedRaft as Raft;
use quoring_core::sessions::{Session, SessionTable};
use quoring_core::wire::CHUNK_HEADER;
use quoring_core::{Config, ConfigError, Generations, Instant, Late, Progress, Recovered, Recovery, RecoveryError};
use quoring_ports::{Clock, LogStore, Transport};
use quoring_ring::{ALIGN, BorrowedStorage, Checksum};

use super::applier::Applier;
use super::clock_check::lease_horizon;
use super::log_writer::LogWriterState;
use super::receiver::ReceiverState;
use super::snapshot_fault::SnapshotFault;
use super::{Common, Core, Flag, Halt};

/// The reason why a node did not start. The node has written nothing, except for repairs that the
/// store made by itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum StartError<E> {
    /// The configuration is invalid, or does not fit the resources or the store. Correct it.
    Config(ConfigError),
    /// The store could not read its log. [The guide](crate::guide::node_operations) describes the
    /// fix.
    Store(E),
    /// The log in the store is inconsistent. [The guide](crate::guide::node_operations) describes
    /// the fix.
    Recovery(RecoveryError),
    /// The node has a lease, but its clock [may lose time](Clock::may_lose_time).
    Clock,
}

/// The memory of the engine.
pub(crate) struct EngineMemory<'a> {
    pub(crate) ring: BorrowedStorage<'a>,
    pub(crate) raft: &'a mut Late<quoring_core::Raft<'a>>,
    pub(crate) peers: &'a mut [Progress],
    pub(crate) sessions: &'a mut [Session],
    /// Space for one message.
    pub(crate) receiver: &'a mut [u8],
    /// Space for one message.
    pub(crate) applier: &'a mut [u8],
    /// The records of one write.
    pub(crate) log_writer: &'a mut [u8],
    /// The commands that this node forwards, until the leader has them.
    pub(crate) forwarder: &'a mut [u8],
}

/// What the core must know of the link.
#[derive(Clone, Copy)]
pub(crate) struct LinkTraits {
    /// The size in bytes of the largest message, without what the link appends.
    pub(crate) message_limit: usize,
    pub(crate) authenticates: bool,
    pub(crate) pipelines: bool,
}

/// The core and the tasks of a node that has started.
pub(crate) struct Engine<'a> {
    pub(crate) raft: Core<'a>,
    pub(crate) common: Common<'a>,
    pub(crate) started_at: Instant,
    pub(crate) receiver: ReceiverState<'a>,
    pub(crate) log_writer: LogWriterState<'a>,
    pub(crate) applier: Applier<'a>,
    /// The reason why the node must stop before it votes or applies anything.
    pub(crate) halt: Option<Halt>,
}

/// Checks the parameters that all resources have, when the program is compiled.
pub(crate) const fn check_sizes(ring: usize, entries: usize, peers: usize, message_size: usize, sessions: usize) {
    assert!(ring >= 8, "RING must be 8 or more: a vote and a no-op must fit into half of the ring");
    assert!(entries >= 4, "ENTRIES must be 4 or more: clients may use three quarters of them");
    assert!(sessions <= u16::MAX as usize, "SESSIONS must be below 65,536: a snapshot counts them in 16 bits");
    assert!(peers < quoring_core::NodeId::COUNT, "PEERS must be 31 or less");
    assert!(message_size <= u16::MAX as usize, "FRAME must be below 65,536: lengths on the wire have 16 bits");
}

/// Checks that strangers cannot send on the link, or that the program accepts that.
pub(crate) const fn check_key<T: Transport>(config: &Config) -> Result<(), ConfigError> {
    if T::NEEDS_KEY && !config.trusts_network { Err(ConfigError::NoKey) } else { Ok(()) }
}

/// Checks that a message has space for a chunk of a snapshot. Call it before the log is read.
pub(crate) fn check_message_limit<S: LogStore>(store: &S, message_limit: usize) -> Result<(), StartError<S::Error>> {
    if store.snapshot_limit() > 0 && message_limit < CHUNK_HEADER + ALIGN {
        return Err(StartError::Config(ConfigError::FrameTooSmall));
    }
    Ok(())
}

/// Checks the log that the store has read, and lets it purge what the newest snapshot covers.
#[inline(always)]
pub(crate) fn finish_replay<'l, S: LogStore>(
    store: &mut S,
    log: &'l mut Recovery,
) -> Result<&'l Recovered, StartError<S::Error>> {
    let recovered = log.finish_in_place().map_err(StartError::Recovery)?;
    store.purge(recovered.purgeable());
    Ok(recovered)
}

/// Builds the engine in its memory. `in_snapshot` are the generations in the newest snapshot, if
/// they could be read.
// Inlined, so that sizes stay constants and large values are not copied.
#[inline(always)]
pub(crate) fn start<'a, S: LogStore>(
    mut config: Config,
    log: &mut Recovery,
    in_snapshot: Option<Generations>,
    store: &mut S,
    link: LinkTraits,
    clock: &impl Clock,
    memory: EngineMemory<'a>,
) -> Result<Engine<'a>, StartError<S::Error>> {
    if config.lease_drift.is_some() && clock.may_lose_time() {
        return Err(StartError::Clock);
    }
    complete(&mut config, memory.sessions.len() as u32, link, clock);
    #[cfg(feature = "versions")]
    let needed = log.needed_capabilities();
    log.add_snapshot_generations(in_snapshot.as_ref().unwrap_or(&Generations::FIRST));
    let recovered = finish_replay(store, log)?;
    let halt = in_snapshot.is_none().then_some(Halt::Snapshot);
    #[cfg(feature = "versions")]
    let halt = halt.or(super::applier::check_firmware(&config, needed).err().filter(|_| !recovered.needs_reset));

    let crc = config.crc;
    let checksum = Checksum::new(config.cluster.0, crc);
    let ring = memory.ring.split(recovered.origin(config.origin), checksum);
    let now = clock.now();
    #[cfg_attr(not(feature = "recording"), allow(unused_mut))]
    let mut raft = Raft::start(memory.raft, &config, link.message_limit, recovered, ring.writer, memory.peers, now)
        .map_err(StartError::Config)?;
    if let Some(board) = NonZeroU32::new(clock.board()) {
        // A copy of a log would vote and acknowledge in the name of its original.
        store.claim(board).map_err(StartError::Store)?;
    }
    let capacity = store.capacity();
    raft.check_store(&capacity, store.record_limit()).map_err(StartError::Config)?;
    raft.handle_capacity(&capacity);
    raft.set_forward_buffer(memory.forwarder, link.pipelines);
    Ok(Engine {
        common: Common {
            ring: ring.reader,
            lease_horizon: lease_horizon(&config),
            checksum,
            crc,
            snapshot_limit: store.snapshot_limit(),
            snapshot_pending: Flag::new(raft.snapshot().is_some()),
            purge_pending: Flag::new(true),
            worn_pages: AtomicU8::new(0),
            snapshot_fault: SnapshotFault::new(),
            #[cfg(feature = "time")]
            keeps_deadline: Flag::new(false),
        },
        raft,
        started_at: now,
        receiver: ReceiverState::new(memory.receiver),
        log_writer: LogWriterState::new(ring.flusher, memory.log_writer),
        applier: Applier::new(ring.applier, memory.applier, SessionTable::new(memory.sessions)),
        halt,
    })
}

/// Adds to the configuration what follows from the memory and the devices.
#[inline(always)]
fn complete(config: &mut Config, sessions: u32, link: LinkTraits, clock: &impl Clock) {
    if !link.pipelines {
        config.max_in_flight = config.max_in_flight.min(1);
    }
    // The peers learn for how many sessions this node has space.
    let session_limit = match config.capabilities.sessions() {
        0 => sessions,
        fewer => fewer.min(sessions),
    };
    config.capabilities = config.capabilities.with_sessions(session_limit as u16);
    // Boards without an RNG then still get different seeds.
    config.seed ^= clock.seed() ^ u64::from(clock.board());
    config.has_authentic_frames = link.authenticates;
}

impl<E: fmt::Display> fmt::Display for StartError<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Config(error) => write!(f, "configuration: {error}"),
            Self::Store(error) => write!(f, "store: {error}"),
            Self::Recovery(error) => write!(f, "the log in the store is inconsistent: {error}"),
            Self::Clock => f.write_str(
                "a lease needs a clock that runs during an erase: read a hardware counter, or use \
                 `NonstopEmbassyClock` if the time driver does",
            ),
        }
    }
}

impl<E: fmt::Debug + fmt::Display> core::error::Error for StartError<E> {}
