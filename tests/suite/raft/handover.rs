//! A leader hands the output over without a gap.

use quoring_core::{Duration, Instant, Planted, Refused, TransferError};
use quoring_tests::{Cluster, Id, Settings, THREE, assert_finds, ms, node, set};

use crate::output_lease::assert_next_lease_after;

pub(crate) const LEASED: Settings = Settings { lease_drift: Some(100), ..THREE };

/// Returns a cluster in which node 0 drives the output.
pub(crate) fn driven(settings: Settings) -> Cluster {
    let mut cluster = Cluster::with_leader(settings);
    cluster.run(3000);
    assert!(cluster[0].lease_end() > cluster.now);
    cluster
}

/// Runs for this many milliseconds, and returns for how long nobody has held the output lease.
pub(crate) fn output_gap(cluster: &mut Cluster, millis: u64) -> Duration {
    let gaps = (0..millis).filter(|_| {
        cluster.run(1);
        cluster.running().all(|node| node.lease_end() <= cluster.now)
    });
    ms(gaps.count() as u64)
}

/// Returns a node's response to an earlier round, as a lagging second link delivers it.
pub(crate) fn old_confirmation(cluster: &Cluster, from: Id) -> Vec<u8> {
    let mut sent = cluster.sent.iter().filter(|message| message.is("leadership-confirmed") && message.from == from);
    sent.nth_back(2).expect("a confirmation").bytes.clone()
}

/// Returns how often node 0 has lost the output lease.
pub(crate) fn drops(cluster: &mut Cluster) -> u32 {
    cluster.call(0, |raft, now| raft.lease_drops(now))
}

#[test]
fn planned_handovers_have_no_output_gap() {
    let with_witness = |nodes| Settings { witness: Some(nodes as u8 - 1), ..Settings::of(nodes, 0) };
    for settings in [THREE, Settings::of(2, 0), with_witness(3), with_witness(5)] {
        let mut cluster = driven(Settings { lease_drift: Some(100), ..settings });
        for (from, to) in [(0, 1), (1, 0), (0, 1)] {
            cluster.play(&format!("transfer {from} to {to}; transfer {from} to {to}"));
            assert_eq!(output_gap(&mut cluster, 1000), ms(0));
            assert_eq!(cluster.leader(), Some(to));
        }
        assert_eq!(drops(&mut cluster), 0);
    }
}

#[test]
fn a_leader_commits_while_its_lease_runs_out() {
    let mut cluster = driven(LEASED);
    let end = cluster[0].lease_end();
    cluster.play("transfer 0; work");
    assert_eq!(cluster[0].lease_end(), end);
}

#[test]
fn with_a_short_timeout_commands_wait_for_the_handover_or_its_failure() {
    let mut cluster = driven(Settings { election_timeout: ms(100), heartbeat_interval: ms(10), ..LEASED });
    let propose = |cluster: &mut Cluster| cluster.call(0, |raft, now| raft.propose(now, b"x").map(drop));
    cluster.play("transfer 0 to 1; crash 1");
    assert!(matches!(propose(&mut cluster), Err(Refused::Busy)));
    assert_eq!(output_gap(&mut cluster, 200), ms(0));
    assert_eq!(propose(&mut cluster), Ok(()));
}

#[test]
fn a_successor_that_fails_meanwhile_costs_no_hole() {
    for (request, leader) in [("transfer 0", 2), ("transfer 0 to 1", 0)] {
        let mut cluster = driven(LEASED);
        cluster.play(&format!("{request}; crash 1"));
        assert_eq!(output_gap(&mut cluster, 3000), ms(0));
        assert_eq!(cluster.leader(), Some(leader));
    }
}

/// The new leader has not driven yet, so it needs no plan. But it is about to, and a failed
/// transfer would lengthen the gap by an election timeout.
#[test]
fn a_leader_whose_output_is_still_off_does_not_hand_over_to_a_board_that_is_not_ready() {
    let mut cluster = Cluster::started(LEASED);
    cluster.play("elect 0");
    cluster.run_losing(500, |message| message.is("confirm-leadership"));
    assert_eq!(cluster.call(0, |raft, now| raft.transfer(now, Some(node(1)))), Err(TransferError::NoSuccessor));
    cluster.run(200);
    assert!(cluster[0].lease_end() > cluster.now, "{cluster}");
}

