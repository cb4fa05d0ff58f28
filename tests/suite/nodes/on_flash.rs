//! A node with the real log, on flash whose driver blocks.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;

use embassy_futures::block_on;
use embassy_futures::select::select;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::clock::OnBoard;
use quoring::store::medium::{Geometry, Medium};
use quoring::store::mock::{Error, MockFlash};
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::testing::{Executor, VirtualClock};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{ByteState, Config, Duration, Event, Node, NodeSet, Platform, Resources, Response, UpdateError, Wait};
use quoring_kit::{CLUSTER, leak, node_id};

const LOG_PAGES: u16 = 12;
const SNAPSHOT_AFTER: u32 = 17;

#[derive(Clone)]
struct Chip(Rc<RefCell<MockFlash>>);

impl Medium for Chip {
    type Error = Error;

    fn geometry(&self) -> Geometry {
        self.0.borrow().geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Error> {
        self.0.borrow_mut().read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Error> {
        self.0.borrow_mut().write(offset, bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), Error> {
        self.0.borrow_mut().erase_now(offset)
    }

    async fn sync(&mut self) -> Result<(), Error> {
        Ok(())
    }
}

struct Board {
    executor: Executor,
    chip: Chip,
    node: Node<'static, Self>,
    /// The number of erases in each poll of the task that runs node and application.
    erases: Rc<RefCell<Vec<u64>>>,
    /// How often the node has reported its clock in each of these polls.
    doubts: Rc<RefCell<Vec<u64>>>,
}

impl Platform for Board {
    type Mutex = NoopRawMutex;
    type Store = PagedLog<Chip, { LOG_PAGES as usize }, 8, 256>;
    type Transport = MemoryTransport<'static, NoopRawMutex, 256, 8>;
    type Clock = OnBoard<VirtualClock>;
}

impl Board {
    /// Starts a cluster of one node, whose state needs three pages.
    fn start(snapshot_pages: u16) -> Self {
        Self::with_lease(snapshot_pages, None)
    }

    fn with_lease(snapshot_pages: u16, lease_drift: Option<u32>) -> Self {
        let executor = Executor::default();
        let chip = Chip(Rc::new(RefCell::new(MockFlash::new(Geometry::flash(8, 1024, 18)))));
        let id = node_id(0);
        let layout = Layout::new(LOG_PAGES, snapshot_pages);
        let store = PagedLog::new(chip.clone(), Owner::new(CLUSTER, id), layout).unwrap();
        let link = leak(MemoryNetwork::<_, 1, 256, 8>::new()).endpoint(id).unwrap();
        let memory = leak(Resources::<Self, 512, 64, 1, 256>::new());
        let config = Config {
            snapshot_after: SNAPSHOT_AFTER,
            lease_drift,
            without_commissioning: true,
            ..Config::new(id, CLUSTER, NodeSet::first(1))
        };
        // Erases take no virtual time, so this clock seems to stand still during each of them.
        let clock = OnBoard::new(executor.clock(), b"chip", 1).with_shortest_erase(Duration::from_millis(20));
        let (node, mut committed, runner) = block_on(quoring::new(config, store, link, clock, memory)).unwrap();
        let apply = async move {
            let mut state = ByteState::new([7; 2500], |_, _| Response::EMPTY);
            while !matches!(committed.update(&mut state).await, Err(UpdateError::Halted(_))) {}
        };
        let board = Self { executor, chip: chip.clone(), node, erases: Rc::default(), doubts: Rc::default() };
        let erases = Rc::clone(&board.erases);
        let doubts = Rc::clone(&board.doubts);
        board.executor.spawn(async move {
            let mut tasks = pin!(select(runner.run(), apply));
            let count = || chip.0.borrow().counters().erases;
            let counted = poll_fn(|context| {
                let before = count();
                let polled = tasks.as_mut().poll(context);
                erases.borrow_mut().push(count() - before);
                let reported = std::iter::from_fn(|| node.poll_event()).filter(|event| *event == Event::ClockStood);
                doubts.borrow_mut().push(reported.count() as u64);
                polled
            });
            counted.await;
        });
        board.executor.run(board.executor.sleep(Duration::from_millis(5000)));
        board
    }

    fn commit(&self, commands: u32) {
        self.executor.run(async {
            for _ in 0..commands {
                self.node.propose(&[1; 100]).await.unwrap();
            }
            self.executor.idle().await;
        });
    }
}

/// A task that feeds the watchdog may come last in the round after an erase.
#[test]
fn other_tasks_get_a_whole_round_between_two_erases() {
    let board = Board::start(3);
    board.commit(500);
    let most = board.erases.borrow().windows(2).map(|polls| polls[0] + polls[1]).max();
    assert_eq!(most, Some(1));
}

#[test]
fn a_clock_that_stood_is_noticed_before_other_tasks_run() {
    let board = Board::with_lease(3, Some(0));
    board.commit(500);
    assert!(board.erases.borrow().iter().sum::<u64>() > 50);
    assert!(board.doubts == board.erases);
}

#[test]
fn a_state_that_does_not_fit_is_told_at_the_first_snapshot() {
    let board = Board::start(2);
    assert_eq!(board.node.waits_for(), None);
    board.commit(SNAPSHOT_AFTER);
    assert_eq!(board.node.waits_for(), Some(Wait::SmallerState));
}

#[test]
fn a_snapshot_that_the_flash_refuses_is_told_and_the_node_goes_on() {
    let board = Board::start(3);
    board.chip.0.borrow_mut().refuse_erases(LOG_PAGES.into());
    board.commit(SNAPSHOT_AFTER);
    assert_eq!(board.node.waits_for(), Some(Wait::SnapshotRetry));
    assert_eq!(board.node.worn_pages(), 0);
    board.commit(SNAPSHOT_AFTER + 1);
    assert_eq!(board.node.worn_pages(), 1);
}
