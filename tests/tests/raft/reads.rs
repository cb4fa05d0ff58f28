//! Linearizable reads: by rounds, by leases, on followers, and after restarts. The oracle checks
//! that each read sees everything that was committed before it began.

use quoring_core::wire::{Message, ReadIndexRequest, ReadIndexResponse};
use quoring_core::{LogIndex, NodeSet, Refused};
use quoring_tests::cluster::{CLUSTER, Cluster, Settings};
use quoring_tests::short::{ms, node, refusals, send, settle, status, three_nodes};

/// The clock drift that leases allow for, in parts per million. It is large, so that the heartbeat
/// interval, by which leases are shorter as well, does not hide errors.
const DRIFT: u32 = 90_000;

/// The first read uses one round, and all others share the next one.
/// covers: C12
#[test]
fn a_thousand_reads_need_two_rounds() {
    for id in [0, 1].map(node) {
        let mut cluster = Cluster::with_leader(three_nodes());
        for _ in 0..1000 {
            cluster.read(id).expect("there is a leader");
        }
        settle(&mut cluster);
        assert_eq!((cluster.clients.completed, cluster.clients.waiting(id)), (1000, 0));
        // A leader asks both peers. A follower asks the leader, which asks both peers.
        assert_eq!(cluster.count_sent("confirm-leadership"), 4, "reads at {id}");
        assert_eq!(cluster.count_sent("read-index"), if id == node(0) { 0 } else { 2 });
    }
}

/// covers: C12
#[test]
fn a_single_node_reads_without_a_round() {
    let mut cluster = Cluster::with_leader(Settings::new(NodeSet::first(1)));
    cluster.read(node(0)).expect("there is a leader");
    assert_eq!((cluster.clients.completed, cluster.sent.len()), (1, 0));
}

/// Raft section 8: a new leader knows what its predecessor has committed only after it has
/// committed an entry of its own term.
/// covers: C12
#[test]
fn a_leader_completes_no_read_before_it_has_committed_an_entry_of_its_term() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.propose(node(0), b"x").expect("there is a leader");
    // Node 1 gets the entry, but not the new commit index.
    cluster.deliver_kind("append");
    cluster.deliver_kind("append-ok");
    cluster.network.frames.clear();
    assert_eq!(cluster.oracle.committed(), LogIndex(2));
    cluster.set_isolated(node(0), true);
    cluster.now = cluster.now + ms(3000);
    cluster.elect(node(1), NodeSet::EMPTY.with(node(1)).with(node(2))).expect("a deadline");
    assert!(cluster.nodes[&node(1)].is_leader());
    let status = cluster.nodes[&node(1)].status().expect("the node runs");
    assert_eq!(status.committed, LogIndex(1), "node 1 does not know that the entry is committed");
    cluster.read(node(1)).expect("the node leads");
    cluster.clear_history();
    cluster.time_out(node(1)).expect("a deadline");
    assert_eq!((cluster.clients.completed, cluster.count_sent("confirm-leadership")), (0, 0), "no round begins");
    // Now the no-op is committed. The oracle checks that the read is not stale.
    settle(&mut cluster);
    assert_eq!(cluster.clients.completed, 1);
}

/// covers: C12, R15
#[test]
fn responses_to_an_earlier_round_or_incarnation_complete_no_read() {
    let mut cluster = Cluster::with_leader(three_nodes());
    let request = |cluster: &mut Cluster| {
        cluster.read(node(1)).expect("there is a leader");
        assert_eq!(cluster.of_kind("read-index").len(), 1);
    };
    let response = |cluster: &mut Cluster| {
        while cluster.of_kind("read-index-response").is_empty() {
            let number = cluster.network.frames.first().expect("a frame in flight").number;
            cluster.deliver(number);
        }
        let number = cluster.of_kind("read-index-response")[0];
        cluster.network.duplicate(number).expect("a frame in flight").clone()
    };
    request(&mut cluster);
    let first = response(&mut cluster);
    settle(&mut cluster);
    assert_eq!(cluster.clients.completed, 1);

    // The same response arrives again during the next round.
    request(&mut cluster);
    let refused = |cluster: &Cluster| cluster.nodes[&node(1)].refusals().expect("the node runs").stale_response;
    let before = refused(&cluster);
    cluster.deliver_bytes(node(1), &first.bytes);
    assert_eq!((cluster.clients.completed, refused(&cluster)), (1, before + 1));

    // The response belongs to the same round number of an earlier incarnation: after a restart, the
    // follower counts its rounds from the beginning.
    cluster.network.frames.clear();
    cluster.restart(node(1));
    cluster.run(ms(300));
    request(&mut cluster);
    let (incarnation, before) = (cluster.nodes[&node(1)].disk.hard_state().incarnation, refused(&cluster));
    assert_eq!(incarnation, 2);
    cluster.deliver_bytes(node(1), &first.bytes);
    assert_eq!((cluster.clients.completed, refused(&cluster)), (1, before + 1));
    settle(&mut cluster);
    assert_eq!(cluster.clients.completed, 2, "the response to this round completes the read");
}

