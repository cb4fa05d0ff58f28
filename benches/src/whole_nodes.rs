//! Replicates commands on whole nodes in one process: with drivers and tasks, links in memory, logs
//! in RAM, clients and an application. `benches/instructions.sh` counts its instructions with
//! callgrind.
//!
//! Usage: `whole-nodes LOAD ENTRIES [NODES] [BYTES]`. LOAD is `closed` (one client, which waits for
//! the response to each command), `pipe` (64 such clients) or `batch` (a stream with 64 commands in
//! flight, sent in batches). NODES is 3, 5 or 7.
//!
//! `whole-nodes sessions ENTRIES SESSIONS` opens 8, 64 or 640 sessions on the leader of three
//! nodes, and sends one command at a time, in each session in turn.

use std::cell::Cell;
use std::env::args;
use std::process::ExitCode;
use std::rc::Rc;

use anyhow::{Context, Result, bail, ensure};
use embassy_futures::block_on;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{ByteState, ClusterId, Committed, Config, Duration, Node, NodeSet, Platform, Resources, Response, Role};
use quoring_benches::cluster::{FRAME, Load, batch_size, fold};
use quoring_benches::executor::{Executor, ManualClock};

const CLUSTER: ClusterId = ClusterId(7);
/// The size of the ring is that of the cluster without drivers.
const RING: usize = 32768;
const ENTRIES: usize = 1024;
/// The number of frames that a link holds.
const DEPTH: usize = 32;
/// The log has 512 KiB, and the application saves snapshots of a few bytes.
const PAGE: usize = 65536;
const LOG_PAGES: usize = 8;
const SNAPSHOT_PAGES: u16 = 1;
const PAGES: usize = LOG_PAGES + 2 * SNAPSHOT_PAGES as usize;
/// The number of entries between snapshots.
const SNAPSHOT_AFTER: u32 = 512;
/// The time in steps of 10 ms after which the nodes are stuck.
const TIMEOUT: usize = 1000;

struct Host;

impl Platform for Host {
    type Mutex = NoopRawMutex;
    type Store = PagedLog<&'static mut Ram<PAGE, PAGES>, LOG_PAGES, 4, FRAME>;
    type Transport = MemoryTransport<'static, NoopRawMutex, FRAME, DEPTH>;
    type Clock = ManualClock;
}

/// The state of an application: the number of commands and their sum, see [`fold`].
type State = [u8; 16];

/// The nodes of a cluster with their executor.
#[derive(Default)]
struct WholeNodes {
    executor: Executor,
    clock: ManualClock,
    nodes: Vec<(Node<'static, Host>, Rc<Cell<State>>)>,
}

fn main() -> ExitCode {
    match run(&args().skip(1).collect::<Vec<_>>()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("whole-nodes: {error:#}");
            ExitCode::from(2)
        }
    }
}

fn run(arguments: &[String]) -> Result<()> {
    let number = |at: usize, default: u64| arguments.get(at).map_or(Some(default), |text| text.parse().ok());
    if arguments.first().is_some_and(|name| name == "sessions") {
        let entries = number(1, 10_240).context("usage: whole-nodes sessions ENTRIES SESSIONS")?;
        return match number(2, 8) {
            Some(8) => WholeNodes::use_sessions::<8>(entries),
            Some(64) => WholeNodes::use_sessions::<64>(entries),
            Some(640) => WholeNodes::use_sessions::<640>(entries),
            _ => bail!("choose 8, 64 or 640 sessions"),
        };
    }
    let load = arguments.first().and_then(|name| Load::from_name(name));
    let (Some(load), Some(entries), Some(nodes), Some(bytes)) = (load, number(1, 10_240), number(2, 3), number(3, 32))
    else {
        bail!("usage: whole-nodes closed|pipe|batch ENTRIES [NODES] [BYTES]");
    };
    ensure!(entries.is_multiple_of(load.in_flight()), "the number of entries must be a multiple of 64");
    let mut cluster = match nodes {
        3 => WholeNodes::start::<3, 2, 8>(Duration::ZERO),
        5 => WholeNodes::start::<5, 4, 8>(Duration::ZERO),
        7 => WholeNodes::start::<7, 6, 8>(Duration::ZERO),
        _ => bail!("{nodes} nodes: choose 3, 5 or 7"),
    }?;
    cluster.replicate(load, entries, vec![0x5A; bytes as usize].leak())?;
    println!("{}: {entries} entries committed and applied on {nodes} whole nodes", load.name());
    Ok(())
}

