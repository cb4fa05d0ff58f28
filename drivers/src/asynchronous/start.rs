//! Starting a node.

use embassy_sync::mutex::Mutex as StoreMutex;
use quoring_core::{Config, Recovery};

use crate::asynchronous::platform::Devices;
use crate::asynchronous::resources::{InitGuard, Resources};
#[cfg(feature = "session-guard")]
use crate::asynchronous::shared::session_guard::SessionGuard;
use crate::asynchronous::shared::waiter_table::WaiterTable;
use crate::asynchronous::shared::{Shared, snapshots};
use crate::engine::start::{EngineMemory, LinkTraits, StartError, check_message_limit, start};
use crate::tasks::{LogWriter, Receiver, Replicator, Tasks, Ticker};
use crate::{Committed, LogStore, Node, Platform, Runner, Transport};

/// The three handles of a node: for clients, for the application, and for the executor.
type Started<'a, P, const PEERS: usize> = (Node<'a, P>, Committed<'a, P>, Runner<'a, P, PEERS>);

/// Starts a node: replays its log from the store and returns its three handles. The node does
/// nothing until its [`Runner`] runs. No other task of the executor runs while it reads the log, so
/// allow for that in [the watchdog timeout](crate::guide::board).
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
        let Devices { store, transport, clock } = devices.get();
        let store = store.get_mut();
        let message_limit = message_limit::<P>(FRAME);
        crate::engine::start::check_key::<P::Transport>(&config).map_err(StartError::Config)?;
        check_message_limit(store, message_limit)?;
        store.pause_between_erases();
        store.defer_repairs();
        let mut log = Recovery::new(config.cluster, config.crc);
        store.recover(&mut log).await.map_err(StartError::Store)?;
        let in_snapshot = snapshots::read_generations(store, log.newest_snapshot()).await;

        let link =
            LinkTraits { message_limit, authenticates: P::Transport::AUTHENTICATES, pipelines: transport.pipelines() };
        let memory = EngineMemory {
            ring: storage.borrowed(),
            raft,
            peers,
            sessions,
            receiver: &mut buffers.receiver,
            applier: &mut buffers.committed,
            log_writer: &mut buffers.log_writer,
            forwarder: &mut buffers.forwarder,
        };
        let engine = start(config, &mut log, in_snapshot, store, link, clock, memory)?;
        store.finish_repairs().map_err(StartError::Store)?;
        let shared = &*shared.fill(Shared::new(
            engine.raft,
            engine.common,
            WaiterTable::new(waiters),
            devices.keep(),
            &wakers.replicators,
            &wakers.waiters,
            SESSIONS as u32,
        ));
        shared.with(|state| state.latest_time = engine.started_at);
        #[cfg(feature = "session-guard")]
        shared.with(|state| state.session_guard = SessionGuard::new(session_uses));
        if let Some(halt) = engine.halt {
            shared.halt(halt);
        }

        let mut peers = shared.peers.iter();
        let tasks = Tasks {
            log_writer: LogWriter::new(shared, engine.log_writer),
            replicators: buffers.replicators.each_mut().map(|buffer| Replicator::new(shared, peers.next(), buffer)),
            receiver: Receiver::new(shared, engine.receiver),
            ticker: Ticker::new(shared),
        };
        Ok((Node::new(shared), Committed::new(shared, engine.applier), Runner::new(tasks)))
    }
}

/// Returns the size of the largest message of the core, which leaves space for what the transport
/// appends.
pub(crate) const fn message_limit<P: Platform>(buffer: usize) -> usize {
    buffer.saturating_sub(P::Transport::TRAILER)
}
