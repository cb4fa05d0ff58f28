//! New firmware changes the election timeout node by node, while the output lease is in use.

use quoring_core::Planted;
use quoring_tests::{Cluster, Settings, THREE, assert_finds, ms};

use crate::output_lease::assert_next_lease_after;

/// Returns a cluster with a timeout of one second, in which node 0 drives the output.
fn driven(planted: Option<Planted>) -> Cluster {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(0), planted, ..THREE });
    cluster.run(3000);
    cluster
}

/// The leader is cut off, and both followers get the new firmware. They restart twice.
#[test]
fn a_node_keeps_its_promise_after_a_restart_with_a_shorter_timeout() {
    assert_finds(Planted::ForgetPromise, "lease", |planted| {
        let mut cluster = driven(planted);
        let end = cluster[0].lease_end();
        cluster.play("cut 0");
        for id in [1, 2, 1, 2] {
            cluster.restart_with_timeout(id, ms(200));
            cluster.run(50);
        }
        assert_next_lease_after(end, &mut cluster, &[1, 2]);
    });
}

#[test]
fn the_leader_keeps_its_lease_whatever_the_timeouts_of_its_followers() {
    for timeout in [ms(50), ms(5000)] {
        let mut cluster = driven(None);
        for id in [1, 2] {
            cluster.restart_with_timeout(id, timeout);
            for _ in 0..300 {
                cluster.run(10);
                assert!(cluster[0].lease_end() > cluster.now, "{cluster}");
            }
        }
    }
}

/// Node 1 has the short timeout and takes over. It hands over at once to node 2, which has the
/// short timeout, too, and has promised nothing longer.
#[test]
fn a_chain_of_successors_waits_for_the_longest_lease() {
    assert_finds(Planted::HandOverEarly, "two outputs are on", |planted| {
        let mut cluster =
            Cluster::with_leader(Settings { lease_drift: Some(0), planted, election_timeout: ms(300), ..THREE });
        cluster.run(1000);
        cluster.restart_with_timeout(0, ms(3000));
        cluster.run(5000);
        let leader = cluster.leader().expect("a leader");
        cluster.play(&format!("transfer {leader} to 0"));
        cluster.run_losing(5000, |message| message.is("confirm-leadership 0>2"));
        let end = cluster[0].lease_end();
        assert!(end > cluster.now + ms(2000), "node 0 has a long lease");
        cluster.play("transfer 0 at-once to 1");
        cluster.run_losing(250, |message| message.is("confirm-leadership 0>2"));
        cluster.play("transfer 1 at-once to 2");
        assert_next_lease_after(end, &mut cluster, &[1, 2]);
    });
}

/// The spare has the short timeout, and the board before it has promised the long one.
#[test]
fn a_blank_board_waits_as_long_as_the_leader_asks() {
    let mut cluster = driven(None);
    cluster.run_losing(2000, |message| message.is("confirm-leadership 0>1"));
    (cluster.settings.election_timeout, cluster.settings.heartbeat_interval) = (ms(50), ms(10));
    cluster.play("replace 2");
    let end = cluster[0].lease_end();
    while cluster[2].status().is_recovering {
        cluster.run_losing(10, |message| message.is("confirm-leadership 0>1"));
    }
    cluster.play("cut 0");
    assert_next_lease_after(end, &mut cluster, &[1, 2]);
}

#[test]
fn the_shorter_timeout_counts_when_all_nodes_have_it() {
    let mut cluster = driven(None);
    for id in [2, 1, 0] {
        cluster.restart_with_timeout(id, ms(200));
        cluster.run(3000);
    }
    // The leader shortens its promise when it follows another one.
    cluster.play(&format!("transfer {}; run 3000; restart; run 500", cluster.leader().expect("a leader")));
    assert!(cluster.running().any(|node| node.lease_end() > cluster.now), "{cluster}");
}

/// One of four nodes leads with the vote of a witness, and hands over at once when two nodes are
/// back with a short timeout. These two lose the successor, and elect a leader with the witness.
#[test]
fn a_handover_at_once_waits_for_a_lease_that_depends_on_the_witness() {
    assert_finds(Planted::SkipPromises, "two outputs are on", |planted| {
        let mut cluster =
            Cluster::started(Settings { witness: Some(4), lease_drift: Some(0), planted, ..Settings::of(5, 0) });
        cluster.run(10_000);
        let [first, successor, one, other] = [0, 1, 2, 3].map(|step| (cluster.leader().expect("a leader") + step) % 4);
        cluster.play(&format!("cut {one} {other}"));
        [one, other].into_iter().for_each(|id| cluster.restart_with_timeout(id, ms(100)));
        cluster.play("run 3000; heal");
        let end = cluster[first].lease_end();
        while cluster.leader() != Some(successor) {
            assert!(cluster.now < end + ms(200), "the leader hands over late");
            cluster.command(&format!("transfer {first} at-once to {successor}"));
            cluster.run_losing(10, |message| [one, other].contains(&message.to) && message.is("confirm-leadership"));
        }
        cluster.play(&format!("cut {first} {successor}"));
        assert_next_lease_after(end, &mut cluster, &[one, other]);
    });
}
