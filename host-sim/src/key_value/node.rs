//! A node: its memory and its tasks.

use std::convert::Infallible;
use std::error::Error;
use std::thread;

use embassy_futures::select::{Either3, select3};
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use futures_lite::future::block_on;
use quoring::clock::OnBoard;
use quoring::event_loop::{EventLoop, LoopClock};
use quoring::store::file::FileLog;
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{Config, NodeSet, Platform, Resources};

use super::applier::apply;
use super::key::ClusterKey;
use super::link::{FRAME, UdpLink};
use super::machine::read_machine_id;
use super::names::PeerNames;
use super::operator::Console;
use super::options::NodeOptions;
use super::service::Service;
use super::start::{check_tcp, explain_start, open_key, open_log, open_tcp, open_udp, own_address};
use super::{control, listener, messages, refusals, status, stop};

/// The platform of a node: a host with a file system and UDP.
pub(crate) struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex; // because the operator's threads use the node too
    type Store = FileLog<FRAME>;
    type Transport = Sealed<CriticalSectionRawMutex, UdpLink, LoopClock, PEERS>;
    type Clock = OnBoard<LoopClock>;
}

/// The largest number of clients that wait on one node, and of sessions in the cluster. A new
/// session replaces the least recently used one.
pub(crate) const CLIENTS: usize = 64;
const SESSIONS: usize = 64;

/// The largest number of other nodes.
pub(crate) const PEERS: usize = 4;

/// Size in bytes of the commands that share one write to the disk, and of those that can be on
/// their way to the leader.
const BATCH: usize = 16 * 1024;

/// A log buffer of 64 KiB for up to 512 entries.
type Memory = Resources<'static, Host, 8192, 512, PEERS, FRAME, CLIENTS, SESSIONS, BATCH, BATCH>;

/// Runs a node, and returns why it cannot continue. If an operator stops it, the process ends.
pub(crate) fn run(options: NodeOptions) -> Box<dyn Error> {
    let Err(error) = try_run(options);
    error
}

fn try_run(options: NodeOptions) -> Result<Infallible, Box<dyn Error>> {
    #[cfg(unix)]
    super::signals::watch()?;
    messages::detach();
    let NodeOptions { id, timeout, .. } = options;
    let event_loop = EventLoop::new().map_err(|error| format!("node {id} cannot start: {error}"))?;
    let own = own_address(&options)?;
    let udp = open_udp(&event_loop, &options, own)?;
    // The node listens only after it has read its log, so that clients use another node meanwhile.
    check_tcp(&options, own)?;
    let ClusterKey { cluster, secret, other, .. } = open_key(&options)?;
    let (store, size) = open_log(&options, cluster)?;
    // With several commands, the node has work while its disk syncs.
    let store = store.with_sync_thread(|| Service::commands() > 1)?.with_error_report(|error| say!("{error}"));
    let clock = OnBoard::new(event_loop.clock(), &read_machine_id(&options, store.board()?)?, 0);
    let voters = NodeSet::first(options.addresses.len() as u32);
    let config = Config {
        election_timeout: timeout,
        heartbeat_interval: quoring::Duration(timeout.0 / 10),
        // As rarely as the log allows, because a snapshot takes several syncs.
        snapshot_after: (size.page * u32::from(size.log_pages) / 256).max(400),
        ..Config::new(id, cluster, voters)
    };
    let transport = Sealed::new(UdpLink::new(udp, id), event_loop.clock(), &config, SipMac, secret)?;
    transport.set_keys(secret, other.as_ref().map(|(_, secret)| *secret))?;
    let memory = Box::leak(Box::new(Memory::new())); // in firmware, use a static
    let started = block_on(quoring::new(config, store, transport, clock, memory));
    let (node, mut committed, runner) = started.map_err(|error| explain_start(&options, &error))?;
    let clients = open_tcp(&event_loop, &options, own)?;
    // Long enough for an election, and for a client to come back after its pause.
    committed.protect_sessions(quoring::Duration(2 * timeout.0 + 2_000_000));
    say!("node {id} started at {own}, last log entry: {}", node.status().durable);
    if let Some((path, _)) = other {
        say!("the node also accepts the key {}", path.display());
    }
    if node.status().is_recovering {
        say!("the log may lack entries; the node recovers from all other nodes before it votes");
    }

    // The threads that start here are idle most of the time.
    stop::register(node, timeout);
    let names = &*Box::leak(Box::new(PeerNames::new(&node.transport().link().udp, own)));
    options.peers().for_each(|(peer, address)| names.set(peer, address.clone()));
    let console = &*Box::leak(Box::new(Console { node, cluster, options, names }));
    control::listen(console);
    thread::spawn(|| console.run());
    thread::spawn(move || status::print_events(node));
    thread::spawn(move || status::print_waits(node));
    thread::spawn(move || refusals::watch(node));

    // This thread does all the work: the node, its application, and a task for each client.
    let service = Service::new(node, event_loop.clock());
    event_loop.spawn(service.clone().catch_up());
    let accept = listener::accept(&event_loop, clients, &service);
    match event_loop.block_on(select3(runner.run(), apply(&event_loop, committed), accept)) {
        Either3::First(halt) => Err(halt.into()),
        Either3::Second(result) => result,
    }
}
