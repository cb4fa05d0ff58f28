//! A node allocates nothing for waiting clients: all memory for waiting is in their own futures.

use std::hint::black_box;

use allocation_counter::measure;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::transport::memory::MemoryNetwork;
use quoring::{Config, NodeSet, Platform, ReadBarrier, Resources, Role, Session, Stream};
use quoring_kit::{CLUSTER, Client, Cluster, Log, Mailboxes, TestPlatform, VirtualClock, log, node_id};

async fn stream_on(mut stream: Stream<'static, TestPlatform>) {
    for _ in 0..50 {
        let batch = stream.send_batch([&b"stream"[..]; 2]).await.expect("the leader stays");
        for sent in batch {
            sent.await.expect("the leader stays");
        }
    }
}

async fn propose_in(mut session: Session<'static, TestPlatform>) {
    for _ in 0..20 {
        session.propose(b"session").await.expect("it does not expire");
    }
}

/// Runs all clients to their end, and returns the number of allocations.
fn allocations(cluster: &Cluster, clients: &[Client<()>]) -> u64 {
    let run = async {
        cluster.until(|| clients.iter().all(Client::is_done)).await;
    };
    measure(|| cluster.run(run)).count_total
}

/// A thousand reads, a stream and sessions on each of three nodes; then the reads again during a
/// transfer of leadership.
///
/// covers: P13, P15, C12, K3
#[test]
fn waiting_clients_make_no_node_allocate() {
    let cluster = Cluster::new();
    let leader = cluster.run(cluster.leader());
    let nodes = [0, 1, 2].map(|node| cluster.node(node));
    // Not counted: the test allocates the futures of the clients.
    let readers = || nodes.iter().flat_map(|&node| (0..1000).map(move |_| async move { _ = node.read().await }));
    let mut clients: Vec<_> = readers().map(|reader| cluster.client(reader)).collect();
    for node in nodes {
        clients.push(cluster.client(async move { stream_on(node.stream().await.expect("there is a leader")).await }));
        for _ in 0..2 {
            let session = async move { propose_in(node.session().await.expect("there is a leader")).await };
            clients.push(cluster.client(session));
        }
    }
    assert_eq!(allocations(&cluster, &clients), 0);

    // The reads on the old leader fail. Other tasks watch the nodes.
    let mut clients: Vec<_> = readers().map(|reader| cluster.client(reader)).collect();
    let watchers = nodes.iter().flat_map(|&node| {
        (0..1000).map(move |_| async move {
            let mut watch = node.watch();
            watch.changed().await;
            watch.changed().await;
        })
    });
    clients.extend(watchers.map(|watcher| cluster.client(watcher)));
    clients.push(cluster.client(async move { _ = nodes[leader].transfer(None).await }));
    assert_eq!((allocations(&cluster, &clients), cluster.status(leader).role), (0, Role::Follower));
    assert_eq!(measure(|| drop(black_box(Box::new(leader)))).count_total, 1, "an allocation is counted");
}

/// A platform whose store is in the node's own memory.
struct Inline;

impl Platform for Inline {
    type Mutex = NoopRawMutex;
    type Store = Log;
    type Transport = Mailboxes;
    type Clock = VirtualClock;
}

#[test]
fn the_future_of_the_start_contains_neither_store_nor_node() {
    let network: &'static MemoryNetwork<NoopRawMutex, 3, 256, 16> = Box::leak(Box::default());
    let config = Config::new(node_id(0), CLUSTER, NodeSet::first(3));
    let memory = Box::leak(Box::new(Resources::<Inline, 256, 64, 2, 256, 16>::new()));
    let link = network.endpoint(config.id).unwrap();
    let start = quoring::new(config, log(64 * 1024, 0), link, VirtualClock::default(), memory);
    assert!(size_of_val(&start) < 1536, "{}", size_of_val(&start));
}

/// A waiting read keeps its part of the list of waiters in its own future.
///
/// covers: P13, P15, C12
#[test]
fn the_future_of_a_read_is_small() {
    assert!(
        size_of::<ReadBarrier<'static, TestPlatform>>() <= 10 * size_of::<usize>(),
        "{}",
        size_of::<ReadBarrier<'static, TestPlatform>>()
    );
}
