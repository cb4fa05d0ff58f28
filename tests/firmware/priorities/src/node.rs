//! The node, whose application interrupts its other tasks.

use core::sync::atomic::{AtomicU32, Ordering};

use embassy_executor::{SendSpawner, Spawner};
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_time::Timer;
use embedded_storage::nor_flash::{ErrorType, NorFlash, NorFlashErrorKind, ReadNorFlash};
use quoring::clock::embassy::EmbassyClock;
use quoring::store::nor::Nor;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{
    ClusterId, Committed, Config, LogWriter, Node, NodeId, NodeSet, Platform, Position, Receiver, Replicator,
    Resources, Role, Tasks, Ticker,
};
use quoring_mps2::{Flash, ticks};
use quoring_registers::Application;
use static_cell::ConstStaticCell;

use crate::expect;

/// The parts that the node uses.
pub(crate) struct Priorities;

impl Platform for Priorities {
    type Mutex = CriticalSectionRawMutex; // tasks of two priorities
    type Store = PagedLog<Nor<TimedFlash>, 8, 4, FRAME>;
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

/// The time of the last flash write.
static LAST_WRITE: AtomicU32 = AtomicU32::new(0);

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
        ..Config::new(ID, CLUSTER, NodeSet::first(1))
    };
    let owner = Owner { cluster: CLUSTER, node: ID };
    let store = PagedLog::new(Nor::new(TimedFlash(flash)).with_ordered_writes(), owner, LAYOUT)
        .expect("the layout fits this flash");
    let transport = NETWORK.endpoint(ID).expect("it is the only one");
    let (node, committed, runner) =
        quoring::new(config, store, transport, EmbassyClock, MEMORY.take()).await.expect("the flash is erased");

    let Tasks { log_writer, replicators, receiver, ticker } = runner.split();
    spawner.spawn(expect(write_log(log_writer)));
    replicators.into_iter().for_each(|replicator| spawner.spawn(expect(replicate(replicator))));
    spawner.spawn(expect(receive(receiver)));
    spawner.spawn(expect(tick(ticker)));
    application.spawn(expect(apply(committed)));
    application.spawn(expect(check_watermarks(node)));
    let mut watch = node.watch();
    while watch.changed().await.role != Role::Leader {}
    node
}

#[embassy_executor::task]
async fn write_log(task: LogWriter<'static, Priorities>) {
    task.run().await;
}

#[embassy_executor::task]
async fn replicate(task: Replicator<'static, Priorities>) {
    task.run().await;
}

#[embassy_executor::task]
async fn receive(task: Receiver<'static, Priorities>) {
    task.run().await;
}

#[embassy_executor::task]
async fn tick(task: Ticker<'static, Priorities>) {
    task.run().await;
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

/// Flash that stores the time of its last write.
#[derive(Debug)]
pub(crate) struct TimedFlash(Flash);

impl ErrorType for TimedFlash {
    type Error = NorFlashErrorKind;
}

impl ReadNorFlash for TimedFlash {
    const READ_SIZE: usize = Flash::READ_SIZE;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), NorFlashErrorKind> {
        self.0.read(offset, bytes)
    }

    fn capacity(&self) -> usize {
        self.0.capacity()
    }
}

impl NorFlash for TimedFlash {
    const WRITE_SIZE: usize = Flash::WRITE_SIZE;
    const ERASE_SIZE: usize = Flash::ERASE_SIZE;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), NorFlashErrorKind> {
        self.0.erase(from, to)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), NorFlashErrorKind> {
        let written = self.0.write(offset, bytes);
        LAST_WRITE.store(ticks(), Ordering::Relaxed);
        written
    }
}
