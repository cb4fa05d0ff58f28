//! The handle, through which other tasks use the controller of their board.

use std::pin::pin;

use embassy_futures::join::{join, join3};
use embassy_futures::poll_once;
use embassy_futures::select::select;
use quoring::Refused;
use quoring::controller::View;
use quoring::typed::Error;

use super::*;

fn view(machine: &Machine<Pump>, board: usize) -> View<Pump> {
    machine.run_task(board, async |handle| handle.view().await)
}

fn submit(machine: &Machine<Pump>, board: usize, note: u16) -> Result<u16, Error> {
    machine.run_task(board, async |handle| handle.submit(Command::Note(note)).await)
}

#[test]
fn any_board_returns_the_reply_and_then_shows_the_new_state() {
    let (machine, boards) = running(1);
    for (note, board) in (1..).zip(boards) {
        assert_eq!(submit(&machine, board, note), Ok(note));
        let (start, view) = (machine.now(), view(&machine, board));
        assert_eq!((view.state.last_note, view.is_active), (note, board == boards[0]));
        assert!(machine.now() - start <= ms(21));
    }
}

#[test]
fn concurrent_callers_get_their_own_replies() {
    let (machine, [_, standby, _]) = running(2);
    let (replies, views) = machine.run_task(standby, async |handle| {
        let note = |note| handle.submit(Command::Note(note));
        join(join3(note(1), note(2), note(3)), join(handle.view(), handle.view())).await
    });
    assert_eq!((replies, views.0.is_active, views.1.is_active), ((Ok(1), Ok(2), Ok(3)), false, false));
    assert!(!machine.state().is_disordered);
}

#[test]
fn a_canceled_call_never_answers_the_next_one() {
    let (machine, [_, standby, _]) = running(3);
    // It is canceled before the controller has taken it, while it is in flight, and at its end.
    for pause in 0..40 {
        let notes = machine.state().notes;
        machine.run_task(standby, async |handle| _ = poll_once(handle.submit(Command::Note(1))));
        machine.run_for(ms(pause));
        let reply = submit(&machine, standby, 2);
        machine.run_for(ms(200));
        let state = machine.state();
        assert!(reply == Ok(state.notes) && state.last_note == 2 && state.notes <= notes + 2, "{pause}: {state:?}");
    }
}

#[test]
fn a_canceled_caller_passes_its_turn_to_one_that_waits() {
    let (machine, [active, ..]) = running(4);
    let reply = machine.run_task(active, async |handle| {
        let mut second = pin!(handle.submit(Command::Note(2)));
        select(join(handle.submit(Command::Note(1)), &mut second), handle.view()).await;
        second.await
    });
    assert_eq!(reply, Ok(2));
}

#[test]
fn a_canceled_view_is_not_shown_later() {
    let (machine, [active, ..]) = running(5);
    machine.run_task(active, async |handle| _ = poll_once(handle.view()));
    machine.unplug(active);
    failover(&machine, active);
    assert!(!view(&machine, active).is_active);
}

#[test]
fn a_command_fails_in_time_on_a_board_without_a_bus() {
    for role in 0..2 {
        let (machine, boards) = running(6);
        machine.unplug(boards[role]);
        for note in 1..3 {
            let start = machine.now();
            assert!(submit(&machine, boards[role], note).is_err());
            assert!(machine.now() - start < TIMEOUT.times(5), "{:?}", machine.now() - start);
        }
        machine.plug(boards[role]);
        machine.run_until_ready();
        assert_eq!(submit(&machine, boards[role], 3), Ok(machine.state().notes));
    }
}

