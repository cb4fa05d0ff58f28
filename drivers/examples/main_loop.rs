//! Three controllers without an executor, of which one drives a valve. When it loses power, a
//! standby takes over. They share this process and its main loop, and their time is simulated.
//!
//! ```text
//! cargo run -p quoring --example main_loop
//! ```

use std::error::Error;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::Poll;

use quoring::mutex::NoopRawMutex;
use quoring::plain::{PlainNode, PlainResources, Uptime};
use quoring::state::{ByteState, Response};
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{ClusterId, Config, Instant, NodeId, NodeSet};

const NODES: usize = 3;
const FRAME: usize = 128;

// On a board, these are its flash and its bus.
type Store = PagedLog<Ram<2048, 6>, 4, 4, FRAME>;
type Network = MemoryNetwork<NoopRawMutex, NODES, FRAME, 16>;
type Link = MemoryTransport<'static, NoopRawMutex, FRAME, 16>;

static MICROSECONDS: AtomicU64 = AtomicU64::new(0);

struct Controller {
    node: PlainNode<'static, Store, Link, Uptime>,
    /// The replicated state: the position of the valve.
    valve: ByteState<1>,
}

fn main() -> Result<(), Box<dyn Error>> {
    let network: &Network = keep(Network::new());
    let ids = NodeSet::first(NODES as u32);
    let mut controllers: Vec<Controller> = ids.iter().map(|id| start(id, network)).collect::<Result<_, _>>()?;

    set_valve(&mut controllers, 40)?;
    let driver = show_driver(&mut controllers)?;
    println!("it loses power");
    controllers.remove(driver);
    show_driver(&mut controllers)?;
    set_valve(&mut controllers, 75)?;
    show_driver(&mut controllers)?;
    Ok(())
}

fn start(id: NodeId, network: &'static Network) -> Result<Controller, Box<dyn Error>> {
    let mut config = Config::new(id, ClusterId::derive(b"my machine"), NodeSet::first(NODES as u32));
    config.lease_drift = Some(1000);
    config.without_commissioning = true; // the logs are in RAM, so each start is the first
    let owner = Owner { cluster: config.cluster, node: id };
    let store = keep(Store::new(Ram::new(), owner, Layout { log_pages: 4, snapshot_pages: 1 })?);
    let link = keep(network.endpoint(id).ok_or("the network has no such node")?);
    let memory = keep(PlainResources::<128, 16, { NODES - 1 }, FRAME>::new());
    let node = PlainNode::start(&config, store, link, Uptime(now), memory)?;
    Ok(Controller { node, valve: ByteState::new([0], apply) })
}

fn apply(valve: &mut [u8; 1], command: &[u8]) -> Response {
    let &[position] = command else { return b"not a position".into() };
    *valve = [position];
    b"done".into()
}

/// One pass of each controller's main loop. It takes a millisecond.
fn poll(controllers: &mut [Controller]) -> Result<(), Box<dyn Error>> {
    for Controller { node, valve } in controllers {
        node.poll(valve)?;
    }
    MICROSECONDS.fetch_add(1000, Relaxed);
    Ok(())
}

/// Sends a command from the first controller, whether it leads or not, and waits for the response.
fn set_valve(controllers: &mut [Controller], position: u8) -> Result<(), Box<dyn Error>> {
    let request = controllers[0].node.submit(&[position])?;
    loop {
        poll(controllers)?;
        if let Poll::Ready(response) = controllers[0].node.result(request) {
            println!("set the valve to {position} %: {}", response?.escape_ascii());
            return Ok(());
        }
    }
}

/// Waits until a controller has the output lease, and returns which one.
fn show_driver(controllers: &mut [Controller]) -> Result<usize, Box<dyn Error>> {
    loop {
        poll(controllers)?;
        if let Some(driver) = controllers.iter().position(|controller| controller.node.output_lease().holds(now())) {
            let Controller { node, valve } = &controllers[driver];
            println!("after {} ms, node {} drives the valve at {} %", now().0 / 1000, node.status().id, valve.bytes[0]);
            return Ok(driver);
        }
    }
}

fn now() -> Instant {
    Instant(MICROSECONDS.load(Relaxed))
}

/// Keeps a value forever. Firmware uses a `static` for that.
fn keep<T>(value: T) -> &'static mut T {
    Box::leak(Box::new(value))
}
