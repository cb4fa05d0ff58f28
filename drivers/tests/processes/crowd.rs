//! Power returns, and far more clients come at once than the cluster keeps sessions.

use std::io;
use std::process::{Child, Stdio};

use super::cluster::await_some;
use super::{Cluster, command};

/// Client processes. Dropping them kills them, because they would wait for the cluster for ever.
struct Crowd(Vec<Child>);

impl Drop for Crowd {
    fn drop(&mut self) {
        self.0.iter_mut().for_each(|client| _ = client.kill().and_then(|()| client.wait()));
    }
}

/// The clients start before the nodes, and the leader dies while they are served. Each adds 1 and
/// prints the sum, so the sums show that each command took effect once.
#[test]
fn each_of_400_clients_learns_the_outcome_of_its_command() {
    const CLIENTS: u64 = 400;
    let mut cluster = Cluster::start();
    cluster.ask(0, "open");
    (0..3).for_each(|node| cluster.kill(node));
    let start = |client: u64| {
        let arguments = cluster.arguments(&["--client", "--at", &(client % 3).to_string(), "add", "count", "1"]);
        // With two pipes for each client, the test could exceed the limit for open files.
        command(&arguments).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap()
    };
    let mut crowd = Crowd((0..CLIENTS).map(start).collect());
    (0..3).for_each(|node| cluster.start_node(node));
    let leader = cluster.leader();
    await_some("a command", || cluster.ask(leader, "get count").contains("value").then_some(()));
    cluster.kill(leader);
    cluster.start_node(leader);
    let sum = |client: &mut Child| io::read_to_string(client.stdout.take()?).ok()?.trim().parse().ok();
    let mut sums: Vec<Option<u64>> = crowd.0.iter_mut().map(sum).collect();
    sums.sort_unstable();
    assert_eq!(sums, (1..=CLIENTS).map(Some).collect::<Vec<_>>());
}
