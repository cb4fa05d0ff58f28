//! Nodes that are replaced, and nodes whose disk was replaced, lost or mixed up.

use crate::*;

/// Clients write all the time. The node that left comes back with its old log.
///
/// covers: M1, M4
#[test]
fn a_fourth_node_takes_the_place_of_another_one_under_load() {
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.await_more(20);
    cluster.add_fourth();
    let operator = cluster.client(0);
    assert_eq!(operator.execute("members 0,1,3"), "0, 1, 3");
    load.await_more(20);
    cluster.kill(2);
    load.await_more(20);
    operator.send("members 0,1,2,3");
    load.await_more(20);
    cluster.restart(2);
    assert_eq!(operator.response(), "0, 1, 2, 3");
    load.await_more(20);
    cluster.assert_alive();
    load.stop(&cluster);
}

/// covers: N2
#[test]
fn replacing_one_disk_at_a_time_loses_nothing() {
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    for node in (0..3).cycle().take(short_or_full(4, 12)) {
        load.await_more(20);
        cluster.assert_alive();
        cluster.erase(node);
        cluster.restart(node);
        let (started, held) = (Instant::now(), cluster.highest_applied());
        until("all entries", || cluster.number(node, "applied") >= held);
        assert!(started.elapsed() < Duration::from_secs(10));
        // The next disk must not be replaced before this node has recovered.
        until("recovery", || !cluster.await_status(node, "term").contains("recover"));
    }
    load.await_more(20);
    load.stop(&cluster);
}

/// Starts a cluster that stores a value. Then all nodes are killed, and two lose their disks.
fn with_one_disk_left() -> Cluster {
    let mut cluster = Cluster::start();
    assert_eq!(cluster.client(0).execute("put color green"), "created");
    cluster.kill_all();
    (0..2).for_each(|node| cluster.erase(node));
    cluster
}

/// All disks were erased since then.
///
/// covers: N3
#[test]
fn a_disk_of_an_earlier_cluster_cannot_join_a_new_one() {
    let mut cluster = with_one_disk_left();
    let old = cluster.folder.join("old");
    fs::rename(cluster.disk(2), &old).unwrap();
    cluster.restart_all();
    let client = cluster.client(0);
    assert_eq!([client.execute("get color"), client.execute("put color red")], ["not found", "created"]);

    cluster.erase(2);
    fs::rename(old, cluster.disk(2)).unwrap();
    cluster.restart(2);
    assert_eq!(client.execute("put shape round"), "created");
    sleep(3000);
    assert_eq!(client.execute("get color"), "value red");
    let status = cluster.await_status(2, "term");
    assert!(!status.contains("follower") && !status.contains(": leader,"), "{status}");

    cluster.erase(2);
    cluster.restart(2);
    assert_eq!(cluster.ask(2, "get color"), "ok value red");
    cluster.assert_alive();
}

/// The third node may lack acknowledged entries, so the cluster must not go on by itself.
///
/// covers: N2
#[test]
fn a_majority_without_logs_does_not_elect_a_leader() {
    let mut cluster = with_one_disk_left();
    cluster.restart_all();
    sleep(5000);
    for node in 0..3 {
        let status = cluster.await_status(node, "term");
        assert!(!status.contains(": leader,") && status.contains("recover") == (node < 2), "{status}");
    }
}
