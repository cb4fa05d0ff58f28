//! A witness, node 2, stands in without a gap when the standby dies, returns or keeps resetting.

use quoring_core::{NodeSet, Planted, Role};
use quoring_tests::timed::TimedCluster;
use quoring_tests::{Cluster, Settings, assert_finds, ms};

use crate::fitness::{FIT, UNFIT, active_node, set_fit_until};
use crate::handover::{LEASED, driven, drops, old_confirmation, output_gap};
use crate::output_lease::assert_next_lease_after;

pub(crate) const PAIR: Settings = Settings { witness: Some(2), ..LEASED };
const FIVE: Settings = Settings { voters: NodeSet::first(5), witness: Some(4), ..LEASED };

/// Returns a pair whose leader has just asked the standby for its vote in a renewal.
fn renewing() -> Cluster {
    let mut cluster = driven(PAIR);
    cluster.play("crash 1; run 3000; start 1");
    while cluster[0].is_leader() {
        cluster.play("run 1 losing 1>0 vote-granted");
    }
    assert_eq!(cluster[0].status().role, Role::Candidate);
    cluster
}

#[test]
fn a_standby_that_keeps_resetting_costs_no_gap() {
    for (off, on) in [(50, 300), (400, 130), (700, 700), (2000, 3000)] {
        let mut cluster = driven(PAIR);
        for _ in 0..10 {
            cluster.play("crash 1");
            assert_eq!(output_gap(&mut cluster, off), ms(0), "{off} {on}");
            cluster.play("start 1");
            assert_eq!(output_gap(&mut cluster, on), ms(0), "{off} {on}");
        }
        assert_eq!((active_node(&cluster), drops(&mut cluster)), (Some(0), 0));
        cluster.play("run 1500; crash 0; run 3000");
        assert_eq!(active_node(&cluster), Some(1), "the leader no longer needed the witness");
    }
}

#[test]
fn a_successor_that_dies_in_the_plan_costs_no_gap_although_its_old_responses_arrive() {
    let mut cluster = driven(PAIR);
    let late = old_confirmation(&cluster, 1);
    cluster.play("transfer 0 to 1; crash 1");
    for _ in 0..30 {
        cluster.receive(0, &late);
        assert_eq!(output_gap(&mut cluster, 100), ms(0));
    }
}

#[test]
fn the_witness_is_asked_while_half_of_the_lease_is_left() {
    for phase in 0..10 {
        let mut cluster = driven(PAIR);
        cluster.play(&format!("run {}; crash 1", 10 * phase));
        let end = cluster[0].lease_end();
        while cluster[0].lease_end() == end {
            cluster.run(1);
        }
        assert!(end - cluster.now >= ms(450), "{phase}: {:?}", end - cluster.now);
    }
}

#[test]
fn a_standby_that_dies_in_the_renewal_costs_no_gap() {
    for last_steps in ["", "run 100 losing append;"] {
        let mut cluster = renewing();
        cluster.play(&format!("{last_steps} crash 1"));
        assert_eq!(output_gap(&mut cluster, 3000), ms(0), "{last_steps}");
    }
}

/// With five voters, the witness stands in for only one of the two missing acknowledgments.
#[test]
fn a_lost_acknowledgment_in_a_slow_renewal_costs_one_heartbeat_interval() {
    let mut cluster = driven(FIVE);
    cluster.play("crash 2 3; run 3000; start 2");
    while cluster[0].is_leader() {
        cluster.play("run 1 losing 2>0 vote-granted");
    }
    let end = cluster[0].lease_end();
    cluster.play("run 290 losing 2>0 vote-granted; hold disk 1 2");
    while !cluster[0].is_leader() {
        cluster.run(1);
    }
    cluster.play("run 5; release disk 1; run 5 losing 1>0 append-ok");
    assert_eq!(cluster[0].lease_end(), end);
    cluster.run(110);
    assert!(cluster[0].lease_end() > end, "{cluster}");
}

#[test]
fn a_leader_renews_a_term_in_which_the_witness_has_voted_for_the_loser() {
    let mut cluster = driven(FIVE);
    // Node 0 does not learn that its transfer has succeeded, and campaigns in the same term.
    cluster.play("transfer 0 at-once to 1; cut *>0");
    while !cluster[1].is_leader() {
        cluster.run(1);
    }
    let term = cluster[1].status().term;
    cluster.play("run 3000");
    assert_eq!(cluster[0].status().term, term, "{cluster}");
    cluster.play("crash 0 2");
    assert_eq!(output_gap(&mut cluster, 3000), ms(0));
}

/// A forwarder reports its capabilities, but no promise. That must not pass for a short promise.
#[test]
fn the_witness_is_asked_in_time_if_the_store_of_a_forwarding_standby_hangs_after_a_renewal() {
    let mut cluster = driven(PAIR);
    // The first request after a start needs a write.
    cluster.play("crash 1; run 3000; start 1; run 500; read 1");
    while cluster[0].is_leader() {
        cluster.play("run 1 losing 1>0 vote-granted");
    }
    let end = cluster[0].lease_end();
    cluster.play("run 100 losing append; hold disk 1; run 100; open-forwarder 1");
    while cluster[0].lease_end() == end {
        cluster.run(1);
    }
    assert!(end - cluster.now >= ms(450), "{:?}", end - cluster.now);
}

#[test]
fn a_leader_does_not_risk_an_election_while_the_standby_responds_only_now_and_then() {
    let mut cluster = driven(PAIR);
    cluster.play("crash 1; run 3000; start 1");
    let term = cluster[0].status().term;
    (0..20).for_each(|_| cluster.play("run 600; run 200 losing 1>0"));
    assert_eq!(cluster[0].status().term, term);
}

