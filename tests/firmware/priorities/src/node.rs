//! The node, whose application interrupts its other tasks.

use core::sync::atomic::{AtomicU32, Ordering};

use embassy_executor::{SendSpawner, Spawner};
use embassy_futures::join::join4;
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_time::Timer;
use embedded_storage::nor_flash::{NorFlash, ReadNorFlash};
use quoring::clock::embassy::EmbassyClock;
use quoring::status::Position;
use quoring::store::nor::Nor;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::tasks::Tasks;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{ClusterId, Committed, Config, Node, NodeId, NodeSet, Platform, Resources, Role};
use quoring_mps2::{Flash, LAST_WRITE, ticks};
use quoring_registers::Application;
use static_cell::ConstStaticCell;

use crate::expect;

/// The parts that the node uses.
pub(crate) struct Priorities;

impl Platform for Priorities {
    type Mutex = CriticalSectionRawMutex; // tasks of two priorities
    type Store = PagedLog<Nor<Flash>, 8, 4, FRAME>;
    type Transport = MemoryTransport<'static, CriticalSectionRawMutex, FRAME, 2>;
    type Clock = EmbassyClock;
}

pub(crate) type OneNode = Node<'static, Priorities>;

const CLUSTER: ClusterId = ClusterId(0x5155_4F52);
const ID: NodeId = NodeId::new(0).expect("it is below 32");
/// Bytes of the largest frame, which also limits commands.
pub(crate) const FRAME: usize = 240;
const LAYOUT: Layout = Layout { log_pages: 8, snapshot_pages: 1 };

static MEMORY: ConstStaticCell<Resources<'static, Priorities, 256, 32, 1, FRAME, 8, 0>> =
    ConstStaticCell::new(Resources::new());
static NETWORK: MemoryNetwork<CriticalSectionRawMutex, 1, FRAME, 2> = MemoryNetwork::new();

/// The replicated application.
pub(crate) static REGISTERS: Application<CriticalSectionRawMutex> = Application::new();

/// The longest time from a flash write until an entry was applied.
static LONGEST: AtomicU32 = AtomicU32::new(0);

/// Returns the longest time from the end of a flash write until an entry was applied, in ticks, and
/// resets it.
pub(crate) fn take_longest_apply() -> u32 {
    LONGEST.swap(0, Ordering::Relaxed)
}

/// Erases the flash, starts the only voter, and waits until it is the leader. `application` spawns
/// tasks with the higher priority.
pub(crate) async fn start(mut flash: Flash, spawner: Spawner, application: SendSpawner) -> OneNode {
    let end = flash.capacity() as u32;
    flash.erase(0, end).expect("whole pages");
    let config = Config {
        snapshot_after: 200,
        // Positions wrap soon after the start.
        origin: Position::new(u32::MAX - 999),
        without_commissioning: true,
        ..Config::new(ID, CLUSTER, NodeSet::first(1))
    };
    let store = PagedLog::new(Nor::new(flash).with_ordered_writes(), Owner::new(CLUSTER, ID), LAYOUT);
    let store = store.expect("the layout fits this flash");
    let transport = NETWORK.endpoint(ID).expect("it is the only one");
    let (node, committed, runner) =
        quoring::new(config, store, transport, EmbassyClock, MEMORY.take()).await.expect("the flash is erased");
    spawner.spawn(expect(run(runner.split())));
    application.spawn(expect(apply(committed)));
    application.spawn(expect(check_watermarks(node)));
    let mut watch = node.watch();
    while watch.changed().await.role != Role::Leader {}
    node
}

#[embassy_executor::task]
async fn run(tasks: Tasks<'static, Priorities, 1>) {
    let Tasks { log_writer, replicators: [replicator], receiver, ticker } = tasks;
    join4(log_writer.run(), replicator.run(), receiver.run(), ticker.run()).await;
}

#[embassy_executor::task]
async fn apply(committed: Committed<'static, Priorities>) {
    let measure = || _ = LONGEST.fetch_max(ticks().wrapping_sub(LAST_WRITE.load(Ordering::Relaxed)), Ordering::Relaxed);
    REGISTERS.run(committed, measure).await;
}

/// Compares the watermarks with the status of the node, repeatedly.
#[embassy_executor::task]
async fn check_watermarks(node: OneNode) {
    let mut watermarks = node.watermarks();
    loop {
        let status = node.status();
        let is_behind = watermarks.applied() < status.applied || watermarks.committed() < status.committed;
        assert!(!is_behind, "a watermark is behind an earlier status");
        let committed = watermarks.committed();
        // Reads fail until there is a leader.
        if node.read().await.is_ok() {
            assert!(watermarks.applied() >= committed, "a watermark is behind an earlier status");
        }
        Timer::after_micros(700).await;
    }
}
