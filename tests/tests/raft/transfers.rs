//! Leadership transfer (Raft thesis 3.10): to which node, when, and what happens if the successor
//! does not take over.

use quoring_core::{NodeSet, Refused, Role, TransferError};
use quoring_tests::cluster::{CLUSTER, Cluster, Settings};
use quoring_tests::short::{leader, ms, node, settle, three_nodes};

/// covers: E10
#[test]
fn an_up_to_date_successor_takes_over_at_once() {
    for to in [1, 2].map(node) {
        let mut cluster = Cluster::with_leader(three_nodes());
        let now = cluster.now;
        assert_eq!(cluster.transfer(node(0), Some(to)), Ok(to));
        settle(&mut cluster);
        assert_eq!((leader(&cluster), cluster.now), (Some(to), now));
        assert_eq!(cluster.nodes[&node(0)].status().and_then(|status| status.leader), Some(to));
        assert_eq!((cluster.count_sent("request-transfer-vote"), cluster.count_sent("request-pre-vote")), (2, 0));
        cluster.propose(to, b"x").expect("the new leader accepts commands");
        let former = cluster.nodes[&node(0)].running.as_ref().expect("the node runs");
        assert_eq!(former.raft.transfer_target(), None, "the transfer is over");
    }
}

/// covers: E10
#[test]
fn without_a_name_the_most_up_to_date_peer_is_the_successor() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.network.set_cut(node(0), node(1), true);
    cluster.propose(node(0), b"x").expect("the node leads");
    settle(&mut cluster);
    cluster.network.set_cut(node(0), node(1), false);
    assert_eq!(cluster.transfer(node(0), None), Ok(node(2)));
    settle(&mut cluster);
    assert_eq!(leader(&cluster), Some(node(2)));
}

/// covers: E10
#[test]
fn the_successor_starts_an_election_only_with_the_whole_log_on_its_disk() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.held_disks.insert(node(1));
    for _ in 0..3 {
        cluster.propose(node(0), b"x").expect("the node leads");
        settle(&mut cluster);
    }
    cluster.clear_history();
    cluster.transfer(node(0), Some(node(1))).expect("the successor responds");
    cluster.time_out(node(0)).expect("a deadline");
    settle(&mut cluster);
    assert_eq!((cluster.count_sent("timeout-now"), leader(&cluster)), (0, Some(node(0))));
    assert_eq!(cluster.propose(node(0), b"y"), Err(Refused::Busy), "no commands are accepted during a transfer");
    cluster.flush(node(1), 2);
    settle(&mut cluster);
    assert_eq!(cluster.count_sent("timeout-now"), 0, "the successor lacks one entry");
    cluster.held_disks.remove(node(1));
    cluster.flush(node(1), usize::MAX);
    settle(&mut cluster);
    assert_eq!((cluster.count_sent("timeout-now"), leader(&cluster)), (1, Some(node(1))));
}

/// covers: E10
#[test]
fn a_successor_that_needs_a_snapshot_takes_over_after_it() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.set_isolated(node(1), true);
    for _ in 0..20 {
        cluster.propose(node(0), b"x").expect("the node leads");
        settle(&mut cluster);
    }
    cluster.save(node(0), 2000, 0).expect("there are new entries");
    assert!(cluster.purge(node(0), usize::MAX).0 > 10);
    cluster.propose(node(0), b"y").expect("the node leads");
    settle(&mut cluster);
    cluster.held_chunks.insert(node(1));
    cluster.set_isolated(node(1), false);
    cluster.clear_history();
    // The chunks arrive one by one. Until the last one, the successor gets no `TimeoutNow`.
    let mut chunks = 0;
    while leader(&cluster) == Some(node(0)) {
        settle(&mut cluster);
        match cluster.store_chunk(node(1)) {
            Some(_) => {
                chunks += 1;
                cluster.report_chunk(node(1)).expect("the chunk is stored");
            }
            None if cluster.nodes[&node(0)].is_leader() => {
                cluster.time_out(node(0)).expect("a deadline");
                // Each transfer has a timeout, so the test starts a new one.
                cluster.transfer(node(0), Some(node(1))).ok();
            }
            None => {}
        }
        assert!(chunks < 100, "the snapshot transfer does not end");
    }
    settle(&mut cluster);
    assert!(chunks > 3, "the snapshot has several chunks: {chunks}");
    assert_eq!(leader(&cluster), Some(node(1)));
    let status = cluster.nodes[&node(1)].status().expect("the node runs");
    assert!(status.snapshot.0 > 10 && status.last > status.snapshot, "{status:?}");
}

