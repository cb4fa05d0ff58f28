//! Arguments as people write them, errors at the start of a node, and the size of its messages.

use crate::*;

/// Starts node 0 and stops it at once.
fn start_and_stop(peers: &str, name: &str) -> Ended {
    run(&["serve", "0", "--peers", peers, "--dir", folder(name).to_str().unwrap()], b"stop\n")
}

#[test]
fn a_list_has_the_same_nodes_however_it_is_written() {
    let nodes = ["ok first", "ok second"].map(|reply| MockNode::start(move |_| Some(reply.into())));
    let [a, b] = nodes.each_ref().map(|node| &node.address);
    let by_name = b.replace("127.0.0.1", "localhost");
    let lines = format!("\u{feff}{a}\r\n{b}\r\n");
    for list in [format!(" {a} , {b}, "), format!("{a};{b};"), lines, format!("{a} {by_name}")] {
        assert_eq!(run(&["client", "--peers", &list, "status"], b"").output, "first\nsecond\n", "{list:?}");
    }
}

#[test]
fn the_status_of_a_cluster_fails_only_if_no_node_replies() {
    let (node, dead) = (MockNode::start(|_| Some("ok well".into())), local(free_ports()[0]));
    run(&["client", "--peers", &format!("{dead},{}", node.address), "status"], b"").assert(0, &[]);
    run(&["client", "--peers", &dead, "status"], b"").assert(2, &["no node replies"]);
}

#[test]
fn arguments_that_cannot_work_are_refused_with_a_reason() {
    for (wrong, reason) in [
        ("--peers ", "no address for node 0"),
        ("--peers 127.0.0.1:7100,,127.0.0.1:7102", "no address for node 1"),
        ("--peers 127.0.0.1:7100,[::ffff:127.0.0.1]:7100", "nodes 0 and 1 both have the address"),
        ("--peers 127.0.0.1:0", "with port 0"),
        ("--peers 127.0.0.1:71000", "from 1 to 65535"),
        ("--peers 127.0.0.1", "use HOST:PORT"),
        ("--peers [::1]", "use HOST:PORT"),
        ("--peers ::1:7100", "use HOST:PORT"),
        ("--peers 127.0.1:7100", "use HOST:PORT"),
        ("--peers 7100", "7100 is not an address"),
        ("--peers 224.0.0.1:7100", "many machines"),
        ("--peers [fe80::1%missing0]:7100", "use the number of the interface"),
        ("--timeout 0", "0 is not a timeout"),
        ("--timeout 4294967296", "from 1 to 4294967295"),
    ] {
        let ended = run(&Vec::from_iter(["serve", "0"].into_iter().chain(wrong.split(' '))), b"").assert(2, &[]);
        assert_contains(ended.messages.lines().next().unwrap(), &[reason]);
    }
    run(&["serve", "3"], b"").assert(2, &["there is no node 3"]);
    run(&["client", "--at", "3"], b"").assert(2, &["there is no node 3"]);
    run(&["client", "--peers", "127.0.0.1:7100,", "127.0.0.1:7101"], b"").assert(2, &["put the list in quotes"]);
}

#[test]
fn an_error_or_a_warning_at_the_start_names_what_it_concerns() {
    let ports = free_ports();
    let [tcp, udp, free, _] = ports.map(local);
    let _taken = (TcpListener::bind(&tcp).unwrap(), UdpSocket::bind(&udp).unwrap());
    let six: Vec<_> = (1..=6).map(|host| format!("127.0.0.{host}:{}", ports[2])).collect();
    let mut cases = vec![
        (tcp.clone(), format!("cannot listen at {tcp} (TCP)")),
        (udp.clone(), format!("cannot listen at {udp} (UDP)")),
        ("203.0.113.1:7100".into(), "must be one of this machine".into()),
        (format!("{free},[::1]:{}", ports[3]), "give all nodes IPv4 addresses, or all IPv6".into()),
        ("[fe80::1]:7100".into(), "needs a zone".into()),
        (six.join(","), "supports 5 nodes".into()),
    ];
    if cfg!(target_os = "linux") {
        // The loopback interface has the number 1, but not this address.
        cases.extend(["lo", "1"].map(|zone| (format!("[fe80::7%{zone}]:7100"), "at [fe80::7%1]:7100".into())));
    }
    for (peers, reason) in cases {
        start_and_stop(&peers, "no-start").assert(2, &[&reason]);
    }
    let peer = format!("0.0.0.0:{}", ports[3]);
    start_and_stop(&format!("{free},{peer}"), "peer").assert(0, &[&format!("warning: {peer} stands for this machine")]);

    let dir = folder("file");
    fs::write(dir.join("node-0"), "").unwrap();
    let ended = run(&["serve", "0", "--peers", &free, "--dir", dir.to_str().unwrap()], b"stop\n");
    assert_contains(&ended.messages, &["node-0", "--dir must be a folder"]);
}

#[test]
fn a_node_starts_with_the_shortest_and_the_longest_timeout() {
    let [port, ..] = free_ports();
    for timeout in ["1", "4294967295"] {
        let folder = folder(&format!("timeout-{timeout}"));
        let options = ["serve", "0", "--peers", &local(port), "--dir", folder.to_str().unwrap(), "--timeout", timeout];
        run(&options, b"stop\n").assert(0, &["node 0 started"]);
    }
}

/// The parts of a snapshot fill their messages.
#[test]
fn messages_fit_into_an_ethernet_packet_with_ipv6() {
    let mut cluster = Cluster::with_small_logs(QUICK);
    let client = cluster.client(0);
    assert_eq!(client.execute("put color green"), "created");
    cluster.expect("get color", "ok value green");
    cluster.kill(2);
    (0..200).for_each(|key| assert_eq!(client.execute(&format!("put {key} {}", "v".repeat(512))), "created"));
    let longest = shared::<AtomicU64>();
    cluster.tap(2, move |message| {
        longest.fetch_max(message.len() as u64, Relaxed);
        vec![message]
    });
    cluster.restart(2);
    assert!(cluster.ask(2, "get 199").starts_with("ok value v"));
    assert!((1400..=1452).contains(&longest.load(Relaxed)), "{longest:?}");
}
