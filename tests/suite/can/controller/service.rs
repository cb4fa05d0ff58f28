//! Commissioning, spares, and the repairs with BEGIN and ERASE.

use super::*;

const NO_LEADER: Duration = seconds(12);

fn is_blank(machine: &Machine<Pump>, board: usize) -> bool {
    reason(machine, board) == Some(Reason::NoMachineId)
}

/// Returns a machine with two spares, whose survivor has had no leader for long enough.
fn lost_majority(seed: u64) -> (Machine<Pump>, usize) {
    let (machine, [one, survivor, other]) = running(seed);
    [one, other].into_iter().for_each(|board| machine.replace(board));
    machine.run_for(NO_LEADER);
    (machine, survivor)
}

#[test]
fn only_begin_on_board_0_with_all_boards_present_commissions_a_machine() {
    let machine = blank(SETTINGS, 1);
    machine.hold(1, Button::Begin);
    machine.cut_power(2);
    machine.hold(0, Button::Begin);
    machine.restore_power(2);
    machine.run_for(ms(100));
    assert_stays(&machine, seconds(5), || (0..3).all(|board| is_blank(&machine, board)));

    machine.commission();
    machine.run_for(seconds(1));
    for board in 0..3 {
        let health = machine.health(board).unwrap();
        assert!(health.is_fit && health.holds_lease == (machine.active() == Some(board)), "{health:?}");
        assert_eq!(machine.report(board), Some(Default::default()));
    }
}

#[test]
fn a_single_board_is_a_machine_and_can_be_erased() {
    let machine = blank(settings(1, BUS), 2);
    machine.commission();
    switch_on(&machine);
    machine.hold(0, Button::Erase);
    machine.run_until(|| is_blank(&machine, 0));
    machine.commission();
    assert_eq!(machine.state(), Pump::default());
}

#[test]
fn the_buttons_do_nothing_in_a_running_machine() {
    let (machine, [active, ..]) = running(3);
    for (board, button) in (0..3).flat_map(|board| [(board, Button::Begin), (board, Button::Erase)]) {
        machine.press(board, button);
        assert_stays(&machine, ms(500), || machine.active() == Some(active) && machine.report(board).is_some());
    }
}

#[test]
fn a_used_board_with_a_wrong_jumper_reports_that_and_joins_after_erase() {
    // Five boards keep their majority while board 3 moves to the place of board 4.
    let machine = blank(settings(5, BUS), 4);
    machine.commission();
    machine.cut_power(4);
    let start_as = |id: u8| {
        machine.set_jumper(3, id);
        restart(&machine, 3);
        machine.run_for(ms(200));
    };
    start_as(4);
    assert!(matches!(reason(&machine, 3), Some(Reason::Start(_))), "{machine}");
    assert!(machine.report(3).unwrap().to_string().contains("ERASE"));
    start_as(3);
    assert!(machine.status(3).is_some_and(|status| status.durable.0 > 0), "the log is intact");

    start_as(4);
    machine.hold(3, Button::Erase);
    // A spare fills the old place.
    machine.replace(4);
    machine.set_jumper(4, 3);
    machine.run_until_ready();
    assert_eq!((reason(&machine, 3), machine.status(3).unwrap().id.get()), (None, 4));
}

#[test]
fn a_rescue_keeps_the_state_and_the_machine_fails_over_again() {
    let (machine, survivor) = lost_majority(5);
    assert!(machine.active().is_none() && !machine.is_pin_on());
    assert!(machine.report(survivor).unwrap().to_string().contains("hold BEGIN"), "{machine}");
    // BEGIN on a spare must not begin a new machine.
    (0..3).filter(|board| *board != survivor).for_each(|spare| machine.press(spare, Button::Begin));
    assert_stays(&machine, seconds(5), || machine.active().is_none());

    let before = machine.state();
    machine.rescue(survivor);
    assert_eq!((machine.state(), stops(&machine)), (Pump { is_on: false, ..before }, vec![StopCause::Rescue]));
    let [active, ..] = switch_on(&machine);
    machine.cut_power(active);
    failover(&machine, active);
}