#[test]
fn a_board_that_lags_or_has_fallen_silent_gets_the_output_only_later() {
    let commands = "propose 0 x 10 times; settle; ".repeat(30);
    for delay in [&format!("hold disk 1; {commands} run 100"), "cut 1; run 700"] {
        let mut cluster = driven(LEASED);
        cluster.play(delay);
        assert_eq!(cluster.call(0, |raft, now| raft.transfer(now, Some(node(1)))), Err(TransferError::NoSuccessor));
        cluster.play("heal; release disk; run 1000; transfer 0 to 1");
        assert_eq!(output_gap(&mut cluster, 2000), ms(0));
        assert_eq!(cluster.leader(), Some(1));
    }
}

#[test]
fn a_leader_that_succeeds_itself_does_not_wait_again() {
    let mut cluster = driven(LEASED);
    cluster.play("transfer 0 to 1; run 2100 losing timeout-now");
    assert!(cluster[0].lease_end() > cluster.now);
}

#[test]
fn a_handover_at_once_overtakes_a_planned_one() {
    let mut cluster = driven(LEASED);
    cluster.play("transfer 0 to 1; transfer 0 at-once to 2; settle");
    assert_eq!(cluster.leader(), Some(2));
}

/// The leader has given up its lease, because it doubts its clock or is unhealthy.
#[test]
fn the_release_waits_for_each_end_that_a_timer_may_have() {
    for doubts_clock in [true, false] {
        assert_finds(Planted::ReleaseBeforeTimer, "two outputs are on", |planted| {
            let mut cluster = driven(Settings { planted, ..LEASED });
            let end = cluster[0].lease_end();
            match doubts_clock {
                true => cluster.call(0, |raft, _| raft.handle_clock_stop()),
                false => cluster.call(0, |raft, now| raft.set_fit_until(now, Instant(0))),
            }
            cluster.play("transfer 0 to 1");
            assert_next_lease_after(end, &mut cluster, &[1]);
        });
    }
}

#[test]
fn the_release_waits_for_the_timer_of_the_leader_before() {
    assert_finds(Planted::ReleaseWhileCareful, "two outputs are on", |planted| {
        let mut cluster = driven(Settings { planted, ..LEASED });
        let end = cluster[0].lease_end();
        cluster.play("transfer 0 at-once to 1; settle; transfer 1 to 2");
        assert_next_lease_after(end, &mut cluster, &[2]);
    });
}

#[test]
fn a_release_holds_for_one_term() {
    assert_finds(Planted::KeepRelease, "two outputs are on", |planted| {
        let mut cluster = driven(Settings { planted, ..LEASED });
        cluster.play("transfer 0 to 1; run 1000; transfer 1 to 0; run 1000");
        let end = cluster[0].lease_end();
        cluster.play("transfer 0 at-once to 1");
        assert_next_lease_after(end, &mut cluster, &[1]);
    });
}

#[test]
fn a_new_leader_drives_as_soon_as_its_application_has_caught_up() {
    let mut cluster = driven(LEASED);
    cluster.play("hold application 1; transfer 0 to 1; run 1000; release application 1");
    assert!(cluster[1].lease_end() > cluster.now);
}

#[test]
fn each_drop_of_the_lease_is_counted_once() {
    let mut cluster = driven(LEASED);
    let steps =
        [("run 1500 losing confirm-leadership", 1), ("run 1500; transfer 1 to 0; run 1500", 1), ("cut 0; run 3000", 2)];
    for (script, count) in steps {
        cluster.play(script);
        assert_eq!(drops(&mut cluster), count, "{script}");
    }
}

#[test]
fn the_output_stays_on_while_members_are_added_and_exchanged() {
    for phase in 0..5 {
        let mut cluster = driven(Settings { lease_drift: Some(100), ..Settings::of(3, 1) });
        for members in ["0 1 2 learners 3", "0 1 3", "0", "0 1 2 3"] {
            cluster.play(&format!("run {}", 20 * phase + 3));
            for _ in 0..3 {
                cluster.play(&format!("ask-for {members}"));
                assert_eq!(output_gap(&mut cluster, 1000), ms(0), "{members}");
            }
            assert!(!cluster[0].status().members.is_joint());
        }
        assert_eq!((cluster[0].status().members.voters, drops(&mut cluster)), (set(&[0, 1, 2, 3]), 0));
    }
}

/// The stores of the leader, or of its followers, erase for many election timeouts.
#[test]
fn a_leader_waits_two_seconds_for_an_erase_and_no_longer() {
    let settings = Settings { election_timeout: ms(100), heartbeat_interval: ms(10), ..LEASED };
    for nodes in ["0", "1 2"] {
        let mut cluster = driven(settings);
        cluster.play(&format!("hold disk {nodes}; propose 0 x"));
        assert_eq!(output_gap(&mut cluster, 1950), ms(0), "{nodes}");
        cluster.run(100);
        assert!(!cluster[0].is_leader(), "{nodes}");
    }
}

