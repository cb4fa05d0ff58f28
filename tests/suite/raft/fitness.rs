//! A node whose control loop or application has failed leaves the output to another one.

use quoring_core::{Duration, Instant, Role, TransferError, Wait};
use quoring_tests::{Cluster, Id, Settings, THREE, ms, node, set};

use crate::handover::{LEASED, driven, drops, output_gap};

pub(crate) const UNFIT: Instant = Instant(0);
pub(crate) const FIT: Instant = Instant(u64::MAX);

pub(crate) fn set_fit_until(cluster: &mut Cluster, nodes: &[Id], deadline: Instant) {
    nodes.iter().for_each(|&id| cluster.call(id, |raft, now| raft.set_fit_until(now, deadline)));
}

pub(crate) fn active_node(cluster: &Cluster) -> Option<Id> {
    cluster.running().find(|node| node.lease_end() > cluster.now).map(|node| node.id)
}

pub(crate) fn waits_for(cluster: &mut Cluster, id: Id) -> Option<Wait> {
    cluster.call(id, |raft, now| raft.waits_for(now))
}

#[test]
fn the_output_passes_on_within_a_heartbeat_after_the_last_deadline() {
    let mut cluster = driven(LEASED);
    for _ in 0..100 {
        let deadline = cluster.now + ms(30);
        set_fit_until(&mut cluster, &[0], deadline);
        assert_eq!(cluster[0].lease_end(), deadline);
        cluster.run(10);
    }
    assert!(output_gap(&mut cluster, 2000) <= LEASED.heartbeat_interval);
    assert_eq!(active_node(&cluster), Some(1));
    assert_eq!(drops(&mut cluster), 1);
}

#[test]
fn the_only_fit_node_takes_over_each_time() {
    for settings in [LEASED, THREE] {
        let mut cluster = Cluster::with_leader(settings);
        for fit in [2, 0, 1, 0, 2] {
            set_fit_until(&mut cluster, &[0, 1, 2], FIT);
            cluster.run(1500);
            set_fit_until(&mut cluster, &[(fit + 1) % 3, (fit + 2) % 3], UNFIT);
            cluster.run(2000);
            assert_eq!(cluster.leader(), Some(fit), "{:?}", settings.lease_drift);
        }
    }
}

#[test]
fn an_unfit_node_is_named_and_is_no_successor() {
    let mut cluster = driven(LEASED);
    set_fit_until(&mut cluster, &[1], UNFIT);
    cluster.run(200);
    for id in [0, 1] {
        assert_eq!(waits_for(&mut cluster, id), Some(Wait::Fitness { unfit: set(&[1]) }));
    }
    assert_eq!(cluster.call(0, |raft, now| raft.transfer(now, Some(node(1)))), Err(TransferError::NoSuccessor));
}

#[test]
fn an_unfit_node_lets_a_fit_one_win() {
    for (unfit, fit) in [(1, 2), (2, 1)] {
        let mut cluster = driven(LEASED);
        set_fit_until(&mut cluster, &[unfit], UNFIT);
        cluster.play("crash 0; run 1500");
        assert_eq!(active_node(&cluster), Some(fit));
        assert_eq!(cluster[fit].status().term.0, 2);
    }
}

#[test]
fn an_unfit_node_with_the_newest_log_passes_it_on() {
    let mut cluster = driven(LEASED);
    set_fit_until(&mut cluster, &[1], UNFIT);
    cluster.play("cut 2; work; crash 0; heal; run 8000");
    assert_eq!(active_node(&cluster), Some(2));
}

#[test]
fn unfit_nodes_commit_and_keep_their_leader_until_one_is_fit() {
    let mut cluster = driven(LEASED);
    set_fit_until(&mut cluster, &[0, 1, 2], UNFIT);
    cluster.play("run 2000; work; crash 0; run 6000; work");
    let term = cluster[1].status().term;
    cluster.play("run 30000; work");
    assert_eq!(cluster[1].status().term, term);
    assert_eq!(active_node(&cluster), None);
    let follower = 3 - cluster.leader().expect("a leader");
    set_fit_until(&mut cluster, &[follower], FIT);
    cluster.run(300);
    assert_eq!(active_node(&cluster), Some(follower));
}

#[test]
fn a_leader_ends_its_reliance_on_the_witness_also_if_its_partner_is_unfit() {
    let mut cluster = driven(Settings { witness: Some(2), ..LEASED });
    set_fit_until(&mut cluster, &[0], FIT);
    cluster.play("crash 1; run 5000; start 1");
    set_fit_until(&mut cluster, &[1], UNFIT);
    let term = cluster[0].status().term;
    let drops_before = drops(&mut cluster);
    assert_eq!(output_gap(&mut cluster, 10_000), ms(0));
    assert_eq!(drops(&mut cluster), drops_before);
    assert_eq!(Some(cluster[0].status().term), term.next());
    cluster.play("crash 0; run 10000");
    assert_eq!(cluster.leader(), Some(1));
}

