//! What an operator reads while the cluster waits.

use crate::*;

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

#[test]
fn advice_about_the_key_ends_when_the_key_is_corrected() {
    let mut cluster = Cluster::start();
    cluster.open(0);
    let key = cluster.folder.join("cluster.key");
    let right = fs::read(&key).unwrap();
    // The same cluster, with another secret.
    fs::write(&key, [b"a wrong secret..", &right[16..]].concat()).unwrap();
    cluster.restart(2);
    cluster.await_message(2, "refuses messages with another key: copy the key file");
    cluster.await_status(2, "copy the key file");
    fs::write(&key, right).unwrap();
    cluster.process(2).tell(b"keys\n");
    let status = cluster.await_status(2, "with another key, none for");
    assert!(!status.contains("copy"), "{status}");
}
