//! A node. This is the part to copy into your own program.

use std::error::Error;
use std::io;
use std::net::TcpListener;
use std::sync::{Mutex, MutexGuard};
use std::{process, thread};

use embassy_futures::select::{select_array, select3};
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use futures_lite::future::block_on;
use quoring::clock::system::SystemClock;
use quoring::store::file::{FileLog, FileSize};
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::transport::udp::UdpTransport;
use quoring::{
    Committed, Config, Node, NodeId, NodeSet, Platform, Refused, Replicator, Resources, Restore, RestoreError, Save,
    SaveError, Step, Tasks, TransferError,
};

use super::command::Command;
use super::key::ClusterKey;
use super::map::Map;
use super::options::{NodeOptions, parse_address, parse_id};
use super::service::Service;
use super::status;

/// The platform of a node: a host with a file system and UDP.
pub(crate) struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex; // because the tasks run on several threads
    type Store = FileLog<FRAME>;
    type Transport = Sealed<CriticalSectionRawMutex, UdpTransport, SystemClock, PEERS>;
    type Clock = SystemClock;
}

/// The largest UDP payload in one Ethernet packet.
const FRAME: usize = 1472;

/// The largest number of clients that wait on one node, and of sessions in the cluster. A new
/// session replaces the one that was used the longest time ago.
const CLIENTS: usize = 32;
const SESSIONS: usize = 64;

/// The largest number of other nodes.
const PEERS: usize = 4;

/// A log buffer of 16 KiB for up to 256 entries.
type Memory = Resources<'static, Host, 2048, 256, PEERS, FRAME, CLIENTS, SESSIONS>;

/// 64 KiB of log, and two snapshots with the map and the sessions. The log can be this small
/// because the map is saved after every few hundred commands.
const SIZE: FileSize = FileSize { page: 8192, log_pages: 8, snapshot_pages: (Map::LIMIT / 8192 + 2) as u16 };

/// Runs a node until its disk fails or an operator stops it.
pub(crate) fn run(options: NodeOptions) -> Result<(), Box<dyn Error>> {
    let NodeOptions { id, addresses, folder, key, existing, timeout } = options;
    let peers: Vec<_> = (0..).filter_map(NodeId::new).zip(addresses.iter().copied()).collect();
    let address = addresses[usize::from(id.get())];
    let clients = TcpListener::bind(address)?;

    if !key.exists() && folder.join("log").exists() {
        return Err(format!("{} is missing: copy it from another node of the cluster", key.display()).into());
    }
    let ClusterKey { cluster, secret } = ClusterKey::read_or_create(&key)?;
    let open = if existing { FileLog::open_existing } else { FileLog::open };
    let store = open(folder, cluster, id, SIZE)?;
    let voters = peers.iter().fold(NodeSet::EMPTY, |voters, &(peer, _)| voters.with(peer));
    let config = Config {
        election_timeout: timeout,
        heartbeat_interval: quoring::Duration(timeout.0 / 10),
        snapshot_after: 400,
        ..Config::new(id, cluster, voters)
    };
    let udp = UdpTransport::bind(address, &peers)?;
    let transport = Sealed::new(udp, SystemClock::new(), &config, SipMac, secret)?;
    let memory = Box::leak(Box::new(Memory::new())); // in firmware, use a static
    let (node, mut committed, runner) = block_on(quoring::new(config, store, transport, SystemClock::new(), memory))?;
    // Long enough for an election, and for a client to come back after its pause.
    committed.protect_sessions(quoring::Duration(2 * timeout.0 + 2_000_000));
    eprintln!("node {id} started at {address}, last log entry: {}", node.status().durable);
    if node.status().is_recovering {
        eprintln!("the log may lack entries; the node recovers from all other nodes before it votes");
    }

    // A log in a file blocks while it writes, so the log writer has its own thread. So has the
    // application, which may be slow. All other tasks share one thread, which must be the only one
    // that calls `async_io::block_on`: each such thread would handle events of the sockets, and
    // have to wake this one for them.
    let Tasks { log_writer, replicators, receiver, ticker } = runner.split();
    thread::spawn(move || block_on(log_writer.run()));
    thread::spawn(move || {
        async_io::block_on(select3(receiver.run(), select_array(replicators.map(Replicator::run)), ticker.run()))
    });
    thread::spawn(move || Service::new(node).accept(&clients));
    thread::spawn(move || read_operator_commands(node));
    thread::spawn(move || status::print_events(node));
    thread::spawn(move || status::print_waits(node));
    block_on(apply(committed))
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
    let mut rest = &mut bytes[..];
    while !rest.is_empty() {
        match restore.read(rest).await {
            Ok(count) => rest = &mut rest[count..],
            Err(RestoreError::Superseded) => return Ok(()), // the next step restores a newer one
            Err(error) => return Err(error.into()),
        }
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

/// Executes the operator's commands, one per line of standard input.
fn read_operator_commands(node: Node<'static, Host>) {
    for line in io::stdin().lines().map_while(Result::ok) {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [] => {}
            ["stop"] => stop(node),
            ["peer", id, address] => match (parse_id(id), parse_address(address)) {
                (Ok(id), Ok(address)) => node.transport().link().set_peer(id, address),
                (Err(reason), _) | (_, Err(reason)) => eprintln!("{reason}"),
            },
            _ => eprintln!("unknown command {line}: use stop, or peer ID ADDRESS"),
        }
    }
}

/// Exits the process. A leader transfers leadership first, so that clients need not wait for an
/// election.
fn stop(node: Node<'static, Host>) {
    match block_on(node.transfer(None)) {
        Ok(successor) => eprintln!("transferred leadership to node {successor}"),
        Err(TransferError::Refused(Refused::NotLeader { .. } | Refused::NoLeader)) => {}
        Err(error) => eprintln!("leadership was not transferred: {error}"),
    }
    // Nothing must be closed or flushed: acknowledged entries are always durable.
    process::exit(0);
}
