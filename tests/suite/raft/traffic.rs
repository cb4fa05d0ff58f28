//! What a cluster may spend: messages on the link, records on the disk, and events. Too many of
//! them are safe, so the oracle does not notice them.

use quoring_core::Event;
use quoring_ring::Position;
use quoring_tests::{Cluster, Settings, THREE};

/// The heartbeat intervals in the ten seconds for which these tests watch a cluster.
const INTERVALS: usize = 100;

/// Returns a cluster in which node 0 has led for a while, with an empty history.
fn settled(settings: Settings) -> Cluster {
    let mut cluster = Cluster::with_leader(settings);
    cluster.run(3000);
    cluster.clear_history();
    cluster
}

/// Returns how far each node has written its ring.
fn written(cluster: &Cluster) -> Vec<Position> {
    cluster.running().map(|node| node.status().accepted).collect()
}

/// Checks that a cluster needs nothing but heartbeats and their responses.
#[track_caller]
fn assert_idle(cluster: &mut Cluster) {
    cluster.clear_history();
    let before = written(cluster);
    cluster.run(10_000);
    let followers = cluster.running().count() - 1;
    let heartbeats = cluster.count("heartbeat");
    assert!(heartbeats <= INTERVALS * followers, "{heartbeats} heartbeats");
    assert!(cluster.count("append-ok") <= heartbeats, "a heartbeat has more than one response");
    let other = cluster.sent.iter().find(|message| !message.is("heartbeat") && !message.is("append-ok"));
    assert_eq!(other.map(|message| message.line()), None);
    assert_eq!(written(cluster), before, "an idle node wears its flash");
    assert_eq!(cluster.events, []);
}

#[test]
fn an_idle_cluster_sends_only_heartbeats_and_writes_nothing() {
    assert_idle(&mut settled(THREE));
}

#[test]
fn a_cluster_is_idle_again_after_each_kind_of_work() {
    for work in [
        "propose 0 x 20 times",
        "read 0; read 1",
        "open-forwarder 1; settle; forward 1 a b",
        "transfer 0 to 1",
        "restart 0",
        "restart 1",
        "replace 0",
        "replace 1",
        "cut 1; propose 0 x 20 times; run 3000; save 0; purge 0; heal",
        "change-to 0 1 learners 2",
    ] {
        println!("{work}");
        let mut cluster = settled(THREE);
        cluster.play(work);
        cluster.run(10_000);
        assert_idle(&mut cluster);
    }
}

#[test]
fn a_command_costs_each_follower_an_append_a_response_and_at_most_one_commit_index() {
    const COMMANDS: usize = 20;
    let mut cluster = settled(THREE);
    cluster.play(&"propose 0 x; settle;".repeat(COMMANDS));
    assert_eq!(cluster.count("append 0>1"), COMMANDS);
    assert!(cluster.count("commit 0>1") <= COMMANDS);
    assert!(cluster.count("1>0") <= COMMANDS);
}

#[test]
fn an_election_asks_each_voter_once_for_its_pre_vote_and_once_for_its_vote() {
    let mut cluster = settled(Settings::of(5, 0));
    cluster.play("crash 0; run 3000");
    let leader = cluster.leader().expect("a leader");
    for voter in (1..5).filter(|&voter| voter != leader) {
        assert_eq!(cluster.count(&format!("request-vote {leader}>{voter}")), 1);
        // A voter that has heard the old leader a little later is asked again.
        assert!(cluster.count(&format!("request-pre-vote {leader}>{voter}")) <= 2);
    }
    assert_eq!(cluster[leader].status().term.0, 2);
}

#[test]
fn a_lease_costs_at_most_one_round_in_each_heartbeat_interval() {
    let mut cluster = settled(Settings { lease_drift: Some(0), ..THREE });
    cluster.run(10_000);
    assert!(cluster.count("confirm-leadership 0>1") <= INTERVALS);
    assert_eq!(cluster.count("leadership-confirmed 1>0"), cluster.count("confirm-leadership 0>1"));
}

/// On a slow link, such requests would delay the first commit, and with it the failover.
#[test]
fn a_new_leader_requests_no_lease_before_its_first_commit() {
    let mut cluster = Cluster::started(Settings { lease_drift: Some(0), ..THREE });
    while cluster.leader().is_none() {
        cluster.run_losing(10, |message| message.is("append-ok"));
    }
    cluster.run_losing(300, |message| message.is("append-ok"));
    assert_eq!(cluster.count("confirm-leadership"), 0);
    cluster.run(1000);
    assert!(cluster.running().any(|node| node.lease_end() > cluster.now), "{cluster}");
}

#[test]
fn a_recovering_node_repeats_its_request_at_most_once_in_each_heartbeat_interval() {
    let mut cluster = settled(THREE);
    cluster.play("crash 2; replace 1; run 10000");
    assert!(cluster.count("recover 1>0") <= INTERVALS);
    assert!(cluster.count("recover 1>2") <= INTERVALS);
    assert!(cluster.count("recover-response 0>1") <= cluster.count("recover 1>0"));
    let reports = cluster.events.iter().filter(|event| matches!(event, Event::Recovering { .. })).count();
    assert!(reports <= 3, "one report at the start, and one for each response: {:?}", cluster.events);
}
