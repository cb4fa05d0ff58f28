//! Three processes with clients, while nodes are killed, moved and stopped.

use quoring_kit::Random;

use crate::*;

/// First a follower moves, then the leader.
#[test]
fn running_nodes_find_a_node_at_its_new_address() {
    let mut cluster = Cluster::start();
    let leader = cluster.leader();
    for node in [(leader + 1) % 3, leader] {
        cluster.kill(node);
        cluster.addresses[node] = local(free_ports()[0]);
        (1..3).for_each(|after| cluster.redirect((node + after) % 3, node, &cluster.addresses[node]));
        cluster.restart(node);
        let client = cluster.client((node + 1) % 3);
        client.execute("add moves 1");
        assert_eq!(cluster.ask(node, "get moves"), cluster.ask((node + 1) % 3, "get moves"));
        assert_eq!(client.process.end(), Some(0));
    }
}

/// One, two or all of three nodes are killed again and again while clients write on all nodes.
/// Acknowledged writes must persist and take effect once, reads must not be stale, and every node
/// must come back: with entries or with a snapshot from the leader.
#[test]
fn kills_under_load_lose_no_acknowledged_write() {
    let mut cluster = Cluster::with_small_logs(QUICK);
    let (load, mut random, mut by_snapshot) = (Load::start(&cluster), Random::new(2026), Vec::new());
    for round in 0..short_or_full(20, 100) {
        load.await_more(10);
        cluster.assert_alive();
        let first = random.below(3);
        let killed = match round % 10 {
            9 => vec![0, 1, 2],
            3 | 6 => vec![first, (first + 1 + random.below(2)) % 3],
            _ => vec![first],
        };
        for &node in &killed {
            by_snapshot.push(has_got_snapshot(&cluster, node));
            cluster.kill(node);
        }
        match round % 10 {
            4 => load.await_more(LOG_ENTRIES / Load::ROUND),
            _ => sleep(random.below(150) as u64),
        }
        killed.into_iter().for_each(|node| cluster.restart(node));
    }
    load.await_more(10);
    let reads = load.stop(&cluster);
    by_snapshot.extend((0..3).map(|node| has_got_snapshot(&cluster, node)));
    assert!(by_snapshot.contains(&true) && by_snapshot[3..].contains(&false), "{by_snapshot:?}");
    assert!(reads.iter().all(|&reads| reads > 20), "{reads:?}");
}

/// More entries than a log holds: it has 64 KiB, and an entry of a session has 48 bytes or more.
const LOG_ENTRIES: u64 = 1500;

/// Returns whether a node has got a snapshot from the leader since its start. Its first message has
/// the last entry of its own log, and the others those of the snapshots that it has restored.
fn has_got_snapshot(cluster: &Cluster, node: usize) -> bool {
    let number = |message: &str| message.rsplit(' ').next()?.parse::<u64>().ok();
    let entries: Vec<_> = cluster.messages(node).lines().filter_map(number).collect();
    entries.iter().any(|entry| *entry > entries[0])
}

/// Kills the leader in the middle of a client's commands.
#[test]
fn another_node_acknowledges_a_write_soon_after_the_leader_was_killed() {
    let mut cluster = Cluster::with_timeout(Some(50));
    let (client, session, mut times) = (cluster.client(0), cluster.open(0), Vec::new());
    for kill in 1..=short_or_full(10_u32, 50) {
        let leader = cluster.leader();
        let expect = |count: u32| assert_eq!(client.response(), (100 * (kill - 1) + count).to_string());
        (0..100).for_each(|_| client.send("add count 1"));
        (1..=10).for_each(expect);
        let killed = Instant::now();
        cluster.kill(leader);
        assert_eq!(cluster.ask((leader + 1) % 3, &format!("in {session} {kill} add kills 1")), format!("ok {kill}"));
        times.push(killed.elapsed());
        (11..=100).for_each(expect);
        cluster.restart(leader);
        // The read waits until the node has caught up.
        assert_eq!(cluster.ask(leader, "get kills"), format!("ok value {kill}"));
    }
    // On a busy machine, single failovers can take much longer.
    times.sort_unstable();
    assert!(times[times.len() / 2] < Duration::from_millis(10 * 50), "{times:?}");
}

