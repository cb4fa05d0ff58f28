//! Nodes and clients on several threads, in real time. Finds races that a single executor hides.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time;

use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use futures_lite::future::{block_on, zip};
use quoring::clock::system::SystemClock;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{
    CloseReason, ClusterId, Committed, Config, Duration, LogIndex, Node, NodeId, NodeSet, Platform, Position, Refused,
    Resources, Role, Step, Term, Watermarks,
};
use quoring_kit::{Log, log};

struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex;
    type Store = Log;
    type Transport = MemoryTransport<'static, CriticalSectionRawMutex, 256, 16>;
    type Clock = SystemClock;
}

/// The longest time that a test waits for anything.
const TIMEOUT: time::Duration = time::Duration::from_secs(30);

async fn apply(mut committed: Committed<'static, Host>) {
    let mut count = 0_u64;
    while let Ok(step) = committed.next().await {
        match step {
            Step::Apply(entry) => {
                count += 1;
                entry.respond(&count.to_le_bytes());
            }
            step => unreachable!("the store keeps all entries: {step:?}"),
        }
    }
}

/// Starts nodes, each with its application on its own thread.
fn start<const NODES: usize>() -> [Node<'static, Host>; NODES] {
    let network: &'static MemoryNetwork<CriticalSectionRawMutex, NODES, 256, 16> = Box::leak(Box::default());
    std::array::from_fn(|id| {
        let id = NodeId::new(id as u8).unwrap();
        let mut config = Config::new(id, ClusterId(7), NodeSet::first(NODES as u32));
        config.election_timeout = Duration::from_millis(200);
        config.heartbeat_interval = Duration::from_millis(20);
        let memory = Box::leak(Box::new(Resources::<_, 256, 64, 2, 256, 32>::new()));
        let started =
            quoring::new(config, log(256 * 1024, 0), network.endpoint(id).unwrap(), SystemClock::new(), memory);
        let (node, committed, runner) = block_on(started).unwrap();
        // Created on this thread and run on another one, as some executors do.
        let tasks = zip(runner.run(), apply(committed));
        thread::spawn(move || block_on(tasks));
        node
    })
}