#[test]
fn the_witness_gives_the_first_lease_if_the_standby_acknowledges_entries_but_confirms_no_round() {
    let mut cluster = driven(PAIR);
    cluster.play("transfer 0 to 1");
    while !cluster[1].is_leader() {
        cluster.play("run 1 losing 1>0 confirm-leadership");
    }
    cluster.play("run 1000 losing 1>0 confirm-leadership");
    assert_eq!(active_node(&cluster), Some(1));
}

#[test]
fn a_partner_that_keeps_restarting_does_not_keep_the_witness_from_being_asked() {
    let mut cluster = driven(PAIR);
    (0..10).for_each(|_| cluster.play("restart 0; run 300"));
    assert_eq!(active_node(&cluster), Some(1));
}

#[test]
fn one_message_that_a_deaf_leader_hears_by_chance_does_not_bind_the_witness_to_it() {
    let mut cluster = driven(PAIR);
    let mut is_first = true;
    cluster.play("run 400 losing *>0");
    cluster.run_losing(4000, |message| message.to == 0 && !(message.from == 2 && std::mem::take(&mut is_first)));
    assert_eq!(active_node(&cluster), Some(1));
}

#[test]
fn an_active_node_that_renews_its_term_obeys_its_fitness() {
    let mut cluster = renewing();
    for (deadline, active) in [(UNFIT, None), (FIT, Some(0))] {
        set_fit_until(&mut cluster, &[0], deadline);
        assert_eq!(active_node(&cluster), active);
    }
}

#[test]
fn the_lease_of_the_old_term_serves_no_reads() {
    let mut cluster = renewing();
    cluster.play("run 100 losing confirm-leadership");
    assert!(cluster[0].is_leader() && cluster[0].status().committed == cluster[0].status().last);
    assert_eq!((cluster.call(0, |raft, _| raft.lease_end()), active_node(&cluster)), (None, Some(0)));
}

#[test]
fn a_clock_that_has_stood_still_ends_the_lease_of_the_old_term() {
    let mut cluster = renewing();
    cluster.call(0, |raft, _| raft.handle_clock_stop());
    assert_eq!(active_node(&cluster), None);
}

#[test]
fn a_renewal_that_fails_ends_with_the_old_lease() {
    for failure in ["cut 0; run 1000", "halt 0"] {
        let mut cluster = renewing();
        cluster.play(failure);
        assert_eq!(active_node(&cluster), None, "{failure}");
    }
}

/// The oracle fails the test if two timers run at once.
#[test]
fn a_handover_after_a_renewal_waits_for_the_timer_of_the_old_term() {
    let mut cluster = renewing();
    let end = cluster[0].lease_end();
    cluster.play("run 100; transfer 0 to 1");
    while active_node(&cluster) != Some(1) {
        cluster.run(1);
    }
    assert!(cluster.now >= end);
}

#[test]
fn commands_that_are_on_their_way_are_committed_before_the_renewal() {
    let mut cluster = driven(PAIR);
    cluster.play("crash 1; run 3000; start 1; run 500; hold disk 0; propose 0 x; run 1000");
    assert!(cluster[0].is_leader());
    let term = cluster[0].status().term;
    cluster.play("release disk 0; run 200; work");
    assert_eq!(Some(cluster[0].status().term), term.next());
}

/// Returns a pair whose leader has a timeout of 1 s and depends on the witness. The standby has
/// just returned with a timeout of 100 ms.
fn with_quick_standby(planted: Option<Planted>, has_promised_before: bool) -> Cluster {
    let first_timeout = if has_promised_before { ms(1000) } else { ms(100) };
    let timeouts = Settings { election_timeout: first_timeout, heartbeat_interval: ms(10), ..PAIR };
    let mut cluster = driven(timeouts);
    cluster.play("crash 1; run 3000");
    cluster.settings.planted = planted;
    for (id, timeout) in [(0, ms(1000)), (1, ms(100))] {
        cluster.restart_with_timeout(id, timeout);
        cluster.run(if id == 0 { 5000 } else { 0 });
    }
    assert_eq!(active_node(&cluster), Some(0));
    cluster
}

/// The standby gets no lease requests, and the leader is cut off as soon as it has renewed its
/// term. If it does not renew it, it must go on working.
fn cut_after_renewal(mut cluster: Cluster) {
    let term = cluster[0].status().term;
    for _ in 0..100 {
        // The responses to commands show the leader that the standby is back.
        _ = cluster.propose(0, b"x");
        cluster.run_losing(50, |message| message.is("confirm-leadership"));
        if cluster[0].is_leader() && cluster[0].status().term > term {
            let end = cluster[0].lease_end();
            cluster.play("cut 0");
            return assert_next_lease_after(end, &mut cluster, &[1]);
        }
        assert_eq!(active_node(&cluster), Some(0));
    }
    assert!(cluster[0].status().committed.0 > 75, "the leader pauses commands only briefly:{cluster}");
    cluster.run(2000);
    assert!(cluster[0].status().term > term, "the renewal follows the promise");
}

#[test]
fn a_renewal_waits_for_the_promise_of_the_standby() {
    for has_promised_before in [true, false] {
        assert_finds(Planted::SkipPromises, "two outputs are on", |planted| {
            cut_after_renewal(with_quick_standby(planted, has_promised_before));
        });
    }
}

#[test]
fn a_renewal_succeeds_although_a_round_trip_is_longer_than_a_heartbeat_interval() {
    let mut cluster = driven(PAIR);
    cluster.play("crash 1; run 3000; start 1");
    let (term, delay) = (cluster[0].status().term, ms(65).0);
    let mut timed = TimedCluster::new(cluster, 1, (delay, delay));
    timed.run(ms(10_000).0);
    assert_eq!((Some(timed.cluster[0].status().term), timed.holder), (term.next(), Some(0)));
}
