//! A cluster of one node, which counts its starts. `check` builds it from vendored crates.

use std::error::Error;
use std::net::SocketAddr;
use std::thread;

use futures_lite::future::block_on;
use quoring::clock::system::SystemClock;
use quoring::mutex::CriticalSectionRawMutex;
use quoring::state::{ByteState, Response};
use quoring::store::file::{FileLog, FileSize};
use quoring::transport::udp::UdpTransport;
use quoring::{ClusterId, Config, NodeId, NodeSet, Platform, Resources, UpdateError, resources};

const FRAME: usize = 512;

struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex;
    type Store = FileLog<FRAME>;
    type Transport = UdpTransport;
    type Clock = SystemClock;
}

fn count(starts: &mut [u8; 1], _command: &[u8]) -> Response {
    starts[0] += 1;
    (*starts).into()
}

fn main() -> Result<(), Box<dyn Error>> {
    let id = NodeId::new(0).expect("0 to 31");
    let mut config = Config::new(id, ClusterId::derive(b"starts"), NodeSet::first(1));
    (config.without_commissioning, config.trusts_network) = (true, true);
    let store = FileLog::open("log", config.cluster, id, FileSize::default())?;
    let transport = UdpTransport::bind(SocketAddr::from(([127, 0, 0, 1], 0)), &[])?;
    let memory: &mut resources!(Host, nodes: 3, frame: FRAME) = Box::leak(Box::new(Resources::new()));
    let (node, mut committed, runner) = block_on(quoring::new(config, store, transport, SystemClock::new(), memory))?;
    thread::spawn(move || block_on(runner.run()));
    thread::spawn(move || {
        let mut starts = ByteState::new([0], count);
        loop {
            match block_on(committed.update(&mut starts)) {
                Ok(()) => {}
                Err(UpdateError::Halted(halt)) => break eprintln!("{halt}"),
                Err(error) => eprintln!("{error}"), // the node goes on
            }
        }
    });
    let response = block_on(async { node.session().await?.propose(b"count").await })?;
    println!("start {}", response[0]);
    Ok(())
}