#[test]
fn begin_on_an_unplugged_board_never_rescues() {
    let (machine, [unplugged, ..]) = running(6);
    machine.unplug(unplugged);
    machine.run_for(NO_LEADER);
    let [active, ..] = roles(&machine);
    machine.hold(unplugged, Button::Begin);
    assert_stays(&machine, seconds(4), || machine.active() == Some(active));
    assert_eq!(machine.status(unplugged).unwrap().members.voters.iter().count(), 3);
    machine.plug(unplugged);
    machine.run_until_ready();
}

#[test]
fn one_spare_beside_an_absent_board_allows_no_rescue() {
    let (machine, [absent, survivor, spare]) = running(7);
    machine.cut_power(absent);
    machine.replace(spare);
    machine.run_for(NO_LEADER);
    machine.hold(survivor, Button::Begin);
    assert_stays(&machine, seconds(4), || machine.active().is_none());
    machine.restore_power(absent);
    machine.run_until_ready();
    assert!(machine.is_pin_on());
}

/// Presses a button, with a power cut in the flash operation after `skip`. Returns whether the
/// operation was reached.
fn press_with_cut(machine: &Machine<Pump>, board: usize, button: Button, skip: u64) -> bool {
    machine.cut_power_in_write(board, skip);
    machine.press(board, button);
    machine.run_for(ms(600));
    let is_cut = !machine.has_power(board);
    machine.restore_power(board);
    is_cut
}

#[test]
fn a_power_cut_in_a_rescue_loses_nothing() {
    let (machine, _) = running(8);
    machine.send(NOTE, &[1, 0]);
    machine.run_for(TIMEOUT);
    let mut cuts = 0;
    for skip in [0, 2, 5, 9, 14] {
        let [one, survivor, other] = roles(&machine);
        [one, other].into_iter().for_each(|board| machine.replace(board));
        machine.run_for(NO_LEADER);
        cuts += u32::from(press_with_cut(&machine, survivor, Button::Begin, skip));
        // The technician tries again. That does nothing if the first attempt has worked.
        machine.run_for(seconds(3));
        machine.press(survivor, Button::Begin);
        machine.run_until_ready();
        assert!(machine.state().notes == 1 && !machine.state().is_on, "after {skip} words");
        switch_on(&machine);
    }
    assert!(cuts >= 3, "{cuts}");
}

#[test]
fn an_erase_can_be_repeated_after_a_power_cut_in_any_of_its_steps() {
    let (machine, [_, board, _]) = running(9);
    machine.unplug(board);
    (0..3).for_each(|board| machine.cut_power(board));
    let used = machine.flash(board).clone();
    for skip in 0.. {
        machine.cut_power(board);
        *machine.flash(board) = used.clone();
        machine.restore_power(board);
        machine.run_for(ms(100));
        let is_cut = press_with_cut(&machine, board, Button::Erase, skip);
        machine.run_for(ms(300));
        if !is_blank(&machine, board) {
            machine.press(board, Button::Erase);
            machine.run_for(ms(600));
        }
        assert!(is_blank(&machine, board), "after {skip} operations: {machine}");
        if !is_cut {
            assert!(skip > 7, "an erase has a step for each page");
            break;
        }
    }
    machine.plug(board);
    (0..3).for_each(|board| machine.restore_power(board));
    machine.run_until_ready();
    assert!(machine.is_pin_on());
}

#[test]
fn a_spare_joins_after_a_power_cut_in_the_write_of_its_machine_id() {
    let (machine, [active, spare, _]) = running(10);
    // An erase, four words of the id, and the first operations on the log.
    for skip in 0..8 {
        machine.replace(spare);
        machine.cut_power_in_write(spare, skip);
        machine.run_until(|| !machine.has_power(spare));
        machine.restore_power(spare);
        machine.run_until_ready();
        assert_eq!(machine.active(), Some(active));
    }
}

#[test]
fn commissioning_can_be_repeated_after_a_power_cut_in_the_write_of_the_machine_id() {
    for skip in 0..6 {
        let machine = blank(SETTINGS, skip);
        machine.run_for(seconds(2));
        assert!(press_with_cut(&machine, 0, Button::Begin, skip));
        machine.commission();
    }
}
