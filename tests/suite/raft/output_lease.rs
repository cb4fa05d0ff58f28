//! The output lease: at most one node holds it at any instant.

use quoring_core::wire::{Message, VoteResponse};
use quoring_core::{Duration, Instant, Planted, Term};
use quoring_kit::short_or_full;
use quoring_tests::timed::{HASTY, TIMEOUT, TimedCluster};
use quoring_tests::{Cluster, Id, Random, Settings, THREE, assert_finds, catch, ms, node, set};

use crate::elections::candidacy;

/// What happens to the node that holds the lease.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Disturbance {
    /// All its links, or those in one direction, are cut.
    CutOff,
    /// Its processor stands still.
    Stalled,
    Transfer,
    /// It is cut off, and a voter restarts, which must remember what it has promised.
    VoterRestarts,
}

const DISTURBANCES: [Disturbance; 4] =
    [Disturbance::CutOff, Disturbance::Stalled, Disturbance::Transfer, Disturbance::VoterRestarts];

/// Disturbs the lease holder 50 times. Messages take up to half a heartbeat interval, and clocks
/// drift as far as leases allow. Returns the output gaps, and their causes.
fn disturb(seed: u64, planted: Option<Planted>) -> Vec<(Disturbance, Duration)> {
    let (mut random, drift) = (Random::new(seed), [0, 1_000, 50_000][seed as usize % 3]);
    let mut cluster = Cluster::new(Settings { lease_drift: Some(drift), seed, planted, ..HASTY });
    (0..3).for_each(|id| cluster[id].drift = i64::from(drift) * random.pick(&[-1, 0, 1]));
    cluster.play("start");
    let (mut timed, mut gaps) = (TimedCluster::new(cluster, random.word(), (0, 5)), Vec::new());
    for _ in 0..50 {
        let leader = wait_for_holder(&mut timed);
        let TimedCluster { cluster, random, stalled, .. } = &mut timed;
        let (ticks, disturbance) = (random.below(3 * TIMEOUT), random.pick(&DISTURBANCES));
        match disturbance {
            Disturbance::CutOff => {
                cluster.set_cut(random.pick(&["N", "N>*", "*>N"]).replace('N', &leader.to_string()), true)
            }
            Disturbance::Stalled => _ = stalled.insert(leader, cluster.now + Duration(ticks)),
            Disturbance::Transfer => _ = cluster.call(leader, |raft, now| raft.transfer(now, None)),
            Disturbance::VoterRestarts => {
                cluster.play(&format!("cut {leader}; restart {}", (leader + random.pick(&[1, 2])) % 3))
            }
        }
        timed.run(ticks);
        timed.cluster.play("heal");
        timed.cluster.clear_history();
        wait_for_holder(&mut timed);
        gaps.extend(timed.gaps.drain(..).map(|gap| (disturbance, gap)));
    }
    gaps
}

fn wait_for_holder(timed: &mut TimedCluster) -> Id {
    let holder = (0..100).find_map(|_| {
        let ticks = timed.random.below(TIMEOUT);
        timed.run(ticks);
        timed.holder
    });
    holder.expect("no node becomes the holder")
}

#[test]
fn two_nodes_never_hold_the_lease_at_once() {
    let seeds = 0..short_or_full(20, 2000);
    let all =
        Vec::from_iter(seeds.flat_map(|seed| catch(|| disturb(seed, None)).unwrap_or_else(|_| panic!("seed {seed}"))));
    println!("output gap, in election timeouts: shortest, median and longest");
    for disturbance in DISTURBANCES {
        let mut gaps: Vec<_> = all.iter().filter(|(cause, _)| *cause == disturbance).map(|(_, gap)| gap.0).collect();
        gaps.sort_unstable();
        let shown = [0, gaps.len() / 2, gaps.len() - 1].map(|place| gaps[place] as f64 / TIMEOUT as f64);
        println!("{disturbance:?}, {} times: {shown:.2?}", gaps.len());
    }
}

