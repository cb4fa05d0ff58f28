//! A leader that steps down releases its followers and the witness.

use quoring_core::wire::{Envelope, Message, VoteRequest};
use quoring_core::{LogIndex, Planted, Role, Term};
use quoring_tests::{Cluster, Settings, THREE, assert_finds, encode, envelope, ms};

use crate::fitness::{FIT, UNFIT, active_node, set_fit_until};
use crate::handover::{LEASED, driven, output_gap};
use crate::output_lease::assert_next_lease_after;
use crate::renewal::PAIR;

/// The most that chance adds to an election timeout, in milliseconds.
const JITTER: u64 = 250;

/// Runs with these losses until node 0 no longer leads.
fn run_until_step_down(cluster: &mut Cluster, losses: &str) {
    let has_stepped_down = (0..5000).any(|_| (cluster.play(&format!("run 1 {losses}")), !cluster[0].is_leader()).1);
    assert!(has_stepped_down, "{cluster}");
}

#[test]
fn the_followers_of_a_deaf_leader_do_not_wait_for_an_election_timeout() {
    for (settings, seed) in
        [THREE, LEASED, Settings::of(5, 0)].into_iter().flat_map(|it| (0..10).map(move |seed| (it, seed)))
    {
        let mut cluster = Cluster::with_leader(Settings { seed, ..settings });
        cluster.play("run 3000; cut *>0");
        run_until_step_down(&mut cluster, "");
        cluster.run(JITTER + 1);
        assert!(cluster.leader().is_some_and(|leader| leader != 0), "seed {seed}:{cluster}");
    }
}

#[test]
fn a_heartbeat_that_has_waited_in_a_broken_link_delays_no_election() {
    let mut cluster = driven(LEASED);
    let late = cluster.sent.iter().rev().filter(|message| message.is("confirm-leadership") && message.from == 0);
    let late = Vec::from_iter(late.take(2).map(|message| (message.to, message.bytes.clone())));
    cluster.play("cut 0 1 2; run 3000; heal");
    late.iter().for_each(|(to, bytes)| cluster.receive(*to, bytes));
    assert!(cluster[1].status().leader.is_some() && cluster[2].status().leader.is_some());
    assert!(output_gap(&mut cluster, 2000) <= LEASED.heartbeat_interval.times(2));
}

/// The store of the leader hangs, so it steps down while its followers still extend its lease.
#[test]
fn a_leader_does_not_resign_while_its_lease_runs() {
    assert_finds(Planted::ResignDuringLease, "two outputs are on", |planted| {
        let mut cluster = driven(Settings { planted, ..LEASED });
        cluster.play("hold disk 0; propose 0 x; run 1900");
        let end = cluster[0].lease_end();
        run_until_step_down(&mut cluster, "");
        assert_next_lease_after(end, &mut cluster, &[1, 2]);
    });
}

/// The board that the leader has replaced is back, or its request is late. It has learned the term,
/// but has no entry of it.
#[test]
fn another_board_with_the_id_of_the_leader_cannot_resign_for_it() {
    for (settings, script, receivers) in [(LEASED, "run 0", [1, 2]), (PAIR, "cut 1; run 3000", [2, 2])] {
        let mut cluster = driven(settings);
        cluster.play("transfer 0 to 1; run 2000; transfer 1 to 0; run 2000");
        cluster.play(script);
        let (term, end) = (cluster[0].status().term, cluster[0].lease_end());
        let request = VoteRequest { term: Term(term.0 + 1), last: LogIndex(1), last_term: Term(1) };
        let sender = Envelope {
            instance: cluster.sent.iter().rfind(|it| it.from == 0).expect("one").bytes[5] ^ 2,
            ..envelope(0)
        };
        for to in receivers {
            cluster.receive(to, &encode(sender, to, request.term.0, &Message::PreVote(request)));
        }
        cluster.play("heal; cut 0");
        cluster.run((end - cluster.now).0 / 1000);
        assert!(cluster.running().all(|node| node.id == 0 || !node.is_leader()), "{cluster}");
        cluster.run(5000);
        assert_eq!(active_node(&cluster).is_some_and(|active| active != 0), settings.witness.is_none());
    }
}

