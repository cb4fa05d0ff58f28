//! A node. This is the part to copy into your own program.

use std::error::Error;
use std::sync::{Mutex, MutexGuard};
use std::thread;

use embassy_futures::select::{Either3, select3};
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use futures_lite::future::block_on;
use quoring::event_loop::{EventLoop, LoopClock};
use quoring::store::file::{FileLog, FileSize};
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{Committed, Config, NodeSet, Platform, Resources, Restore, RestoreError, Save, SaveError};
use quoring::{StateReader, Step};

use super::command::Command;
use super::key::ClusterKey;
use super::link::{FRAME, UdpLink};
use super::map::Map;
use super::operator::Console;
use super::options::NodeOptions;
use super::service::Service;
use super::start::{open_key, open_log, open_sockets};
use super::{refusals, status};

/// The platform of a node: a host with a file system and UDP.
pub(crate) struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex; // because the operator's threads use the node too
    type Store = FileLog<FRAME>;
    type Transport = Sealed<CriticalSectionRawMutex, UdpLink, LoopClock, PEERS>;
    type Clock = LoopClock;
}

/// The largest number of clients that wait on one node, and of sessions in the cluster. A new
/// session replaces the one that was used the longest time ago.
pub(crate) const CLIENTS: usize = 64;
const SESSIONS: usize = 64;

/// The largest number of other nodes.
pub(crate) const PEERS: usize = 4;

/// Size in bytes of the commands that share one write to the disk, and of those that can be on
/// their way to the leader.
const BATCH: usize = 16 * 1024;

/// A log buffer of 64 KiB for up to 512 entries.
type Memory = Resources<'static, Host, 8192, 512, PEERS, FRAME, CLIENTS, SESSIONS, BATCH, BATCH>;

/// The size of a new log: 1 MiB, and two snapshots with the map and the sessions. The pages are
/// large because each new one takes three more syncs.
pub(crate) const SIZE: FileSize =
    FileSize { page: PAGE, log_pages: 8, snapshot_pages: (Map::LIMIT as u32 / PAGE + 1) as u16 };
const PAGE: u32 = 128 * 1024;

/// Runs a node until its disk fails or an operator stops it.
pub(crate) fn run(options: NodeOptions) -> Result<(), Box<dyn Error>> {
    let NodeOptions { id, timeout, .. } = options;
    let event_loop = EventLoop::new().map_err(|error| format!("node {id} cannot start: {error}"))?;
    let (clients, udp) = open_sockets(&event_loop, &options)?;
    let ClusterKey { cluster, secret, other } = open_key(&options)?;
    let (store, size) = open_log(&options, cluster)?;
    let store = store.with_sync_thread(Service::is_busy)?;
    let voters = NodeSet::first(options.addresses.len() as u32);
    let mut config = Config {
        election_timeout: timeout,
        heartbeat_interval: quoring::Duration(timeout.0 / 10),
        // As rarely as the log allows, because a snapshot takes several syncs.
        snapshot_after: (size.page * u32::from(size.log_pages) / 256).max(400),
        ..Config::new(id, cluster, voters)
    };
    if options.hold_generations {
        config.hold_generations();
    }
    let transport = Sealed::new(UdpLink(udp), event_loop.clock(), &config, SipMac, secret)?;
    transport.set_keys(secret, other.as_ref().map(|(_, secret)| *secret))?;
    let memory = Box::leak(Box::new(Memory::new())); // in firmware, use a static
    let started = block_on(quoring::new(config, store, transport, event_loop.clock(), memory));
    let failed = |error| format!("node {id} cannot start with {} and these --peers: {error}", options.folder.display());
    let (node, mut committed, runner) = started.map_err(failed)?;
    // Long enough for an election, and for a client to come back after its pause.
    committed.protect_sessions(quoring::Duration(2 * timeout.0 + 2_000_000));
    eprintln!("node {id} started at {}, last log entry: {}", options.address(), node.status().durable);
    if let Some((path, _)) = other {
        eprintln!("the node also accepts the key {}", path.display());
    }
    if node.status().is_recovering {
        eprintln!("the log may lack entries; the node recovers from all other nodes before it votes");
    }

    // These threads are idle most of the time. They may block, in standard input and output.
    thread::spawn(move || Console { node, cluster, options }.run());
    thread::spawn(move || status::print_events(node));
    thread::spawn(move || status::print_waits(node));
    thread::spawn(move || refusals::watch(node));

    // This thread does all the work: the node, its application, and a task for each client.
    let service = Service::new(node, event_loop.clock());
    match event_loop.block_on(select3(runner.run(), apply(committed), service.accept(&event_loop, clients))) {
        Either3::First(halt) => Err(halt.into()),
        Either3::Second(result) => result,
    }
}

/// Executes the steps of the application until the node halts.
async fn apply(mut committed: Committed<'static, Host>) -> Result<(), Box<dyn Error>> {
    loop {
        match committed.next().await? {
            Step::Apply(entry) => {
                // The command was checked before it was proposed. An error here means that another
                // version of this program proposed it.
                let command = str::from_utf8(entry.command())?;
                let response = map().apply(Command::parse(command)?);
                entry.respond(response.as_bytes());
            }
            // After an error the node asks again, or the next step reports that it has halted.
            Step::Save(save) => drop(save_map(save).await),
            Step::Restore(restore) => restore_map(restore).await?,
            Step::Timer(_) => {}
        }
    }
}

async fn save_map(mut save: Save<'_, 'static, Host>) -> Result<(), SaveError> {
    let bytes = map().snapshot();
    save.write(&bytes).await?;
    save.finish().await
}

async fn restore_map(mut restore: Restore<'_, 'static, Host>) -> Result<(), Box<dyn Error>> {
    let mut bytes = vec![0; restore.length() as usize];
    match restore.fill(&mut bytes).await {
        Err(RestoreError::Superseded) => return Ok(()), // the next step restores a newer one
        filled => filled?,
    }
    let (restored, index) = (Map::restore(&bytes).ok_or("the snapshot is not a valid map")?, restore.index());
    let keys = restored.len();
    *map() = restored;
    restore.finish()?; // after the map is replaced, because waiting reads continue now
    eprintln!("restored {keys} keys from a snapshot up to entry {index}");
    Ok(())
}

/// Locks the map. Do not hold the lock across an `await`.
pub(crate) fn map() -> MutexGuard<'static, Map> {
    static MAP: Mutex<Map> = Mutex::new(Map::new());
    MAP.lock().expect("no thread has panicked")
}