/// covers: E10
#[test]
fn repeated_transfers_to_a_slow_successor_do_not_stop_the_cluster() {
    let mut cluster = Cluster::with_leader(three_nodes());
    // The successor responds, but never has the whole log.
    cluster.held_disks = NodeSet::EMPTY.with(node(1));
    cluster.propose(node(0), b"x").expect("the leader takes commands");
    cluster.run(ms(200));
    let taken = (0..1000).filter(|_| {
        cluster.transfer(node(0), Some(node(1))).ok();
        cluster.run(ms(10));
        cluster.propose(node(0), b"x").is_ok()
    });
    let taken = taken.count();
    assert!((300..700).contains(&taken), "{taken} of 1000 commands in 10 s");
}

/// covers: E10
#[test]
fn a_leader_continues_if_the_successor_does_not_take_over() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.set_isolated(node(1), true);
    let start = cluster.now;
    cluster.transfer(node(0), Some(node(1))).expect("the successor has just responded");
    assert_eq!(cluster.propose(node(0), b"x"), Err(Refused::Busy));
    let transfers = |cluster: &Cluster| {
        let running = cluster.nodes[&node(0)].running.as_ref();
        running.map(|running| (running.raft.transfer_target(), running.client_changes))
    };
    let (to, changes) = transfers(&cluster).expect("the node runs");
    assert_eq!(to, Some(node(1)));
    let mut gave_up = None;
    while gave_up.is_none() {
        cluster.run(ms(10));
        assert!(cluster.now - start < ms(5000), "the transfer does not end");
        gave_up = cluster.propose(node(0), b"x").ok().map(|_| cluster.now);
    }
    let waited = gave_up.expect("the transfer has ended") - start;
    assert!(ms(1000) <= waited && waited <= ms(1200), "{waited:?}");
    let after = transfers(&cluster).expect("the node runs");
    assert!(after.0.is_none() && after.1 != changes, "waiting clients are not notified");
    assert!(
        cluster.nodes[&node(0)].is_leader() && cluster.nodes[&node(0)].status().expect("the node runs").term.0 == 1
    );
}

/// covers: E10
#[test]
fn only_a_leader_transfers_and_only_to_a_responsive_peer() {
    let mut cluster = Cluster::with_leader(three_nodes());
    assert_eq!(cluster.transfer(node(1), None), Err(TransferError::Refused(Refused::NotLeader { leader: node(0) })));
    for stranger in [0, 9].map(node) {
        assert_eq!(cluster.transfer(node(0), Some(stranger)), Err(TransferError::NoSuccessor));
    }
    cluster.set_isolated(node(1), true);
    cluster.run(ms(3000));
    assert_eq!(
        cluster.transfer(node(0), Some(node(1))),
        Err(TransferError::NoSuccessor),
        "the peer has been silent for long"
    );
    assert_eq!(cluster.transfer(node(0), None), Ok(node(2)));
    cluster.halt(node(2));
    assert_eq!(cluster.transfer(node(2), None), Err(TransferError::Refused(Refused::Halted)));
    let mut alone = Cluster::with_leader(Settings::new(NodeSet::first(1)));
    assert_eq!(alone.transfer(node(0), None), Err(TransferError::NoSuccessor));
}

/// After a transfer begins, a lease no longer prevents the successor's election.
/// covers: C12, E10
#[test]
fn a_transfer_ends_the_lease_of_the_leader() {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(1000), ..three_nodes() });
    cluster.run(ms(500));
    cluster.read(node(0)).expect("the node leads");
    assert_eq!(cluster.clients.completed, 1, "the leader has a lease");
    let output_lease =
        |cluster: &Cluster| cluster.nodes[&node(0)].running.as_ref().map(|running| running.reader.lease());
    assert!(output_lease(&cluster) > Some(cluster.now.0));
    cluster.transfer(node(0), Some(node(1))).expect("the successor responds");
    assert_eq!(output_lease(&cluster), Some(0));
    // `TimeoutNow` is in flight. Frames that would tell the leader of its successor are lost.
    cluster.clear_history();
    cluster.network.set_cut(node(1), node(0), true);
    cluster.network.set_cut(node(2), node(0), true);
    settle(&mut cluster);
    assert!(cluster.nodes[&node(1)].is_leader() && cluster.nodes[&node(0)].is_leader());
    assert!(cluster.oracle.committed() > cluster.nodes[&node(0)].status().expect("the node runs").committed);
    cluster.read(node(0)).expect("the node still believes that it leads");
    assert_eq!(cluster.clients.completed, 1, "the lease has ended");

    // A failed transfer ends the lease with its term. In the next term, the leader gets another
    // one, and a late `TimeoutNow` has no effect.
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(1000), ..three_nodes() });
    cluster.run(ms(500));
    let before = cluster.nodes[&node(0)].status().expect("the node runs").term;
    cluster.transfer(node(0), Some(node(1))).expect("the successor responds");
    let late = cluster.of_kind("timeout-now").into_iter().filter_map(|number| cluster.network.take(number)).next();
    cluster.run_with_losses(ms(2500), |frame| frame.kind(CLUSTER) == "timeout-now");
    let status = cluster.nodes[&node(0)].status().expect("the node runs");
    assert_eq!((status.role, status.term > before), (Role::Leader, true));
    cluster.deliver_bytes(node(1), &late.expect("a frame in flight").bytes);
    cluster.run(ms(500));
    assert_eq!(cluster.nodes[&node(0)].status().map(|status| status.term), Some(status.term));
    let done = cluster.clients.completed;
    cluster.read(node(0)).expect("the node leads");
    assert_eq!(cluster.clients.completed, done + 1, "the leader has a lease again");
}

