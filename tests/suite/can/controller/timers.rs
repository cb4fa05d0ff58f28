//! A dose, which must never last longer than its time.

mod several;

use super::*;

const LENGTH: Duration = seconds(10);

fn dosing(seed: u64) -> (Machine<Pump>, [usize; 3]) {
    let machine = commissioned(seed);
    // The local timers of the standby boards are exact only after their first reads.
    machine.run_for(TIMEOUT);
    machine.send(DOSE, &[10]);
    machine.run_until(|| machine.is_pin_on());
    let boards = roles(&machine);
    (machine, boards)
}

#[track_caller]
fn assert_dosed(machine: &Machine<Pump>, shortfall: Duration) {
    let time = machine.pin_time() + RELEASE;
    assert!(!machine.is_pin_on() && time <= LENGTH && time.0 + shortfall.0 >= LENGTH.0, "{time:?}");
}

#[test]
fn a_dose_lasts_as_long_as_it_should() {
    let (machine, _) = dosing(1);
    machine.run_for(seconds(12));
    assert_dosed(&machine, ms(100));
    assert_eq!(machine.state().until, None);
}

#[test]
fn a_restarted_standby_board_does_not_end_a_dose() {
    for seed in 0..4 {
        let (machine, [active, restarted, other]) = dosing(seed);
        machine.run_for(seconds(1));
        restart(&machine, restarted);
        assert_stays(&machine, seconds(2), || machine.is_pin_on());
        machine.cut_power(active);
        let gap = failover(&machine, active);
        assert!(gap < TIMEOUT.times(3), "seed {seed}: {gap:?}");
        assert_eq!(machine.active(), Some(other), "only that board knows the end");
        machine.run_for(seconds(8));
        assert_dosed(&machine, Duration(gap.0 + 200_000));
    }
}

#[test]
fn the_pin_ends_in_time_without_a_majority() {
    let (machine, [active, one, other]) = dosing(2);
    machine.run_for(ms(9700));
    [one, other].into_iter().for_each(|board| machine.cut_power(board));
    machine.run_for(ms(350));
    assert!(machine.active() == Some(active) && machine.state().until.is_some(), "only the local timer can end it");
    assert_dosed(&machine, ms(100));
}

#[test]
fn a_power_loss_of_all_boards_does_not_prolong_a_dose() {
    let (machine, _) = dosing(3);
    machine.run_for(seconds(4));
    (0..3).for_each(|board| restart(&machine, board));
    machine.run_until(|| machine.state().until.is_none());
    assert_dosed(&machine, ms(6100));

    machine.send(DOSE, &[1]);
    assert!(machine.run_until(|| machine.is_pin_on()) < TIMEOUT, "the next dose runs");
}

/// A restarted leader is often reelected, or gets the output back from a board with a penalty.
#[test]
fn a_dose_ends_in_time_although_the_boards_restart_in_turn_during_a_trial() {
    let trial = derived(3, CanConfig::standard(0x680, 500_000)).with_bus_load(10).with_config(|config| {
        config.command_version = 1;
        config.hold_command_version(0);
    });
    for seed in 10..15 {
        let machine = blank(trial, seed);
        machine.commission();
        machine.send(DOSE, &[30]);
        let end = machine.now() + seconds(30);
        for board in (0..18).map(|round| round % 3) {
            machine.run_for(ms(1500));
            restart(&machine, board);
        }
        machine.run_until(|| machine.state().until.is_none());
        assert!(machine.now() < end + ms(500), "seed {seed}: {:?} late", machine.now() - end);
    }
}
