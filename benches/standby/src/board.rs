//! The firmware of a board: a node, its application, and a loop that sends commands.

use std::cell::{OnceCell, RefCell};

use embassy_futures::select::{Either, select};
use embassy_sync::signal::Signal;
use quoring::mutex::NoopRawMutex;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::{
    Application, Clock, Committed, Config, Duration, Instant, Node, Platform, Resources, Response, RestoreError, Role,
    SaveError, StateReader, StateWriter, resources,
};
use quoring_kit::{Boxed, Random, leak};

use crate::chip::TimedFlash;
use crate::processor::Processor;
use crate::{BOARDS, FRAME, Setup};

const LOG_PAGES: u16 = 8;

pub(crate) struct Hardware;

impl Platform for Hardware {
    type Mutex = NoopRawMutex;
    type Store = PagedLog<TimedFlash, { LOG_PAGES as usize }, 8, FRAME>;
    type Transport = Boxed;
    type Clock = &'static Processor;
}

#[derive(Default)]
pub(crate) struct Board {
    pub(crate) processor: Processor,
    node: OnceCell<Node<'static, Hardware>>,
    /// Lets the application wait for ever.
    hangs: Signal<NoopRawMutex, ()>,
    /// The time of each command until its response.
    pub(crate) latencies: RefCell<Vec<Duration>>,
}

impl Board {
    pub(crate) async fn main(&'static self, setup: Setup, config: Config, link: Boxed) {
        let snapshot_pages = setup.snapshot_pages();
        let pages = u32::from(LOG_PAGES) + 2 * snapshot_pages;
        let flash = TimedFlash::new(setup.chip, pages, &self.processor, Random::new(config.seed));
        let layout = Layout::new(LOG_PAGES, snapshot_pages as u16);
        let store = PagedLog::new(flash, Owner::new(config.cluster, config.id), layout).expect("the layout fits");
        let memory: &mut resources!(Hardware, nodes: BOARDS, frame: FRAME) = leak(Resources::new());
        let started = quoring::new(config, store, link, &self.processor, memory).await;
        let (node, committed, runner) = started.expect("the node starts");
        self.node.get_or_init(|| node);
        self.processor.spawn(self.apply(committed, State(vec![0; setup.state])));
        self.processor.spawn(self.send_commands(setup, Random::new(!config.seed)));
        panic!("node {} has stopped: {}", config.id, runner.run().await);
    }

    pub(crate) fn node(&self) -> Node<'static, Hardware> {
        *self.node.get().expect("the node has started")
    }

    pub(crate) fn lease_end(&self) -> Instant {
        self.node.get().map_or(Instant(0), |node| node.output_lease().end())
    }

    /// Hands over, and again if the output comes back because the successor was too slow.
    pub(crate) async fn hand_over(&self, pause: Duration) {
        let clock = &self.processor;
        loop {
            if clock.now() < self.lease_end() {
                _ = self.node().transfer(None).await;
            }
            clock.sleep_until(clock.now() + pause).await;
        }
    }

    /// Stops the application, and gives it a command to apply.
    pub(crate) fn hang(&'static self, application_timeout: Duration) {
        self.node().set_application_timeout(application_timeout);
        self.hangs.signal(());
        self.processor.spawn(async { _ = self.node().propose(b"next").await });
    }

    async fn apply(&self, mut committed: Committed<'static, Hardware>, mut state: State) {
        while let Either::Second(updated) = select(self.hangs.wait(), committed.update(&mut state)).await {
            updated.expect("the state fits into its pages");
        }
        std::future::pending().await
    }

    /// Sends a command in each cycle while the node leads, and skips the cycles that it misses.
    async fn send_commands(&self, setup: Setup, mut random: Random) {
        let clock = &self.processor;
        let cycle = Duration(1_000_000 / setup.rate);
        let mut begin = Instant(random.below(cycle.0 as usize) as u64);
        loop {
            while begin <= clock.now() {
                begin = begin + cycle;
            }
            // The jitter keeps the cycles out of step with the heartbeats.
            let due = begin + Duration(random.below(cycle.0 as usize / 10) as u64);
            clock.sleep_until(due).await;
            let leads = self.node().status().role == Role::Leader;
            if leads && self.node().propose(&random.bytes(setup.command)).await.is_ok() {
                self.latencies.borrow_mut().push(clock.now() - due);
            }
        }
    }
}

/// A state that begins with the last command.
struct State(Vec<u8>);

impl Application for State {
    fn apply(&mut self, command: &[u8]) -> Response {
        self.0.iter_mut().zip(command).for_each(|(byte, new)| *byte = *new);
        Response::EMPTY
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&self.0).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        snapshot.fill(&mut self.0).await
    }
}
