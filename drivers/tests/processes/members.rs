//! A cluster that changes its members.

use super::{Client, Cluster, Load};

/// Clients write all the time. The node that left comes back with its old log.
///
/// covers: M1, M4
#[test]
fn a_fourth_node_takes_the_place_of_another_one_under_load() {
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.await_more(20);
    cluster.add_fourth();
    let mut operator = Client::start(&cluster, 0);
    assert_eq!(operator.execute("members 0,1,3"), "0, 1, 3");
    load.await_more(20);
    cluster.kill(2);
    load.await_more(20);
    operator.send("members 0,1,2,3");
    load.await_more(20);
    cluster.start_node(2);
    assert_eq!(operator.response(), "0, 1, 2, 3");
    load.await_more(20);
    cluster.assert_alive();
    load.stop(&cluster, 4);
}
