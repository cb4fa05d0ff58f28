//! Measures the stack that a node needs to save and to restore a typed state of 2 kB.
//!
//! A single-node cluster fills the state, saves a snapshot, restarts and restores it: once as a
//! polled node with a `Replica`, and once as an async node with a `SharedReplica`. The image runs
//! on QEMU's mps2-an385, and prints each figure as `name: bytes`, once for each replica.
#![no_std]
#![no_main]

#[path = "../stack.rs"]
mod stack;

use core::hint::black_box;
use core::panic::PanicInfo;
use core::pin::{Pin, pin};
use core::sync::atomic::{AtomicU32, Ordering::Relaxed};
use core::task::{Context, Waker};

use embassy_futures::block_on;
use quoring::mutex::NoopRawMutex as Mutex;
use quoring::plain::{Link, PlainNode, PlainResources, Received, Sending, Uptime};
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::typed::{Replica, SharedReplica, TypedState};
use quoring::{ClusterId, Config, Halt, Instant, NodeId, NodeSet, Platform, Resources, Status, Transport};
use semihosting::{println, process::exit};
use serde::{Deserialize, Serialize};

// This symbol selects the memory of that board in `memory.x`.
core::arch::global_asm!(".global ON_MPS2", "ON_MPS2 = 1");

/// The longest encoding of a `Plant` has 2,509 bytes.
const BYTES: usize = 2560;
const FRAME: usize = 128;
const CLUSTER: ClusterId = ClusterId(7);

type Medium = Ram<1024, 16>;
type Store<'a> = PagedLog<&'a mut Medium, 8, 4, FRAME>;

static MILLISECONDS: AtomicU32 = AtomicU32::new(0);
static APPLIED: AtomicU32 = AtomicU32::new(0);

#[derive(Default, Serialize, Deserialize)]
struct Plant {
    hours: u64,
    mode: u8,
    channels: [Channel; 32],
    alarms: heapless::Vec<Alarm, 128>,
}

#[derive(Default, Serialize, Deserialize)]
struct Channel {
    setpoint: i32,
    gain: f32,
    cycles: u32,
    limit: u16,
    is_enabled: bool,
}

#[derive(Clone, Serialize, Deserialize)]
struct Alarm {
    time: u32,
    value: i32,
    code: u16,
    channel: u8,
    is_acknowledged: bool,
}

impl TypedState for Plant {
    /// The only command fills the list of alarms.
    type Command = u32;
    type Reply = bool;

    fn apply(&mut self, time: u32) -> bool {
        APPLIED.store(APPLIED.load(Relaxed) + 1, Relaxed);
        let alarm = Alarm { time, value: i32::MIN, code: u16::MAX, channel: 1, is_acknowledged: true };
        self.alarms.resize(self.alarms.capacity(), alarm).is_ok()
    }
}

/// What a node does after its start.
#[derive(Clone, Copy, PartialEq)]
enum Phase {
    Save,
    Restore,
}

/// The platform, and its link without peers.
struct Alone<'a>(core::marker::PhantomData<&'a ()>);

#[cortex_m_rt::entry]
fn main() -> ! {
    println!("RAM of the state: {}", size_of::<Plant>());
    for run in [run_polled, run_async] {
        let mut medium = Medium::new();
        APPLIED.store(0, Relaxed);
        println!("deepest stack to save: {}", run(Phase::Save, &mut medium));
        println!("deepest stack to restore: {}", run(Phase::Restore, &mut medium));
        assert_eq!(APPLIED.load(Relaxed), 1, "the state must come from the snapshot, not from the log");
    }
    exit(0)
}

fn run_polled(phase: Phase, medium: &mut Medium) -> usize {
    let (config, mut log) = open(phase, medium);
    let (mut link, mut memory) = (Alone(Default::default()), PlainResources::<128, 16, 0, FRAME, 2, 4>::new());
    let mut node = PlainNode::start(&config, &mut log, &mut link, Uptime(now), &mut memory).expect("a valid log");
    let mut plant = Replica::<Plant, BYTES>::new(Plant::default());
    println!("RAM of the replica: {}", size_of_val(&plant));
    if phase == Phase::Save {
        _ = plant.submit(&mut node, &u32::MAX).expect("space for a request");
    }
    deepest_stack(&mut || {
        node.poll(&mut plant).expect("no error");
        plant.alarms.is_full() && phase.has_ended(&node.status())
    })
}

