//! A leader that has lost the output offers a handover, and nodes without such a penalty are
//! preferred.

use quoring_core::Role;
use quoring_tests::{Cluster, Id, ms, node};

use crate::fitness::{FIT, UNFIT, active_node, set_fit_until, waits_for};
use crate::handover::{LEASED, driven, drops, old_confirmation, output_gap};
use crate::renewal::PAIR;

/// Returns a cluster whose programs set their fitness, and in which node 0 drives.
fn with_control_loops() -> Cluster {
    let mut cluster = driven(LEASED);
    set_fit_until(&mut cluster, &[0, 1, 2], FIT);
    cluster.run(200);
    cluster
}

/// Makes a node unhealthy while no time passes, so that no heartbeat sees it.
fn flicker(cluster: &mut Cluster, id: Id) {
    [UNFIT, FIT].into_iter().for_each(|deadline| set_fit_until(cluster, &[id], deadline));
}

/// Keeps the active node unhealthy until another node drives, and returns that node.
fn fail_active_node(cluster: &mut Cluster) -> Id {
    let active = active_node(cluster).expect("a node drives");
    set_fit_until(cluster, &[active], UNFIT);
    // The handover waits for the end of the lease, which has had no deadline.
    cluster.run(1100);
    set_fit_until(cluster, &[active], FIT);
    cluster.run(200);
    active_node(cluster).filter(|&next| next != active).expect("another node drives")
}

#[test]
fn a_deadline_that_runs_out_between_two_heartbeats_leads_to_a_handover() {
    for phase in 0..10 {
        let mut cluster = with_control_loops();
        cluster.run(10 * phase);
        let deadline = cluster.now + ms(1);
        set_fit_until(&mut cluster, &[0], deadline);
        cluster.run(2);
        set_fit_until(&mut cluster, &[0], FIT);
        assert_eq!(output_gap(&mut cluster, 2000), ms(0));
        assert_eq!(active_node(&cluster), Some(1), "{phase}");
    }
}

#[test]
fn a_flapping_active_node_hands_over_and_a_flapping_follower_gets_no_penalty() {
    let mut cluster = with_control_loops();
    flicker(&mut cluster, 1);
    flicker(&mut cluster, 0);
    cluster.run(2000);
    assert_eq!(active_node(&cluster), Some(1));
    cluster.run(70_000);
    assert_eq!(active_node(&cluster), Some(1));
}

#[test]
fn a_handover_at_once_is_no_lapse() {
    let mut cluster = with_control_loops();
    for _ in 0..3 {
        cluster.play("transfer 0 at-once to 1; run 2000; transfer 1 at-once to 0; run 2000");
    }
    assert_eq!((active_node(&cluster), waits_for(&mut cluster, 0)), (Some(0), None));
}

/// The leader may learn of the fault in the very tick in which its lease has run out.
#[test]
fn a_handover_that_is_given_up_for_an_unfit_successor_is_no_lapse() {
    for before_end in (120..=500).step_by(20) {
        let mut cluster = with_control_loops();
        cluster.play("transfer 0 to 1");
        while cluster.now + ms(before_end) < cluster[0].lease_end() {
            cluster.run(1);
        }
        set_fit_until(&mut cluster, &[1], UNFIT);
        assert_eq!(output_gap(&mut cluster, 3000), ms(0), "{before_end}");
        assert_eq!(active_node(&cluster), Some(0), "{before_end}");
        assert_eq!(drops(&mut cluster), 0, "{before_end}");
    }
}

#[test]
fn a_clean_node_is_the_successor_until_the_penalty_of_another_one_has_ended() {
    for (pause, successor) in [(55_000, 1), (61_000, 0)] {
        let mut cluster = with_control_loops();
        assert_eq!(fail_active_node(&mut cluster), 1);
        cluster.play(&format!("transfer 1 to 2; run {pause}"));
        assert_eq!(fail_active_node(&mut cluster), successor);
    }
}

#[test]
fn among_equal_successors_the_next_one_takes_over() {
    let mut cluster = with_control_loops();
    for successor in [1, 2, 0, 1] {
        assert_eq!(fail_active_node(&mut cluster), successor);
        cluster.run(61_000);
    }
}

#[test]
fn a_node_with_a_penalty_keeps_an_output_that_it_is_given_and_leaves_it_at_once_if_it_fails() {
    let mut cluster = with_control_loops();
    assert_eq!(fail_active_node(&mut cluster), 1);
    cluster.play("transfer 1 to 0; run 1500");
    assert_eq!(active_node(&cluster), Some(0));
    assert_eq!(fail_active_node(&mut cluster), 1);
}

