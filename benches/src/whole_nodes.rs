//! Runs whole nodes in one process, for `benches/count.sh`: with engine and tasks, links in
//! memory, logs in RAM, clients on the leader, and an application.
//!
//! ```text
//! whole-nodes closed|pipe|batch COMMANDS NODES BYTES   one client, 64 clients, or a stream
//! whole-nodes sessions COMMANDS SESSIONS               one command at a time, each session in turn
//! whole-nodes reads READS CLIENTS                      linearizable reads
//! whole-nodes saved|sent|restored BYTES                a snapshot for a follower, up to this stage
//! ```

use std::cell::Cell;
use std::future::pending;
use std::rc::Rc;

use anyhow::{Context, Result, anyhow, bail, ensure};
use embassy_futures::block_on;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{
    Application, Clock, ClusterId, Config, Duration, Node, NodeSet, Platform, Resources, Response, RestoreError, Role,
    SaveError, StateReader, StateWriter,
};
use quoring_benches::cluster::{FRAME, Load, batch_size, fold};
use quoring_benches::executor::{BoxedTask, Executor, ManualClock};

const CLUSTER: ClusterId = ClusterId(7);
/// The number of messages that a link holds.
const DEPTH: usize = 32;
/// The log has 512 KiB, and a snapshot a little more than 1 MiB.
const PAGE: usize = 65536;
const LAYOUT: Layout = Layout { log_pages: 8, snapshot_pages: 17 };
const PAGES: usize = (LAYOUT.log_pages + 2 * LAYOUT.snapshot_pages) as usize;
static PADDING: [u8; 17 * PAGE] = [0; 17 * PAGE];

struct Host;

impl Platform for Host {
    type Mutex = NoopRawMutex;
    type Store = PagedLog<&'static mut Ram<PAGE, PAGES>, { LAYOUT.log_pages as usize }, 4, FRAME>;
    type Transport = MemoryTransport<'static, NoopRawMutex, FRAME, DEPTH>;
    type Clock = ManualClock;
}

fn main() -> Result<()> {
    let mut arguments = std::env::args().skip(1);
    let name = arguments.next().unwrap_or_default();
    let numbers = arguments.map(|text| text.parse()).collect::<Result<Vec<u64>, _>>()?;
    let start = || WholeNodes::start::<3, 2, 8>(Duration::ZERO);
    match (name.as_str(), Load::from_name(&name), &numbers[..]) {
        (_, Some(load), &[commands, 3, bytes]) => start()?.replicate(load, commands, bytes),
        (_, Some(load), &[commands, 5, bytes]) => {
            WholeNodes::start::<5, 4, 8>(Duration::ZERO)?.replicate(load, commands, bytes)
        }
        ("sessions", _, &[commands, 8]) => WholeNodes::use_sessions::<8>(commands),
        ("sessions", _, &[commands, 64]) => WholeNodes::use_sessions::<64>(commands),
        ("sessions", _, &[commands, 640]) => WholeNodes::use_sessions::<640>(commands),
        ("reads", _, &[reads, clients @ 1..=64]) => start()?.read(reads, clients),
        ("saved" | "sent" | "restored", _, &[bytes]) => start()?.send_snapshot(&name, bytes as usize),
        _ => bail!("choose a load of benches/src/whole_nodes.rs, 3 or 5 nodes, and 8, 64 or 640 sessions"),
    }
}

/// The nodes of a cluster. Each has two tasks in the executor: its runner and its application.
#[derive(Default)]
struct WholeNodes {
    executor: Executor,
    clock: ManualClock,
    nodes: Vec<(Node<'static, Host>, Rc<State>)>,
    leader: usize,
}

impl WholeNodes {
    /// Starts the nodes, and waits until all follow a leader. They protect sessions for `grace`.
    fn start<const NODES: usize, const PEERS: usize, const SESSIONS: usize>(grace: Duration) -> Result<Self> {
        let network: &'static MemoryNetwork<NoopRawMutex, NODES, FRAME, DEPTH> = Box::leak(Box::default());
        let (mut cluster, voters) = (Self::default(), NodeSet::first(NODES as u32));
        for id in voters.iter() {
            let config =
                Config { snapshot_after: 512, without_commissioning: true, ..Config::new(id, CLUSTER, voters) };
            let store = PagedLog::new(Box::leak(Box::default()), Owner { cluster: CLUSTER, node: id }, LAYOUT)?;
            let endpoint = network.endpoint(id).context("the network has no such node")?;
            // The ring has the size of that in the cluster without the engine.
            let resources = Box::leak(Box::new(Resources::<Host, 32768, 1024, PEERS, FRAME, 64, SESSIONS>::new()));
            let started = block_on(quoring::new(config, store, endpoint, cluster.clock.clone(), resources));
            let (node, mut committed, runner) = started.map_err(|error| anyhow!("{error:?}"))?;
            committed.protect_sessions(grace);
            let state = Rc::<State>::default();
            cluster.nodes.push((node, Rc::clone(&state)));
            cluster.executor.spawn(async move { _ = runner.run().await });
            cluster.executor.spawn(async move { while committed.update(&mut &*state).await.is_ok() {} });
        }
        cluster.wait(|nodes| nodes.iter().all(|(node, _)| node.status().leader.is_some()))?;
        let leader = cluster.nodes.iter().position(|(node, _)| node.status().role == Role::Leader);
        Ok(Self { leader: leader.context("the cluster has no leader")?, ..cluster })
    }

    fn replicate(&mut self, load: Load, commands: u64, bytes: u64) -> Result<()> {
        self.propose(load, commands, bytes);
        self.wait_until_applied(commands)
    }

