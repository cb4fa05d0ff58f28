//! One thread serves a node and all its clients, so no client may keep it to itself.

use std::io::{self, Write};
use std::net::{Shutdown, TcpStream};
use std::ops::RangeInclusive;
use std::thread;

use super::Cluster;
use super::cluster::await_some;

fn term(cluster: &Cluster, node: usize) -> String {
    let status = cluster.status(node).unwrap();
    status.split_once("term ").unwrap().1.split(',').next().unwrap().into()
}

/// The map is almost full, and a snapshot of it is saved meanwhile.
#[test]
fn rude_clients_stop_neither_the_heartbeats_nor_other_clients() {
    let cluster = Cluster::start_with_small_logs();
    let leader = cluster.leader();
    let session = cluster.ask(leader, "open").replace("ok ", "");
    let mut link = cluster.link(leader);
    let mut put = |numbers: RangeInclusive<u32>| {
        for number in numbers {
            let reply = link.ask(format!("in {session} {number} put {number} {}", "v".repeat(512)));
            assert_eq!(reply.unwrap(), "ok created");
        }
    };
    put(1..=1400);
    let before = term(&cluster, leader);
    let connect = || TcpStream::connect(cluster.address(leader)).unwrap();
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

    put(1401..=1800);
    assert_eq!([0, 1, 2].map(|node| term(&cluster, node)), [before.as_str(); 3]);
    [never_reads, never_waits, never_ends].iter().for_each(|client| client.shutdown(Shutdown::Both).unwrap());
}

#[test]
fn commands_beyond_the_limit_of_a_node_without_a_majority_are_told_to_retry() {
    let mut cluster = Cluster::start();
    let session = cluster.ask(0, "open").replace("ok ", "");
    (1..3).for_each(|node| cluster.kill(node));
    let line = format!("in {session} 1 put color green");
    let ask = || cluster.link(0).ask(&line).unwrap();
    // 64 commands can wait. On a slow machine, the first ones may end before the last ones begin.
    await_some("eight refusals", || {
        let replies = thread::scope(|scope| [0; 72].map(|_| scope.spawn(ask)).map(|client| client.join().unwrap()));
        assert!(replies.iter().all(|reply| reply.starts_with("retry ")), "{replies:?}");
        let refusal = quoring::Refused::TooManyPending.to_string();
        (replies.iter().filter(|reply| reply.contains(&refusal)).count() == 8).then_some(())
    });
}
