//! Commissioning: an operator confirms the first start. `tests/suite/nodes/commission.rs` tests
//! whole nodes.

use quoring_core::{CommissionError, Wait};
use quoring_tests::{Cluster, Id, Settings, THREE, node};

fn start(cluster: &mut Cluster, ids: impl IntoIterator<Item = Id>) {
    ids.into_iter().for_each(|id| cluster.start(id));
}

/// Returns blank nodes that have run for a long time.
fn waiting(settings: Settings) -> Cluster {
    let mut cluster = Cluster::new(Settings { without_commissioning: false, ..settings });
    cluster.play("erase-disk");
    let ids = Vec::from_iter(cluster.nodes.keys().copied());
    start(&mut cluster, ids);
    cluster.run(30_000);
    cluster
}

fn assert_all_wait_for(cluster: &Cluster, id: Id) {
    for waiting in cluster.running() {
        assert_eq!(waiting.raft().waits_for(cluster.now), Some(Wait::Commission { node: node(id) }), "{cluster}");
    }
}

#[test]
fn the_lowest_voter_with_a_log_takes_the_commission() {
    let witness_first = Settings { witness: Some(0), ..THREE };
    for (settings, first) in [(Settings::of(1, 0), 0), (THREE, 0), (Settings::of(5, 0), 0), (witness_first, 1)] {
        let mut cluster = waiting(settings);
        assert_all_wait_for(&cluster, first);
        assert_eq!(cluster.call(first, |raft, now| raft.commission(now)), Ok(()));
        cluster.play("run 10000; work");
        let generations = cluster[first].raft().generations();
        assert!(cluster.running().all(|board| generations.of(node(board.id)) == 0), "{generations:?}");
    }
}

#[test]
fn a_restart_before_the_first_entry_needs_another_commission() {
    let mut cluster = waiting(THREE);
    assert_eq!(cluster.call(0, |raft, now| raft.commission(now)), Ok(()));
    while cluster.running().any(|node| node.status().is_recovering) {
        cluster.step();
    }
    cluster.play("crash; drop *");
    start(&mut cluster, 0..3);
    cluster.run(30_000);
    assert_all_wait_for(&cluster, 0);
    assert_eq!(cluster.call(0, |raft, now| raft.commission(now)), Ok(()));
    cluster.play("run 10000; work");
}

#[test]
fn late_requests_of_a_commissioned_cluster_begin_no_other_one() {
    let mut lost = waiting(THREE);
    lost.clear_history();
    assert_eq!(lost.call(0, |raft, now| raft.commission(now)), Ok(()));
    while lost.leader().is_none() {
        lost.step();
    }
    let mut cluster = waiting(Settings { seed: 1, ..THREE });
    for message in lost.sent.iter().filter(|message| message.kind.starts_with("recover")) {
        cluster.receive(message.to, &message.bytes);
    }
    cluster.run(30_000);
    assert_all_wait_for(&cluster, 0);
}

#[test]
fn a_halted_node_takes_no_commission() {
    let mut cluster = waiting(THREE);
    cluster.play("halt 0");
    assert_eq!(cluster.call(0, |raft, now| raft.commission(now)), Err(CommissionError::NotWaiting));
}
