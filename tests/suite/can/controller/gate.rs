//! A board begins to drive only when it has obeyed what it knows.

use quoring::testing::{BoardObserver, NodeView};

use super::*;

const FAST: Settings<Pump> = derived(3, BUS);

#[test]
fn a_successor_gives_no_pulse_after_a_stop_in_the_failover() {
    for flash in [FlashTiming::STM32G0, SEPARATE_BANK] {
        let machine = blank(FAST.with_repeat_filter(|_, _| false), 1).with_flash(flash);
        machine.commission();
        for round in 0..8 {
            let [active, ..] = switch_on(&machine);
            machine.run_for(ms(7 * round));
            machine.cut_power(active);
            assert_no_start(&machine, || {
                for _ in 0..round % 4 {
                    machine.send(DOSE, &[0]);
                    machine.run_for(ms(25));
                }
                machine.send(SWITCH, &[0]);
            });
            machine.restore_power(active);
        }
        assert_eq!(stops(&machine), []);
    }
}

/// Each zone of the product needs its own command, and only the last one switches the pin off.
fn follow_selector(cycle: &mut Cycle<'_, Pump>) {
    let is_wanted = cycle.data(FLOW)[0] > 0;
    if cycle.state().is_on != is_wanted {
        cycle.submit(Command::Switch(cycle.state().is_on));
        cycle.submit(Command::Switch(cycle.state().is_on));
        cycle.submit(Command::Switch(is_wanted));
    }
    if cycle.state().is_on {
        cycle.drive_pin();
    }
}

#[test]
fn a_selector_that_was_turned_off_in_a_blackout_is_obeyed_before_the_first_pulse() {
    let machine = blank_with(FAST, 2, |_| Box::new(follow_selector));
    machine.commission();
    for round in 0..4 {
        machine.set_input(FLOW, &[1], SENSOR_PERIOD);
        machine.run_until(|| machine.is_pin_on());
        machine.run_for(ms(500));
        (0..3).for_each(|board| machine.cut_power(board));
        machine.set_input(FLOW, &[0], SENSOR_PERIOD);
        machine.run_for(ms(1000 + 30 * round));
        assert_no_start(&machine, || (0..3).for_each(|board| machine.restore_power(board)));
    }
}

#[test]
fn a_stream_of_decisions_and_frames_does_not_keep_the_gate_closed() {
    let machine = blank_with(FAST, 3, |_| {
        Box::new(|cycle| {
            cycle.submit(Command::Dose(0));
            cycle.drive_pin();
        })
    });
    machine.allow_flash_wear();
    machine.commission();
    machine.set_input(Input::optional(SWITCH, 1, TIMEOUT), &[1], ms(50));
    let [active, ..] = roles(&machine);
    machine.cut_power(active);
    assert!(machine.run_until(|| machine.active().is_some_and(|new| new != active)) <= machine.longest_gap());
}

/// Exempts all boards from the checks that expect one history.
struct TwoHistories;

impl BoardObserver for TwoHistories {
    fn note_cycle(&mut self, _: usize, _: quoring::Instant, _: &quoring::controller::Report, _: Option<&NodeView>) {}

    fn note_reset(&mut self, _: usize, _: quoring::Instant, _: &quoring_flash_log::mock::MockFlash) {}

    fn note_stop(&mut self, _: usize) {}

    fn history_of(&self, _: usize) -> Option<u32> {
        None
    }
}

#[test]
fn used_boards_do_not_drive_beside_a_board_of_another_machine() {
    let (other, _) = running_with(FAST, 4);
    let machine = blank(FAST, 5);
    machine.commission();
    machine.observe(std::rc::Rc::new(std::cell::RefCell::new(TwoHistories)));
    assert_no_start(&machine, || [1, 2].into_iter().for_each(|board| machine.put_in(board, other.take_out(board))));
    assert_eq!([1, 2].map(|board| reason(&machine, board)), [Some(Reason::OtherMachine); 2]);
}

#[test]
fn a_running_machine_fails_over_beside_a_board_of_another_one() {
    let (other, _) = running_with(FAST, 6);
    let (machine, [active, one, foreign]) = running_with(FAST, 7);
    machine.observe(std::rc::Rc::new(std::cell::RefCell::new(TwoHistories)));
    machine.put_in(foreign, other.take_out(foreign));
    machine.run_for(seconds(2));
    restart(&machine, one);
    machine.run_until(|| drives(&machine, active));
    machine.run_for(seconds(2));
    machine.hand_over(machine.active().unwrap());
    machine.run_until(|| machine.is_pin_on());
}