/// A lease that is one tick too long is found, mostly at the election of the next leader.
#[test]
#[should_panic(expected = "lease")]
fn an_overlap_of_one_tick_is_found() {
    (0..2000).for_each(|seed| _ = disturb(seed, Some(Planted::LongLease)));
}

/// A leader is cut off, and its timer drives an output until `end`. The others are told so again
/// and again, but must not get the lease before.
pub(crate) fn assert_next_lease_after(end: Instant, cluster: &mut Cluster, others: &[Id]) {
    while others.iter().all(|&id| cluster[id].lease_end() <= cluster.now) {
        assert!(cluster.now < end + ms(5000), "no other node gets the lease");
        others.iter().for_each(|id| cluster.play(&format!("suspect {id}")));
        cluster.run(10);
    }
    assert!(cluster.now >= end, "two outputs are on:{cluster}");
}

/// Voters 1 and 2 are replaced by nodes 3 and 4, which have granted no lease for a while. Then the
/// leader is cut off.
#[test]
fn new_voters_wait_for_the_end_of_a_lease_that_they_have_not_granted() {
    assert_finds(Planted::ForgetOldLease, "still holds a lease", |planted| {
        let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(0), planted, ..Settings::of(3, 2) });
        cluster.play("run 3000; ask-for 0 1 2 learners 3 4; run 3000");
        cluster.run_losing(1200, |message| message.to >= 3 && message.is("confirm-leadership"));
        let end = cluster[0].lease_end();
        assert!(end > cluster.now + ms(500), "node 0 has a lease");
        cluster.play("ask-for 0 3 4; settle; cut 0");
        assert_eq!(cluster[3].status().members.voters, set(&[0, 3, 4]));
        assert_next_lease_after(end, &mut cluster, &[1, 2, 3, 4]);
    });
}

/// One of four nodes leads with the vote of a witness, which confirms its lease, too. It hands over
/// as soon as two nodes are back. Then these two lose the successor, and elect another leader with
/// the witness.
#[test]
fn a_leader_that_the_witness_elected_waits_for_the_end_of_an_earlier_lease() {
    assert_finds(Planted::ForgetWitnessLease, "two outputs are on", |planted| {
        let mut cluster =
            Cluster::started(Settings { witness: Some(4), lease_drift: Some(0), planted, ..Settings::of(5, 0) });
        cluster.run(10_000);
        let [first, successor, one, other] = [0, 1, 2, 3].map(|step| (cluster.leader().expect("a leader") + step) % 4);
        cluster.play(&format!("cut {one} {other}; run 3000; heal"));
        let end = cluster[first].lease_end();
        assert!(end > cluster.now + ms(500), "the leader has a lease");
        while cluster.leader() != Some(successor) {
            assert!(cluster.now < end + ms(200), "the leader hands over late");
            cluster.command(&format!("transfer {first} at-once to {successor}"));
            cluster.run_losing(10, |message| message.from == successor && message.is("confirm-leadership"));
        }
        cluster.play(&format!("cut {first} {successor}"));
        assert_next_lease_after(end, &mut cluster, &[one, other]);
    });
}

/// Node 0 leads with the vote of the witness, and hands over when node 1 is back. That one hands
/// back as soon as it may, and is told that node 0 has failed.
#[test]
fn a_successor_is_not_elected_again_before_the_lease_of_its_predecessor_has_ended() {
    let mut cluster = Cluster::started(Settings { witness: Some(2), lease_drift: Some(0), ..THREE });
    cluster.run(10_000);
    let first = cluster.leader().expect("a leader");
    let second = 1 - first;
    cluster.play(&format!("cut {second}; run 5000; heal"));
    let mut end = cluster.now;
    while cluster.leader() != Some(second) {
        end = end.max(cluster[first].lease_end());
        cluster.command(&format!("transfer {first} at-once"));
        cluster.run(1);
    }
    cluster.play(&format!("run 110; transfer {second} at-once to {first}; run 1; cut {first}"));
    assert_eq!(cluster[second].status().leader, Some(node(first)));
    assert!(end > cluster.now + ms(500), "the first lease lasts");
    assert_next_lease_after(end, &mut cluster, &[second]);
}