/// The actuator is broken, which only the leader notices.
#[test]
fn a_fault_that_moves_with_the_output_does_not_chase_it_around() {
    let mut cluster = driven(LEASED);
    for _ in 0..600 {
        for id in 0..3 {
            let deadline = if cluster[id].is_leader() { UNFIT } else { cluster.now + ms(100) };
            set_fit_until(&mut cluster, &[id], deadline);
        }
        cluster.run(50);
    }
    let handovers = cluster[0].status().term.0 - 1;
    assert!(handovers <= 3 + 3 + 24 / 4, "the pauses are none, 2 s, and then 4 s for each node: {handovers}");
}

#[test]
fn a_hanging_application_is_named_and_replaced_after_three_timeouts_by_default() {
    let mut cluster = driven(LEASED);
    cluster.play("hold application 0; run 20000; propose 0 x; run 2900");
    assert_eq!((waits_for(&mut cluster, 0), active_node(&cluster)), (None, Some(0)));
    cluster.run(300);
    assert_eq!(waits_for(&mut cluster, 0), Some(Wait::Application));
    cluster.run(1200);
    assert!(matches!(active_node(&cluster), Some(1 | 2)));
    cluster.play("release application 0");
    assert_eq!(waits_for(&mut cluster, 0), None);
}

#[test]
fn a_snapshot_that_hangs_ends_the_lease_after_ten_seconds() {
    let mut cluster = driven(LEASED);
    cluster.call(0, |raft, _| raft.handle_snapshot_started());
    cluster.play("hold application 0; propose 0 x; run 9900");
    assert_eq!(active_node(&cluster), Some(0));
    cluster.run(1500);
    assert!(matches!(active_node(&cluster), Some(1 | 2)));
}

#[test]
fn a_leader_whose_entry_does_not_commit_stops_driving() {
    let mut cluster = driven(LEASED);
    cluster.play("hold disk 1 2; propose 0 x; run 12000");
    assert_eq!(active_node(&cluster), None);
    cluster.play("release disk 1 2; run 5000");
    assert!(active_node(&cluster).is_some());
}

#[test]
fn with_a_timeout_a_hanging_application_is_replaced_without_a_hole() {
    for (timeout, next) in [(ms(1000), 2), (Duration(u64::MAX), 0)] {
        let mut cluster = driven(LEASED);
        (0..3).for_each(|id| cluster.call(id, |raft, _| raft.set_application_timeout(timeout)));
        cluster.play("hold application 0 1; propose 0 x");
        assert_eq!(output_gap(&mut cluster, 2000), ms(0));
        assert_eq!(active_node(&cluster), Some(next));
        cluster.run(20_000);
        assert_eq!(active_node(&cluster), Some(next));
    }
}

/// All nodes save a snapshot at the same entry.
#[test]
fn a_long_stall_of_all_applications_changes_nothing_by_default() {
    let mut cluster = driven(LEASED);
    (0..3).for_each(|id| cluster.call(id, |raft, _| raft.handle_snapshot_started()));
    cluster.play("hold application 0 1 2; propose 0 x");
    assert_eq!(output_gap(&mut cluster, 9000), ms(0));
    cluster.play("release application 0 1 2; run 5000");
    assert_eq!(cluster[0].status().term.0, 1);
}

fn with_application_timeouts() -> Cluster {
    let mut cluster = driven(LEASED);
    (0..3).for_each(|id| cluster.call(id, |raft, _| raft.set_application_timeout(ms(500))));
    cluster
}

#[test]
fn an_application_that_always_has_work_or_waits_for_its_store_does_not_hang() {
    let mut cluster = with_application_timeouts();
    cluster.play("hold application 0");
    (0..10).for_each(|_| cluster.play("apply 0; propose 0 x; run 300"));
    cluster.play("release application 0; run 200; hold disk 0; propose 0 x; run 1900");
    assert_eq!((active_node(&cluster), cluster[0].status().term.0), (Some(0), 1));
}

#[test]
fn a_leader_whose_application_hangs_stops_driving_even_without_a_successor() {
    let mut cluster = with_application_timeouts();
    cluster.play("hold application 0 1 2; propose 0 x; run 2000");
    assert_eq!((cluster.leader(), active_node(&cluster)), (Some(0), None));
}

#[test]
fn a_leader_whose_application_hangs_does_not_step_down_for_unfit_nodes() {
    let mut cluster = driven(LEASED);
    cluster.play("hold application 1 2; propose 0 x; run 1000; hold application 0; propose 0 y; run 30000");
    assert_eq!((cluster.leader(), cluster[0].status().term.0), (Some(0), 1));
}

#[test]
fn a_planned_handover_does_not_end_the_watch_over_the_application() {
    let mut cluster = with_application_timeouts();
    cluster.play("transfer 0 to 1; run 1500; transfer 1 to 0; run 1500; hold application 0; propose 0 x");
    assert_eq!(output_gap(&mut cluster, 2000), ms(0));
    assert_eq!(active_node(&cluster), Some(1));
}

#[test]
fn a_leader_that_is_fit_again_drives_at_once() {
    let mut cluster = driven(LEASED);
    set_fit_until(&mut cluster, &[0, 1, 2], UNFIT);
    cluster.run(2000);
    set_fit_until(&mut cluster, &[0], FIT);
    assert_eq!(active_node(&cluster), Some(0));
}