/// The leader hears its followers, but they get only its appends. So it loses its lease, and its
/// offer is lost, too.
#[test]
fn a_leader_that_has_lost_its_lease_and_cannot_hand_over_does_not_elect_itself() {
    let mut cluster = driven(LEASED);
    cluster.run_losing(2500, |message| {
        message.from == 0 && (message.is("confirm-leadership") || message.is("timeout-now"))
    });
    assert!(active_node(&cluster).is_some_and(|active| active != 0), "{cluster}");
    assert_eq!(cluster[0].status().term.0, 2, "one election is enough");
}

#[test]
fn a_deaf_node_that_asks_for_pre_votes_delays_an_election_by_two_heartbeats() {
    for seed in 0..20 {
        let mut cluster = driven(Settings { seed, ..LEASED });
        cluster.play("cut *>0; run 3000; cut 1<>2; run 1100; heal 1<>2");
        // One interval passes until a request is repeated.
        cluster.run(3 * 100 + 2 * JITTER);
        assert!(cluster.leader().is_some_and(|leader| leader != 0), "seed {seed}:{cluster}");
    }
}

/// Returns a pair whose leader has the vote of the witness, hears nobody, and is unhealthy.
fn deaf_beside_witness(while_standby_is_cut: &str, planted: Option<Planted>) -> Cluster {
    let mut cluster = driven(PAIR);
    cluster.witness.as_mut().expect("a witness").plant(planted);
    set_fit_until(&mut cluster, &[0, 1], FIT);
    cluster.play(&format!("cut 1>0; run 3000; {while_standby_is_cut}; cut *>0"));
    set_fit_until(&mut cluster, &[0], UNFIT);
    cluster
}

#[test]
fn the_witness_leaves_a_deaf_leader_for_a_node_with_its_whole_log() {
    let mut cluster = deaf_beside_witness("run 0", None);
    run_until_step_down(&mut cluster, "");
    assert_eq!(cluster[0].status().role, Role::Follower);
    // Its lease still runs, so it resigns only with its first ordinary pre-vote, which is late
    // because it is unhealthy. The standby gives way once, and as the leader waits for another
    // timeout.
    cluster.run((1000 + 2 * JITTER + 100) + (200 + JITTER + 200) + 1000 + 100);
    assert_eq!(active_node(&cluster), Some(1));
}

#[test]
fn the_witness_stays_with_a_resigned_leader_that_has_committed_entries_alone() {
    assert_finds(Planted::WitnessIgnoresResignedLog, "leader completeness", |planted| {
        let mut cluster = deaf_beside_witness("cut 0>1; propose 0 x; run 10", planted);
        cluster.run(10_000);
        assert_eq!(cluster.leader(), None);
    });
}

#[test]
fn a_deaf_leader_with_the_vote_of_the_witness_keeps_the_output_while_it_is_fit() {
    let mut cluster = driven(PAIR);
    cluster.play("cut 1>0; run 3000; cut *>0");
    assert_eq!(output_gap(&mut cluster, 5000), ms(0));
}

/// The leader goes deaf in a renewal, so it does not learn that the witness has voted for it again.
#[test]
fn the_witness_leaves_a_deaf_candidate() {
    let mut cluster = driven(PAIR);
    cluster.play("crash 1; run 3000; start 1");
    while cluster[0].is_leader() {
        cluster.play("run 1 losing *>0 vote-granted");
    }
    cluster.play("cut *>0; run 6000");
    assert_eq!(active_node(&cluster), Some(1));
}

#[test]
fn a_leader_that_is_removed_and_cannot_hand_over_does_not_elect_itself() {
    let mut cluster = driven(LEASED);
    cluster.play("ask-for 1 2; run 4000 losing timeout-now");
    assert!(active_node(&cluster).is_some_and(|active| active != 0), "{cluster}");
    assert_eq!(cluster[1].status().term.0, 2, "one election is enough");
}