/// Also after all nodes were restarted, and after the entry was purged.
#[test]
fn a_repeated_command_gets_its_first_response_on_every_node_until_its_session_expires() {
    let mut cluster = Cluster::with_small_logs(QUICK);
    let (session, other) = (cluster.open(0), cluster.client(1));
    let first = format!("in {session} 1 add count 1");
    cluster.expect(&first, "ok 1");
    (1..=450).for_each(|count| assert_eq!(other.execute("add count 2"), (1 + 2 * count).to_string()));
    cluster.restart_all();
    cluster.expect(&first, "ok 1");
    cluster.expect("get count", "ok value 901");
    assert!((0..3).all(|node| cluster.messages(node).contains("\nrestored")));

    cluster.expect(&format!("in {session} 2 put count 7"), "ok replaced");
    let lost = "lost a snapshot or a later command of the session came before the response";
    cluster.expect(&first, &format!("{lost}; the command may or may not have been applied"));
    cluster.expect(&format!("in {session} 3 add count 1"), "ok 8");

    (0..64).for_each(|number| drop(cluster.open(number % 3)));
    cluster.expect(&format!("in {session} 4 add count 1"), "lost the session has expired; open another one");
    cluster.expect("get count", "ok value 8");
}

/// Without the transfer, commands would wait for an election timeout of at least one second.
#[test]
fn stopping_the_leader_transfers_leadership_without_an_election_timeout() {
    let mut cluster = Cluster::with_timeout(None);
    let (session, mut pauses) = (cluster.open(0), Vec::new());
    for number in 1..=5 {
        let (leader, stopped) = (cluster.leader(), Instant::now());
        cluster.stop(leader);
        let reply = cluster.ask((leader + 1) % 3, &format!("in {session} {number} add count 1"));
        assert_eq!(reply, format!("ok {number}"));
        pauses.push(stopped.elapsed());
        assert_contains(&cluster.messages(leader), &["\ntransferred leadership to node "]);
        cluster.restart(leader);
        assert_eq!(cluster.ask(leader, "get count"), format!("ok value {number}"));
        // A follower stops without a message.
        cluster.stop(leader);
        assert!(!cluster.messages(leader).contains("leadership"), "{}", cluster.messages(leader));
        cluster.restart(leader);
        assert_eq!(cluster.ask(leader, "get count"), format!("ok value {number}"));
    }
    pauses.sort_unstable();
    assert!(pauses[2] < Duration::from_millis(500), "{pauses:?}");
}

/// The largest map and the largest number of sessions fit into a snapshot, so the log can still be
/// purged.
#[test]
fn a_full_map_refuses_values_and_can_be_saved_and_restored() {
    let mut cluster = Cluster::start();
    (0..64).for_each(|number| drop(cluster.open(number % 3)));
    let fill = |writer: usize| {
        let client = cluster.client(writer % 3);
        let put = move |number| client.execute(&format!("put {writer}.{number} {}", "v".repeat(512)));
        thread::spawn(move || (0..).map(put).position(|response| response == "full").unwrap())
    };
    let (filled, client) = ([0, 1, 2, 3].map(fill).map(|writer| writer.join().unwrap()), cluster.client(0));
    assert_eq!(client.execute("delete 0.0"), "deleted");
    assert_eq!([client.execute("get 0.0"), client.execute("add 0.0 1")], ["not found", "1"]);
    // These commands fill more than half of the log, so each node saves a snapshot.
    let round = |client: &Client| {
        client.execute("add 0.0 1");
        (0..4).for_each(|_| assert_eq!(client.execute(&format!("put 1.1 {}", "v".repeat(512))), "replaced"));
    };
    let add = |client: Client| thread::spawn(move || (0..525).for_each(|_| round(&client)));
    [0; 8].map(|node| add(cluster.client(node))).into_iter().for_each(|adder| adder.join().unwrap());
    cluster.restart_all();
    for node in 0..3 {
        assert_eq!(cluster.ask(node, "get 0.0"), "ok value 4201");
        for (writer, count) in filled.iter().enumerate() {
            let read = [1, count - 1, *count].map(|number| cluster.ask(node, &format!("get {writer}.{number}")));
            assert!(read[0].len() > 512 && read[0] == read[1] && read[2] == "ok not found", "{read:?}");
        }
        assert_contains(&cluster.messages(node), &[&format!("\nrestored {} keys ", filled.iter().sum::<usize>())]);
    }
}

