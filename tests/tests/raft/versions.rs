//! Clusters in which some nodes have the firmware of version 0.1.0, as while they are updated.

use quoring_core::NodeSet;
use quoring_tests::cluster::{CLUSTER, Cluster, Settings};
use quoring_tests::network::InFlight;
use quoring_tests::random::Random;
use quoring_tests::short::{ms, node, settle, three_nodes};

/// Restarts a node with the other version.
fn change_version(cluster: &mut Cluster, id: u8) {
    cluster.crash(node(id), 0, 0);
    let released = &mut cluster.settings.released;
    *released = if released.contains(node(id)) { released.without(node(id)) } else { released.with(node(id)) };
    cluster.start(node(id));
}

#[test]
fn nodes_of_both_versions_vote_for_each_other() {
    for released in (0..8).map(NodeSet::from_bits) {
        for candidate in NodeSet::first(3).iter() {
            let mut cluster = Cluster::started(Settings { released, ..three_nodes() });
            cluster.elect(candidate, NodeSet::first(3)).expect("a deadline");
            assert!(cluster.nodes[&candidate].is_leader(), "node {candidate}, with version 0.1.0 on {released:?}");
        }
    }
}

#[test]
fn a_node_that_was_taken_back_or_updated_is_elected() {
    let mut cluster = Cluster::with_leader(three_nodes());
    for _ in 0..2 {
        change_version(&mut cluster, 1);
        cluster.run(ms(3000));
        for (leader, successor) in [(0, 1), (1, 0)] {
            cluster.transfer(node(leader), Some(node(successor))).expect("the node leads");
            settle(&mut cluster);
            assert!(cluster.nodes[&node(successor)].is_leader(), "node {successor} gets no votes");
        }
    }
}

/// Proposes this many commands at each node, one every 250 ms.
fn run_with_commands(cluster: &mut Cluster, times: u64) {
    for _ in 0..times {
        for id in NodeSet::first(3).iter() {
            // Only the leader accepts it.
            cluster.propose(id, b"x").ok();
        }
        cluster.run(ms(250));
    }
}

/// covers: N2, L4
#[test]
fn boards_are_replaced_while_a_cluster_is_taken_back_and_updated() {
    for seed in 0..20 {
        let mut random = Random::new(seed);
        let mut cluster = Cluster::new(Settings { seed, ..three_nodes() });
        (0..3).for_each(|id| cluster.replace(node(id)));
        run_with_commands(&mut cluster, 20);
        for changed in [0, 1, 2, 0, 1, 2] {
            let (committed, replaced) = (cluster.oracle.committed(), random.below(3) as u8);
            cluster.replace(node(replaced));
            // The new board may have recovered or not when the other node gets its version.
            run_with_commands(&mut cluster, random.below(8));
            change_version(&mut cluster, changed);
            run_with_commands(&mut cluster, 20);
            let applied: Vec<_> = cluster.nodes.values().map(|node| node.status().expect("it runs").applied).collect();
            assert!(
                applied.iter().all(|&applied| applied.0 > committed.0 + 10 && applied == cluster.oracle.committed()),
                "seed {seed}: the nodes stop at {applied:?} after the board of node {replaced} was replaced"
            );
        }
    }
}

/// A committed entry is only on node 2: nodes 0 and 1 lose it. Node 1 has acknowledged it, and gets
/// a new board. Node 2 responds to the new board before it has the entry, which is then committed
/// with the old acknowledgement. Node 0 leads, and loses power before the entry is durable there.
fn lose_an_entry_on_two_nodes(released: NodeSet) {
    let mut cluster = Cluster::with_leader(Settings { released, ..three_nodes() });
    cluster.held_disks.insert(node(0));
    cluster.network.set_cut(node(0), node(2), true);
    let [_, entry] = [b"x", b"y"].map(|command| cluster.propose(node(0), command).expect("the node leads"));
    settle(&mut cluster);
    cluster.network.set_cut(node(0), node(2), false);

    cluster.replace(node(1));
    let is_lost =
        |frame: &InFlight| frame.kind(CLUSTER) == "append" || [frame.from, frame.to].iter().all(|&id| id != node(2));
    cluster.run_with_losses(ms(900), is_lost);
    // A leader whose disk writes nothing would step down.
    cluster.flush(node(0), 1);
    cluster.run_with_losses(ms(700), is_lost);
    assert!(cluster.count_sent("recover-response") > 0, "node 2 does not respond");
    cluster.run_with_losses(ms(300), |frame| [frame.from, frame.to].contains(&node(1)));
    assert_eq!(cluster.oracle.committed(), entry.index);

    cluster.crash(node(0), 0, 0);
    cluster.held_disks = NodeSet::EMPTY;
    cluster.start(node(0));
    cluster.run_with_losses(ms(5000), |frame| [frame.from, frame.to].contains(&node(2)));
    cluster.run(ms(5000));
    assert!(cluster.nodes.values().all(|node| node.status().is_some_and(|status| status.applied > entry.index)));
}

/// covers: N2, L4
#[test]
fn a_new_board_beside_released_ones_loses_no_entry() {
    lose_an_entry_on_two_nodes(NodeSet::first(3).without(node(1)));
}

/// The reason to give a new board the new firmware.
#[test]
#[should_panic(expected = "leader completeness")]
fn a_new_board_with_the_released_firmware_can_lose_an_entry() {
    lose_an_entry_on_two_nodes(NodeSet::EMPTY.with(node(1)));
}
