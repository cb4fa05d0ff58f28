//! The application's state: snapshots, timers, versions and digests.

use std::task::Poll;

use quoring::{Halt, Instant, LocalTimer, OnDifference, SaveError, UpdateError};

use crate::rig::{NOW, OPEN_TIME, Rig};

/// Applies so many commands that a node which lacks them needs a snapshot of many pieces.
fn outrun_the_log(rig: &mut Rig) {
    for number in 0..200 {
        rig.apply(0, &[number; 16]);
    }
}

#[test]
fn a_blank_board_gets_the_state_from_a_snapshot() {
    let mut rig = Rig::elect();
    outrun_the_log(&mut rig);
    rig.replace(2);
    rig.run_until(|boards| boards[2].node.is_restoring());
    rig.apply(2, b"last");
    assert_eq!(rig.boards[2].state.bytes, rig.boards[0].state.bytes);
}

#[test]
fn a_result_waits_while_the_state_is_half_replaced() {
    let mut rig = Rig::elect();
    let request = rig.boards[2].node.submit(b"early").unwrap();
    rig.run(100);
    rig.boards[2].is_on = false;
    outrun_the_log(&mut rig);
    rig.boards[2].is_on = true;
    rig.run_until(|boards| boards[2].node.is_restoring());
    assert_eq!(rig.boards[2].node.result(request), Poll::Pending);
    assert_eq!(rig.result(2, request), Ok(b"early".into()));
}

#[test]
fn a_refused_snapshot_stops_the_node() {
    let mut rig = Rig::elect();
    outrun_the_log(&mut rig);
    rig.replace(2);
    rig.boards[2].state.refuses_snapshots = true;
    rig.run_until(|boards| boards[2].error.is_some());
    assert_eq!(rig.boards[2].node.halted(), Some(Halt::StateRefused));
}

#[test]
fn a_state_that_outgrows_its_pages_is_reported_and_the_node_goes_on() {
    let mut rig = Rig::elect_with(|config| config.snapshot_after = 8);
    rig.boards[0].state.bytes = vec![0; 5000];
    (0..12).for_each(|_| rig.apply(0, b"a"));
    let error = rig.boards[0].error;
    assert!(matches!(error, Some(UpdateError::Save(SaveError::TooLarge(_)))), "{error:?}");
}

#[test]
fn a_deadline_comes_on_all_nodes() {
    let mut rig = Rig::elect_with(|config| config.time_stamps = true);
    rig.run_until(|boards| boards[0].node.check_time().is_ok());
    rig.apply(1, b"open");
    rig.run(1900);
    assert!(rig.boards.iter().all(|board| board.state.open_until.is_some()));
    rig.run(200);
    assert!(rig.boards.iter().all(|board| board.state.open_until.is_none()));
}

#[test]
fn a_local_timer_ends_in_time_even_if_its_node_applies_the_command_late() {
    let mut rig = Rig::elect_with(|config| config.time_stamps = true);
    rig.boards[2].timer = Some((LocalTimer::default(), Instant(0)));
    rig.run(1000);
    rig.boards[2].is_on = false;
    rig.apply(0, b"open");
    let latest = NOW.get() + OPEN_TIME;
    rig.run(500);
    rig.boards[2].is_on = true;
    rig.run_until(|boards| boards[2].state.open_until.is_some());
    let (_, end) = rig.boards[2].timer.unwrap();
    assert!(end > NOW.get(), "the valve opens");
    assert!(end <= latest, "the valve closes in time");
}

#[test]
fn the_cluster_uses_the_version_that_all_nodes_know() {
    let mut rig = Rig::elect_with(|config| config.command_version = 2 + config.id.get());
    rig.apply(1, b"a");
    assert_eq!(rig.boards[1].node.command_version(), 2);
}

#[test]
fn a_node_whose_state_differs_stops() {
    let mut rig = Rig::elect();
    rig.boards.iter_mut().for_each(|board| board.node.compare_states(4, OnDifference::Halt));
    rig.boards[2].state.bytes.push(1);
    (0..12).for_each(|_| rig.apply(0, b"a"));
    rig.run_until(|boards| boards[2].error.is_some());
    assert!(matches!(rig.boards[2].node.halted(), Some(Halt::StateDiffers(_))));
    assert_eq!(rig.boards[1].node.halted(), None);
}
