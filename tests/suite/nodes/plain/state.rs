//! The application's state while snapshots are saved and restored.

use std::cell::Cell;
use std::task::Poll;

use quoring::{Halt, SaveError, UpdateError};
use quoring_kit::{Drive, Member, Setup, idle, now, response, shared, until};

use super::{apply, plain, result, submit};

/// Commits so many commands that a node which lacks them needs a snapshot of many pieces.
fn outrun_the_log(leader: Member) {
    leader.commit_numbers(0..1000);
}

fn until_restoring(node: Member) {
    let main_loop = node.main_loop();
    main_loop.watch(|| main_loop.look().is_restoring().then_some(())).wait();
}

#[test]
fn a_blank_board_takes_a_command_while_it_gets_the_state_from_a_snapshot() {
    let (_, [leader, _, blank]) = Setup::small().plain().elect();
    outrun_the_log(leader);
    blank.replace();
    until_restoring(blank);
    assert_eq!(apply(blank, b"last"), response(1001));
    assert_eq!(blank.applied(), leader.applied());
}

#[test]
fn a_result_waits_while_the_state_is_half_replaced() {
    let (cluster, [leader, _, node]) = Setup::small().plain().elect();
    let request = submit(node, b"early");
    cluster.agree(1);
    node.isolate();
    outrun_the_log(leader);
    cluster.links.heal();
    until_restoring(node);
    assert_eq!(plain(node).result(request), Poll::Pending);
    assert_eq!(result(node, request), Ok(response(1)));
}

#[test]
fn a_refused_snapshot_stops_the_node() {
    let (_, [leader, _, blank]) = Setup::small().plain().elect();
    outrun_the_log(leader);
    blank.replace();
    blank.application().refuses.set(true);
    until(|| blank.application().halt.get().is_some());
    assert_eq!(blank.halted(), Some(Halt::StateRefused));
}

#[test]
fn a_state_that_outgrows_its_pages_is_reported_and_the_node_goes_on() {
    let reported = shared::<Cell<Option<UpdateError>>>();
    let setup = Setup::small().plain().tune(|config| config.snapshot_after = 8).plain_program(move |node| {
        let mut round = node.round();
        Box::new(move || round().inspect_err(|error| reported.set(Some(*error))).or(Ok(now())))
    });
    let (_, [leader, ..]) = setup.elect();
    leader.application().state.replace(vec![0; 20_000]);
    (1..=12).for_each(|count| assert_eq!(apply(leader, b"a"), response(count)));
    idle();
    assert!(matches!(reported.get(), Some(UpdateError::Save(SaveError::TooLarge(_)))), "{reported:?}");
}
