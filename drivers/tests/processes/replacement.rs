//! Nodes whose disk was replaced, lost or mixed up.

use std::thread;
use std::time::{Duration, Instant};

use super::{Client, Cluster, Load};

/// The longest time that a node takes to recover on an empty disk.
const RECOVERY_LIMIT: Duration = Duration::from_secs(10);

/// Waits until the node has applied everything that the others had applied at its start.
fn await_recovery(cluster: &Cluster, node: usize) {
    let (started, held) = (Instant::now(), (0..3).filter_map(|node| cluster.applied(node)).max());
    while cluster.applied(node) < held {
        assert!(started.elapsed() < RECOVERY_LIMIT, "node {node} has {:?} of {held:?}", cluster.applied(node));
        thread::sleep(Duration::from_millis(20));
    }
}

/// covers: N2
#[test]
fn replacing_one_disk_at_a_time_loses_nothing() {
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    for round in 0..quoring_kit::short_or_full(4, 12) {
        load.await_more(20);
        cluster.assert_alive();
        let node = round % 3;
        cluster.kill(node);
        cluster.replace_disk(node, None);
        cluster.start_node(node);
        await_recovery(&cluster, node);
        // The next disk must not be replaced before this node has recovered.
        while cluster.status(node).is_none_or(|status| status.contains("recover")) {
            thread::sleep(Duration::from_millis(20));
        }
    }
    load.await_more(20);
    load.stop(&cluster, 3);
}

/// All disks were erased since then. The node with the old disk must not join the new cluster.
///
/// covers: N3
#[test]
fn a_disk_of_an_earlier_cluster_cannot_join_a_new_one() {
    let mut cluster = Cluster::start();
    let mut client = Client::start(&cluster, 0);
    assert_eq!(client.execute("put color green"), "created");
    (0..3).for_each(|node| cluster.kill(node));
    let old = cluster.replace_disk(2, None);
    (0..2).for_each(|node| drop(cluster.replace_disk(node, None)));
    (0..3).for_each(|node| cluster.start_node(node));
    let mut client = Client::start(&cluster, 0);
    assert_eq!(client.execute("get color"), "not found");
    assert_eq!(client.execute("put color red"), "created");

    cluster.kill(2);
    cluster.replace_disk(2, Some(&old));
    cluster.start_node(2);
    assert_eq!(client.execute("put shape round"), "created");
    thread::sleep(Duration::from_secs(3));
    assert_eq!(client.execute("get color"), "value red");
    let status = cluster.status(2).unwrap();
    assert!(!status.contains("follower") && !status.contains(": leader,"), "{status}");

    cluster.kill(2);
    cluster.replace_disk(2, None);
    cluster.start_node(2);
    assert_eq!(cluster.ask(2, "get color"), "ok value red");
    cluster.assert_alive();
}

/// Two of three nodes have lost their logs. The third one may lack acknowledged entries, so the
/// cluster must not go on by itself.
///
/// covers: N2
#[test]
fn a_majority_without_logs_does_not_elect_a_leader() {
    let mut cluster = Cluster::start();
    let mut client = Client::start(&cluster, 0);
    assert_eq!(client.execute("put color green"), "created");
    (0..3).for_each(|node| cluster.kill(node));
    (0..2).for_each(|node| drop(cluster.replace_disk(node, None)));
    (0..3).for_each(|node| cluster.start_node(node));
    thread::sleep(Duration::from_secs(5));
    for node in 0..3 {
        let status = cluster.status(node).unwrap();
        assert!(!status.contains(": leader,"), "{status}");
        assert_eq!(status.contains("recover"), node < 2, "{status}");
    }
}