/// Catches: late confirmations of an earlier round complete a round that began after the leader was
/// deposed.
/// covers: C12, R15
#[test]
fn confirmations_of_an_earlier_round_complete_no_later_one() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.read(node(0)).expect("the node leads");
    cluster.deliver_kind("confirm-leadership");
    let late: Vec<_> =
        cluster.network.frames.iter().filter(|frame| frame.kind(CLUSTER) == "leadership-confirmed").cloned().collect();
    assert_eq!(late.len(), 2);
    settle(&mut cluster);
    assert_eq!(cluster.clients.completed, 1);
    // Node 0 is deposed and does not know it.
    cluster.set_isolated(node(0), true);
    cluster.now = cluster.now + ms(900);
    let pair = NodeSet::EMPTY.with(node(1)).with(node(2));
    while !cluster.nodes[&node(1)].is_leader() {
        cluster.elect(node(1), pair).expect("a deadline");
    }
    cluster.propose(node(1), b"x").expect("the node leads");
    settle(&mut cluster);
    assert!(cluster.nodes[&node(0)].is_leader() && cluster.oracle.committed() > LogIndex(1));
    cluster.read(node(0)).expect("the node still believes that it leads");
    let before = refusals(&cluster, 0).stale_response;
    late.iter().for_each(|frame| cluster.deliver_bytes(node(0), &frame.bytes));
    assert_eq!(cluster.clients.completed, 1);
    assert_eq!(refusals(&cluster, 0).stale_response, before + 2);
}

/// The leader does not respond to a late request of an earlier round. Otherwise the follower could
/// take the response for that of its newest round.
/// covers: C12, R15
#[test]
fn late_requests_of_earlier_rounds_and_incarnations_are_ignored() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.read(node(1)).expect("there is a leader");
    let late = cluster
        .network
        .frames
        .iter()
        .find(|frame| frame.kind(CLUSTER) == "read-index")
        .cloned()
        .expect("the follower sends a request");
    settle(&mut cluster);
    for restarts in [false, true] {
        if restarts {
            cluster.restart(node(1));
            cluster.run(ms(300));
        }
        cluster.read(node(1)).expect("there is a leader");
        settle(&mut cluster);
        cluster.clear_history();
        let before = refusals(&cluster, 0).stale_response;
        cluster.deliver_bytes(node(0), &late.bytes);
        settle(&mut cluster);
        assert_eq!((cluster.count_sent("confirm-leadership"), cluster.count_sent("read-index-response")), (0, 0));
        assert_eq!(refusals(&cluster, 0).stale_response, before + 1);
    }
}

/// covers: C12
#[test]
fn pending_reads_fail_when_the_leader_is_lost() {
    for id in [0, 1].map(node) {
        let mut cluster = Cluster::with_leader(three_nodes());
        cluster.set_isolated(node(0), true);
        cluster.read(id).expect("the node still believes that it leads");
        cluster.read(id).expect("the node still believes that it leads");
        cluster.run(ms(5000));
        assert_eq!((cluster.clients.completed, cluster.clients.failed, cluster.clients.waiting(id)), (0, 2, 0));
        // Later reads do not fail with them.
        cluster.set_isolated(node(0), false);
        cluster.run(ms(1000));
        cluster.read(id).expect("there is a leader");
        cluster.run(ms(1000));
        assert_eq!((cluster.clients.completed, cluster.clients.failed), (1, 2));
    }
    let mut cluster = Cluster::started(three_nodes());
    assert_eq!(cluster.read(node(0)), Err(Refused::NoLeader));
    cluster.halt(node(0));
    assert_eq!(cluster.read(node(0)), Err(Refused::Halted));
}

/// covers: C12
#[test]
fn pending_reads_fail_when_the_node_halts() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.read(node(1)).expect("there is a leader");
    cluster.halt(node(1));
    assert_eq!((cluster.clients.failed, cluster.clients.waiting(node(1))), (1, 0));
    assert!(cluster.lines.iter().any(|line| line.contains(": Halted")), "{:?}", cluster.lines);
}

