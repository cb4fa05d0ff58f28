//! Three nodes on one chip. The program tests elections, commands, reads on every node and a
//! transfer of leadership. It ends the emulator, with code 0 if the test succeeds.
#![no_std]
#![no_main]

use core::ops::Range;
use core::panic::PanicInfo;
use core::sync::atomic::{AtomicU32, Ordering::Relaxed};

use embassy_futures::select::{select, select_array, select3};
use embassy_futures::{block_on, yield_now};
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex as Mutex;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{Clock, ClusterId, Config, Instant, Node, NodeId, NodeSet, Platform, Resources, Role};
use quoring_registers::{Application, Command, REGISTER_COUNT};
use semihosting::{println, process::exit};
use static_cell::ConstStaticCell;

/// The parts that each node uses. The log is in RAM, and the time is virtual.
struct Virt;

impl Platform for Virt {
    type Mutex = Mutex;
    type Store = PagedLog<&'static mut Ram<PAGE, PAGES>, LOG_PAGES, 4, FRAME>;
    type Transport = MemoryTransport<'static, Mutex, FRAME, 4>;
    type Clock = Self;
}

impl Clock for Virt {
    fn now(&self) -> Instant {
        Instant(1000 * u64::from(MILLISECONDS.load(Relaxed)))
    }

    async fn sleep_until(&self, deadline: Instant) {
        while self.now() < deadline {
            yield_now().await;
        }
    }
}

const NODES: usize = 3;
const FRAME: usize = 240;
/// The number of pages of a log. Two snapshots have a page each.
const LOG_PAGES: usize = 8;
const PAGES: usize = LOG_PAGES + 2;
const PAGE: usize = 784;

static MILLISECONDS: AtomicU32 = AtomicU32::new(0);
static NETWORK: MemoryNetwork<Mutex, NODES, FRAME, 4> = MemoryNetwork::new();
static MEMORY: [ConstStaticCell<Resources<'static, Virt, 128, 32, { NODES - 1 }, FRAME, 4, 0>>; NODES] =
    [const { ConstStaticCell::new(Resources::new()) }; NODES];
static MEDIA: [ConstStaticCell<Ram<PAGE, PAGES>>; NODES] = [const { ConstStaticCell::new(Ram::new()) }; NODES];
static REGISTERS: [Application<Mutex>; NODES] = [const { Application::new() }; NODES];

type Nodes = [Node<'static, Virt>; NODES];

#[riscv_rt::entry]
fn main() -> ! {
    let started: [_; NODES] = core::array::from_fn(start);
    let nodes = started.each_ref().map(|(node, _)| *node);
    let time = async {
        while MILLISECONDS.fetch_add(1, Relaxed) < 60_000 {
            yield_now().await;
        }
    };
    block_on(select3(select_array(started.map(|(_, tasks)| tasks)), test(nodes), time));
    panic!("a node has stopped, or the time is over: {nodes:?}")
}

/// Starts a node, and returns it with its tasks.
fn start(index: usize) -> (Node<'static, Virt>, impl Future) {
    let id = NodeId::new(index as u8).expect("a cluster has 32 nodes at most");
    let config = Config {
        snapshot_after: 20,
        without_commissioning: true,
        ..Config::new(id, ClusterId(0x5155_4F52), NodeSet::first(NODES as u32))
    };
    let link = NETWORK.endpoint(id).expect("the network has an endpoint per node");
    let log = PagedLog::new(MEDIA[index].take(), Owner::new(config.cluster, id), Layout::new(LOG_PAGES as u16, 1));
    let started = block_on(quoring::new(config, log.expect("pages for a record"), link, Virt, MEMORY[index].take()));
    let (node, committed, runner) = started.expect("an empty log is valid");
    (node, select(runner.run(), REGISTERS[index].run(committed, || {})))
}

/// Writes and reads registers like a client, and checks the results.
async fn test(nodes: Nodes) {
    put(&nodes, 0..100).await;
    read_back(&nodes, 100).await;
    let former = leader(&nodes).await.status().term;
    while leader(&nodes).await.transfer(None).await.is_err() {
        yield_now().await;
    }
    put(&nodes, 100..120).await;
    read_back(&nodes, 120).await;
    assert!(leader(&nodes).await.status().term > former, "the leadership was not transferred");
    let states = REGISTERS.each_ref().map(|registers| registers.with(|state| (state.applied(), state.digest())));
    assert_eq!(states, [states[0]; NODES], "the registers differ");
    println!("{NODES} nodes agree on 120 commands");
    exit(0)
}

/// Waits until one of the nodes leads, and returns it.
async fn leader(nodes: &Nodes) -> Node<'static, Virt> {
    let lead = nodes.map(|node| async move {
        let mut watch = node.watch();
        while watch.changed().await.role != Role::Leader {}
        node
    });
    select_array(lead).await.0
}

/// Writes the values to the registers in turn. It repeats a command without a response, which is
/// harmless because it writes the same value.
async fn put(nodes: &Nodes, values: Range<u32>) {
    for value in values {
        let command = Command { key: key(value), value }.encode();
        while leader(nodes).await.propose(&command).await.is_err() {
            yield_now().await;
        }
    }
}

/// Reads all registers on each node, and checks that they hold the last of `count` values.
async fn read_back(nodes: &Nodes, count: u32) {
    for (node, registers) in nodes.iter().zip(&REGISTERS) {
        let mut watch = node.watch();
        while node.read().await.is_err() {
            watch.changed().await; // the node may have found a leader
        }
        for value in count - REGISTER_COUNT as u32..count {
            assert_eq!(registers.with(|state| state.get(key(value))), value);
        }
    }
}

const fn key(value: u32) -> u8 {
    (value as usize % REGISTER_COUNT) as u8
}

#[panic_handler]
fn panic(info: &PanicInfo<'_>) -> ! {
    println!("{info}");
    exit(1)
}
