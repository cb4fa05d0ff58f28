//! The availability check accepts a machine that keeps its rules, and names each broken rule. The
//! product breaks them in ways that the check is not told about.

use std::cell::Cell;

use quoring::Duration;
use quoring::controller::Settings;
use quoring::testing::{FieldFault, Machine};
use quoring::transport::can::BusState;
use quoring_kit::{assert_found, ms, shared};

use crate::controller::{
    FLOW, Pump, SECOND_BUS, SETTINGS, TIMEOUT, blank, blank_with, control, restart, roles, running, seconds, switch_on,
};

/// A machine whose boards are unhealthy whenever the test says so.
struct Saboteur {
    machine: Machine<Pump>,
    is_unhealthy: &'static [Cell<bool>; 3],
}

impl Saboteur {
    fn new(settings: Settings<Pump>) -> Self {
        let is_unhealthy: &[Cell<bool>; 3] = shared();
        let machine = blank_with(settings, 1, move |board| {
            Box::new(move |cycle| if is_unhealthy[board].get() { cycle.unfit() } else { control(cycle) })
        });
        machine.commission();
        switch_on(&machine);
        machine.run_for(seconds(5));
        Self { machine, is_unhealthy }
    }

    fn disable(&self, boards: &[usize], time: Duration) {
        boards.iter().for_each(|board| self.is_unhealthy[*board].set(true));
        self.machine.run_for(time);
        self.is_unhealthy.iter().for_each(|board| board.set(false));
        self.machine.run_for(seconds(5));
    }
}

fn calm() -> (Machine<Pump>, [usize; 3]) {
    let (machine, boards) = running(1);
    machine.run_for(seconds(5));
    (machine, boards)
}

#[track_caller]
fn assert_breaks(rule: char, machine: &Machine<Pump>, scenario: impl FnOnce()) {
    assert_found(&[&format!("rule {rule} is broken")], || _ = machine.check_availability(scenario));
}

#[test]
fn a_product_with_command_inputs_passes_under_random_faults() {
    let (machine, seed) = (blank(SETTINGS, 1), 1);
    // ANCHOR: random
    machine.commission();
    let timeout = machine.election_timeout();
    machine.run_for(timeout.times(20)); // until the startup has settled
    machine.check_availability(|| machine.run_with_faults(seed, timeout.times(240)));
    // ANCHOR_END: random
    machine.run_until_ready();
}

#[test]
fn a_failover_is_one_avoidable_gap() {
    let (machine, [active, ..]) = calm();
    let result = machine.check_availability(|| {
        machine.cut_power(active);
        machine.run_for(seconds(5));
    });
    assert_eq!((result.gaps, result.avoidable_downtime), (1, result.downtime));
    assert!((ms(500)..machine.longest_gap()).contains(&result.downtime), "{result:?}");
}

#[test]
fn each_fault_of_the_active_board_causes_one_failover_and_then_ends() {
    let faults: [fn(usize) -> FieldFault; 8] = [
        FieldFault::PowerLoss,
        FieldFault::Stall,
        FieldFault::Unplugged,
        FieldFault::FailedCheck,
        FieldFault::MissingInputs,
        |board| FieldFault::UnpluggedFrom { board, bus: 0 },
        |board| FieldFault::BadTransmitter { board, percent: 100 },
        |board| FieldFault::BadReceiver { board, percent: 100 },
    ];
    for fault in faults {
        let (machine, [first, ..]) = calm();
        let result = machine.check_availability(|| {
            machine.inject(fault(first), seconds(5));
            machine.run_for(seconds(5));
        });
        assert!(result.gaps == 1 && roles(&machine)[0] != first, "{:?}: {result:?}", fault(first));
        machine.run_until_ready();
        machine.run_until(|| machine.report(first).is_some_and(|report| report.reason.is_none()));
    }
}

#[test]
fn no_board_has_to_be_active_during_a_fault_that_all_share() {
    for fault in [FieldFault::FailedCheckOnAll, FieldFault::SilentSensors, FieldFault::ShortedBus(0)] {
        let (machine, _) = calm();
        let result = machine.check_availability(|| {
            machine.inject(fault, seconds(5));
            machine.run_for(seconds(5));
        });
        assert!(result.gaps == 0 && result.downtime > seconds(3), "{fault:?}: {result:?}");
        assert_eq!(result.avoidable_downtime, Duration::ZERO);
        machine.run_until(|| machine.is_pin_on());
    }
}

#[test]
fn inputs_that_jitter_cause_gaps_only_beyond_their_timeout() {
    let downtime = |periods| {
        let (machine, _) = calm();
        let scenario = || {
            machine.inject(FieldFault::InputJitter { periods }, seconds(20));
            machine.run_for(seconds(25));
        };
        machine.check_availability(scenario).downtime
    };
    assert_eq!(downtime(2), Duration::ZERO);
    assert!(downtime(5) > Duration::ZERO);
}

#[test]
fn an_emi_burst_drives_the_leader_bus_off_without_a_gap() {
    let (machine, [active, ..]) = calm();
    let result = machine.check_availability(|| {
        machine.inject(FieldFault::EmiBurst, ms(150));
        machine.run_until(|| machine.bus(0).controller(active).state() == BusState::Off);
        machine.run_for(seconds(3));
    });
    assert_eq!(result.downtime, Duration::ZERO);
}

