//! One of the three nodes, and its output.

use std::convert::Infallible;
use std::error::Error;
use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::{io, process, thread, time};

use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use futures_lite::future::block_on;
use quoring::clock::Clock;
use quoring::clock::system::SystemClock;
use quoring::state::LocalTimer;
use quoring::store::file::{FileLog, FileSize};
use quoring::transport::udp::UdpTransport;
use quoring::{ClusterId, Config, Instant, Node, NodeId, NodeSet, Platform, Resources, UpdateError, resources};

use crate::valve::Valve;

const FRAME: usize = 256;

struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex;
    type Store = FileLog<FRAME>;
    type Transport = UdpTransport; // without authentication: see the guide's chapter on security
    type Clock = SystemClock;
}

/// Runs a node, with its log in the current folder.
pub(crate) fn run(id: u8, ports: [u16; 3]) -> Result<Infallible, Box<dyn Error>> {
    let (id, nodes, clock) = (NodeId::new(id).ok_or("no such node")?, NodeSet::first(3), SystemClock::new());
    let address = |id: NodeId| SocketAddr::from(([127, 0, 0, 1], ports[usize::from(id.get())]));
    let mut config = Config { time_stamps: true, ..Config::new(id, ClusterId::derive(b"my garden"), nodes) };
    config.without_commissioning = true; // for this demo: see `Node::commission`
    config.trusts_network = true; // the nodes use the loopback; on a network, use `Sealed`
    let store = FileLog::open(format!("valve-{id}"), config.cluster, id, FileSize::default())?;
    let transport = UdpTransport::bind(address(id), &nodes.iter().map(|id| (id, address(id))).collect::<Vec<_>>())?;
    let memory: &mut resources!(Host, nodes: 3, frame: FRAME) = Box::leak(Box::new(Resources::new()));
    let (node, mut committed, runner) = block_on(quoring::new(config, store, transport, clock, memory))?;

    let (output, ends) = channel();
    thread::spawn(move || block_on(runner.run()));
    thread::spawn(move || block_on(node.run_local_timers()));
    thread::spawn(move || drive_output(&ends, clock));
    thread::spawn(move || operate(node));
    let (mut valve, mut timer) = (Valve::default(), LocalTimer::for_one_field());
    loop {
        match block_on(committed.update(&mut valve)) {
            Ok(()) => {}
            Err(UpdateError::Halted(halt)) => return Err(halt.into()),
            Err(error) => eprintln!("{error}"), // the node continues
        }
        output.send(timer.update(&committed, valve.open_until))?;
    }
}

/// Keeps the output on until the last time that it got. On a board, a hardware timer does this.
fn drive_output(ends: &Receiver<Instant>, clock: SystemClock) {
    while let Ok(mut end) = ends.recv() {
        if clock.now() >= end {
            continue;
        }
        println!("the valve opens for {} ms", (end - clock.now()).0 / 1000);
        let reason = loop {
            match ends.recv_timeout(time::Duration::from_micros((end - clock.now()).0)) {
                Ok(Instant(0)) => break "the cluster has closed it",
                Ok(next) => end = next,
                Err(RecvTimeoutError::Timeout) => break "its local timer has ended",
                Err(RecvTimeoutError::Disconnected) => break "the node has stopped",
            }
        };
        println!("the valve closes: {reason}");
    }
}

/// Reads commands from the terminal, and exits at the end of the input.
fn operate(node: Node<'static, Host>) {
    for line in io::stdin().lines().map_while(Result::ok) {
        match block_on(async { node.session().await?.propose(line.trim().as_bytes()).await }) {
            Ok(response) => println!("response: {}", String::from_utf8_lossy(&response)),
            Err(error) => println!("{error}"),
        }
    }
    process::exit(0);
}
