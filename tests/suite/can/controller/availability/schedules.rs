//! Explicit fault schedules, which random runs have led to.

use quoring::testing::{FieldFault, Machine};
use quoring::{Duration, Planted};
use quoring_core::Role;
use quoring_kit::{assert_found, ms};

use super::variant::{FRAM, STM32F4, Variant};
use crate::controller::Pump;

fn leader(machine: &Machine<Pump>) -> Option<usize> {
    (0..3).find(|board| machine.status(*board).is_some_and(|status| status.role == Role::Leader))
}

/// Keeps a fault on until a condition holds, and for a tenth of an election timeout beyond.
fn inject_until(machine: &Machine<Pump>, fault: FieldFault, mut condition: impl FnMut() -> bool) {
    let step = Duration(machine.election_timeout().0 / 20);
    for _ in 0..10_000 {
        machine.inject(fault, step.times(2));
        if condition() {
            return;
        }
        machine.run_for(step);
    }
    panic!("the condition has not come true:\n{machine}");
}

/// A known limit in `rare-limits.md`. A broken actuator has given all boards a penalty. It recovers
/// just after an election, but the new leader has lost the device's bus, and hands over too late.
#[test]
fn an_unhealthy_new_leader_delays_the_failover_if_all_boards_have_a_penalty() {
    let variant =
        Variant { chip: STM32F4, has_second_bus: true, preferred: Some(1), input_timeout: 2, ..Variant::PLAIN };
    let machine = variant.start();
    let timeout = machine.election_timeout();
    let scenario = || {
        machine.inject(FieldFault::BrokenActuator, timeout.times(20));
        machine.run_for(timeout.times(19));
        let old = leader(&machine);
        inject_until(&machine, FieldFault::BrokenActuator, || leader(&machine).is_some_and(|new| Some(new) != old));
        let board = leader(&machine).unwrap();
        machine.inject(FieldFault::UnpluggedFrom { board, bus: 0 }, timeout.times(4));
        machine.inject(FieldFault::BrokenActuator, Duration(timeout.0 * 6 / 10));
        machine.run_for(timeout.times(10));
    };
    assert_found(&["rule C is broken"], || _ = machine.check_availability(scenario));
    variant.assert_outputs_return(&machine);
}

/// The preferred board browns out whenever it becomes active.
#[test]
fn a_marginal_board_gets_the_output_back_only_a_few_times() {
    let check = |bug| {
        let machine = Variant { chip: FRAM, preferred: Some(0), input_timeout: 4, bug, ..Variant::PLAIN }.start();
        let timeout = machine.election_timeout();
        machine.check_availability(|| {
            machine.expect_recurrence(FieldFault::PowerLoss(0));
            for _ in 0..200 {
                if machine.active() == Some(0) {
                    machine.inject(FieldFault::PowerLoss(0), timeout);
                }
                machine.run_for(timeout);
            }
        })
    };
    check(None);
    assert_found(&["rule D is broken"], || _ = check(Some(Planted::HandBackAtOnce)));
}

/// An open fault, which seed 18 finds. Of five boards, the successor loses its input while the old
/// board waits for the end of its lease. After a gap of an election timeout, that board resumes.
#[test]
fn a_successor_that_becomes_unhealthy_prolongs_a_handover() {
    let variant = Variant { boards: 5, ..Variant::PLAIN };
    let machine = variant.start();
    let hand_over = |delay| {
        let old = machine.active().unwrap();
        machine.request_handover(old);
        machine.run_for(ms(delay));
        machine.inject(FieldFault::MissingInputs((old + 1) % 5), ms(3000));
        machine.run_for(ms(5000));
    };
    assert_found(&["rule B is broken"], || _ = machine.check_availability(|| (0..160).step_by(2).for_each(hand_over)));
    variant.assert_outputs_return(&machine);
}