/// covers: C12
#[test]
fn a_lease_saves_the_round() {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(DRIFT), ..three_nodes() });
    cluster.run(ms(500));
    // The oracle checks that the reads see this entry, which is newer than the last round.
    cluster.propose(node(0), b"x").expect("the node leads");
    settle(&mut cluster);
    cluster.clear_history();
    cluster.read(node(0)).expect("the node leads");
    assert_eq!((cluster.clients.completed, cluster.sent.len()), (1, 0));
    cluster.read(node(1)).expect("there is a leader");
    settle(&mut cluster);
    assert_eq!(
        (cluster.clients.completed, cluster.count_sent("confirm-leadership"), cluster.count_sent("read-index")),
        (2, 0, 1)
    );
}

/// Catches: the lease begins when the responses arrive, not when the round begins.
/// covers: C12
#[test]
fn a_lease_begins_with_its_round() {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(DRIFT), ..three_nodes() });
    cluster.run(ms(500));
    settle(&mut cluster);
    cluster.time_out(node(0)).expect("a deadline");
    let start = cluster.now;
    cluster.now = start + ms(600);
    settle(&mut cluster);
    cluster.clear_history();
    for (after, done) in [(700, 1), (1000, 1)] {
        cluster.now = start + ms(after);
        cluster.read(node(0)).expect("the node leads");
        assert_eq!(cluster.clients.completed, done, "{after} ms after the round began");
    }
    assert_eq!(cluster.count_sent("confirm-leadership"), 2, "the second read needs a round");
}

/// A follower without leases confirms the leader, but may vote for another node at once. The leader
/// has no lease then.
/// covers: C9, C12
#[test]
fn a_lease_needs_followers_with_leases() {
    let without_leases = NodeSet::EMPTY.with(node(1)).with(node(2));
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(DRIFT), without_leases, ..three_nodes() });
    cluster.run(ms(500));
    settle(&mut cluster);
    cluster.clear_history();
    cluster.read(node(0)).expect("the node leads");
    assert_eq!((cluster.clients.completed, cluster.count_sent("confirm-leadership")), (0, 2), "the read needs a round");
}

/// Lets 5 ms pass for these two nodes. The third one does not notice.
fn tick(cluster: &mut Cluster, nodes: [u8; 2]) {
    cluster.now = cluster.now + ms(5);
    for id in nodes.map(node) {
        if cluster.deadline(id).is_some_and(|at| at <= cluster.now) {
            cluster.time_out(id).expect("a deadline");
        }
    }
    settle(cluster);
}

/// Isolates a leader, waits until another node is elected, and returns whether a read at the old
/// leader was stale. The clock of the leader is slow by `drift`, and all others are fast by as
/// much.
fn is_stale(drift: i64, seed: u64) -> bool {
    let mut cluster = Cluster::new(Settings { lease_drift: Some(DRIFT), seed, ..three_nodes() });
    cluster.drift = [(node(0), -drift), (node(1), drift), (node(2), drift)].into();
    (0..3).for_each(|id| cluster.start(node(id)));
    cluster.elect(node(0), cluster.settings.voters).expect("a deadline");
    settle(&mut cluster);
    cluster.run(ms(1000));
    cluster.set_isolated(node(0), true);
    let end = cluster.now + ms(3000);
    while cluster.now < end {
        tick(&mut cluster, [1, 2]);
        // This bypasses the oracle, which would end the test.
        let now = cluster.clock(node(0));
        let read = cluster.node(node(0)).with_raft(|raft| raft.begin_read(now).map(|round| raft.poll_read(round)));
        if let Some(Ok(Some(Ok(index)))) = read
            && index < cluster.oracle.committed()
        {
            return true;
        }
    }
    assert!(cluster.nodes[&node(1)].is_leader() || cluster.nodes[&node(2)].is_leader(), "no other node was elected");
    false
}

/// Scenario 51. Leases are safe up to the configured clock drift. Far beyond it, a stale read is
/// possible, and the test detects it.
/// covers: C12
#[test]
fn leases_are_safe_up_to_the_configured_clock_drift() {
    let drift = i64::from(DRIFT);
    for seed in 0..100 {
        assert!((-2..=2).all(|half| !is_stale(drift * half / 2, seed)), "seed {seed}");
    }
    let stale = (0..100).filter(|&seed| is_stale(3 * drift, seed)).count();
    println!("{stale} of 100 are stale when clocks drift by three times as much");
    assert!(stale > 0, "the test cannot detect a stale read");
}

