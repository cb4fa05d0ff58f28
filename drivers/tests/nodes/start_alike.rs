//! Boards without random numbers, with their logs in RAM: all their starts look alike, and their
//! clocks begin at 0.

use std::cell::RefCell;
use std::rc::Rc;

use embassy_futures::block_on;
use embassy_futures::select::{Either, select};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{Clock, Config, Duration, Instant, Node, NodeId, NodeSet, Platform, Resources, Role, Transport};
use quoring_kit::{Application, CLUSTER, Executor, Random, VirtualClock, node_id};

type Mailboxes = MemoryNetwork<NoopRawMutex, 3, 256, 16>;

struct Board;

impl Platform for Board {
    type Mutex = NoopRawMutex;
    type Store = PagedLog<Ram<4096, 12>, 8, 4, 256>;
    type Transport = Line;
    type Clock = BootClock;
}

/// A clock that begins at 0 when the board starts, and counts 32,768 ticks a second.
struct BootClock {
    clock: VirtualClock,
    start: Instant,
}

impl Clock for BootClock {
    fn now(&self) -> Instant {
        let ticks = (self.clock.now() - self.start).0 * 32_768 / 1_000_000;
        Instant(ticks * 1_000_000 / 32_768)
    }

    async fn sleep_until(&self, deadline: Instant) {
        while self.now() < deadline {
            self.clock.sleep(Duration((deadline - self.now()).0.max(31))).await;
        }
    }
}

/// A link whose frames take about 100 microseconds.
struct Line {
    link: MemoryTransport<'static, NoopRawMutex, 256, 16>,
    clock: VirtualClock,
    random: Rc<RefCell<Random>>,
}

impl Transport for Line {
    type Error = <MemoryTransport<'static, NoopRawMutex, 256, 16> as Transport>::Error;

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), Self::Error> {
        let noise = self.random.borrow_mut().below(20) as u64;
        self.clock.sleep(Duration(100 + noise)).await;
        self.link.send(peer, frame).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Self::Error> {
        self.link.receive(buffer).await
    }
}

struct Running {
    node: Node<'static, Board>,
    application: Rc<Application>,
    tasks: [usize; 2],
}

struct Boards {
    executor: Executor,
    mailboxes: &'static Mailboxes,
    random: Rc<RefCell<Random>>,
}

impl Boards {
    fn start(&self, id: NodeId) -> Running {
        let clock = self.executor.clock();
        let boot = BootClock { start: clock.now(), clock: clock.clone() };
        let line = Line { link: self.mailboxes.endpoint(id).expect("a node"), clock, random: Rc::clone(&self.random) };
        let owner = Owner { cluster: CLUSTER, node: id };
        let store = PagedLog::new(Ram::new(), owner, Layout { log_pages: 8, snapshot_pages: 2 }).expect("enough pages");
        let config = Config::new(id, CLUSTER, NodeSet::first(3));
        let memory = Box::leak(Box::new(Resources::<Board, 256, 64, 2, 256, 16, 8, 256, 256>::new()));
        let (node, committed, runner) =
            block_on(quoring::new(config, store, line, boot, memory)).expect("an empty log");
        let application = Rc::<Application>::default();
        let tasks = [
            self.executor.spawn(async { _ = runner.run().await }),
            self.executor.spawn(Rc::clone(&application).run(node, committed)),
        ];
        Running { node, application, tasks }
    }
}

/// Waits until `is_true`, at most ten seconds.
async fn wait(clock: &VirtualClock, what: &str, is_true: impl Fn() -> bool) {
    let begin = clock.now();
    while !is_true() {
        assert!(clock.now() - begin < Duration::from_millis(10_000), "{what}");
        clock.sleep(Duration::from_millis(1)).await;
    }
}

/// covers: N2, C6
#[test]
fn boards_without_random_numbers_come_back_and_take_commands() {
    let boards = Boards {
        executor: Executor::default(),
        mailboxes: Box::leak(Box::default()),
        random: Rc::new(RefCell::new(Random::new(7))),
    };
    let mut running = [0, 1, 2].map(|id| boards.start(node_id(id)));
    let clock = boards.executor.clock();
    let is_leader = |board: &Running| board.node.status().role == Role::Leader;
    boards.executor.run(wait(&clock, "no leader", || running.iter().any(is_leader)));
    for number in 0..100 {
        let follower = running.iter().rposition(|board| !is_leader(board)).expect("one leads");
        running[follower].tasks.into_iter().for_each(|task| boards.executor.kill(task));
        let pause = boards.random.borrow_mut().below(300_000) as u64;
        boards.executor.run(clock.sleep(Duration(50_000 + pause)));
        running[follower] = boards.start(node_id(follower));

        let Running { node, application, .. } = &running[follower];
        let command = format!("command {number}");
        boards.executor.run(async {
            wait(&clock, &format!("restart {number}: not recovered"), || !node.status().is_recovering).await;
            let work = async {
                node.session().await.expect("a session").propose(command.as_bytes()).await.expect("a response");
                node.read().await.expect("a leader");
            };
            let outcome = select(work, clock.sleep(Duration::from_millis(10_000))).await;
            assert!(matches!(outcome, Either::First(())), "restart {number}: no response");
        });
        assert!(application.applied().contains(&command.into_bytes()), "restart {number}: not applied");
    }
}
