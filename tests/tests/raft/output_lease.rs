//! The output lease: at most one node holds it at any instant.

use quoring_core::{Instant, Members, NodeSet, Planted};
use quoring_kit::short_or_full;
use quoring_tests::cluster::{CLUSTER, Cluster, Settings};
use quoring_tests::isolations::{Disturbance, Isolations};
use quoring_tests::network::InFlight;
use quoring_tests::short::{ms, node};

/// Disturbs the holder of the lease this many times, in clusters with different seeds. Returns the
/// times without a holder.
fn disturb(count: u64, planted: Option<Planted>) -> Result<Vec<(Disturbance, f64)>, String> {
    let mut gaps = Vec::new();
    for seed in 0..count.div_ceil(50) {
        let drift = [0, 1_000, 50_000][seed as usize % 3];
        let mut isolations = Isolations::new(seed, drift, planted);
        for _ in 0..50 {
            isolations.disturb().map_err(|error| format!("seed {seed}: {error}"))?;
        }
        gaps.append(&mut isolations.gaps);
    }
    Ok(gaps)
}

/// covers: K1
#[test]
fn two_nodes_never_hold_the_lease_at_once() {
    let count = short_or_full(1_000, 100_000);
    let all = disturb(count, None).unwrap_or_else(|error| panic!("{error}"));
    println!("{count} disturbances; time without a holder, in election timeouts:");
    for disturbance in Disturbance::ALL {
        let mut gaps: Vec<_> = all.iter().filter(|(cause, _)| *cause == disturbance).map(|(_, gap)| *gap).collect();
        gaps.sort_unstable_by(f64::total_cmp);
        let (median, longest) = (gaps[gaps.len() / 2], gaps[gaps.len() - 1]);
        println!("{disturbance:?}: {} times, {:.2}, median {median:.2}, longest {longest:.2}", gaps.len(), gaps[0]);
    }
}

/// A lease that is one tick too long is found, mostly at the election of the next leader.
///
/// covers: K1
#[test]
#[should_panic(expected = "lease")]
fn an_overlap_of_one_tick_is_found() {
    disturb(100_000, Some(Planted::LongLease)).unwrap_or_else(|error| panic!("{error}"));
}

/// Returns the end of the lease that the application of a node sees.
fn lease_end(cluster: &Cluster, id: u8) -> Instant {
    Instant(cluster.nodes[&node(id)].running.as_ref().expect("the node runs").reader.lease())
}

/// Replaces voters 1 and 2 by nodes 3 and 4, which have granted no lease for a while. Then the
/// leader is cut off, and the others are told so.
fn replace_voters_under_a_lease(planted: Option<Planted>) {
    let (old, new) = (NodeSet::first(3), [0, 3, 4].map(node).into_iter().collect());
    let spares = NodeSet::first(5).difference(old);
    let mut cluster = Cluster::with_leader(Settings { spares, lease_drift: Some(0), planted, ..Settings::new(old) });
    let with_learners = Members::voters(old).with_learner(node(3)).with_learner(node(4));
    cluster.run(ms(3000));
    cluster.with_raft(node(0), |raft, now| raft.set_members(now, &with_learners));
    cluster.run(ms(3000));
    let is_lost = |frame: &InFlight| spares.contains(frame.to) && frame.kind(CLUSTER) == "confirm-leadership";
    cluster.run_with_losses(ms(1200), is_lost);

    // From now on, a timer of node 0 drives an output until the end of its lease.
    let output_end = lease_end(&cluster, 0);
    assert!(output_end > cluster.now + ms(500), "node 0 has a lease");
    cluster.with_raft(node(0), |raft, now| raft.set_members(now, &Members::voters(new)));
    cluster.settle(cluster.settings.nodes());
    assert!(cluster.nodes[&node(3)].status().is_some_and(|status| status.members.voters == new));
    cluster.set_isolated(node(0), true);

    let holder = |cluster: &Cluster| (1..5).find(|&id| lease_end(cluster, id) > cluster.now);
    while holder(&cluster).is_none() {
        assert!(cluster.now < output_end + ms(5000), "no other node gets the lease");
        for id in (1..5).map(node) {
            cluster.with_raft(id, |raft, now| raft.suspect_leader(now));
        }
        cluster.run(ms(10));
    }
    assert!(cluster.now >= output_end, "two outputs are on: of node 0 and of node {:?}", holder(&cluster));
}

