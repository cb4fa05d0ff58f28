//! Nodes that are replaced, and nodes whose disk was replaced, lost or mixed up.

use crate::*;

/// Clients write all the time. The node that left comes back with its old log.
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

/// An operator reads for what the cluster waits.
#[test]
fn a_missing_node_a_spare_and_a_removed_node_are_named() {
    let mut cluster = Cluster::start();
    cluster.open(0);
    cluster.add_fourth();
    let status = cluster.await_status(3, "is not a member");
    assert!(!status.contains("recovering") && !status.contains("another cluster"), "{status}");

    cluster.kill(3);
    let operator = cluster.client(0);
    operator.send("members 0,1,3");
    while !operator.message().contains("cannot change the members without node 3") {}
    cluster.await_status(cluster.leader(), "to cancel the change (for ");

    cluster.restart(3);
    assert_eq!(operator.response(), "0, 1, 3");
    cluster.await_message(2, "node 2 is not a member");
    cluster.await_status(cluster.leader(), "all is well");
    let reply = cluster.link(2).ask("get color").unwrap();
    assert!(reply.starts_with("retry this node is not a member"), "{reply}");
}

/// All disks were erased since then.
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
    sleep(1000); // four election timeouts
    assert_eq!(client.execute("get color"), "value red");
    let status = cluster.await_status(2, "term");
    assert!(!status.contains("follower") && !status.contains(": leader,"), "{status}");

    cluster.erase(2);
    cluster.restart(2);
    assert_eq!(cluster.ask(2, "get color"), "ok value red");
    until("its recovery", || !cluster.await_status(2, "term").contains("recover"));
    cluster.assert_alive();
}