/// Scenario 65. A voter confirms the leader, restarts at once, and gets a request for its vote. It
/// does not remember the lease, but must not vote before it can have ended.
/// covers: C12, R15
#[test]
fn a_voter_respects_a_forgotten_lease_after_a_restart() {
    // The restart may also switch leases off.
    for without_leases in [NodeSet::EMPTY, NodeSet::EMPTY.with(node(1))] {
        let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(DRIFT), ..three_nodes() });
        cluster.set_isolated(node(2), true);
        let start = cluster.now;
        while cluster.now < start + ms(3000) {
            tick(&mut cluster, [0, 1]);
        }
        cluster.read(node(0)).expect("the node leads");
        assert_eq!(cluster.clients.completed, 1, "the leader has a lease");
        cluster.crash(node(1), 0, 0);
        cluster.settings.without_leases = without_leases;
        cluster.start(node(1));
        let restarted = cluster.now;
        cluster.set_isolated(node(2), false);
        cluster.set_isolated(node(0), true);
        cluster.clear_history();
        while !cluster.nodes[&node(2)].is_leader() && !cluster.nodes[&node(1)].is_leader() {
            tick(&mut cluster, [2, 1]);
            // The oracle checks that the old leader completes no stale read.
            let _ = cluster.read(node(0));
        }
        assert!(cluster.count_sent("pre-vote-refused") > 0, "the first request for votes should be refused");
        assert!(
            cluster.now >= restarted + ms(1000),
            "a node was elected less than an election timeout after the restart"
        );
    }
}

/// Catches: after each restart, a cluster without leases waits for their end.
///
/// covers: E1
#[test]
fn a_voter_without_leases_votes_right_after_a_restart() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.crash(node(0), 0, 0);
    cluster.crash(node(1), 0, 0);
    cluster.now = cluster.now + ms(5000);
    cluster.start(node(1));
    cluster.time_out(node(2)).expect("the node runs");
    settle(&mut cluster);
    assert!(cluster.nodes[&node(2)].is_leader());
}

/// A late response reaches a follower that has no pending read.
///
/// covers: R15
#[test]
fn a_response_to_a_node_without_a_request_is_refused() {
    let mut cluster = Cluster::with_leader(three_nodes());
    let read = ReadIndexRequest { incarnation: 0, round: 0 };
    let message = Message::ReadIndexResponse(ReadIndexResponse { read, index: LogIndex(9) });
    let term = status(&cluster, 0).term;
    send(&mut cluster, (0, 1), term.0, &message);
    assert_eq!(refusals(&cluster, 1).stale_response, 1);
    cluster.read(node(1)).expect("there is a leader");
    assert_eq!(cluster.clients.completed, 0, "the late response has no effect on the next read");
}

/// With threads, a client reads the clock before it locks the core, so the core may get an earlier
/// time than before. A lease that has ended for one client must not come back for another.
/// covers: C12
#[test]
fn an_expired_lease_does_not_come_back_with_an_earlier_time() {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(DRIFT), ..three_nodes() });
    cluster.run(ms(1000));
    let stalled = cluster.now;
    cluster.set_isolated(node(0), true);
    while !cluster.nodes[&node(1)].is_leader() && !cluster.nodes[&node(2)].is_leader() {
        tick(&mut cluster, [1, 2]);
    }
    // The old leader has not checked its clock yet.
    assert!(cluster.nodes[&node(0)].is_leader());
    let (now, committed) = (cluster.clock(node(0)), cluster.oracle.committed());
    let first = cluster
        .node(node(0))
        .with_raft(|raft| raft.begin_read(now))
        .expect("the node runs")
        .expect("the node still believes that it leads");
    let outcome =
        |cluster: &mut Cluster| cluster.node(node(0)).with_raft(|raft| raft.poll_read(first)).expect("the node runs");
    assert_eq!(outcome(&mut cluster), None, "the lease has ended");
    let _ = cluster.node(node(0)).with_raft(|raft| raft.begin_read(stalled));
    let outcome_now = outcome(&mut cluster);
    assert_eq!(outcome_now, None, "no node has confirmed the leader, and {committed} is committed");
}

/// A round that began before a request cannot confirm the leader for it.
/// covers: C12
#[test]
fn only_the_repetition_of_an_open_request_shares_its_round() {
    let request = |round| Message::ReadIndex(ReadIndexRequest { incarnation: 1, round });
    for (second, is_answered, rounds) in [(1, false, 1), (2, false, 2), (1, true, 2)] {
        let mut cluster = Cluster::with_leader(three_nodes());
        send(&mut cluster, (1, 0), 1, &request(1));
        if is_answered {
            settle(&mut cluster);
        }
        send(&mut cluster, (1, 0), 1, &request(second));
        settle(&mut cluster);
        assert_eq!(cluster.count_sent("confirm-leadership"), 2 * rounds, "request {second}, answered: {is_answered}");
    }
}