#[test]
fn an_unfit_leader_hands_over_to_no_node_that_lacks_its_first_entry_or_has_not_reported() {
    for lost in ["append *>2", "confirm-leadership *>2"] {
        let mut cluster = driven(LEASED);
        cluster.play(&format!("transfer 0 to 1; run 1500 losing {lost}"));
        set_fit_until(&mut cluster, &[0], UNFIT);
        cluster.play(&format!("run 200 losing {lost}"));
        set_fit_until(&mut cluster, &[1], UNFIT);
        for _ in 0..50 {
            cluster.play(&format!("run 100 losing {lost}"));
            assert_eq!(cluster.call(1, |raft, _| raft.transfer_target()), None, "{lost}");
        }
        assert_eq!(cluster.leader(), Some(1), "{lost}");
    }
}

#[test]
fn a_leader_without_a_lease_learns_that_a_follower_is_fit_again() {
    let mut cluster = Cluster::with_leader(THREE);
    set_fit_until(&mut cluster, &[1, 2], UNFIT);
    cluster.play("read 0; run 200");
    assert!(matches!(waits_for(&mut cluster, 0), Some(Wait::Fitness { .. })));
    set_fit_until(&mut cluster, &[1, 2], FIT);
    cluster.run(300);
    assert_eq!(waits_for(&mut cluster, 0), None);
}

#[test]
fn a_successor_whose_deadline_has_just_passed_does_not_take_over() {
    let mut cluster = driven(LEASED);
    let deadline = cluster.now + ms(1);
    set_fit_until(&mut cluster, &[1], deadline);
    cluster.play("wait 2; transfer 0 at-once to 1; deliver timeout-now");
    assert_eq!(cluster[1].status().term.0, 1);
}

#[test]
fn only_a_fit_leader_waits_for_a_successor_that_could_drive_at_once() {
    for (deadline, result) in [(FIT, Err(TransferError::NoSuccessor)), (UNFIT, Ok(node(1)))] {
        let mut cluster = driven(LEASED);
        cluster.play("cut 0; run 600");
        set_fit_until(&mut cluster, &[0], deadline);
        assert_eq!(cluster.call(0, |raft, now| raft.transfer(now, None)), result);
    }
}

#[test]
fn an_unfit_node_delays_only_its_first_election() {
    let mut cluster = driven(LEASED);
    set_fit_until(&mut cluster, &[1, 2], UNFIT);
    cluster.play("crash 0");
    while cluster[1].status().term.0 == 1 {
        cluster.play("run 10 losing vote-granted");
    }
    cluster.play("run 2000 losing vote-granted");
    assert!(cluster[1].status().term.0 > 2);
}

/// Returns a cluster in which the application of node 1 replays its log.
fn with_backlog() -> Cluster {
    let mut cluster = driven(LEASED);
    cluster.play("work; run 200; restart 1; hold application 1; run 110");
    cluster
}

#[test]
fn a_node_whose_application_is_behind_or_busy_is_no_successor() {
    let mut busy = driven(LEASED);
    busy.play("hold application 1; propose 0 x; run 300");
    for mut cluster in [with_backlog(), busy] {
        assert_eq!(cluster.call(0, |raft, now| raft.transfer(now, Some(node(1)))), Err(TransferError::NoSuccessor));
        set_fit_until(&mut cluster, &[0], UNFIT);
        cluster.run(1000);
        assert_eq!(active_node(&cluster), Some(2));
        cluster.play("release application 1; run 100; transfer 2 to 1");
        assert_eq!(output_gap(&mut cluster, 2000), ms(0));
        assert_eq!(active_node(&cluster), Some(1));
    }
}

#[test]
fn a_node_whose_application_is_behind_lets_another_one_win() {
    let mut cluster = with_backlog();
    cluster.play("run 1000; crash 0; run 1300");
    assert_eq!((active_node(&cluster), cluster[2].status().term.0), (Some(2), 2));
}

#[test]
fn a_new_leader_whose_application_is_busy_passes_the_output_on() {
    let mut cluster = driven(LEASED);
    cluster.play("hold application 1; transfer 0 to 1");
    assert!(output_gap(&mut cluster, 3000) <= LEASED.heartbeat_interval.times(2));
    assert_eq!(active_node(&cluster), Some(2), "{:#?}", cluster.lines);
}

#[test]
fn a_new_leader_whose_store_hangs_hands_over_after_an_election_timeout() {
    let mut cluster = driven(LEASED);
    cluster.play("hold disk 2; hold disk 0; transfer 0 to 1");
    while cluster[1].status().role != Role::Candidate {
        cluster.run(1);
    }
    cluster.play("run 1; hold disk 1; release disk 0; release disk 2");
    assert!(output_gap(&mut cluster, 1500) <= LEASED.election_timeout + LEASED.heartbeat_interval.times(2));
    assert_eq!((active_node(&cluster), cluster[2].status().term.0), (Some(2), 3), "{:#?}", cluster.lines);
}