#[test]
fn a_leader_whose_application_has_hung_has_a_penalty() {
    let mut cluster = with_control_loops();
    cluster.call(0, |raft, _| raft.set_application_timeout(ms(500)));
    cluster.play("hold application 0; propose 0 x; run 2000; release application 0; transfer 1 to 2; run 2000");
    assert_eq!(fail_active_node(&mut cluster), 1);
}

/// Cuts the active node off until its lease has expired, but not long enough for an election.
fn lose_lease(cluster: &mut Cluster) {
    let active = active_node(cluster).expect("a node drives");
    cluster.play(&format!("cut {active}"));
    while active_node(cluster).is_some() {
        cluster.run(1);
    }
    cluster.play("heal");
}

/// Returns a cluster in which all nodes have a penalty, and node 2 drives.
fn with_penalties() -> Cluster {
    let mut cluster = with_control_loops();
    assert_eq!([(); 2].map(|()| fail_active_node(&mut cluster)), [1, 2]);
    flicker(&mut cluster, 2);
    cluster.run(2000);
    assert_eq!(active_node(&cluster), Some(2));
    cluster
}

#[test]
fn a_leader_whose_lease_has_expired_offers_the_output_in_each_program() {
    for mut cluster in [driven(LEASED), with_control_loops()] {
        lose_lease(&mut cluster);
        assert!(output_gap(&mut cluster, 3000) <= LEASED.heartbeat_interval);
        assert_eq!((active_node(&cluster), cluster[1].status().term.0), (Some(1), 2));
    }
}

#[test]
fn a_leader_that_has_lost_the_output_needs_no_acknowledgment_for_its_offer() {
    let mut cluster = with_control_loops();
    let deadline = cluster.now + ms(1000);
    set_fit_until(&mut cluster, &[0], deadline);
    cluster.play("run 999; propose 0 x; run 200 losing *>0");
    assert_eq!(active_node(&cluster), Some(1));
}

#[test]
fn a_leader_that_reaches_the_witness_but_not_its_successor_takes_the_output_back() {
    let mut cluster = driven(PAIR);
    set_fit_until(&mut cluster, &[0, 1], FIT);
    cluster.run(200);
    let deadline = cluster.now + ms(1000);
    set_fit_until(&mut cluster, &[0], deadline);
    cluster.play("run 999; cut 1; run 100");
    set_fit_until(&mut cluster, &[0], FIT);
    assert_eq!(cluster.call(0, |raft, _| raft.transfer_target()), Some(node(1)));
    let gap = output_gap(&mut cluster, 5000);
    assert!(gap <= PAIR.election_timeout + PAIR.heartbeat_interval.times(5), "{gap:?}");
    assert_eq!(active_node(&cluster), Some(0));
}

#[test]
fn a_leader_that_gets_only_late_responses_steps_down() {
    let mut cluster = driven(LEASED);
    let late = old_confirmation(&cluster, 2);
    cluster.play("cut *>0");
    for _ in 0..15 {
        cluster.run(100);
        cluster.receive(0, &late);
    }
    assert!(!cluster[0].is_leader(), "{cluster}");
}

/// No other leader could be elected before the new board has caught up.
#[test]
fn a_leader_without_a_lease_stays_for_a_recovering_node() {
    let mut cluster = driven(LEASED);
    cluster.play("replace 1; run 2500 losing 0>1 append; crash 2; run 3000 losing 0>1 append");
    assert!(cluster[0].is_leader(), "{cluster}");
    cluster.run(2000);
    assert!(active_node(&cluster).is_some(), "{cluster}");
}

#[test]
fn failover_is_no_slower_after_a_long_link_outage() {
    for outage in (0..20).map(|phase| 20_000 + 370 * phase) {
        let mut cluster = driven(LEASED);
        cluster.play(&format!("crash 0; cut 1; run {outage}; heal"));
        assert!(output_gap(&mut cluster, 4000) <= ms(300), "{outage}");
    }
}

#[test]
fn an_active_node_that_has_stalled_offers_the_output_after_its_next_round() {
    let mut cluster = with_control_loops();
    let deadline = cluster.now + ms(100);
    set_fit_until(&mut cluster, &[0], deadline);
    cluster.play("wait 400");
    set_fit_until(&mut cluster, &[0], FIT);
    assert_eq!(output_gap(&mut cluster, 2000), ms(0));
    assert_eq!(active_node(&cluster), Some(1));
}

