//! An example of a node on a board with flash and Ethernet. The library `quoring_mps2` contains the
//! drivers of the board, and `quoring_registers` the replicated application.
#![no_std]
#![no_main]

#[cfg(feature = "defmt")]
mod events;
#[cfg_attr(not(feature = "udp"), path = "link/raw.rs")]
#[cfg_attr(feature = "udp", path = "link/udp.rs")]
mod link;
#[cfg(feature = "output")]
mod output;

use embassy_executor::{SpawnError, SpawnToken, Spawner};
use mutex::raw_impls::single_core_thread_mode::ThreadModeRawMutex;
use panic_halt as _;
use quoring::clock::embassy::NonstopEmbassyClock;
use quoring::store::nor::Nor;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::tasks::{LogWriter, Receiver, Replicator, Tasks, Ticker};
#[cfg(not(feature = "open"))]
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{ClusterId, Committed, Config, Duration, NodeId, NodeSet, Platform, Resources};
use quoring_mps2::{Board, Flash, Uart};
use quoring_registers::{Application, Service, Text};
#[cfg(not(feature = "udp"))]
use static_cell::ConstStaticCell;
#[cfg(feature = "udp")]
use static_cell::StaticCell;

/// The transport. Others may be able to send on the Ethernet, so all frames are authenticated.
#[cfg(not(feature = "open"))]
type Transport = Sealed<ThreadModeRawMutex, link::Link, NonstopEmbassyClock, PEERS>;
#[cfg(feature = "open")]
use crate::link::Link as Transport;

/// The parts that the node uses.
struct Mps2;

impl Platform for Mps2 {
    type Mutex = ThreadModeRawMutex; // all tasks run in thread mode
    type Store = PagedLog<Nor<Flash>, 8, 4, FRAME>;
    type Transport = Transport;
    type Clock = NonstopEmbassyClock;
}

/// The number of other nodes. With the feature `members`, one of them is a spare at first.
const PEERS: usize = if cfg!(feature = "five") {
    4
} else if cfg!(feature = "members") {
    3
} else {
    2
};
const FRAME: usize = 224;

/// 32 KiB of log, and two snapshots of up to 4 KiB.
const LAYOUT: Layout = Layout { log_pages: 8, snapshot_pages: 1 };

/// The memory of the node: a ring of 2 KiB with up to 32 entries, 8 waiting clients and 8 sessions.
type Memory = Resources<'static, Mps2, 256, 32, PEERS, FRAME, 8, 8>;

#[cfg(not(feature = "udp"))]
static MEMORY: ConstStaticCell<Memory> = ConstStaticCell::new(Resources::new());
/// A `ConstStaticCell` needs a `Send` type, which the network stack is not.
#[cfg(feature = "udp")]
static MEMORY: StaticCell<Memory> = StaticCell::new();

static REGISTERS: Application<ThreadModeRawMutex> = Application::new();

#[cfg(feature = "recording")]
static RECORDER: quoring::recording::RamRecorder<{ 3 << 20 }> = quoring::recording::RamRecorder::new();

#[cortex_m_rt::entry]
fn main() -> ! {
    quoring_mps2::run(|spawner| spawn(spawner, start(spawner)))
}

/// Recovers the node from flash and starts its tasks.
#[embassy_executor::task]
async fn start(spawner: Spawner) {
    let Board { ethernet, flash, identity, mut line } = Board::take();
    // Images without authentication can take the place of the first ones, which had this id.
    let cluster = if cfg!(feature = "open") { ClusterId(0x5155_4F52) } else { ClusterId::derive(&identity.machine) };
    // The address of the network chip contains the node's number and the number of nodes.
    let [.., nodes, id] = ethernet.address();
    let (id, nodes) = (NodeId::new(id).expect("a cluster has 32 nodes at most"), NodeSet::first(nodes.into()));
    let spares =
        if cfg!(feature = "members") { nodes.difference(NodeSet::first(PEERS as u32)) } else { NodeSet::EMPTY };
    let config = Config {
        election_timeout: Duration::from_millis(400),
        heartbeat_interval: Duration::from_millis(100),
        snapshot_after: 200,
        spares,
        // The witness is another board, with the highest number.
        #[cfg(feature = "witness")]
        witness: nodes.iter().last(),
        #[cfg(feature = "versions")]
        command_version: 1,
        #[cfg(feature = "time")]
        time_stamps: true,
        // The crystals of all boards together are off by less than 0.1 %.
        #[cfg(feature = "output")]
        lease_drift: Some(1000),
        #[cfg(feature = "recording")]
        recorder: Some(&RECORDER),
        without_commissioning: true,
        trusts_network: true,
        ..Config::new(id, cluster, nodes.difference(spares))
    };
    let owner = Owner { cluster, node: id };
    let store =
        PagedLog::new(Nor::new(flash).with_ordered_writes(), owner, LAYOUT).expect("the layout fits this flash");
    let link = link::open(spawner, ethernet);
    #[cfg(not(feature = "open"))]
    let link = Sealed::new(link, NonstopEmbassyClock, &config, SipMac, identity.key).expect("the machine was set up");
    let memory = cfg_select! {
        feature = "udp" => MEMORY.init_with(Resources::new),
        _ => MEMORY.take(),
    };
    match quoring::new(config, store, link, NonstopEmbassyClock, memory).await {
        Ok((node, committed, runner)) => {
            let Tasks { log_writer, replicators, receiver, ticker } = runner.split();
            spawn(spawner, write_log(log_writer));
            replicators.into_iter().for_each(|replicator| spawn(spawner, replicate(replicator)));
            spawn(spawner, receive(receiver));
            spawn(spawner, tick(ticker));
            spawn(spawner, apply(committed));
            #[cfg(feature = "defmt")]
            spawn(spawner, events::report(node));
            #[cfg(feature = "output")]
            output::start(node.output_lease());
            let service = Service { node, application: &REGISTERS, clock: NonstopEmbassyClock };
            spawn(spawner, serve(service, line));
        }
        Err(error) => {
            let Ok(()) = Text::failed(error).write(&mut line).await;
        }
    }
}

// The tasks end when the node has halted. The board continues to run, so that a client can ask for
// the reason with `halted`. A product would raise an alarm here.

#[embassy_executor::task]
async fn write_log(task: LogWriter<'static, Mps2>) {
    task.run().await;
}

#[embassy_executor::task(pool_size = PEERS)]
async fn replicate(task: Replicator<'static, Mps2>) {
    task.run().await;
}

#[embassy_executor::task]
async fn receive(task: Receiver<'static, Mps2>) {
    task.run().await;
}

#[embassy_executor::task]
async fn tick(task: Ticker<'static, Mps2>) {
    task.run().await;
}

#[embassy_executor::task]
async fn apply(committed: Committed<'static, Mps2>) {
    REGISTERS.run(committed, quoring_mps2::mark).await;
}

#[embassy_executor::task]
async fn serve(service: Service<'static, Mps2, ThreadModeRawMutex, NonstopEmbassyClock>, line: Uart) {
    let Ok(()) = service.serve(line).await;
}

/// Spawns a task. Each task is spawned once, so there is always space for it.
fn spawn<S>(spawner: Spawner, task: Result<SpawnToken<S>, SpawnError>) {
    spawner.spawn(task.expect("each task is spawned once"));
}
