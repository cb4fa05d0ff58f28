//! An example of a node on a small board with 16 KiB of RAM. The library `quoring_microbit`
//! contains the drivers of the board, and `quoring_registers` the replicated application.
//!
//! The start of a node needs more stack than anything later. To save RAM, the tasks are not in
//! statics but on the stack of [`run`], which begins after the start.
#![no_std]
#![no_main]

use core::pin::pin;

use embassy_futures::join::{join3, join5};
use mutex::raw_impls::single_core_thread_mode::ThreadModeRawMutex;
use panic_halt as _;
use quoring::store::nor::Nor;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::tasks::Tasks;
use quoring::{Committed, Config, Duration, Node, NodeId, Platform, Resources, Runner};
use quoring_microbit::{Board, CLUSTER, Flash, Line, Timer, block_on};
use quoring_registers::{Application, Service, Text};
use static_cell::ConstStaticCell;

/// The parts that the node uses.
struct Microbit;

impl Platform for Microbit {
    type Mutex = ThreadModeRawMutex; // all tasks run in thread mode
    type Store = Log;
    type Transport = &'static Line;
    type Clock = Timer;
}

type Log = PagedLog<Nor<Flash>, 6, 4, FRAME>;

/// The result of the start.
type Parts = (Node<'static, Microbit>, Committed<'static, Microbit>, Runner<'static, Microbit, 2>);

const FRAME: usize = 128;

/// 6 KiB of log, and two snapshots of up to 1 KiB.
const LAYOUT: Layout = Layout { log_pages: 6, snapshot_pages: 1 };

/// The memory of the node: a ring of 512 bytes with up to 16 entries, 2 waiting clients and no
/// sessions.
static MEMORY: ConstStaticCell<Resources<'static, Microbit, 64, 16, 2, FRAME, 2, 0>> =
    ConstStaticCell::new(Resources::new());

static REGISTERS: Application<ThreadModeRawMutex> = Application::new();

#[cortex_m_rt::entry]
fn main() -> ! {
    let Board { identity, seed, flash, receiver, sender } = Board::take();
    let (line, clock) = (Line::take(identity.node, receiver, sender), Timer::start());
    let config = Config {
        #[cfg(feature = "witness")]
        witness: identity.witness,
        election_timeout: Duration::from_millis(600),
        heartbeat_interval: Duration::from_millis(150),
        // The line is slow: a second frame would only wait for the first.
        max_in_flight: 1,
        snapshot_after: 32,
        seed,
        without_commissioning: true,
        ..Config::new(identity.node, CLUSTER, identity.voters)
    };
    run(start(config, flash, line, clock), line, clock)
}

/// Recovers the node from flash. If that fails, it tells the client why, and stops.
#[inline(never)]
fn start(config: Config, flash: Flash, mut line: &'static Line, clock: Timer) -> Parts {
    let store = open(config.id, flash);
    embassy_futures::block_on(quoring::new(config, store, line, clock, MEMORY.take())).unwrap_or_else(|error| {
        let Ok(()) = block_on(Text::failed(error).write(&mut line));
        block_on(core::future::pending())
    })
}

#[inline(never)]
fn open(id: NodeId, flash: Flash) -> Log {
    // The compiler must not remove this check: a test expects that its search finds this panic.
    let layout = core::hint::black_box(LAYOUT);
    let log = PagedLog::new(Nor::new(flash).with_ordered_writes(), Owner { cluster: CLUSTER, node: id }, layout);
    log.expect("the layout fits this flash")
}

/// Runs the tasks of the node.
#[inline(never)]
fn run((node, committed, runner): Parts, line: &'static Line, clock: Timer) -> ! {
    let Tasks { log_writer, replicators, receiver, ticker } = runner.split();
    let service = Service { node, application: &REGISTERS, clock };
    // After the node has halted, the line still serves the client, which can ask for the reason.
    let receive = pin!(async {
        receiver.run().await;
        line.serve_client().await
    });
    // Each is pinned by itself, because `join` would copy it to another place on the stack.
    let (write_log, tick) = (pin!(log_writer.run()), pin!(ticker.run()));
    let [one, other] = replicators;
    let (one, other) = (pin!(one.run()), pin!(other.run()));
    let (apply, serve) = (pin!(REGISTERS.run(committed, || {})), pin!(service.serve(line)));
    block_on(join3(join5(receive, one, other, write_log, tick), apply, serve));
    unreachable!("the line is served for ever")
}
