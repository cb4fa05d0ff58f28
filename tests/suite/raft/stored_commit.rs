//! When a node writes its commit index, and what it does with it after a restart.

use quoring_core::LogIndex;
use quoring_tests::{Cluster, Settings, THREE, ms};

use crate::capacity_limits::set_space;
use crate::full_log::{LEAST, TOTAL};

/// The size of the ring.
const STEP: u64 = 8192;

/// Lets node 0 report these free bytes. Returns the commit index that its disk then has.
fn stored_with(cluster: &mut Cluster, free: u64) -> u64 {
    set_space(cluster, 0, TOTAL, free);
    cluster.run(200);
    cluster[0].disk.committed.0
}

#[test]
fn the_commit_index_is_written_once_in_each_step() {
    let mut cluster = Cluster::with_leader(THREE);
    assert_eq!(stored_with(&mut cluster, TOTAL - STEP / 2), 0);
    assert_eq!(stored_with(&mut cluster, TOTAL - STEP), 1);
    cluster.play("propose 0 x 5 times; settle");
    assert_eq!(stored_with(&mut cluster, TOTAL - 2 * STEP + 16), 1);
    assert_eq!(stored_with(&mut cluster, TOTAL - 2 * STEP), 6);
    cluster.play("propose 0 x; settle; save 0");
    assert_eq!(stored_with(&mut cluster, TOTAL - 3 * STEP), 6, "the snapshot says the same");
}

#[test]
fn a_follower_with_a_full_log_applies_what_the_leader_has_stored_as_committed() {
    for (is_kept, applied) in [(true, 11), (false, 0)] {
        let mut cluster = Cluster::with_leader(THREE);
        cluster.play("propose 0 x 10 times; settle; crash 1; propose 0 y 5 times; settle");
        assert_eq!(stored_with(&mut cluster, TOTAL - STEP), 16);
        if !is_kept {
            cluster[0].disk.committed = LogIndex::ZERO;
        }
        cluster.play("crash 0 2; drop *; start 0 1");
        set_space(&mut cluster, 1, TOTAL, LEAST);
        cluster.run(5000);
        assert_eq!(cluster[1].status().applied.0, applied, "{cluster}");
    }
}

/// Figure 8 of the Raft paper: no record can help with entries that were never committed. Nodes 0
/// and 1 both get entry 2, but node 2 may still replace it.
#[test]
fn a_follower_with_a_full_log_must_not_apply_what_was_never_committed() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("cut 0; propose 0 300 bytes 2 times");
    assert_eq!(stored_with(&mut cluster, TOTAL - STEP), 1);
    cluster.play("crash 0; heal; wait 5000; elect 2; drop *; crash 2; start 0; restart 1");
    while cluster[1].disk.log.last().0 < 2 {
        cluster.step();
    }
    set_space(&mut cluster, 1, TOTAL, LEAST);
    cluster.run(3000);
    assert_eq!((cluster.leader(), cluster[1].status().committed.0), (Some(0), 1), "{cluster}");
    set_space(&mut cluster, 1, TOTAL, TOTAL);
    cluster.play("crash 0; drop *; start 2; run 10000; work");
    assert_ne!(cluster[0].disk.read(LogIndex(2)), cluster[1].disk.read(LogIndex(2)));
}

/// A command may reset each board that applies it.
#[test]
fn a_node_applies_nothing_without_a_leader() {
    let mut cluster = Cluster::with_leader(THREE);
    assert_eq!(stored_with(&mut cluster, TOTAL - STEP), 1);
    cluster.play("crash; drop *; start 0; run 10000");
    assert_eq!(cluster[0].status().applied.0, 0);
}

#[test]
fn the_promise_and_the_commit_index_do_not_replace_each_other() {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(0), ..THREE });
    assert_eq!(stored_with(&mut cluster, TOTAL - STEP), 1);
    assert_eq!(cluster[0].disk.promise, THREE.election_timeout);
    cluster.settings.election_timeout = ms(2000);
    set_space(&mut cluster, 0, TOTAL, TOTAL);
    cluster.play("restart; run 10000");
    assert_eq!((cluster[0].disk.promise, cluster[0].disk.committed.0), (cluster.settings.election_timeout, 1));
}