#[test]
fn overlapping_faults_end_with_the_last_one() {
    let (machine, [_, standby, _]) = calm();
    machine.inject(FieldFault::PowerLoss(standby), seconds(2));
    machine.inject(FieldFault::PowerLoss(standby), seconds(1));
    assert_eq!(machine.run_until(|| machine.has_power(standby)), seconds(2));
}

#[test]
fn a_requested_handover_is_allowed() {
    let (machine, [active, ..]) = calm();
    let result = machine.check_availability(|| {
        machine.hand_over(active);
        machine.run_for(seconds(3));
    });
    assert_eq!(result.gaps, 1);
}

#[test]
fn a_blocked_or_silenced_input_justifies_a_gap() {
    let (machine, [active, ..]) = calm();
    machine.check_availability(|| {
        machine.block_input(active, FLOW);
        machine.run_for(seconds(5));
        machine.silence_input(FLOW);
        machine.run_for(seconds(5));
    });
}

#[test]
fn a_cut_bus_justifies_a_gap_only_if_it_has_a_device() {
    let scenario = |bus, saboteur: &Saboteur| {
        let board = roles(&saboteur.machine)[0];
        saboteur.machine.inject(FieldFault::UnpluggedFrom { board, bus }, seconds(3));
        saboteur.disable(&[board], seconds(2));
    };
    let [first, second] = [(); 2].map(|()| Saboteur::new(SETTINGS.with_second_bus(SECOND_BUS)));
    first.machine.check_availability(|| scenario(0, &first));
    assert_breaks('B', &second.machine, || scenario(1, &second));
}

/// The successor does not wait for the lease of a board whose clock runs at a fifth of the speed.
#[test]
fn two_lease_holders_break_rule_a() {
    let machine = blank_with(SETTINGS.with_outputs(&[]), 1, |_| Box::new(|_| {}));
    machine.commission();
    machine.set_clock_rate(0, 200_000);
    restart(&machine, 0);
    [1, 2].into_iter().for_each(|board| machine.inject(FieldFault::FailedCheck(board), seconds(30)));
    machine.run_for(seconds(35));
    machine.run_until(|| machine.active() == Some(0));
    assert_breaks('A', &machine, || {
        machine.inject(FieldFault::Stall(0), seconds(5));
        machine.run_for(seconds(5));
    });
}

#[test]
fn an_active_board_that_stops_without_a_reason_breaks_rule_b_despite_an_emi_burst() {
    let saboteur = Saboteur::new(SETTINGS);
    assert_breaks('B', &saboteur.machine, || {
        saboteur.machine.inject(FieldFault::EmiBurst, ms(20));
        saboteur.disable(&roles(&saboteur.machine)[..1], seconds(1));
    });
}

#[test]
fn a_handover_that_the_check_does_not_expect_breaks_rules_b_and_d() {
    for rule in ['B', 'D'] {
        let (machine, [active, ..]) = calm();
        assert_breaks(rule, &machine, || {
            machine.run_task(active, async |handle| handle.hand_over().await).unwrap();
            machine.run_for(seconds(3));
        });
    }
}

#[test]
fn a_late_failover_breaks_rule_c() {
    let saboteur = Saboteur::new(SETTINGS);
    assert_breaks('C', &saboteur.machine, || {
        saboteur.machine.cut_power(roles(&saboteur.machine)[0]);
        saboteur.disable(&[0, 1, 2], saboteur.machine.longest_gap() + ms(10));
    });
}

/// The other boards give the output back to the marginal one each time.
#[test]
fn a_marginal_board_that_keeps_its_place_breaks_rule_d() {
    let saboteur = Saboteur::new(SETTINGS);
    let (machine, [marginal, others @ ..]) = (&saboteur.machine, roles(&saboteur.machine));
    assert_breaks('D', machine, || {
        machine.expect_recurrence(FieldFault::FailedCheck(marginal));
        for _ in 0..3 {
            machine.inject(FieldFault::FailedCheck(marginal), seconds(3));
            machine.run_for(seconds(8));
            saboteur.disable(&others, seconds(8));
        }
    });
}

#[test]
fn a_halt_breaks_rule_e() {
    let (machine, [_, standby, other]) = calm();
    assert_breaks('E', &machine, || {
        machine.replace(standby);
        machine.set_jumper(standby, other as u8);
        machine.run_for(seconds(10));
    });
}

/// The test forces a new leader in each election timeout.
#[test]
fn endless_handovers_break_rule_f() {
    let (machine, _) = calm();
    assert_breaks('F', &machine, || {
        // The inputs still arrive in time, so the boards stay healthy.
        machine.inject(FieldFault::InputJitter { periods: 2 }, seconds(60));
        for _ in 0..15 {
            machine.run_task(roles(&machine)[0], async |handle| handle.hand_over().await).unwrap();
            machine.run_for(Duration(TIMEOUT.0 / 4));
        }
    });
}

#[test]
fn wrong_calls_are_named() {
    let blank = blank(SETTINGS, 1);
    assert_found(&["needs an active board"], || _ = blank.check_availability(|| {}));
    assert_found(&["no board has been active"], || blank.run_with_faults(1, seconds(1)));
    assert_found(&["there is no board 3"], || blank.inject(FieldFault::Stall(3), seconds(1)));
    assert_found(&["no second bus"], || blank.inject(FieldFault::ShortedBus(1), seconds(1)));
    assert_found(&["above 100"], || blank.inject(FieldFault::BadReceiver { board: 0, percent: 101 }, seconds(1)));
    assert_found(&["no fault of one board"], || blank.expect_recurrence(FieldFault::EmiBurst));
}