#[test]
fn an_old_lapse_does_not_move_the_output_when_another_penalty_ends() {
    let mut cluster = with_penalties();
    cluster.run(30_000);
    flicker(&mut cluster, 2);
    let term = cluster[2].status().term;
    cluster.run(70_000);
    assert_eq!((active_node(&cluster), cluster[2].status().term), (Some(2), term));
}

#[test]
fn only_a_leader_that_was_the_last_resort_pauses_before_it_hands_over() {
    let mut cluster = with_penalties();
    // Node 0 has led for long before its lapse, and node 1 only briefly.
    assert_eq!([(); 2].map(|()| fail_active_node(&mut cluster)), [0, 1]);
    set_fit_until(&mut cluster, &[1], UNFIT);
    assert!((ms(1300)..ms(2000)).contains(&output_gap(&mut cluster, 4000)));
    assert_eq!(active_node(&cluster), Some(2));
}

#[test]
fn stalls_of_the_last_resort_do_not_lengthen_its_pause() {
    let mut cluster = with_penalties();
    assert_eq!([(); 2].map(|()| fail_active_node(&mut cluster)), [0, 1]);
    set_fit_until(&mut cluster, &[1], UNFIT);
    // Two of three heartbeat ticks are missed.
    (0..7).for_each(|_| cluster.play("wait 290; run 10"));
    cluster.run(300);
    assert!(active_node(&cluster).is_some(), "{cluster}");
}

#[test]
fn a_node_with_a_penalty_lets_a_clean_one_win() {
    for phase in 0..20 {
        let mut cluster = driven(LEASED);
        cluster.run(phase * 37);
        lose_lease(&mut cluster);
        cluster.play("run 1000; crash 1; run 1300");
        assert_eq!(active_node(&cluster), Some(2), "{phase}");
    }
}

#[test]
fn only_a_node_that_has_restarted_while_it_led_has_a_penalty() {
    for (before, successor) in [("run 1", 1), ("transfer 0 to 1; run 1500", 0)] {
        let mut cluster = driven(LEASED);
        cluster.play(&format!("{before}; restart 0; run 3000"));
        if cluster.leader() == Some(1) {
            cluster.play("transfer 1 to 2; run 1500");
        }
        assert_eq!(fail_active_node(&mut cluster), successor);
    }
}

#[test]
fn penalties_of_all_nodes_do_not_lengthen_a_failover_beyond_the_random_time() {
    for phase in 0..10 {
        let mut cluster = with_penalties();
        cluster.play(&format!("run {}; crash 2", 10 * phase));
        assert!(output_gap(&mut cluster, 3000) <= ms(1250), "{phase}");
    }
}

#[test]
fn a_node_with_a_penalty_does_not_campaign_at_a_hint() {
    let mut cluster = driven(LEASED);
    lose_lease(&mut cluster);
    cluster.play("run 1000; cut 0; run 1100");
    cluster.call(0, |raft, now| raft.suspect_leader(now));
    assert_eq!((cluster[0].status().role, cluster[0].status().leader), (Role::Follower, None));
}

#[test]
fn a_node_that_has_not_reported_yet_does_not_count_as_clean() {
    let mut cluster = with_control_loops();
    cluster.play("cut 2");
    assert_eq!(fail_active_node(&mut cluster), 1);
    assert_eq!(cluster.call(1, |raft, now| raft.transfer_at_once(now, None)), Ok(node(0)));
}

#[test]
fn a_leader_without_a_job_gives_way_only_to_a_node_that_has_one() {
    let mut cluster = driven(LEASED);
    for id in [2, 1, 0] {
        cluster.call(id, |raft, _| raft.set_has_job(false));
        cluster.run(200);
    }
    assert_eq!(output_gap(&mut cluster, 5000), ms(0));
    assert_eq!((cluster[0].status().term.0, waits_for(&mut cluster, 0)), (1, None));
    cluster.call(2, |raft, _| raft.set_has_job(true));
    cluster.run(2000);
    assert_eq!(active_node(&cluster), Some(2));
    cluster.call(1, |raft, _| raft.set_has_job(true));
    // A lapse does not take the job from a node that has one.
    flicker(&mut cluster, 2);
    cluster.run(2000);
    assert_eq!(cluster[1].status().leader, Some(node(2)));
}
