//! Nodes whose clock goes back.

use std::cell::Cell;
use std::rc::Rc;

use embassy_futures::block_on;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::transport::memory::MemoryNetwork;
use quoring::{ByteState, Clock, Config, Duration, Halt, Instant, Node, NodeSet, Platform, Resources, Response, Role};
use quoring_kit::{CLUSTER, Executor, Log, Mailboxes, VirtualClock, log, node_id};

/// The time after which a counter of milliseconds with 32 bits wraps around.
const WRAP: u64 = 1000 << 32;

/// A clock that wraps around, and that the test can set.
#[derive(Clone)]
struct Counter {
    real: VirtualClock,
    offset: Rc<Cell<u64>>,
}

impl Clock for Counter {
    fn now(&self) -> Instant {
        Instant((self.real.now().0 + self.offset.get()) % WRAP)
    }

    /// Never returns if the deadline is beyond the wrap.
    async fn sleep_until(&self, deadline: Instant) {
        while self.now() < deadline {
            self.real.sleep(deadline - self.now()).await;
        }
    }
}

struct Board;

impl Platform for Board {
    type Mutex = NoopRawMutex;
    type Store = Log;
    type Transport = Mailboxes;
    type Clock = Counter;
}

/// Starts a cluster whose clocks wrap around after a day, and returns each node with its clock. The
/// leader is the first one.
async fn start(executor: &Executor, count: usize) -> Vec<(Node<'static, Board>, Counter)> {
    let network: &'static MemoryNetwork<NoopRawMutex, 3, 256, 16> = Box::leak(Box::default());
    let start_node = |id| {
        let config = Config::new(node_id(id), CLUSTER, NodeSet::first(count as u32));
        let clock = Counter { real: executor.clock(), offset: Rc::new(Cell::new(WRAP - 86_400_000_000)) };
        let memory = Box::leak(Box::new(Resources::<Board, 256, 64, 2, 256>::new()));
        let link = network.endpoint(config.id).unwrap();
        let started = quoring::new(config, log(64 * 1024, 0), link, clock.clone(), memory);
        let (node, mut committed, runner) = block_on(started).unwrap();
        executor.spawn(async { _ = runner.run().await });
        executor.spawn(async move {
            let mut state = ByteState::new([0], |_, _| Response::EMPTY);
            while committed.update(&mut state).await.is_ok() {}
        });
        (node, clock)
    };
    let mut nodes: Vec<_> = (0..count).map(start_node).collect();
    executor.sleep(Duration::from_millis(10_000)).await;
    nodes.sort_by_key(|(node, _)| node.status().role != Role::Leader);
    assert_eq!(nodes[0].0.status().role, Role::Leader);
    nodes
}

impl Counter {
    fn go_back(&self, step: u64) {
        self.offset.set(self.offset.get() - step);
    }
}

#[test]
fn a_node_whose_clock_goes_back_stops_and_the_others_go_on() {
    for (victim, step) in [0, 1].into_iter().flat_map(|victim| [2_000_000, WRAP / 2].map(|step| (victim, step))) {
        let executor = Executor::default();
        executor.run(async {
            let mut nodes = start(&executor, 3).await;
            let (node, clock) = nodes.remove(victim);
            clock.go_back(step);
            executor.sleep(Duration::from_millis(3_000)).await;
            assert_eq!(node.halted(), Some(Halt::Clock), "node {victim}, {step} us");
            assert!(nodes.iter().any(|(node, _)| node.status().role == Role::Leader));
            assert!(nodes.iter().all(|(node, _)| node.halted().is_none()));
        });
    }
}

#[test]
fn a_single_node_whose_clock_goes_back_stops_at_its_next_command() {
    let executor = Executor::default();
    executor.run(async {
        let (node, clock) = start(&executor, 1).await.remove(0);
        clock.go_back(WRAP / 2);
        assert!(node.propose(b"one").await.is_err());
        assert_eq!(node.halted(), Some(Halt::Clock));
    });
}

#[test]
fn a_step_back_within_the_resolution_of_a_clock_stops_no_node() {
    let executor = Executor::default();
    executor.run(async {
        let nodes = start(&executor, 3).await;
        nodes[0].0.propose(b"one").await.unwrap();
        nodes.iter().for_each(|(_, clock)| clock.go_back(10_000));
        nodes[0].0.propose(b"two").await.unwrap();
        executor.sleep(Duration::from_millis(3_000)).await;
        assert!(nodes.iter().all(|(node, _)| node.halted().is_none()));
    });
}