fn leader<const NODES: usize>(nodes: &[Node<'static, Host>; NODES]) -> Node<'static, Host> {
    let deadline = time::Instant::now() + TIMEOUT;
    loop {
        if let Some(leader) = nodes.iter().find(|node| node.status().role == Role::Leader)
            && nodes.iter().all(|node| node.status().leader == Some(leader.status().id))
        {
            return *leader;
        }
        assert!(time::Instant::now() < deadline, "no leader is elected");
        thread::sleep(time::Duration::from_millis(5));
    }
}

/// Runs a client on its own thread.
fn client<T: Send + 'static>(client: impl FnOnce() -> T + Send + 'static) -> Receiver<T> {
    let (sender, receiver) = channel();
    thread::spawn(move || sender.send(client()));
    receiver
}

/// One thread polls the status, and the other one waits to be woken.
///
/// covers: C5
#[test]
fn all_threads_see_that_a_stream_is_closed() {
    let nodes = start::<1>();
    let node = leader(&nodes);
    let mut stream = block_on(node.stream()).unwrap();
    let watch = stream.watch();
    let sleeper = client(move || block_on(watch.until_closed()));
    let looker = client(move || {
        loop {
            if let Some(closed) = watch.closed() {
                return closed;
            }
            thread::yield_now();
        }
    });
    for _ in 0..100 {
        block_on(async { stream.send(b"more").await.unwrap().await }).unwrap();
    }
    assert_eq!(watch.closed(), None);
    stream.close();
    assert_eq!(
        (sleeper.recv_timeout(TIMEOUT), looker.recv_timeout(TIMEOUT)),
        (Ok(CloseReason::ByClient), Ok(CloseReason::ByClient))
    );
}

/// Threads begin, cancel and repeat reads while sessions write on all nodes.
///
/// covers: C11, C12, P15, R7, R9
#[test]
fn no_client_on_any_thread_waits_forever() {
    const ROUNDS: usize = 200;
    let nodes = start::<3>();
    leader(&nodes);
    let mut readers = Vec::new();
    for index in 0..9 {
        let node = nodes[index % 3];
        readers.push(client(move || {
            for round in 0..ROUNDS {
                if (round + index) % 5 == 0 {
                    // A read that is dropped after its first poll.
                    let mut gone = Box::pin(node.read());
                    block_on(futures_lite::future::poll_once(&mut gone));
                }
                while let Err(error) = block_on(node.read()) {
                    assert_eq!(error, Refused::NoLeader);
                    thread::sleep(time::Duration::from_millis(10));
                }
            }
        }));
    }
    let mut writers = Vec::new();
    for index in 0..6 {
        let node = nodes[index % 3];
        writers.push(client(move || {
            block_on(async {
                let mut session = node.session().await.unwrap();
                let mut counts = Vec::new();
                for _ in 0..ROUNDS / 4 {
                    let count = session.propose(b"more").await.unwrap();
                    counts.push(u64::from_le_bytes(count[..8].try_into().unwrap()));
                }
                counts
            })
        }));
    }
    let mut counts: Vec<_> =
        writers.into_iter().flat_map(|writer| writer.recv_timeout(TIMEOUT).expect("written")).collect();
    counts.sort_unstable();
    assert!(counts.into_iter().eq(1..=6 * (ROUNDS / 4) as u64), "each command took effect once");
    for reader in readers {
        reader.recv_timeout(TIMEOUT).expect("every read has ended");
    }
}

/// One reading of each watermark. The smaller one of each pair is read first.
#[derive(Clone, Copy, Debug)]
struct Reading {
    leading: Option<Term>,
    flushed: Position,
    accepted: Position,
    applied: LogIndex,
    committed: LogIndex,
}

impl Reading {
    fn of(watermarks: &mut Watermarks<'_>) -> Self {
        Self {
            leading: watermarks.leading(),
            flushed: watermarks.flushed(),
            accepted: watermarks.accepted(),
            applied: watermarks.applied(),
            committed: watermarks.committed(),
        }
    }

    /// Checks this reading, and compares it with the one before.
    fn check(&self, before: &Self) {
        let Self { leading, flushed, accepted, applied, committed } = *self;
        assert!(applied <= committed, "applied before it was committed: {self:?}");
        assert!(!accepted.precedes(flushed), "flushed before it was accepted: {self:?}");
        assert!(before.applied <= applied && before.committed <= committed, "back from {before:?} to {self:?}");
        assert!(!flushed.precedes(before.flushed), "back from {before:?} to {self:?}");
        assert!(!accepted.precedes(before.accepted), "back from {before:?} to {self:?}");
        if let (Some(term), Some(earlier)) = (leading, before.leading) {
            assert!(earlier <= term, "back from {before:?} to {self:?}");
        }
    }
}

/// What the watching threads have seen.
#[derive(Default)]
struct Watched {
    /// The number of changes that were seen on each node.
    moves: [AtomicU32; 3],
    /// The number of times a node was seen to become leader.
    terms: AtomicU32,
    is_over: AtomicBool,
}

impl Watched {
    fn is_enough(&self) -> bool {
        self.moves.iter().all(|moves| moves.load(Ordering::Relaxed) > 100) && self.terms.load(Ordering::Relaxed) > 3
    }

    /// Reads the watermarks of node `id` until the test ends. Returns the last reading and the
    /// terms in which the node was leader.
    fn watch(&self, id: usize, mut watermarks: Watermarks<'static>) -> (Reading, Vec<Term>) {
        let (mut last, mut terms) = (Reading::of(&mut watermarks), Vec::new());
        loop {
            let is_over = self.is_over.load(Ordering::Acquire);
            let reading = Reading::of(&mut watermarks);
            reading.check(&last);
            if let Some(term) = reading.leading.filter(|term| terms.last() != Some(term)) {
                terms.push(term);
                self.terms.fetch_add(1, Ordering::Relaxed);
            }
            let moved = reading.applied != last.applied || reading.accepted != last.accepted;
            self.moves[id].fetch_add(u32::from(moved), Ordering::Relaxed);
            last = reading;
            if is_over {
                return (last, terms);
            }
            thread::yield_now();
        }
    }
}

/// Threads read the watermarks without a lock, while sessions write and leadership moves.
///
/// covers: F2
#[test]
fn watermarks_are_monotonic_and_ordered_on_every_thread() {
    let nodes = start::<3>();
    leader(&nodes);
    let (watched, written) = (Arc::new(Watched::default()), Arc::new(AtomicBool::new(false)));
    let watchers = [0, 1, 2].map(|id| {
        let (watched, watermarks) = (Arc::clone(&watched), nodes[id].watermarks());
        client(move || watched.watch(id, watermarks))
    });
    let writers = nodes.map(|node| {
        let written = Arc::clone(&written);
        client(move || {
            block_on(async {
                let mut session = node.session().await.unwrap();
                while !written.load(Ordering::Relaxed) {
                    session.propose(b"more").await.unwrap();
                    // Not faster, because there are no snapshots and the log would be full soon.
                    thread::sleep(time::Duration::from_millis(5));
                }
            });
        })
    });
    let deadline = time::Instant::now() + TIMEOUT;
    while !watched.is_enough() {
        // An error is fine: the node may have lost leadership meanwhile.
        let _ = block_on(leader(&nodes).transfer(None));
        assert!(time::Instant::now() < deadline, "the watermarks do not change");
        thread::sleep(time::Duration::from_millis(20));
    }
    written.store(true, Ordering::Relaxed);
    writers.into_iter().for_each(|writer| writer.recv_timeout(TIMEOUT).expect("written"));
    let committed = leader(&nodes).status().committed;
    for node in nodes {
        while block_on(node.read()).is_err() {}
    }
    watched.is_over.store(true, Ordering::Release);

    let mut leaders = BTreeMap::new();
    for (id, watcher) in watchers.into_iter().enumerate() {
        let (last, terms) = watcher.recv_timeout(TIMEOUT).expect("no check failed");
        assert!(last.applied >= committed, "node {id} has applied {committed:?}: {last:?}");
        for term in terms {
            assert_eq!(*leaders.entry(term).or_insert(id), id, "two leaders of {term:?}");
        }
    }
}
