//! Two boards and a witness.

use super::*;

const WITNESS: usize = 2;
const PAIR: Settings<Pump> = settings(2, BUS).with_witness(MACHINE_ID);

const FAULTS: [fn(&Machine<Pump>, usize); 4] = [Machine::cut_power, Machine::unplug, Machine::hang, Machine::replace];

fn heal(machine: &Machine<Pump>, board: usize) {
    machine.restore_power(board);
    machine.plug(board);
}

#[test]
fn only_begin_with_both_boards_present_commissions_a_machine() {
    let machine = blank(PAIR, 1);
    assert_stays(&machine, seconds(5), || machine.active().is_none());
    machine.cut_power(1);
    machine.hold(0, Button::Begin);
    assert_stays(&machine, seconds(20), || machine.active().is_none());
    machine.restore_power(1);
    machine.commission();
    assert!((0..3).all(|board| machine.report(board) == Some(Default::default())), "{machine}");
}

#[test]
fn the_standby_takes_over_after_each_fault_of_the_active_board() {
    let (machine, _) = running_with(PAIR, 2);
    for (number, fault) in FAULTS.into_iter().enumerate() {
        let [old, ..] = roles(&machine);
        fault(&machine, old);
        let start = machine.now();
        // A board that has restarted may win the election itself.
        machine.run_until(|| machine.active() != Some(old));
        failover(&machine, usize::MAX);
        assert!(machine.now() - start <= machine.longest_gap(), "fault {number}: {:?}", machine.now() - start);
        let [new, ..] = roles(&machine);
        heal(&machine, old);
        assert_stays(&machine, seconds(5), || drives(&machine, new));
        machine.run_until_ready();
    }
}

#[test]
fn no_fault_of_the_standby_or_the_witness_interrupts_the_output() {
    let (machine, [active, ..]) = running_with(PAIR, 3);
    let mut note = 0_u16;
    for (board, fault) in [1 - active, WITNESS].into_iter().flat_map(|board| FAULTS.map(|fault| (board, fault))) {
        fault(&machine, board);
        note += 1;
        machine.send(NOTE, &note.to_le_bytes());
        assert_stays(&machine, seconds(3), || drives(&machine, active));
        assert_eq!(machine.state().last_note, note);
        heal(&machine, board);
        assert_stays(&machine, seconds(3), || drives(&machine, active));
        machine.run_until_ready();
    }
}

#[test]
fn all_three_can_be_replaced_in_turn_as_soon_as_the_machine_is_ready() {
    let (machine, [first, ..]) = running_with(PAIR, 4);
    for board in [WITNESS, first, WITNESS, 1 - first] {
        machine.replace(board);
        machine.run_until_ready();
    }
    assert!(machine.state().is_on && machine.is_pin_on());
}

#[test]
fn a_board_that_has_missed_a_command_waits_for_the_other_one() {
    let (machine, [first, ..]) = running_with(PAIR, 5);
    machine.cut_power(1 - first);
    machine.send(NOTE, &[1, 0]);
    machine.run_until(|| machine.state().notes == 1);
    machine.cut_power(first);
    machine.restore_power(1 - first);
    assert_stays(&machine, seconds(10), || machine.active().is_none());
    machine.restore_power(first);
    machine.run_until_ready();
    assert_eq!(machine.state().notes, 1);
}

#[test]
fn begin_rescues_the_last_log_beside_a_blank_witness() {
    let (machine, [lost, ..]) = running_with(PAIR, 6);
    machine.send(NOTE, &[7, 0]);
    machine.run_for(seconds(1));
    [lost, WITNESS].into_iter().for_each(|board| machine.replace(board));
    assert_stays(&machine, seconds(14), || machine.active().is_none());
    assert!(machine.to_string().contains("hold BEGIN on the surviving board"), "{machine}");
    machine.rescue(1 - lost);
    assert_eq!(machine.state().last_note, 7);
    machine.cut_power(1 - lost);
    machine.run_until(|| machine.active() == Some(lost));
}

