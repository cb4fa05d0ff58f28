//! What an operator reads while the cluster waits.

use std::fs;

use super::cluster::await_some;
use super::{Client, Cluster};

fn await_status(cluster: &Cluster, node: usize, text: &str) -> String {
    await_some(text, || cluster.status(node).filter(|status| status.contains(text)))
}

#[test]
fn a_missing_node_a_spare_and_a_removed_node_are_named() {
    let mut cluster = Cluster::start();
    cluster.ask(0, "open");
    cluster.add_fourth();
    let status = await_status(&cluster, 3, "is not a member");
    assert!(!status.contains("recovering") && !status.contains("another cluster"), "{status}");

    cluster.kill(3);
    let mut operator = Client::start(&cluster, 0);
    operator.send("members 0,1,3");
    while !operator.message().contains("cannot change the members without node 3") {}
    await_status(&cluster, cluster.leader(), "to cancel the change (for ");

    cluster.start_node(3);
    assert_eq!(operator.response(), "0, 1, 3");
    cluster.await_message(2, "node 2 is not a member");
    await_status(&cluster, cluster.leader(), "all is well");
    let reply = cluster.link(2).ask("get color").unwrap();
    assert!(reply.starts_with("retry this node is not a member"), "{reply}");
}

#[test]
fn advice_about_the_key_ends_when_the_key_is_corrected() {
    let mut cluster = Cluster::start();
    cluster.ask(0, "open");
    let key = cluster.folder().join("cluster.key");
    let right = fs::read(&key).unwrap();
    // The same cluster, with another secret.
    fs::write(&key, [b"a wrong secret..", &right[16..]].concat()).unwrap();
    cluster.kill(2);
    cluster.start_node(2);
    cluster.await_message(2, "refuses messages with another key: copy the key file");
    await_status(&cluster, 2, "copy the key file");
    fs::write(&key, right).unwrap();
    cluster.tell(2, b"keys\n");
    let status = await_status(&cluster, 2, "with another key, none for");
    assert!(!status.contains("copy"), "{status}");
}
