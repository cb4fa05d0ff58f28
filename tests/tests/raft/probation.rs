//! The cluster remembers which nodes have failed at the output, and prefers the others.

use quoring_core::{Role, Wait};
use quoring_tests::{Cluster, Id, ms, node};

use crate::fitness::{FIT, UNFIT, driver, set_fit_until, waits_for};
use crate::handover::{LEASED, driven, drops, time_without_driver};

/// Returns a cluster whose programs set their fitness, and in which node 0 drives.
fn with_control_loops() -> Cluster {
    let mut cluster = driven(LEASED);
    set_fit_until(&mut cluster, &[0, 1, 2], FIT);
    cluster.run(200);
    cluster
}

/// Lets a node be unfit while no time passes, so that no heartbeat sees it.
fn flicker(cluster: &mut Cluster, id: Id) {
    [UNFIT, FIT].into_iter().for_each(|deadline| set_fit_until(cluster, &[id], deadline));
}

/// Lets the holder be unfit until another node drives, and returns that one.
fn fail_holder(cluster: &mut Cluster) -> Id {
    let holder = driver(cluster).expect("a node drives");
    set_fit_until(cluster, &[holder], UNFIT);
    // The handover waits for the end of the lease, which has had no deadline.
    cluster.run(1100);
    set_fit_until(cluster, &[holder], FIT);
    cluster.run(200);
    driver(cluster).filter(|&next| next != holder).expect("another node drives")
}

fn lose_link(cluster: &mut Cluster, id: Id) {
    cluster.call(id, |raft, now| raft.handle_link_loss(now));
    cluster.run(200);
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
        assert_eq!(time_without_driver(&mut cluster, 2000), ms(0));
        assert_eq!(driver(&cluster), Some(1), "{phase}");
    }
}

#[test]
fn a_holder_that_flickers_hands_over_and_a_follower_that_flickers_stays_clean() {
    let mut cluster = with_control_loops();
    flicker(&mut cluster, 1);
    flicker(&mut cluster, 0);
    cluster.run(2000);
    assert_eq!(driver(&cluster), Some(1));
    cluster.run(70_000);
    assert_eq!(driver(&cluster), Some(1));
}

#[test]
fn a_lease_that_runs_out_for_want_of_confirmations_is_a_lapse() {
    let mut cluster = with_control_loops();
    cluster.play("cut 0");
    while driver(&cluster).is_some() {
        cluster.run(1);
    }
    cluster.play("heal; run 3000");
    assert_eq!((driver(&cluster), cluster[1].status().term.0), (Some(1), 2));
}

#[test]
fn a_handover_at_once_is_no_lapse() {
    let mut cluster = with_control_loops();
    for _ in 0..3 {
        cluster.play("transfer 0 at-once to 1; run 2000; transfer 1 at-once to 0; run 2000");
    }
    assert_eq!((driver(&cluster), waits_for(&mut cluster, 0)), (Some(0), None));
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
        assert_eq!(time_without_driver(&mut cluster, 3000), ms(0), "{before_end}");
        assert_eq!(driver(&cluster), Some(0), "{before_end}");
        assert_eq!(drops(&mut cluster), 0, "{before_end}");
    }
}

#[test]
fn a_clean_node_is_the_successor_until_the_probation_of_another_one_has_ended() {
    for (pause, successor) in [(55_000, 1), (61_000, 0)] {
        let mut cluster = with_control_loops();
        assert_eq!(fail_holder(&mut cluster), 1);
        cluster.play(&format!("transfer 1 to 2; run {pause}"));
        assert_eq!(fail_holder(&mut cluster), successor);
    }
}

#[test]
fn among_equal_successors_the_next_one_takes_over() {
    let mut cluster = with_control_loops();
    for successor in [1, 2, 0, 1] {
        assert_eq!(fail_holder(&mut cluster), successor);
        cluster.run(61_000);
    }
}

#[test]
fn a_node_on_probation_keeps_an_output_that_it_is_given_and_leaves_it_at_once_if_it_fails() {
    let mut cluster = with_control_loops();
    assert_eq!(fail_holder(&mut cluster), 1);
    cluster.play("transfer 1 to 0; run 1500");
    assert_eq!(driver(&cluster), Some(0));
    assert_eq!(fail_holder(&mut cluster), 1);
}

#[test]
fn a_node_on_probation_takes_over_only_from_an_unfit_leader_after_three_timeouts() {
    let mut cluster = with_control_loops();
    assert_eq!([(); 2].map(|()| fail_holder(&mut cluster)), [1, 2]);
    set_fit_until(&mut cluster, &[2], UNFIT);
    assert!((ms(2200)..ms(2900)).contains(&time_without_driver(&mut cluster, 4000)));
    assert_eq!(driver(&cluster), Some(0));
    set_fit_until(&mut cluster, &[2], FIT);
    cluster.run(4000);
    flicker(&mut cluster, 0);
    cluster.run(20_000);
    assert_eq!(driver(&cluster), Some(0));
}

