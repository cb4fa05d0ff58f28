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

/// All disks were erased since then.
///
/// covers: N2, N3
#[test]
fn a_disk_of_an_earlier_cluster_cannot_join_a_new_one() {
    let mut cluster = Cluster::start();
    assert_eq!(cluster.client(0).execute("put color green"), "created");
    cluster.kill_all();
    (0..2).for_each(|node| cluster.erase(node));
    let old = cluster.folder.join("old");
    fs::rename(cluster.disk(2), &old).unwrap();
    cluster.restart(0);
    cluster.await_status(0, "recover");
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
    until("its recovery", || !cluster.await_status(2, "term").contains("recover"));
    cluster.assert_alive();
}