impl WholeNodes {
    /// Starts the nodes, and waits until all follow a leader. They protect sessions for `grace`.
    fn start<const NODES: usize, const PEERS: usize, const SESSIONS: usize>(grace: Duration) -> Result<Self> {
        let network: &'static MemoryNetwork<NoopRawMutex, NODES, FRAME, DEPTH> = Box::leak(Box::default());
        let mut cluster = Self::default();
        for id in NodeSet::first(NODES as u32).iter() {
            let voters = NodeSet::first(NODES as u32);
            let config = Config { snapshot_after: SNAPSHOT_AFTER, ..Config::new(id, CLUSTER, voters) };
            let owner = Owner { cluster: CLUSTER, node: id };
            let layout = Layout { log_pages: LOG_PAGES as u16, snapshot_pages: SNAPSHOT_PAGES };
            let store = PagedLog::new(Box::leak(Box::default()), owner, layout).context("the log has too few pages")?;
            let endpoint = network.endpoint(id).context("the network has no such node")?;
            let resources = Box::leak(Box::new(Resources::<Host, RING, ENTRIES, PEERS, FRAME, 64, SESSIONS>::new()));
            let started = block_on(quoring::new(config, store, endpoint, cluster.clock.clone(), resources));
            let (node, mut committed, runner) = started.map_err(|error| anyhow::anyhow!("{error:?}"))?;
            committed.protect_sessions(grace);
            let applied = Rc::new(Cell::new(State::default()));
            cluster.executor.spawn(async move { _ = runner.run().await });
            cluster.executor.spawn(update(committed, Rc::clone(&applied)));
            cluster.nodes.push((node, applied));
        }
        cluster.wait(|nodes| nodes.iter().all(|(node, _)| node.status().leader.is_some()))?;
        Ok(cluster)
    }

    /// Lets clients on the leader propose commands, until all nodes have applied them.
    fn replicate(&mut self, load: Load, entries: u64, command: &'static [u8]) -> Result<()> {
        let leader = self.leader()?;
        match load {
            Load::Closed | Load::Pipe => {
                let each = entries / load.in_flight();
                (0..load.in_flight()).for_each(|_| self.executor.spawn(propose(leader, each, command)));
            }
            Load::Batch => self.executor.spawn(stream(leader, entries, command)),
        }
        self.wait_until_applied(entries)
    }

    /// Sends commands in all sessions of a new cluster, until all nodes have applied them.
    fn use_sessions<const SESSIONS: usize>(entries: u64) -> Result<()> {
        let mut cluster = Self::start::<3, 2, SESSIONS>(Duration::from_millis(1))?;
        let leader = cluster.leader()?;
        cluster.executor.spawn(async move {
            let mut sessions = Vec::new();
            for _ in 0..SESSIONS {
                sessions.push(leader.session().await.expect("the leader stays"));
            }
            for number in 0..entries as usize {
                sessions[number % SESSIONS].propose(&[0x5A; 32]).await.expect("the session stays");
            }
        });
        cluster.wait_until_applied(entries)?;
        println!("sessions: {entries} entries of {SESSIONS} sessions committed and applied on 3 whole nodes");
        Ok(())
    }

    fn leader(&self) -> Result<Node<'static, Host>> {
        let mut nodes = self.nodes.iter().map(|(node, _)| *node);
        nodes.find(|node| node.status().role == Role::Leader).context("the cluster has no leader")
    }

    fn wait_until_applied(&mut self, entries: u64) -> Result<()> {
        self.wait(|nodes| {
            let [(_, first), others @ ..] = nodes else { return false };
            first.get()[..8] == entries.to_le_bytes() && others.iter().all(|(_, applied)| applied == first)
        })
    }

    /// Runs all nodes until `is_done`. Time passes only while no task is ready.
    fn wait(&mut self, is_done: impl Fn(&[(Node<'static, Host>, Rc<Cell<State>>)]) -> bool) -> Result<()> {
        for _ in 0..TIMEOUT {
            self.executor.run();
            if is_done(&self.nodes) {
                return Ok(());
            }
            self.clock.advance(10);
        }
        bail!("the nodes are stuck: {:?}", self.nodes);
    }
}

/// Applies a command.
fn apply(state: &mut State, command: &[u8]) -> Response {
    if let ([count, sum], []) = state.as_chunks_mut() {
        *count = (u64::from_le_bytes(*count) + 1).to_le_bytes();
        *sum = fold(u64::from_le_bytes(*sum), command).to_le_bytes();
    }
    Response::EMPTY
}

/// Runs the application of a node.
async fn update(mut committed: Committed<'static, Host>, applied: Rc<Cell<State>>) {
    let mut state = ByteState::new(State::default(), apply);
    while committed.update(&mut state).await.is_ok() {
        applied.set(state.bytes);
    }
}

/// A client that proposes the next command when it has the response to the last one.
async fn propose(leader: Node<'static, Host>, count: u64, command: &'static [u8]) {
    for _ in 0..count {
        leader.propose(command).await.expect("the leader stays");
    }
}

/// A client that sends the next batch in a stream when the last one is applied.
async fn stream(leader: Node<'static, Host>, count: u64, command: &'static [u8]) {
    let mut stream = leader.stream().await.expect("the node leads");
    let commands = vec![command; Load::Batch.in_flight() as usize];
    for _ in 0..count / Load::Batch.in_flight() {
        let mut sent = 0;
        for batch in commands.chunks(batch_size(command.len())) {
            sent = stream.push(batch).await.expect("the leader stays");
        }
        stream.until_applied(sent).await.expect("the leader stays");
    }
}