/// covers: K1, M1
#[test]
fn new_voters_wait_for_the_end_of_a_lease_that_they_have_not_granted() {
    replace_voters_under_a_lease(None);
}

/// covers: K1, M1
#[test]
#[should_panic(expected = "two outputs are on")]
fn a_change_that_ends_before_the_old_lease_is_found() {
    replace_voters_under_a_lease(Some(Planted::ForgetOldLease));
}

/// Node 0 of four leads with the vote of a witness, which confirms its lease, too. It hands over to
/// node 1 as soon as nodes 2 and 3 are back. Then these two lose node 1, and elect another leader
/// with the witness.
fn elect_with_the_witness_under_a_lease(planted: Option<Planted>) {
    let (voters, witness) = (NodeSet::first(5), node(4));
    let settings = Settings { witness: Some(witness), lease_drift: Some(0), planted, ..Settings::new(voters) };
    let mut cluster = Cluster::started(settings);
    cluster.run(ms(10_000));
    let logs = voters.without(witness);
    let leads = |cluster: &Cluster| logs.iter().find(|id| cluster.nodes[id].is_leader());
    let first = leads(&cluster).expect("a leader");
    let others: Vec<_> = logs.without(first).iter().collect();
    let (successor, away) = (others[0], [others[1], others[2]]);
    away.iter().for_each(|id| cluster.set_isolated(*id, true));
    cluster.run(ms(3000));
    assert_eq!(leads(&cluster), Some(first));
    let output_end = lease_end(&cluster, first.get());
    assert!(output_end > cluster.now + ms(500), "the leader has a lease");

    away.iter().for_each(|id| cluster.set_isolated(*id, false));
    while leads(&cluster) != Some(successor) {
        assert!(cluster.now < output_end, "the leader hands over late");
        let _ = cluster.transfer(first, Some(successor));
        cluster.run(ms(10));
    }
    [first, successor].iter().for_each(|id| cluster.set_isolated(*id, true));
    let holder = |cluster: &Cluster| away.into_iter().find(|id| lease_end(cluster, id.get()) > cluster.now);
    while holder(&cluster).is_none() {
        assert!(cluster.now < output_end + ms(10_000), "no other node gets the lease");
        for id in away {
            cluster.with_raft(id, |raft, now| raft.suspect_leader(now));
        }
        cluster.run(ms(10));
    }
    assert!(cluster.now >= output_end, "two outputs are on: of node {first} and of node {:?}", holder(&cluster));
}

/// covers: K1
#[test]
fn a_leader_that_the_witness_elected_waits_for_the_end_of_an_earlier_lease() {
    elect_with_the_witness_under_a_lease(None);
}

/// covers: K1
#[test]
#[should_panic(expected = "two outputs are on")]
fn a_leader_that_does_not_wait_for_the_lease_of_a_witness_is_found() {
    elect_with_the_witness_under_a_lease(Some(Planted::ForgetWitnessLease));
}

/// Bug: the leader gave up its lease for the rest of its term, and nobody drove the output any
/// more.
///
/// covers: K1
#[test]
fn a_leader_gets_its_lease_back_after_a_failed_transfer() {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(0), ..Settings::new(NodeSet::first(3)) });
    cluster.run(ms(3000));
    assert!(lease_end(&cluster, 0) > cluster.now);
    cluster.transfer(node(0), Some(node(1))).expect("node 1 can take over");
    cluster.run_with_losses(ms(1500), |frame| frame.kind(CLUSTER) == "timeout-now");
    cluster.run(ms(100_000));
    let holds = |id| lease_end(&cluster, id) > cluster.now;
    assert!((0..3).any(holds), "no node has a lease: {:?}", cluster.nodes[&node(0)].status());
}