/// More idle clients connect than the process may have open files. The node must wait without using
/// the processor.
#[cfg(target_os = "linux")]
#[test]
fn a_node_with_too_many_connections_recovers_when_clients_leave() {
    let cluster = Cluster::start();
    let session = cluster.open(0);
    let process = cluster.process(0).0.id();
    assert!(Command::new("prlimit").args([&format!("--pid={process}"), "--nofile=32"]).status().unwrap().success());
    // In user mode and in the kernel, in hundredths of a second.
    let ticks = || -> u64 {
        let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap();
        stat.rsplit_once(") ").unwrap().1.split(' ').skip(11).take(2).map(|ticks| ticks.parse::<u64>().unwrap()).sum()
    };
    let idle: Vec<_> = (0..60).map(|_| TcpStream::connect(&cluster.addresses[0]).unwrap()).collect();
    sleep(500);
    let before = ticks();
    sleep(1000);
    assert!(ticks() - before < 10, "{} of 100 ticks", ticks() - before);
    assert_eq!(cluster.ask(1, &format!("in {session} 1 put color green")), "ok created");
    drop(idle);
    assert_eq!(cluster.ask(0, "get color"), "ok value green");
}

#[test]
fn invalid_requests_are_refused_with_a_reason() {
    let cluster = Cluster::start();
    let session = cluster.open(0);
    let mut link = cluster.link(0);
    for (line, reason) in [
        ("", "the command is missing"),
        ("fly", "unknown command fly"),
        ("put color green", "put needs a session"),
        ("in nowhere 1 put color green", "usage: in SESSION NUMBER COMMAND"),
        ("in 1-1 0 put color green", "NUMBER must be 1 for the first command"),
        ("in 1-1 1", "the command is missing"),
        ("in 1-1 1 fly", "unknown command fly"),
        ("in 1-1 1 put color", "usage: put KEY VALUE"),
        ("in 1-1 1 delete", "usage: delete KEY"),
        ("in 1-1 1 cas color red", "usage: cas KEY OLD NEW"),
        ("in 1-1 1 add count one", "one is not a whole number"),
        ("get", "usage: get KEY"),
        ("status now", "usage: status"),
        (&format!("in 1-1 1 put {} red", "k".repeat(65)), "the key is longer than 64 bytes"),
        (&format!("get {}", "k".repeat(65)), "the key is longer than 64 bytes"),
        (&format!("in 1-1 1 put color {}", "v".repeat(513)), "the value is longer than 512 bytes"),
        (&"v".repeat(5000), "the line is longer than 2048 bytes"),
    ] {
        let reply = link.ask(line).unwrap();
        assert!(reply.starts_with(&format!("refused {reason}")), "{line}: {reply}");
    }
    assert!(link.ask(b"\xff").unwrap().starts_with("refused the line is not valid UTF-8"));
    let (key, value) = ("k".repeat(64), "v".repeat(512));
    assert_eq!(link.execute(&format!("in {session} 1 put {key} {value}")), "ok created");
    assert_eq!(link.execute(&format!("in {session} 2 cas {key} {value} {value}")), "ok swapped");

    let client = cluster.client(0);
    client.send("put color");
    assert!(client.message().starts_with("refused: usage: put KEY VALUE"));
    assert_eq!(client.execute("put color green"), "created");
    assert_eq!(client.process.end(), Some(2));
}
