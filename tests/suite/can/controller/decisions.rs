//! Only the leader's `control` decides, and its commands take turns.

use std::cell::Cell;
use std::rc::Rc;

use super::*;

const FAST: Settings<Pump> = derived(3, BUS);

#[test]
fn a_step_is_applied_once_in_a_handover_and_in_a_failover() {
    let machine = blank_with(FAST, 1, |_| {
        Box::new(|cycle| {
            if cycle.state().notes < cycle.data(FLOW)[0].into() {
                cycle.submit(Command::Note(0));
            }
        })
    });
    machine.commission();
    for goal in 8..28 {
        let [active, ..] = roles(&machine);
        machine.set_input(FLOW, &[goal], SENSOR_PERIOD);
        if goal % 2 == 0 {
            machine.hand_over(active);
        } else {
            machine.run_for(ms(u64::from(goal) * 7 % 110));
            restart(&machine, active);
        }
        machine.run_for(seconds(2));
        assert_eq!(machine.state().notes, goal.into());
    }
}

#[test]
fn a_standby_with_old_data_does_not_undo_a_decision() {
    const SELECTOR: Input = Input::required(0x190, 1, ms(3000));
    let machine = blank_with(FAST.with_inputs(&[SELECTOR]), 2, |_| {
        Box::new(|cycle| {
            let is_wanted = cycle.data(SELECTOR)[0] == 1;
            if is_wanted != cycle.state().is_on {
                cycle.submit(Command::Switch(is_wanted));
            } else if is_wanted {
                cycle.drive_pin();
            }
        })
    });
    machine.set_input(SELECTOR, &[1], ms(1000));
    machine.commission();
    machine.run_until(|| machine.is_pin_on());
    machine.block_input(roles(&machine)[1], SELECTOR);
    assert_no_start(&machine, || {
        machine.set_input(SELECTOR, &[0], ms(1000));
        machine.run_for(seconds(4));
    });
}

#[test]
fn commands_take_turns_within_a_variant_and_beyond_four_variants() {
    let counts: Rc<[Cell<u32>; 8]> = Rc::default();
    let shared = Rc::clone(&counts);
    let machine = blank_with(FAST, 3, move |_| {
        let counts = Rc::clone(&shared);
        Box::new(move |cycle| {
            let notes = [1, 2, 3, 4].map(Command::Note);
            let others = [Command::Switch(false), Command::Dose(0), Command::Stop, Command::Idle];
            for (count, command) in counts.iter().zip(notes.into_iter().chain(others)) {
                count.update(|count| count + u32::from(cycle.submit(command)));
            }
        })
    });
    machine.allow_flash_wear();
    machine.commission();
    machine.run_for(seconds(3));
    let counts = counts.each_ref().map(Cell::get);
    let (fewest, most) = (counts.iter().min().unwrap(), counts.iter().max().unwrap());
    assert!(*fewest >= 3 && *most <= 6 * fewest, "{counts:?}");
}

fn with_button_on(board: Rc<Cell<Option<u8>>>, submit: fn(&mut Cycle<'_, Pump>, Command) -> bool) -> Machine<Pump> {
    let machine = blank_with(FAST, 4, move |_| {
        let pressed = Rc::clone(&board);
        Box::new(move |cycle| {
            if pressed.get() == Some(cycle.board()) && cycle.state().is_on {
                submit(cycle, Command::Switch(false));
            }
            control(cycle);
        })
    });
    machine.commission();
    switch_on(&machine);
    machine
}

#[test]
fn the_button_of_a_standby_needs_submit_local_and_a_machine_says_so() {
    let press = |submit| {
        let pressed = Rc::default();
        let machine = with_button_on(Rc::clone(&pressed), submit);
        pressed.set(Some(roles(&machine)[1] as u8));
        machine.run_for(seconds(1));
        assert!(!machine.is_pin_on() && stops(&machine).is_empty());
    };
    press(|cycle, command| cycle.submit_local(command));
    assert_found(&["standby", "`cycle.submit_local`"], || press(|cycle, command| cycle.submit(command)));
}

#[test]
fn a_button_that_is_pressed_in_an_outage_stops_the_machine() {
    let pressed = Rc::default();
    let machine = with_button_on(Rc::clone(&pressed), |cycle, command| cycle.submit_local(command));
    let [active, standby, other] = roles(&machine);
    [active, other].into_iter().for_each(|board| machine.cut_power(board));
    pressed.set(Some(standby as u8));
    machine.run_for(ms(100));
    pressed.set(None);
    machine.run_for(seconds(3));
    assert_no_start(&machine, || machine.restore_power(active));
    assert_eq!(stops(&machine), [StopCause::UnansweredCommand]);
}

/// Like the STOP of an ordinary panel, the frame is the stop command.
const WITH_STOP_KEY: Settings<Pump> = FAST.with_stop_command(&Command::Switch(false));

#[test]
fn a_decision_from_the_state_before_a_stop_does_not_undo_it() {
    let filtered =
        WITH_STOP_KEY.with_repeat_filter(|pump, command| matches!(command, Command::Switch(it) if *it == pump.is_on));
    for settings in [WITH_STOP_KEY, filtered] {
        // As in a ramp, a command is in flight all the time.
        let machine = blank_with(settings, 5, |_| {
            Box::new(|cycle| {
                if cycle.state().is_on {
                    cycle.submit(Command::Switch(true));
                    cycle.drive_pin();
                }
            })
        });
        machine.commission();
        for delay in 0..12 {
            machine.send(SWITCH, &[1]);
            machine.run_until(|| machine.is_pin_on());
            machine.run_for(ms(50 + 3 * delay));
            machine.send(SWITCH, &[0]);
            machine.run_for(ms(600));
            assert!(!machine.is_pin_on(), "{delay}");
        }
    }
}

#[test]
fn a_local_start_in_a_failover_does_not_undo_a_later_stop() {
    let machine = blank(WITH_STOP_KEY, 6);
    machine.commission();
    let [active, standby, _] = roles(&machine);
    machine.cut_power(active);
    assert_no_start(&machine, || {
        machine.run_task(standby, async |handle| {
            let stop_later = async {
                let time = machine.now() + ms(100);
                while machine.now() < time {
                    handle.view().await;
                }
                machine.send(SWITCH, &[0]);
            };
            _ = embassy_futures::join::join(handle.submit(Command::Switch(true)), stop_later).await;
        });
    });
}