#[test]
fn a_call_expires_in_time_behind_a_command_whose_fate_is_unknown() {
    for delay in (0..24).step_by(4) {
        let machine = commissioned(delay);
        let [active, ..] = roles(&machine);
        assert_eq!(submit(&machine, active, 1), Ok(1));
        machine.run_task(active, async |handle| _ = poll_once(handle.submit(Command::Note(2))));
        machine.run_for(ms(20 + delay));
        machine.unplug(active);
        assert_no_start(&machine, || {
            let start = machine.now();
            assert!(machine.run_task(active, async |handle| handle.submit(Command::Switch(true)).await).is_err());
            assert!(machine.run_task(active, async |handle| handle.hand_over().await).is_err());
            assert!(machine.now() - start < TIMEOUT.times(10), "{:?}", machine.now() - start);
            machine.plug(active);
        });
        assert_eq!(stops(&machine), [], "the other boards have kept the machine running");
    }
}

#[test]
fn a_stop_without_a_reply_in_an_outage_takes_effect_after_it() {
    for role in 0..2 {
        let (machine, boards) = running(11);
        let others = boards.into_iter().filter(|board| *board != boards[role]);
        others.clone().for_each(|board| machine.cut_power(board));
        assert!(machine.run_task(boards[role], async |handle| handle.submit(Command::Switch(false)).await).is_err());
        assert_no_start(&machine, || others.for_each(|board| machine.restore_power(board)));
        assert_eq!(stops(&machine), [StopCause::UnansweredCommand]);
    }
}

/// The first round after the repair has waited in the old leader, and still says that it drives.
#[test]
fn a_stop_without_a_reply_on_a_cut_bus_takes_effect_after_the_repair() {
    for (seed, role) in (0..4).flat_map(|seed| [(seed, 1), (seed, 2)]) {
        let (machine, boards) = running_with(derived(3, BUS), seed);
        machine.cut_bus(0);
        assert!(machine.run_task(boards[role], async |handle| handle.submit(Command::Switch(false)).await).is_err());
        assert_no_start(&machine, || machine.restore_bus(0));
    }
}

#[test]
fn a_handover_is_much_shorter_than_a_failover() {
    let (machine, [active, standby, _]) = running(7);
    assert!(machine.run_task(standby, async |handle| handle.hand_over().await).is_err());
    _ = machine.take_edges(Pin::new(0));
    assert_eq!(machine.run_task(active, async |handle| handle.hand_over().await), Ok(()));
    failover(&machine, active);
    assert_stays(&machine, seconds(5), || machine.active() != Some(active));
    let [(off, _, false), (on, _, true)] = machine.take_edges(Pin::new(0))[..] else { panic!("one gap") };
    assert!(on - off < ms(200), "{:?}", on - off);
}

#[test]
fn a_handover_without_a_healthy_standby_fails_and_keeps_the_output_on() {
    let (machine, [active, one, other]) = running(8);
    [one, other].into_iter().for_each(|board| machine.block_input(board, FLOW));
    machine.run_for(TIMEOUT);
    _ = machine.take_edges(Pin::new(0));
    assert!(machine.run_task(active, async |handle| handle.hand_over().await).is_err());
    machine.run_for(TIMEOUT);
    assert_eq!(machine.take_edges(Pin::new(0)), []);
}

#[test]
fn a_blank_board_shows_its_reason_and_refuses_requests() {
    let machine = blank(SETTINGS, 9);
    let View { state, report, is_active, .. } = view(&machine, 0);
    assert_eq!((state, report.reason, is_active), (Pump::default(), Some(Reason::NoMachineId), false));
    assert_eq!(submit(&machine, 0, 1), Err(Error::Refused(Refused::NoLeader)));
    assert!(machine.run_task(0, async |handle| handle.hand_over().await).is_err());
}

#[test]
fn a_halted_board_is_not_active_and_ends_all_calls() {
    let (machine, [active, ..]) = running(10);
    machine.flash(active).fail_reads(0, 1 << 40);
    assert!((1..1000).any(|note| submit(&machine, active, note).is_err()));
    let View { report, is_active, .. } = view(&machine, active);
    assert!(matches!(report.reason, Some(Reason::Halted(_))) && !is_active, "{machine}");
    assert_eq!(submit(&machine, active, 1000), Err(Error::Refused(Refused::Halted)));
    assert!(machine.run_task(active, async |handle| handle.hand_over().await).is_err());
    assert_eq!(reason(&machine, active), report.reason);
}