#[test]
fn a_peer_that_has_just_responded_is_the_first_choice_and_a_quiet_one_the_second() {
    for (cut, successor) in [("1", 2), ("1 2", 1)] {
        let mut cluster = driven(LEASED);
        cluster.play(&format!("cut {cut}; run 300"));
        assert_eq!(cluster.call(0, |raft, now| raft.transfer(now, None)), Ok(node(successor)));
    }
}

#[test]
fn neither_the_witness_nor_a_peer_that_needs_a_snapshot_is_a_successor() {
    let mut cluster = driven(Settings { witness: Some(2), ..LEASED });
    cluster.play("crash 1");
    for _ in 0..500 {
        cluster.run(10);
        assert!(cluster.call(0, |raft, now| raft.transfer_at_once(now, Some(node(2)))).is_err());
    }

    let mut cluster = driven(LEASED);
    cluster.play("cut 1; propose 0 x 3 times; run 200; save 0; purge 0; save 2; purge 2; restart 0 2; run 4000");
    cluster.play("hold chunks 1; heal; run 1500");
    let leader = cluster.leader().expect("a leader");
    assert_eq!(cluster.call(leader, |raft, now| raft.transfer(now, Some(node(1)))), Err(TransferError::NoSuccessor));
}

#[test]
fn a_planned_handover_begins_when_the_lease_ends_between_two_heartbeats() {
    let mut cluster = driven(LEASED);
    let deadline = cluster.now + ms(1030);
    cluster.call(0, |raft, now| raft.set_fit_until(now, deadline));
    cluster.play("run 1010; transfer 0");
    assert_eq!(output_gap(&mut cluster, 200), ms(0));
}

#[test]
fn a_second_transfer_replaces_one_that_has_begun_without_a_plan() {
    let mut cluster = driven(LEASED);
    cluster.play("hold replicator 0>1; transfer 0 at-once to 1; transfer 0 to 2; release replicator 0>1");
    assert_eq!(cluster.messages("timeout-now 0>2").len(), 1);
    cluster.play("timeout 0");
    assert_eq!(cluster.messages("timeout-now 0>1").len(), 0);
}

#[test]
fn a_leader_that_gives_up_its_plan_extends_the_output_at_once() {
    let mut cluster = driven(LEASED);
    let end = cluster[0].lease_end();
    cluster.play("transfer 0 to 1; cut 1");
    while cluster.call(0, |raft, _| raft.transfer_target()).is_some() {
        cluster.play("settle; timeout 0");
    }
    assert!(cluster[0].lease_end() > end);
}

#[test]
fn a_leader_that_is_removed_releases_the_output() {
    for (spares, voters) in [(0, "1 2"), (1, "1 2 3"), (2, "3 4")] {
        let mut cluster = driven(Settings { lease_drift: Some(100), ..Settings::of(3, spares) });
        for _ in 0..10 {
            if cluster[0].is_leader() {
                cluster.play(&format!("ask-for {voters}"));
            }
            assert_eq!(output_gap(&mut cluster, 1000), ms(0), "{voters}");
        }
        let members = cluster[cluster.leader().expect("a leader")].status().members;
        assert!(!members.is_joint() && !members.voters.contains(node(0)), "{cluster}");
    }
}

/// The second leader has no report of any peer yet, and drives or still waits for the first one.
#[test]
fn a_transfer_at_the_start_of_a_term_releases_the_output() {
    for first in ["transfer 0 to 1", "transfer 0 at-once to 1"] {
        let mut cluster = driven(LEASED);
        cluster.play(first);
        while !cluster[1].is_leader() {
            cluster.run_losing(1, |message| message.is("confirm-leadership"));
        }
        let earliest = cluster.now + if first.contains("at-once") { LEASED.election_timeout } else { ms(0) };
        cluster.play("transfer 1 to 2");
        let gap = (earliest - cluster.now).0 + LEASED.heartbeat_interval.times(2).0;
        assert!(output_gap(&mut cluster, 3000).0 <= gap, "{first}");
        assert_eq!(cluster.leader(), Some(2));
    }
}

#[test]
fn a_peer_that_misses_a_round_while_the_lease_runs_out_is_not_the_successor() {
    for lossy_from in [0, 200, 400] {
        let mut cluster = driven(LEASED);
        cluster.play(&format!("transfer 0; run {lossy_from}; run 100 losing 0>1"));
        assert_eq!(output_gap(&mut cluster, 2000), ms(0));
        assert_eq!(cluster.leader(), Some(2), "{lossy_from}");
    }
}
