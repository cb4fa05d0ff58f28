//! What an operator reads while the cluster waits.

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
    while !operator.message().contains("waits for node 3 to change the members") {}
    await_status(&cluster, cluster.leader(), "to cancel the change (for ");

    cluster.start_node(3);
    assert_eq!(operator.response(), "0, 1, 3");
    cluster.await_message(2, "node 2 is not a member");
    let reply = cluster.link(2).ask("get color").unwrap();
    assert!(reply.starts_with("retry this node is not a member"), "{reply}");
}
