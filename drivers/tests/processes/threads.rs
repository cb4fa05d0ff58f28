//! Nodes and clients on several threads, in real time. Finds races that a single executor hides.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::{Acquire, Release};

use futures_lite::future::{block_on, poll_once, zip};
use quoring::client::CloseReason;
use quoring::clock::system::SystemClock;
use quoring::mutex::CriticalSectionRawMutex;
use quoring::state::Step;
use quoring::status::{Term, Watermarks};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{Committed, Config, Node, NodeSet, Platform, Refused, Resources};
use quoring_kit::{CLUSTER, Log, log, ms};

use crate::*;

struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex;
    type Store = Log;
    type Transport = MemoryTransport<'static, CriticalSectionRawMutex, 256, 16>;
    type Clock = SystemClock;
}

async fn apply(mut committed: Committed<'static, Host>) {
    for count in 1_u64.. {
        let Ok(Step::Apply(entry)) = committed.next().await else { panic!("the node runs and keeps all entries") };
        entry.respond(&count.to_le_bytes());
    }
}

/// Starts nodes, each with its application on its own thread, and waits for their leader.
fn start(count: u32) -> &'static [Node<'static, Host>] {
    let (network, voters) = (shared::<MemoryNetwork<_, 3, 256, 16>>(), NodeSet::first(count));
    let nodes = Vec::from_iter(voters.iter().map(|id| {
        let mut config = Config { without_commissioning: true, ..Config::new(id, CLUSTER, voters) };
        (config.election_timeout, config.heartbeat_interval) = (ms(200), ms(20));
        let (link, memory) = (network.endpoint(id).unwrap(), leak(Resources::<_, 256, 64, 2, 256, 32>::new()));
        let started = quoring::new(config, log(256 * 1024, 0), link, SystemClock::new(), memory);
        let (node, committed, runner) = block_on(started).unwrap();
        // Created on this thread and run on another one, as some executors do.
        let tasks = zip(runner.run(), apply(committed));
        thread::spawn(move || block_on(tasks));
        node
    }));
    leader(&nodes);
    nodes.leak()
}

fn leader(nodes: &[Node<'static, Host>]) -> Node<'static, Host> {
    let is_followed = |id| nodes.iter().all(|node| node.status().leader == Some(id));
    *await_some("a leader", || nodes.iter().find(|node| is_followed(node.status().id)))
}

/// Runs a client on its own thread. Returns a function that waits for its result.
fn client<T: Send + 'static>(client: impl FnOnce() -> T + Send + 'static) -> impl Fn() -> T {
    let (sender, receiver) = channel();
    thread::spawn(move || sender.send(client()));
    move || receiver.recv_timeout(TIMEOUT).expect("the client ends in time")
}

/// One thread polls the status, and the other one waits to be woken.
#[test]
fn all_threads_see_that_a_stream_is_closed() {
    let mut stream = block_on(start(1)[0].stream()).unwrap();
    let watch = stream.watch();
    let sleeper = client(move || block_on(watch.until_closed()));
    let looker = client(move || std::iter::repeat_with(thread::yield_now).find_map(|()| watch.closed()));
    assert!((0..100).all(|_| block_on(async { stream.send(b"more").await.unwrap().await }).is_ok()));
    assert_eq!(watch.closed(), None);
    stream.close();
    assert_eq!((sleeper(), looker()), (CloseReason::ByClient, Some(CloseReason::ByClient)));
}

/// Threads begin, cancel and repeat reads while sessions write on all nodes.
#[test]
fn no_client_on_any_thread_waits_forever() {
    let nodes = start(3);
    let read = move |index: usize| {
        for round in index..index + 200 {
            if round % 5 == 0 {
                block_on(poll_once(nodes[index % 3].read()));
            }
            while let Err(error) = block_on(nodes[index % 3].read()) {
                assert_eq!(error, Refused::NoLeader);
                sleep(10);
            }
        }
    };
    let write = move |index: usize| {
        let mut session = block_on(nodes[index % 3].session()).unwrap();
        let responses = [b"more"; 50].map(|command| block_on(session.propose(command)).unwrap());
        responses.map(|count| u64::from_le_bytes(count[..].try_into().unwrap()))
    };
    let readers: Vec<_> = (0..9).map(|index| client(move || read(index))).collect();
    let writers: Vec<_> = (0..6).map(|index| client(move || write(index))).collect();
    let mut counts: Vec<_> = writers.iter().flat_map(|writer| writer()).collect();
    counts.sort_unstable();
    assert!(counts.into_iter().eq(1..=300), "each command took effect once");
    readers.iter().for_each(|reader| reader());
}

/// What the watching threads have seen.
#[derive(Default)]
struct Watched {
    /// The number of changes that were seen on each node.
    moves: [AtomicU64; 3],
    /// The node that was seen to lead in each term.
    leaders: Mutex<BTreeMap<Term, usize>>,
    is_over: AtomicBool,
}

impl Watched {
    /// Reads the watermarks of node `id` until the test ends, and returns what it has applied.
    fn watch(&self, id: usize, mut marks: Watermarks<'static>) -> quoring::status::LogIndex {
        // The smaller one of each pair is read first.
        let mut read = || (marks.leading(), [marks.flushed(), marks.accepted()], [marks.applied(), marks.committed()]);
        let (mut before, mut led) = (read(), None);
        loop {
            let is_over = self.is_over.load(Acquire);
            let reading @ (leading, [flushed, accepted], [applied, committed]) = read();
            assert!(applied <= committed && !accepted.precedes(flushed), "out of order: {reading:?}");
            let goes_back = |at: usize| reading.1[at].precedes(before.1[at]) || reading.2[at] < before.2[at];
            assert!(!goes_back(0) && !goes_back(1), "back from {before:?} to {reading:?}");
            if let Some(term) = leading.filter(|_| leading != led) {
                assert!(led.replace(term) < leading, "back to {term:?}");
                assert_eq!(self.leaders.lock().unwrap().insert(term, id), None, "two leaders of {term:?}");
            }
            self.moves[id].fetch_add(u64::from((applied, accepted) != (before.2[0], before.1[1])), Relaxed);
            before = reading;
            if is_over {
                return applied;
            }
            thread::yield_now();
        }
    }
}

/// Threads read the watermarks without a lock, while sessions write and leadership moves.
#[test]
fn watermarks_are_monotonic_and_ordered_on_every_thread() {
    let (nodes, watched, written) = (start(3), shared::<Watched>(), shared::<AtomicBool>());
    let watchers = [0, 1, 2].map(|id| client(move || watched.watch(id, nodes[id].watermarks())));
    let writers = [0, 1, 2].map(|id| {
        client(move || {
            let mut session = block_on(nodes[id].session()).unwrap();
            while !written.load(Relaxed) {
                block_on(session.propose(b"more")).unwrap();
                // Not faster, because there are no snapshots and the log would be full soon.
                sleep(5);
            }
        })
    });
    until("changes of the watermarks", || {
        // An error is fine: the node may have lost leadership meanwhile.
        _ = block_on(leader(nodes).transfer(None));
        sleep(15);
        watched.moves.iter().all(|moves| moves.load(Relaxed) > 100) && watched.leaders.lock().unwrap().len() > 3
    });
    written.store(true, Relaxed);
    writers.iter().for_each(|writer| writer());
    let committed = leader(nodes).status().committed;
    nodes.iter().for_each(|node| until("a read", || block_on(node.read()).is_ok()));
    watched.is_over.store(true, Release);
    assert!(watchers.iter().all(|watcher| watcher() >= committed));
}
