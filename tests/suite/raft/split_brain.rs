//! A search for split brain: two nodes that drive the output at once. Each case is one disturbance,
//! which comes before the cluster has recovered from the last ones.

use quoring_core::{Duration, Instant, NodeSet, Planted};
use quoring_kit::short_or_full;
use quoring_tests::timed::{HASTY, TIMEOUT, TimedCluster};
use quoring_tests::{Cluster, Id, Random, Settings, catch, node};

const CASES_PER_SEED: u64 = 100;

/// Returns a cluster whose clocks drift as far as leases allow. It may have a witness.
fn cluster(seed: u64, planted: Option<Planted>) -> TimedCluster {
    let mut random = Random::new(seed);
    let (nodes, witness) = random.pick(&[(3, None), (3, None), (3, Some(2)), (3, Some(2)), (5, Some(4))]);
    let drift = random.pick(&[0, 1_000, 50_000]);
    let mut cluster = Cluster::new(Settings {
        voters: NodeSet::first(nodes),
        witness,
        lease_drift: Some(drift),
        // The memory of each start is never freed.
        ring: (128, 32),
        message_size: 128,
        seed,
        planted,
        ..HASTY
    });
    cluster.nodes.values_mut().for_each(|node| node.drift = i64::from(drift) * random.pick(&[-1, 0, 1]));
    cluster.play("start");
    TimedCluster::new(cluster, random.word(), (0, random.pick(&[0, 2, 5])))
}

fn disturb(TimedCluster { cluster, random, stalled, .. }: &mut TimedCluster) {
    let any = random.below(cluster.nodes.len() as u64) as Id;
    let leader = cluster.leader().unwrap_or(any);
    let victim = random.pick(&[leader, any]);
    let successor = random.pick(&[None, Some(node(any))]);
    let span = Duration(random.below(2 * TIMEOUT));
    match random.below(20) {
        0..5 => _ = cluster.call(leader, |raft, now| raft.transfer(now, successor)),
        5..7 => _ = cluster.call(leader, |raft, now| raft.transfer_at_once(now, successor)),
        7..9 => cluster.call(victim, |raft, now| raft.set_fit_until(now, now + span)),
        9 => cluster.call(victim, |raft, now| raft.set_fit_until(now, Instant(0))),
        10 => {
            cluster.call(victim, |raft, _| raft.set_application_timeout(span));
            cluster[victim].holds_application = true;
            _ = cluster.propose(leader, b"x");
        }
        11 => cluster.call(leader, |raft, _| raft.handle_clock_stop()),
        12..14 => cluster.set_cut(random.pick(&["N", "N>*", "*>N"]).replace('N', &victim.to_string()), true),
        14..16 => _ = stalled.insert(victim, cluster.now + span),
        16..18 => cluster.play(&format!("restart {any}")),
        _ => cluster.call(any, |raft, now| raft.suspect_leader(now)),
    }
}

fn repair(cluster: &mut Cluster) {
    cluster.network.cut.clear();
    for id in 0..cluster.nodes.len() as Id {
        cluster[id].holds_application = false;
        cluster.call(id, |raft, now| raft.set_fit_until(now, Instant(u64::MAX)));
    }
}

/// Runs the cases of one seed, and returns how often the output has changed hands.
fn search(seed: u64, planted: Option<Planted>) -> usize {
    let mut timed = cluster(seed, planted);
    timed.run(3 * TIMEOUT);
    for _ in 0..CASES_PER_SEED {
        disturb(&mut timed);
        let longest = timed.random.pick(&[TIMEOUT / 4, 2 * TIMEOUT]);
        let ticks = timed.random.below(longest);
        timed.run(ticks);
        if timed.random.below(2) == 0 {
            repair(&mut timed.cluster);
        }
        timed.cluster.clear_history();
    }
    repair(&mut timed.cluster);
    let has_active_node = (0..40).any(|_| {
        timed.run(TIMEOUT);
        timed.holder.is_some()
    });
    assert!(has_active_node, "nobody drives after the last repair:{}", timed.cluster);
    timed.gaps.len()
}

#[test]
fn handovers_and_unhealthy_nodes_never_cause_split_brain() {
    let cases = short_or_full(5_000, 1_000_000);
    let run = |seed| catch(|| search(seed, None)).unwrap_or_else(|_| panic!("seed {seed}"));
    let changes: usize = (0..cases / CASES_PER_SEED).map(run).sum();
    println!("the output has changed hands {changes} times in {cases} cases");
    assert!(changes as u64 > cases / 20, "the active node changes too rarely");
}

#[test]
fn the_search_finds_each_fault_of_the_handover() {
    for fault in [Planted::KeepLease, Planted::ReleaseBeforeTimer, Planted::ReleaseWhileCareful, Planted::KeepRelease] {
        let is_found = |seed| catch(|| search(seed, Some(fault))).is_err_and(|error| error.contains("lease"));
        let seed = (0..200).find(|&seed| is_found(seed));
        println!("{fault:?}: seed {}", seed.unwrap_or_else(|| panic!("{fault:?} is not found")));
    }
}
