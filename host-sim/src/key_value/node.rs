//! A node: its memory and its tasks.

use std::convert::Infallible;
use std::error::Error;
use std::thread;

use embassy_futures::select::{Either3, select3};
use quoring::event_loop::{EventLoop, LoopClock};
use quoring::host::{self, HostParts};
use quoring::{Config, NodeSet};

use super::applier::apply;
use super::key::ClusterKey;
use super::link::{FRAME, UdpLink};
use super::machine::read_machine_id;
use super::names::PeerNames;
use super::operator::Console;
use super::options::NodeOptions;
use super::service::Service;
use super::start::{check_tcp, explain_start, open_key, open_log, open_tcp, open_udp, own_address};
use super::token::Token;
use super::{control, listener, messages, refusals, status, stop};

/// The platform of a node.
pub(crate) type Host = host::Host<UdpLink, LoopClock, PEERS, FRAME>;

/// The largest number of other nodes.
pub(crate) const PEERS: usize = 4;

/// Size in bytes of the commands that share one write to the disk, and of those that can be on
/// their way to the leader.
const BATCH: usize = 16 * 1024;

/// Size of the log buffer in units of 8 bytes.
const RING: usize = 8192;

/// Runs a node, and returns why it cannot continue. If an operator stops it, the process ends.
pub(crate) fn run(options: NodeOptions) -> Box<dyn Error> {
    let Err(error) = try_run(options);
    error
}

fn try_run(options: NodeOptions) -> Result<Infallible, Box<dyn Error>> {
    #[cfg(unix)]
    super::signals::watch()?;
    messages::detach();
    let NodeOptions { id, timeout, serves_other_hosts, .. } = options;
    let event_loop = EventLoop::new().map_err(|error| format!("node {id} cannot start: {error}"))?;
    let own = own_address(&options)?;
    let udp = open_udp(&event_loop, &options, own)?;
    // The node listens only after it has read its log, so that clients use another node meanwhile.
    check_tcp(&options, own)?;
    let key = open_key(&options)?;
    Token::accept(&key);
    let ClusterKey { cluster, secret, other, .. } = key;
    let (log, size) = open_log(&options, cluster)?;
    // With several commands, the node has work while its disk syncs.
    let log = log.with_sync_thread(|| Service::commands() > 1)?.with_error_report(|error| say!("{error}"));
    let machine_id = read_machine_id(&options, log.board()? != 0)?;
    let voters = NodeSet::first(options.addresses.len() as u32);
    let config = Config {
        without_commissioning: options.without_commissioning,
        election_timeout: timeout,
        heartbeat_interval: quoring::Duration(timeout.0 / 10),
        // As rarely as the log allows, because a snapshot takes several syncs.
        snapshot_after: (size.page * u32::from(size.log_pages) / 256).max(400),
        ..Config::new(id, cluster, voters)
    };
    let (udp, keys) = (UdpLink::new(udp, id), (secret, other.as_ref().map(|(_, secret)| *secret)));
    let parts = HostParts { config, log, udp, clock: event_loop.clock(), keys, machine_id };
    let started = parts.start::<PEERS, RING, BATCH>();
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
    let service = Service::new(node, event_loop.clock(), (!serves_other_hosts).then_some(own.ip()));
    event_loop.spawn(service.clone().catch_up());
    let accept = listener::accept(&event_loop, clients, &service);
    match event_loop.block_on(select3(runner.run(), apply(&event_loop, committed), accept)) {
        Either3::First(halt) => Err(halt.into()),
        Either3::Second(result) => result,
    }
}
