//! The node, its client and its status line.

use std::convert::Infallible;
use std::error::Error;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use futures_lite::future::block_on;
use quoring::clock::system::SystemClock;
use quoring::mutex::CriticalSectionRawMutex as Mutex;
use quoring::state::ByteState;
use quoring::status::Event;
use quoring::store::file::{FileLog, FileSize};
use quoring::transport::can::{Can, CanBuffers, CanConfig, CanStatus, SocketCan};
use quoring::{ClusterId, Config, Node, NodeId, NodeSet, Platform, Resources, UpdateError, resources};

const USAGE: &str = "the arguments are INTERFACE ID [fd] [extended] [whole-bus]";
const FRAME: usize = 256;
const BIT_RATE: u32 = 250_000;

/// How many commands of this node were confirmed.
static CONFIRMED: AtomicU32 = AtomicU32::new(0);

struct Host;

impl Platform for Host {
    type Mutex = Mutex;
    type Store = FileLog<FRAME>;
    type Transport = Can<'static, Mutex, SocketCan, SystemClock>;
    type Clock = SystemClock;
}

pub(crate) fn run(arguments: &[String]) -> Result<Infallible, Box<dyn Error>> {
    let [interface, id, options @ ..] = arguments else { return Err(USAGE.into()) };
    let id = NodeId::new(id.parse()?).ok_or(USAGE)?;
    let bus = bus(options)?;
    let mut config = Config::new(id, ClusterId::derive(b"counters on CAN"), NodeSet::first(3));
    config.without_commissioning = true; // for this demo: see `Node::commission`
    let clock = SystemClock::new();
    let buffers = Box::leak(Box::new(CanBuffers::<FRAME, 2>::new()));
    let link = Can::new(SocketCan::open(interface, bus)?, clock, &config, bus, buffers)?;
    let store = FileLog::open(format!("log-{id}"), config.cluster, id, FileSize::new(4096, 4, 2))?;
    let memory: &mut resources!(Host, nodes: 3, frame: FRAME) = Box::leak(Box::new(Resources::new()));
    let (node, mut committed, runner) = block_on(quoring::new(config, store, link, clock, memory))?;
    thread::spawn(move || block_on(runner.run()));
    thread::spawn(move || send_commands(node));
    thread::spawn(move || print_status(node));

    // One counter for each value of a byte.
    let mut counters = ByteState::new([0; 256], |counters, command| {
        for byte in command {
            let counter = &mut counters[usize::from(*byte)];
            *counter = counter.wrapping_add(1);
        }
        b"counted".into()
    });
    loop {
        match block_on(committed.update(&mut counters)) {
            Ok(()) => {}
            Err(UpdateError::Halted(halt)) => return Err(halt.into()),
            Err(error) => eprintln!("{error}"), // the node continues
        }
    }
}

fn bus(options: &[String]) -> Result<CanConfig, &'static str> {
    let identifiers = if options.iter().any(|option| option == "extended") {
        CanConfig::extended(0x1800_0000, BIT_RATE)
    } else {
        CanConfig::standard(0x680, BIT_RATE)
    };
    options.iter().try_fold(identifiers, |bus, option| match option.as_str() {
        "extended" => Ok(bus),
        "fd" => Ok(bus.with_fd()),
        "whole-bus" => Ok(bus.with_share(100)),
        _ => Err(USAGE),
    })
}

fn send_commands(node: Node<'static, Host>) {
    while let Ok(mut session) = block_on(node.session()) {
        while block_on(session.propose(b"a command for several frames")).is_ok() {
            CONFIRMED.fetch_add(1, Relaxed);
            thread::sleep(Duration::from_millis(200));
        }
    }
}

fn print_status(node: Node<'static, Host>) {
    let mut installed = 0;
    loop {
        let events = std::iter::from_fn(|| node.poll_event());
        installed += events.filter(|event| matches!(event, Event::SnapshotInstalled { .. })).count();
        let CanStatus { bus, peers, failed_writes, duplicate_id_frames, .. } = node.transport().status();
        println!(
            "confirmed={} applied={} installed_snapshots={installed} bus={bus:?} peers={} \
             failed_writes={failed_writes} duplicate_id_frames={duplicate_id_frames}",
            CONFIRMED.load(Relaxed),
            node.status().applied.0,
            peers.len(),
        );
        thread::sleep(Duration::from_millis(500));
    }
}