/// Scenario 61. A `TimeoutNow` that arrives late, twice, or at a node with missing entries has no
/// effect.
/// covers: E10
#[test]
fn late_and_repeated_timeout_now_messages_have_no_effect() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.transfer(node(0), Some(node(1))).expect("the successor responds");
    let number = cluster.of_kind("timeout-now")[0];
    let timeout_now = cluster.network.duplicate(number).expect("a frame in flight").clone();
    cluster.network.duplicate(number).expect("a frame in flight");
    settle(&mut cluster);
    // Both copies have arrived and started one election.
    assert_eq!((leader(&cluster), cluster.count_sent("request-transfer-vote")), (Some(node(1)), 2));
    let terms =
        |cluster: &Cluster| cluster.nodes.values().filter_map(|node| node.status()).map(|status| status.term.0).max();
    assert_eq!(terms(&cluster), Some(2));
    // The message arrives late at the leader that it made, and then at the same node as a follower.
    cluster.deliver_bytes(node(1), &timeout_now.bytes);
    assert_eq!((leader(&cluster), terms(&cluster)), (Some(node(1)), Some(2)));
    cluster.transfer(node(1), Some(node(2))).expect("the successor responds");
    settle(&mut cluster);
    cluster.deliver_bytes(node(1), &timeout_now.bytes);
    settle(&mut cluster);
    assert_eq!((leader(&cluster), terms(&cluster)), (Some(node(2)), Some(3)));

    // The message arrives in its own term at a node that lacks entries.
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.network.set_cut(node(0), node(1), true);
    cluster.propose(node(0), b"x").expect("the node leads");
    settle(&mut cluster);
    cluster.network.set_cut(node(0), node(1), false);
    cluster.transfer(node(0), Some(node(2))).expect("the successor responds");
    let number = cluster.of_kind("timeout-now")[0];
    let timeout_now = cluster.network.take(number).expect("a frame in flight");
    // This changes the receiver to node 1, which lacks the last entry.
    let mut bytes = timeout_now.bytes;
    bytes[7] = 1;
    let checksum = quoring_ring::DEFAULT_CRC32C(0, &bytes[4..]);
    bytes[..4].copy_from_slice(&checksum.to_le_bytes());
    cluster.deliver_bytes(node(1), &bytes);
    assert_eq!(cluster.nodes[&node(1)].status().map(|status| status.role), Some(Role::Follower));
}

/// A candidate that was started by `TimeoutNow` and gets no votes uses pre-votes next time, like
/// any other.
/// covers: E10
#[test]
fn a_timeout_now_message_is_valid_for_one_election() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.run(ms(300));
    cluster.transfer(node(0), Some(node(1))).expect("the successor responds");
    let number = cluster.of_kind("timeout-now")[0];
    cluster.network.frames.retain(|frame| frame.number == number);
    cluster.set_isolated(node(1), true);
    cluster.deliver(number).expect("a frame in flight");
    assert_eq!(cluster.nodes[&node(1)].status().map(|status| status.role), Some(Role::Candidate));
    cluster.clear_history();
    cluster.run(ms(5000));
    let sent: Vec<_> = cluster.sent.iter().filter(|frame| frame.from == node(1)).collect();
    let kinds: Vec<_> = sent.iter().map(|frame| frame.kind(CLUSTER)).collect();
    let first = kinds.iter().position(|&kind| kind == "request-pre-vote").expect("an election timeout fires");
    assert!(kinds[..first].iter().all(|&kind| kind == "request-transfer-vote"), "{kinds:?}");
    assert!(!kinds[first..].contains(&"request-transfer-vote"), "{kinds:?}");
    // All nodes have lost their leader, so the next election has no special votes.
    cluster.set_isolated(node(1), false);
    cluster.network.frames.clear();
    cluster.now = cluster.now + ms(5000);
    cluster.clear_history();
    for _ in 0..10 {
        cluster.elect(node(1), cluster.settings.voters).expect("a deadline");
    }
    assert!(cluster.count_sent("request-vote") > 0 && cluster.count_sent("request-transfer-vote") == 0);
}
