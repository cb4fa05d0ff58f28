//! Three nodes whose leader sends log entries once for both followers, by UDP multicast.
//!
//! ```text
//! cargo run --release -p quoring --example multicast              the loop in `replicate.rs`
//! cargo run --release -p quoring --example multicast separate     the usual loop, for comparison
//! ```
//!
//! All nodes run in one process here, and their logs are in RAM.

mod replicate;

use std::error::Error;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread;

use async_io::Async;
use embassy_futures::select::{select_array, select4};
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use futures_lite::future::block_on;
use quoring::clock::system::SystemClock;
use quoring::state::{ByteState, Response};
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::tasks::{Replicator, Tasks};
use quoring::transport::Transport;
use quoring::{ClusterId, Config, Node, NodeId, NodeSet, Platform, Resources, UpdateError, resources};
use replicate::{Multicast, replicate};
use socket2::{Domain, Protocol, Socket, Type};

const NODES: usize = 3;
/// The size of the largest message. A datagram has space for the headers of two messages.
const FRAME: usize = 1392;
const COMMANDS: u32 = 300;
const GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 255, 74, 0), 7410);

static DATAGRAMS: AtomicUsize = AtomicUsize::new(0);
static BYTES: AtomicUsize = AtomicUsize::new(0);

struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex;
    type Store = PagedLog<Ram<4096, 32>, 32, 4, FRAME>;
    type Transport = Multicast<Group>;
    type Clock = SystemClock;
}

/// A multicast group on the loopback interface.
struct Group(Async<UdpSocket>);

impl Group {
    fn join() -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
        socket.set_reuse_address(true)?; // all nodes receive at the same port
        socket.bind(&SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, GROUP.port()).into())?;
        socket.join_multicast_v4(GROUP.ip(), &Ipv4Addr::LOCALHOST)?;
        socket.set_multicast_if_v4(&Ipv4Addr::LOCALHOST)?;
        Ok(Self(Async::new(socket.into())?))
    }
}

impl Transport for Group {
    type Error = io::Error;

    const NEEDS_KEY: bool = true;

    async fn send(&self, _: NodeId, datagram: &[u8]) -> io::Result<()> {
        DATAGRAMS.fetch_add(1, Relaxed);
        BYTES.fetch_add(datagram.len(), Relaxed);
        self.0.send_to(datagram, GROUP).await.map(drop)
    }

    async fn receive(&self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.recv_from(buffer).await.map(|(len, _)| len)
    }
}

fn main() {
    if let Err(error) = run() {
        eprintln!("{error}");
    }
}

fn run() -> Result<(), Box<dyn Error>> {
    let is_separate = std::env::args().nth(1).is_some_and(|word| word == "separate");
    let nodes = NodeSet::first(NODES as u32).iter().map(|id| start(id, is_separate)).collect::<Result<Vec<_>, _>>()?;
    let mut session = block_on(nodes[0].session())?;
    let before = (DATAGRAMS.load(Relaxed), BYTES.load(Relaxed));
    for _ in 0..COMMANDS {
        block_on(session.propose(&[7; 100]))?;
    }
    let (datagrams, bytes) = (DATAGRAMS.load(Relaxed) - before.0, BYTES.load(Relaxed) - before.1);
    println!("{COMMANDS} commands of 100 bytes: {datagrams} datagrams with {bytes} bytes");
    Ok(())
}

/// Starts a node on a thread of its own.
fn start(id: NodeId, is_separate: bool) -> Result<Node<'static, Host>, Box<dyn Error>> {
    let mut config = Config::new(id, ClusterId::derive(b"multicast"), NodeSet::first(NODES as u32));
    config.without_commissioning = true; // the logs are in RAM, so each start is the first
    config.trusts_network = true; // the group stays on this machine
    let owner = Owner { cluster: config.cluster, node: id };
    let store = PagedLog::new(Ram::new(), owner, Layout { log_pages: 32, snapshot_pages: 0 })?;
    let transport = Multicast { node: id, link: Group::join()? };
    let memory: &mut resources!(Host, nodes: NODES, frame: FRAME) = Box::leak(Box::new(Resources::new()));
    let (node, mut committed, runner) = block_on(quoring::new(config, store, transport, SystemClock::new(), memory))?;

    thread::spawn(move || {
        let Tasks { log_writer, replicators, receiver, ticker } = runner.split();
        let replicators = async {
            if is_separate {
                select_array(replicators.map(Replicator::run)).await.0
            } else {
                replicate(replicators, node.transport()).await
            }
        };
        block_on(select4(receiver.run(), replicators, ticker.run(), log_writer.run()))
    });
    thread::spawn(move || {
        let mut nothing = ByteState::new([0], |_, _| Response::EMPTY);
        loop {
            match block_on(committed.update(&mut nothing)) {
                Ok(()) => {}
                Err(UpdateError::Halted(halt)) => break eprintln!("{halt}"),
                Err(error) => eprintln!("{error}"), // the node continues
            }
        }
    });
    Ok(node)
}