#[test]
fn begin_rescues_a_log_that_the_witness_knows_to_be_old_but_only_beside_that_witness() {
    let (machine, [lost, ..]) = running_with(PAIR, 7);
    let survivor = 1 - lost;
    machine.cut_power(survivor);
    machine.run_for(seconds(5));
    machine.replace(lost);
    machine.cut_power(WITNESS);
    machine.restore_power(survivor);
    machine.run_for(seconds(14));
    machine.hold(survivor, Button::Begin);
    assert_stays(&machine, seconds(3), || machine.active().is_none());
    machine.restore_power(WITNESS);
    machine.rescue(survivor);
    machine.cut_power(survivor);
    machine.run_until(|| machine.active() == Some(lost));
}

#[test]
fn begin_does_nothing_while_a_board_with_a_log_is_absent() {
    let (machine, [absent, ..]) = running_with(PAIR, 9);
    machine.cut_power(absent);
    machine.run_until(|| machine.active().is_some());
    for board in [1 - absent, WITNESS] {
        machine.replace(board);
        machine.run_for(seconds(12));
        machine.hold(1 - absent, Button::Begin);
        assert_stays(&machine, seconds(5), || machine.active().is_none());
    }
}

#[test]
fn four_boards_and_a_witness_survive_the_loss_of_two_boards() {
    let machine = blank(settings(4, BUS).with_witness(MACHINE_ID), 10);
    machine.commission();
    switch_on(&machine);
    for _ in 0..2 {
        let [active, ..] = roles(&machine);
        machine.cut_power(active);
        failover(&machine, active);
    }
}

#[test]
fn an_erased_board_joins_again() {
    let (machine, [active, ..]) = running_with(PAIR, 7);
    let standby = 1 - active;
    machine.unplug(standby);
    machine.run_for(seconds(12));
    machine.hold(standby, Button::Erase);
    machine.run_until(|| machine.status(standby).is_some_and(|status| status.last.0 == 0));
    machine.plug(standby);
    machine.run_until_ready();
    machine.cut_power(active);
    failover(&machine, active);
}

#[test]
fn a_power_cut_in_the_vote_of_the_witness_loses_nothing() {
    let (machine, _) = running_with(PAIR, 8);
    for skip in 0..5 {
        let [old, ..] = roles(&machine);
        machine.cut_power_in_write(WITNESS, skip);
        machine.cut_power(old);
        machine.run_until(|| !machine.has_power(WITNESS));
        machine.restore_power(WITNESS);
        machine.run_for(seconds(3));
        machine.restore_power(old);
        machine.run_until_ready();
    }
    assert!(machine.is_pin_on());
}

/// The witness's vote lasts for the term, so the lease needs no further messages.
#[test]
fn a_leader_with_the_vote_of_the_witness_releases_the_output_if_it_hears_nothing() {
    let settings = PAIR.with_inputs(&[DRIVE]).with_outputs(&[]);
    let machine = blank_with(settings, 8, |_| Box::new(|cycle| cycle.drive_pin()));
    machine.commission();
    let [active, ..] = switch_on(&machine);
    machine.cut_power(1 - active);
    machine.run_for(TIMEOUT.times(3));
    machine.cut_power(WITNESS);
    assert_stays(&machine, TIMEOUT.times(5), || machine.is_pin_on());
    machine.unplug(active);
    assert!(machine.run_until(|| !machine.is_pin_on()) < TIMEOUT.times(3));
    assert!(matches!(reason(&machine, active), Some(Reason::CommandBus(_))), "{machine}");
    machine.plug(active);
    machine.restore_power(WITNESS);
    machine.run_until(|| machine.is_pin_on());
}

#[test]
fn no_command_frame_is_lost_when_the_leader_stops_relying_on_the_witness() {
    let (machine, [active, ..]) = running_with(PAIR, 9);
    let mut notes: u16 = 0;
    for _ in 0..3 {
        machine.cut_power(1 - active);
        machine.run_for(TIMEOUT.times(3));
        machine.restore_power(1 - active);
        let term = machine.status(active).map(|status| status.term);
        while machine.status(active).map(|status| status.term) == term {
            notes += 1;
            machine.send(NOTE, &notes.to_le_bytes());
            machine.run_for(ms(60));
        }
        machine.run_for(TIMEOUT);
        assert_eq!(machine.state().notes, notes, "{machine}");
    }
}