    /// Starts clients, which keep as many commands in flight as the load has.
    fn propose(&mut self, load: Load, commands: u64, bytes: u64) {
        let (leader, command) = (self.nodes[self.leader].0, &*vec![0x5A; bytes as usize].leak());
        let rounds = commands / load.in_flight();
        if load == Load::Batch {
            return self.executor.spawn(async move {
                let mut stream = leader.stream().await.expect("the node leads");
                for _ in 0..rounds {
                    let mut sent = 0;
                    for batch in [command; Load::Batch.in_flight() as usize].chunks(batch_size(command.len())) {
                        sent = stream.push(batch).await.expect("the leader stays");
                    }
                    stream.until_applied(sent).await.expect("the leader stays");
                }
            });
        }
        for _ in 0..load.in_flight() {
            self.executor.spawn(async move {
                for _ in 0..rounds {
                    leader.propose(command).await.expect("the leader stays");
                }
            });
        }
    }

    fn use_sessions<const SESSIONS: usize>(commands: u64) -> Result<()> {
        let mut cluster = Self::start::<3, 2, SESSIONS>(Duration::from_millis(1))?;
        let leader = cluster.nodes[cluster.leader].0;
        cluster.executor.spawn(async move {
            let mut sessions = Vec::new();
            for _ in 0..SESSIONS {
                sessions.push(leader.session().await.expect("the leader stays"));
            }
            for number in 0..commands as usize {
                sessions[number % SESSIONS].propose(&[0x5A; 32]).await.expect("the session stays");
            }
        });
        cluster.wait_until_applied(commands)
    }

    fn read(&mut self, reads: u64, clients: u64) -> Result<()> {
        let (leader, done) = (self.nodes[self.leader].0, &*Box::leak(Box::new(Cell::new(0))));
        for _ in 0..clients {
            self.executor.spawn(async move {
                for _ in 0..reads / clients {
                    leader.read().await.expect("the leader stays");
                    done.set(done.get() + 1);
                }
            });
        }
        self.wait(|_| done.get() == reads)
    }

    /// Stops a follower until only a snapshot of this size can bring it up to date.
    fn send_snapshot(&mut self, stage: &str, bytes: usize) -> Result<()> {
        let (leader, late, other) = (self.leader, (self.leader + 1) % 3, (self.leader + 2) % 3);
        let [mut runner, mut application] = [(); 2].map(|()| Box::pin(pending()) as BoxedTask);
        self.executor.swap(2 * late, &mut runner);
        self.executor.swap(2 * late + 1, &mut application);
        let mut commands = 0;
        let mut commit = |cluster: &mut Self, count, bytes| {
            commands += count;
            cluster.propose(Load::Batch, count, bytes);
            cluster.wait(|nodes| nodes[other].1.count.get() == commands)
        };
        // This is more than the log holds.
        commit(self, 1024, 1024)?;
        // The leader saves no snapshot while it sends one, so it must notice the silence first.
        let (clock, end) = (self.clock.clone(), self.clock.now() + Duration::from_millis(5000));
        self.wait(|_| clock.now() >= end)?;
        // With small commands the log stays nearly empty, and only their number causes snapshots.
        commit(self, 1024, 32)?;
        for (_, state) in &self.nodes {
            state.padding.set(bytes);
            state.saves.set(0);
        }
        let saves = |nodes: &[(_, Rc<State>)]| [leader, other].map(|at| nodes[at].1.saves.get());
        while saves(&self.nodes).contains(&0) {
            commit(self, 64, 32)?;
        }
        ensure!(saves(&self.nodes) == [1, 1], "the nodes have saved {:?} snapshots", saves(&self.nodes));
        if stage != "saved" {
            self.executor.swap(2 * late, &mut runner);
            self.wait(|nodes| nodes[late].0.status().snapshot == nodes[leader].0.status().snapshot)?;
        }
        if stage == "restored" {
            self.executor.swap(2 * late + 1, &mut application);
            self.wait_until_applied(commands)?;
        }
        Ok(())
    }

    fn wait_until_applied(&mut self, commands: u64) -> Result<()> {
        self.wait(|nodes| nodes.iter().all(|(_, state)| state.count.get() == commands && state.sum == nodes[0].1.sum))
    }

    /// Runs all nodes until `is_done`, for at most ten seconds. Time passes only while no task is
    /// ready.
    fn wait(&mut self, is_done: impl Fn(&[(Node<'static, Host>, Rc<State>)]) -> bool) -> Result<()> {
        for _ in 0..1000 {
            self.executor.run();
            if is_done(&self.nodes) {
                return Ok(());
            }
            self.clock.advance(10);
        }
        bail!("the nodes are stuck: {:?}", self.nodes);
    }
}

/// The application: the number of commands and their sum, see [`fold`].
#[derive(Default, Debug)]
struct State {
    count: Cell<u64>,
    sum: Cell<u64>,
    /// The number of further bytes in a snapshot.
    padding: Cell<usize>,
    saves: Cell<u64>,
}

impl Application for &State {
    fn apply(&mut self, command: &[u8]) -> Response {
        self.count.set(self.count.get() + 1);
        self.sum.set(fold(self.sum.get(), command));
        Response::EMPTY
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        self.saves.set(self.saves.get() + 1);
        snapshot.write([self.count.get(), self.sum.get()].map(u64::to_le_bytes).as_flattened()).await?;
        snapshot.write(&PADDING[..self.padding.get()]).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let (mut words, mut padding) = ([[0; 8]; 2], [0; 4096]);
        snapshot.fill(words.as_flattened_mut()).await?;
        for _ in 0..self.padding.get() / padding.len() {
            snapshot.fill(&mut padding).await?;
        }
        self.count.set(u64::from_le_bytes(words[0]));
        self.sum.set(u64::from_le_bytes(words[1]));
        Ok(())
    }
}
