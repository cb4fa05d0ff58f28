//! New firmware changes the election timeout node by node, while the output lease is in use.

use quoring_core::{Duration, Instant, Planted};
use quoring_kit::short_or_full;
use quoring_tests::{Cluster, Id, Random, Settings, THREE, assert_finds, catch, ms};

use crate::output_lease::assert_next_lease_after;

/// Returns a cluster with a timeout of one second, in which node 0 drives the output.
fn driven(planted: Option<Planted>) -> Cluster {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(0), planted, ..THREE });
    cluster.run(3000);
    cluster
}

/// Restarts a node with this election timeout.
fn install(cluster: &mut Cluster, id: Id, timeout: Duration) {
    (cluster.settings.election_timeout, cluster.settings.heartbeat_interval) = (timeout, Duration(timeout.0 / 10));
    cluster.play(&format!("restart {id}"));
}

/// The leader is cut off, and both followers get the new firmware. They restart twice.
#[test]
fn a_node_keeps_its_promise_after_a_restart_with_a_shorter_timeout() {
    assert_finds(Planted::ForgetPromise, "lease", |planted| {
        let mut cluster = driven(planted);
        let end = cluster[0].lease_end();
        cluster.play("cut 0");
        for id in [1, 2, 1, 2] {
            install(&mut cluster, id, ms(200));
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
            install(&mut cluster, id, timeout);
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
        install(&mut cluster, 0, ms(3000));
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
        install(&mut cluster, id, ms(200));
        cluster.run(3000);
    }
    // The leader shortens its promise when it follows another one.
    cluster.play(&format!("transfer {}; run 3000; restart; run 500", cluster.leader().expect("a leader")));
    assert!(cluster.running().any(|node| node.lease_end() > cluster.now), "{cluster}");
}

/// Nodes restart with any timeout, hand over, and lose their links. The timer of each node keeps
/// the last end of its lease, also after the node has given up the lease or lost power.
fn change_at_random(seed: u64, planted: Option<Planted>) {
    let mut random = Random(seed);
    let (nodes, witness) = random.pick(&[(3, None), (3, Some(2)), (5, None), (5, Some(4))]);
    let mut cluster =
        Cluster::started(Settings { lease_drift: Some(0), witness, seed, planted, ..Settings::of(nodes, 0) });
    let mut timers = vec![Instant(0); nodes as usize - usize::from(witness.is_some())];
    cluster.run(5000);
    for _ in 0..60 {
        let id = random.below(timers.len() as u64) as Id;
        match (random.below(5), cluster.leader()) {
            (0 | 1, _) => install(&mut cluster, id, ms(random.pick(&[100, 300, 1000]))),
            (2, Some(leader)) if id == 0 => _ = cluster.call(leader, |raft, now| raft.transfer(now, None)),
            // The successor may not have heard this leader yet.
            (2, Some(leader)) => {
                cluster.play("heal");
                cluster.command(&format!("transfer {leader} at-once to {id}"));
            }
            (3, _) => cluster.set_cut(id, true),
            _ => cluster.play("heal"),
        }
        for _ in 0..random.pick(&[1, 5, 20, 100]) {
            cluster.run(10);
            (0..).zip(&mut timers).for_each(|(id, timer)| *timer = cluster[id].lease_end().max(*timer));
            assert!(timers.iter().filter(|end| **end > cluster.now).count() < 2, "two leases run:{cluster}");
        }
        cluster.clear_history();
    }
}

#[test]
fn two_leases_never_run_at_once_whatever_the_timeouts() {
    for seed in 0..short_or_full(100, 10_000) {
        catch(|| change_at_random(seed, None)).unwrap_or_else(|_| panic!("seed {seed}"));
    }
    for fault in [Planted::ForgetPromise, Planted::HandOverEarly] {
        assert!(
            (0..10_000).any(|seed| catch(|| change_at_random(seed, Some(fault))).is_err()),
            "{fault:?} is not found"
        );
    }
}