/// The proof of the lease relies on this, however many voters there are.
#[test]
fn each_leader_that_the_witness_elected_waits_for_an_election_timeout() {
    let mut cluster = Cluster::started(Settings { witness: Some(2), lease_drift: Some(0), ..THREE });
    cluster.run(10_000);
    let first = cluster.leader().expect("a leader");
    cluster.play(&format!("transfer {first}; run 5000"));
    let first = cluster.leader().expect("a leader");
    cluster.play(&format!("crash {first}"));
    while cluster.leader().is_none() {
        cluster.run(1);
    }
    assert_next_lease_after(cluster.now + ms(999), &mut cluster, &[1 - first]);
}

/// Bug: the leader gave up its lease for the rest of its term, and nobody drove the output any
/// more.
#[test]
fn a_leader_gets_its_lease_back_after_a_failed_transfer() {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(0), ..THREE });
    for script in ["run 3000", "transfer 0 to 1; run 1500 losing timeout-now; run 100000"] {
        cluster.play(script);
        assert!(cluster.running().any(|node| node.lease_end() > cluster.now), "no node has a lease:{cluster}");
    }
}

/// Returns a cluster in which node 0 drives the output.
fn driven() -> Cluster {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(0), ..Settings::of(3, 1) });
    cluster.run(3000);
    assert!(cluster[0].lease_end() > cluster.now);
    cluster
}

#[test]
fn a_leader_stops_driving_before_it_tells_its_successor_to_take_over() {
    let mut cluster = driven();
    cluster.play("transfer 0 at-once to 1");
    assert!(cluster[0].lease_end() <= cluster.now);
}

#[test]
fn a_leader_stops_driving_when_it_learns_of_a_later_term() {
    let mut cluster = driven();
    cluster.forge((1, 0), 2, &Message::VoteResponse(VoteResponse { term: Term(2), granted: false }));
    assert!(!cluster[0].is_leader() && cluster[0].lease_end() <= cluster.now);
}

/// Each later leader still needs the voters that have granted it.
#[test]
fn a_leader_keeps_its_lease_when_it_appends_a_configuration() {
    let mut cluster = driven();
    let end = cluster[0].lease_end();
    cluster.play("ask-for 0 1 2 learners 3");
    assert!(cluster[0].status().members.learners.contains(node(3)));
    assert_eq!(cluster[0].lease_end(), end);
}

/// A timer may drive the output until then.
#[test]
fn a_former_leader_grants_no_vote_before_the_end_of_the_lease_that_it_gave_up() {
    let mut cluster = driven();
    let end = cluster[0].lease_end();
    cluster.play("cut 0");
    cluster.forge((1, 0), 2, &Message::VoteResponse(VoteResponse { term: Term(2), granted: false }));
    for (now, grants) in [(Instant(end.0 - 1), false), (end, true)] {
        cluster.now = now;
        cluster.clear_history();
        cluster.forge((1, 0), 2, &Message::PreVote(candidacy(3, 1)));
        assert_eq!(cluster.count("pre-vote-granted") > 0, grants);
    }
}

/// Its state may lack commands that an earlier leader has acknowledged.
#[test]
fn a_leader_drives_only_when_its_application_has_caught_up() {
    let mut cluster = Cluster::started(Settings { lease_drift: Some(0), ..THREE });
    cluster.play("hold application; elect 0; run 3000");
    let leader = cluster.leader().expect("a leader");
    assert!(cluster.running().all(|node| node.lease_end() <= cluster.now));
    cluster.play(&format!("release application {leader}; run 1000"));
    assert!(cluster[leader].lease_end() > cluster.now);
}
