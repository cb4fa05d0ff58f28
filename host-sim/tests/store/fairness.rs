//! One thread serves a node and all its clients, so no client may monopolize it.

use std::net::Shutdown;

use crate::*;

/// The map is almost full, and a snapshot of it is saved meanwhile.
#[test]
fn rude_clients_stop_neither_the_heartbeats_nor_other_clients() {
    let cluster = Cluster::with_small_logs(None);
    let session = cluster.open(0);
    let mut number = 0;
    let mut put = |node: usize, keys: u32, reply: &str| {
        let mut link = cluster.link(node);
        for key in 0..keys {
            number += 1;
            assert_eq!(link.execute(&format!("in {session} {number} put {key} {}", "v".repeat(512))), reply);
        }
    };
    put(cluster.leader(), 1400, "ok created");

    // A busy machine can cause an election, too, but not in each round.
    let keeps_leading = |_| {
        let leader = cluster.leader();
        let before = cluster.number(leader, "term").unwrap();
        beside_rude_clients(&cluster.addresses[leader], || put(leader, 400, "ok replaced"));
        [0, 1, 2].map(|node| cluster.number(node, "term")) == [Some(before); 3]
    };
    assert!((0..5).any(keeps_leading), "each round had an election");
}

/// Runs `work` while clients flood the node at this address, or stop in the middle of a line.
fn beside_rude_clients(address: &str, work: impl FnOnce()) {
    let connect = || TcpStream::connect(address).unwrap();
    let flood = |mut client: TcpStream, text: &'static str| {
        thread::spawn(move || while client.write_all(text.repeat(1000).as_bytes()).is_ok() {})
    };

    let [never_reads, never_waits, never_ends, mut stops] = [0; 4].map(|_| connect());
    flood(never_reads.try_clone().unwrap(), "status\n");
    flood(never_waits.try_clone().unwrap(), "version\n");
    let mut replies = never_waits.try_clone().unwrap();
    thread::spawn(move || io::copy(&mut replies, &mut io::sink()));
    flood(never_ends.try_clone().unwrap(), "a line without an end ");
    stops.write_all(b"get col").unwrap();

    work();
    [never_reads, never_waits, never_ends].iter().for_each(|client| client.shutdown(Shutdown::Both).unwrap());
}

#[test]
fn commands_beyond_the_limit_of_a_node_without_a_majority_are_told_to_retry() {
    let mut cluster = Cluster::start();
    let session = cluster.open(0);
    (1..3).for_each(|node| cluster.kill(node));
    let line = format!("in {session} 1 put color green");
    let ask = || cluster.link(0).ask(&line).unwrap();
    // 64 commands can wait. On a slow machine, the first ones may end before the last ones begin.
    until("eight refusals", || {
        let replies = thread::scope(|scope| [0; 72].map(|_| scope.spawn(ask)).map(|client| client.join().unwrap()));
        assert!(replies.iter().all(|reply| reply.starts_with("retry ")), "{replies:?}");
        let refusal = quoring::Refused::TooManyPending.to_string();
        replies.iter().filter(|reply| reply.contains(&refusal)).count() == 8
    });
}

/// Power returns, and far more clients come at once than the cluster keeps sessions. They start
/// before the nodes, and the leader dies while they are served. Each adds 1 and prints the sum, so
/// the sums show that each command took effect once.
#[test]
fn each_of_400_clients_learns_the_outcome_of_its_command() {
    let mut cluster = Cluster::with_timeout(None);
    cluster.open(0);
    cluster.kill_all();
    let (peers, token) = (cluster.addresses.join(","), token_in(&cluster.folder));
    let start = |client: u64| {
        let mut command = quoring(&["client", "--peers", &peers, "--at", &(client % 3).to_string()]);
        command.env("QUORING_TOKEN", &token);
        // With more pipes for each client, the test could exceed the limit for open files.
        Process::start(command.args(["add", "count", "1"]).stdin(Stdio::null()).stderr(Stdio::null()))
    };
    let crowd: Vec<_> = (0..400).map(start).collect();
    cluster.restart_all();
    let leader = cluster.leader();
    until("a command", || cluster.ask(leader, "get count").contains("value"));
    cluster.restart(leader);
    let sum = |mut client: Process| io::read_to_string(client.0.stdout.take()?).ok()?.trim().parse().ok();
    let mut sums: Vec<Option<u64>> = crowd.into_iter().map(sum).collect();
    sums.sort_unstable();
    assert_eq!(sums, (1..=400).map(Some).collect::<Vec<_>>());
}
