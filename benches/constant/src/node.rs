//! A whole node: the tasks of the drivers, the log on flash, and the application.

use std::cell::Cell;
use std::hint::black_box;

use anyhow::{Context, Result, anyhow};
use embassy_futures::block_on;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::store::paged::{Owner, PagedLog};
use quoring::transport::memory::MemoryNetwork;
use quoring::{
    Application, Config, Duration, NodeId, NodeSet, Platform, Resources, Response, RestoreError, SaveError,
    StateReader, StateWriter,
};
use quoring_kit::{CLUSTER, Executor, Link, Links, Mailboxes, VirtualClock};

use crate::flash::{Flash, LAYOUT};

pub(crate) const NODES: usize = 3;
const FRAME: usize = 256;
/// The number of frames that may wait at a node.
const DEPTH: usize = 64;

pub(crate) struct TestPlatform;

impl Platform for TestPlatform {
    type Mutex = NoopRawMutex;
    type Store = PagedLog<Flash, { LAYOUT.log_pages as usize }, 8, 272>;
    type Transport = Link<Mailboxes<FRAME, DEPTH>>;
    type Clock = VirtualClock;
}

/// A running node, with the switches for the script.
pub(crate) struct Node {
    pub(crate) number: usize,
    pub(crate) handle: quoring::Node<'static, TestPlatform>,
    pub(crate) state: &'static State,
    pub(crate) is_flash_stalled: &'static Cell<bool>,
}

impl Node {
    pub(crate) fn start(
        id: NodeId,
        executor: &Executor,
        network: &'static MemoryNetwork<NoopRawMutex, NODES, FRAME, DEPTH>,
        links: &Links,
        leaks: bool,
    ) -> Result<Self> {
        let config = Config { snapshot_after: 400, ..Config::new(id, CLUSTER, NodeSet::first(NODES as u32)) };
        let (is_flash_stalled, clock) = (&*Box::leak(Box::default()), executor.clock());
        let flash = Flash { ram: Box::default(), is_stalled: is_flash_stalled, clock: clock.clone() };
        let store = PagedLog::new(flash, Owner { cluster: CLUSTER, node: id }, LAYOUT)?;
        let link = links.link(id, network.endpoint(id).context("the cluster has no such node")?);
        // The ring buffer has space for some 20 commands, so it is often full.
        let memory = Box::leak(Box::new(Resources::<_, 128, 32, { NODES - 1 }, FRAME, 32, 8>::new()));
        let started = block_on(quoring::new(config, store, link, clock.clone(), memory));
        let (handle, mut committed, runner) = started.map_err(|error| anyhow!("node {id}: {error:?}"))?;
        let mut state = &*Box::leak(Box::new(State { leaks, ..State::default() }));
        executor.spawn(async move { _ = runner.run().await });
        executor.spawn(async move {
            // After another error than a halt, the next update tries again.
            while handle.halted().is_none() {
                _ = committed.update(&mut state).await;
                while state.is_stalled.get() {
                    clock.sleep(Duration::from_millis(1)).await;
                }
            }
        });
        Ok(Self { number: id.get().into(), handle, state, is_flash_stalled })
    }
}

/// The application: the number of commands, and a digest that depends on their order.
#[derive(Default)]
pub(crate) struct State {
    pub(crate) count: Cell<u64>,
    pub(crate) digest: Cell<u64>,
    pub(crate) is_stalled: Cell<bool>,
    leaks: bool,
}

impl Application for &State {
    fn apply(&mut self, command: &[u8]) -> Response {
        let number = command.first_chunk().map_or(0, |number| u64::from_le_bytes(*number));
        self.digest.update(|digest| (digest ^ number).wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(31));
        self.count.update(|count| count + 1);
        if self.leaks {
            black_box(command.to_vec().leak());
        }
        Response::EMPTY
    }

    /// The state is repeated, so that a snapshot needs several frames.
    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        let words = [[self.count.get(), self.digest.get()].map(u64::to_le_bytes); 33];
        snapshot.write(words.as_flattened().as_flattened()).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let mut words = [[0; 8]; 66];
        snapshot.fill(words.as_flattened_mut()).await?;
        self.count.set(u64::from_le_bytes(words[64]));
        self.digest.set(u64::from_le_bytes(words[65]));
        Ok(())
    }
}
