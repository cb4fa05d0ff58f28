//! Random schedules in which new firmware changes the election timeout while the output lease is in
//! use.

use quoring_core::{Instant, Planted};
use quoring_kit::short_or_full;
use quoring_tests::{Cluster, Id, Random, Settings, catch, ms};

/// Nodes restart with any timeout, hand over, and lose their links or the requests for promises.
/// The timer of each node keeps the last end of its lease, also after the node has given up the
/// lease or lost power.
fn change_at_random(seed: u64, planted: Option<Planted>) {
    let mut random = Random::new(seed);
    let (nodes, witness) = random.pick(&[(3, None), (3, Some(2)), (5, None), (5, Some(4))]);
    let mut cluster =
        Cluster::started(Settings { lease_drift: Some(0), witness, seed, planted, ..Settings::of(nodes, 0) });
    let mut timers = vec![Instant(0); nodes as usize - usize::from(witness.is_some())];
    cluster.run(5000);
    let mut loses_promises = false;
    for _ in 0..60 {
        let id = random.below(timers.len() as u64) as Id;
        match (random.below(7), cluster.leader()) {
            (0 | 1, _) => cluster.restart_with_timeout(id, ms(random.pick(&[100, 300, 1000]))),
            (2, Some(leader)) if id == 0 => _ = cluster.call(leader, |raft, now| raft.transfer(now, None)),
            // The successor may not have heard this leader yet.
            (2, Some(leader)) => {
                cluster.play("heal");
                cluster.command(&format!("transfer {leader} at-once to {id}"));
            }
            (3, _) => cluster.set_cut(id, true),
            (4, _) => cluster.set_cut(format!("*>{id}"), true),
            _ => {
                cluster.play("heal");
                loses_promises = random.below(3) == 0;
            }
        }
        for _ in 0..random.pick(&[1, 5, 20, 100]) {
            cluster.run_losing(10, |message| loses_promises && message.is("confirm-leadership"));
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