#[test]
fn a_leader_whose_application_has_hung_is_on_probation() {
    let mut cluster = with_control_loops();
    cluster.call(0, |raft, _| raft.set_application_timeout(ms(500)));
    cluster.play("hold application 0; propose 0 x; run 2000; release application 0; transfer 1 to 2; run 2000");
    assert_eq!(fail_holder(&mut cluster), 1);
}

#[test]
fn a_holder_that_can_hand_over_does_so_when_it_has_lost_its_link() {
    let mut cluster = with_control_loops();
    (0..3).for_each(|_| cluster.call(0, |raft, now| raft.handle_link_loss(now)));
    assert_eq!(time_without_driver(&mut cluster, 2000), ms(0));
    assert_eq!(driver(&cluster), Some(1));
}

#[test]
fn another_holder_steps_down_at_its_third_loss_of_the_link_and_says_so_for_a_while() {
    for phase in 0..10 {
        let mut cluster = driven(LEASED);
        cluster.run(phase * 10);
        (0..2).for_each(|_| lose_link(&mut cluster, 0));
        assert_eq!((driver(&cluster), waits_for(&mut cluster, 0)), (Some(0), None));
        lose_link(&mut cluster, 0);
        assert_eq!(cluster.leader(), None);
        // It would be elected if it asked for votes.
        cluster.play("run 2500 losing request-pre-vote 1>*");
        assert_eq!((driver(&cluster), waits_for(&mut cluster, 0)), (Some(2), Some(Wait::Lapses)));
        cluster.run(60_000);
        assert_eq!(waits_for(&mut cluster, 0), None);
    }
}

#[test]
fn a_leader_that_has_stepped_down_for_its_link_lets_the_others_campaign_first() {
    let mut cluster = driven(LEASED);
    (0..3).for_each(|_| lose_link(&mut cluster, 0));
    let deadline = cluster.call(0, |raft, _| raft.poll_timeout());
    assert!(deadline > Some(cluster.now + ms(3000)));
}

/// Node 0 has heard and followed another leader since it stepped down.
#[test]
fn two_nodes_that_keep_losing_the_link_do_not_take_turns() {
    for phase in 0..10 {
        let mut cluster = driven(LEASED);
        cluster.run(phase * 10);
        (0..3).for_each(|_| lose_link(&mut cluster, 0));
        cluster.play("run 2500 losing request-pre-vote 2>*");
        assert_eq!(driver(&cluster), Some(1));
        (0..3).for_each(|_| lose_link(&mut cluster, 1));
        // Node 0 would be elected if it asked for votes in this time.
        cluster.play("run 1500 losing request-pre-vote 2>*; run 3000");
        assert_eq!(driver(&cluster), Some(2), "{phase}");
    }
}

#[test]
fn a_node_that_keeps_losing_the_link_does_not_campaign_at_a_hint() {
    let mut cluster = driven(LEASED);
    (0..3).for_each(|_| lose_link(&mut cluster, 0));
    cluster.play("run 2500; cut 0; run 1100");
    cluster.call(0, |raft, now| raft.suspect_leader(now));
    assert_eq!((cluster[0].status().role, cluster[0].status().leader), (Role::Follower, None));
}

#[test]
fn rare_losses_of_the_link_change_nothing() {
    let mut cluster = driven(LEASED);
    for _ in 0..4 {
        lose_link(&mut cluster, 0);
        cluster.run(61_000);
    }
    assert_eq!(cluster[0].status().term.0, 1);
}

#[test]
fn if_all_nodes_keep_losing_the_link_the_leadership_stays_once_each_has_had_it() {
    let mut cluster = driven(LEASED);
    let terms = [15, 50].map(|losses| {
        for _ in 0..losses {
            (0..3).for_each(|id| lose_link(&mut cluster, id));
            cluster.run(2000);
        }
        cluster[0].status().term.0
    });
    assert!(terms[0] >= 3 && terms[0] == terms[1], "{terms:?}");
    assert_eq!([0, 1, 2].map(|id| waits_for(&mut cluster, id)), [Some(Wait::Lapses); 3]);
}

#[test]
fn a_node_that_has_not_reported_yet_does_not_count_as_clean() {
    let mut cluster = with_control_loops();
    cluster.play("cut 2");
    assert_eq!(fail_holder(&mut cluster), 1);
    assert_eq!(cluster.call(1, |raft, now| raft.transfer_at_once(now, None)), Ok(node(0)));
}

#[test]
fn a_leader_without_a_job_gives_way_only_to_a_node_that_has_one() {
    let mut cluster = driven(LEASED);
    for id in [2, 1, 0] {
        cluster.call(id, |raft, _| raft.set_has_job(false));
        cluster.run(200);
    }
    assert_eq!(time_without_driver(&mut cluster, 5000), ms(0));
    assert_eq!((cluster[0].status().term.0, waits_for(&mut cluster, 0)), (1, None));
    // A lapse does not keep the job from the only node that has one.
    lose_link(&mut cluster, 2);
    cluster.call(2, |raft, _| raft.set_has_job(true));
    cluster.run(2000);
    assert_eq!(driver(&cluster), Some(2));
    cluster.call(1, |raft, _| raft.set_has_job(true));
    lose_link(&mut cluster, 2);
    cluster.run(2000);
    assert_eq!(cluster[1].status().leader, Some(node(2)));
}