fn run_async(phase: Phase, medium: &mut Medium) -> usize {
    let (config, log) = open(phase, medium);
    let mut memory = Resources::<Alone<'_>, 128, 16, 0, FRAME, 2, 4>::new();
    let started = block_on(quoring::new(config, log, Alone(Default::default()), Uptime(now), &mut memory));
    let (node, committed, runner) = started.expect("a valid log");
    let plant = SharedReplica::<Mutex, Plant, BYTES>::new(Plant::default());
    // A task awaits `follow`, and may build its future on the stack.
    let follow = pin!(async { plant.follow(committed, |_| {}, |error| panic!("{error}")).await });
    println!("RAM of the replica: {}", size_of_val(&plant) + size_of_val(&*follow));
    let run = pin!(runner.run());
    // The stack of encoding a command must not count.
    let command = Replica::<Plant, 8>::encode(&u32::MAX).expect("a short command");
    let client = pin!(async {
        if phase == Phase::Save {
            let mut session = node.session().await.expect("a session");
            session.propose(&command).await.expect("a reply");
        }
        core::future::pending().await
    });
    // An executor also polls each task through a pointer.
    let mut tasks: [Pin<&mut dyn Future<Output = Halt>>; 3] = black_box([follow, run, client]);
    deepest_stack(&mut || {
        for task in &mut tasks {
            assert!(task.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending(), "the node has halted");
        }
        plant.read_local(|plant| plant.alarms.is_full()) && phase.has_ended(&node.status())
    })
}

/// Calls `poll` once per millisecond until it returns `true`, and returns the bytes of stack that
/// it has used. Node, replica and futures belong to the caller, so like statics they do not count.
#[inline(never)]
fn deepest_stack(poll: &mut dyn FnMut() -> bool) -> usize {
    stack::paint();
    while !black_box(&mut *poll)() {
        MILLISECONDS.store(MILLISECONDS.load(Relaxed) + 1, Relaxed);
        assert!(MILLISECONDS.load(Relaxed) < 60_000, "the node does not save or restore");
    }
    let mut word = cortex_m_rt::heap_start();
    // SAFETY: the words up to the stack pointer are painted RAM, and the stack ends the search.
    while unsafe { word.read_volatile() } == stack::PATTERN {
        word = word.wrapping_add(1);
    }
    cortex_m::register::msp::read() as usize - word.addr()
}

fn open(phase: Phase, medium: &mut Medium) -> (Config, Store<'_>) {
    let id = NodeId::default();
    let snapshot_after = if phase == Phase::Save { 1 } else { u32::MAX };
    let config = Config { snapshot_after, without_commissioning: true, ..Config::new(id, CLUSTER, NodeSet::first(1)) };
    (config, PagedLog::new(medium, Owner::new(CLUSTER, id), Layout::new(8, 4)).expect("enough pages"))
}

fn now() -> Instant {
    Instant(1000 * u64::from(MILLISECONDS.load(Relaxed)))
}

impl Phase {
    /// Returns whether a node whose state is filled has finished this phase.
    fn has_ended(self, status: &Status) -> bool {
        self == Self::Restore || status.snapshot == status.last
    }
}

impl<'a> Platform for Alone<'a> {
    type Mutex = Mutex;
    type Store = Store<'a>;
    type Transport = Self;
    type Clock = Uptime;
}

impl Link for Alone<'_> {
    fn try_send(&mut self, _: NodeId, _: &[u8]) -> Sending {
        Sending::Taken
    }

    fn try_receive(&mut self, _: &mut [u8]) -> Received {
        Received::Nothing
    }
}

impl Transport for Alone<'_> {
    type Error = ();

    async fn send(&self, _: NodeId, _: &[u8]) -> Result<(), ()> {
        Ok(())
    }

    async fn receive(&self, _: &mut [u8]) -> Result<usize, ()> {
        core::future::pending().await
    }
}

#[panic_handler]
fn panic(info: &PanicInfo<'_>) -> ! {
    println!("{info}");
    exit(1)
}
