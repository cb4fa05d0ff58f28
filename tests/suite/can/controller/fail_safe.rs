//! An output is on only while it can be stopped, and nothing switches behind the product's back.

use std::cell::Cell;
use std::rc::Rc;

use quoring::members::Capabilities;
use quoring::{Config, Instant};

use super::*;

#[test]
fn the_product_of_a_halted_board_learns_that_it_is_not_active() {
    let is_heating: Rc<[Cell<bool>; 3]> = Rc::default();
    let gpios = Rc::clone(&is_heating);
    let machine = blank_with(SETTINGS, 1, move |board| {
        let gpios = Rc::clone(&gpios);
        Box::new(move |cycle| {
            control(cycle);
            gpios[board].set(cycle.is_active());
        })
    });
    machine.commission();
    let [active, ..] = switch_on(&machine);
    machine.flash(active).fail_reads(0, 1 << 40);
    machine.send(SWITCH, &[1]);
    machine.run_until(|| matches!(reason(&machine, active), Some(Reason::Halted(_))));
    assert!(!is_heating[active].get());
    failover(&machine, active);
}

#[test]
fn a_product_can_keep_a_minimum_off_time_with_a_loose_plug() {
    const REST: Duration = ms(500);
    let machine = blank_with(derived(3, BUS).with_release(ms(50)), 2, |_| {
        let mut rest_end = Instant(0);
        Box::new(move |cycle| match cycle.is_active() {
            false => rest_end = cycle.now() + REST,
            true if cycle.now() >= rest_end => cycle.drive_pin(),
            true => {}
        })
    });
    machine.commission();
    let timeout = machine.election_timeout().0;
    for outage in (timeout / 2..timeout).step_by(timeout as usize / 32) {
        machine.run_until(|| machine.is_pin_on());
        let [active, ..] = roles(&machine);
        machine.unplug(active);
        machine.run_for(Duration(outage));
        machine.plug(active);
        machine.run_for(REST);
    }
    let edges = machine.take_edges(Pin::new(0));
    let rests = Vec::from_iter(edges.windows(2).filter(|pair| pair[1].2).map(|pair| pair[1].0 - pair[0].0));
    assert!(!rests.is_empty() && rests.iter().all(|rest| rest.0 >= REST.0 - 100), "{rests:?}");
}

#[test]
fn a_loose_plug_does_not_cost_a_slow_output_a_period() {
    const SLOW: Output = Output::new(0x351, 1, seconds(2));
    let machine = blank_with(derived(3, BUS).with_outputs(&[SLOW]), 3, |_| Box::new(|cycle| cycle.set(SLOW, &[1])));
    machine.commission();
    let (start, timeout) = (machine.now(), machine.election_timeout().0);
    for lead in (1..8).map(|eighths| timeout * eighths / 8) {
        machine.run_for(machine.election_timeout().times(3));
        let now = machine.now();
        machine.run_until(|| !machine.frames_after(0x351, now).is_empty());
        machine.run_for(Duration(seconds(2).0 - lead));
        let [active, ..] = roles(&machine);
        machine.unplug(active);
        machine.run_for(Duration(timeout * 8 / 10));
        machine.plug(active);
    }
    machine.run_for(seconds(5));
    let longest = machine.frames_after(0x351, start).windows(2).map(|pair| pair[1].time - pair[0].time).max();
    assert!(longest.is_some_and(|gap| gap.0 <= seconds(2).0 + machine.longest_gap().0), "{longest:?}");
}

/// Every board switches the pump on while its flow is not 7, as it is before the first frame.
fn follow_flow(cycle: &mut Cycle<'_, Pump>) {
    let wanted = cycle.data(FLOW)[0] != 7;
    if wanted != cycle.state().is_on {
        cycle.submit(Command::Switch(wanted));
    }
}

#[test]
fn a_board_without_its_input_does_not_submit_stale_data() {
    let machine = blank_with(SETTINGS, 4, |_| Box::new(follow_flow));
    machine.set_input(FLOW, &[1], SENSOR_PERIOD);
    machine.commission();
    let [active, deaf, other] = roles(&machine);
    machine.block_input(deaf, FLOW);
    machine.run_for(seconds(1));
    machine.set_input(FLOW, &[7], SENSOR_PERIOD);
    machine.run_until(|| !machine.state().is_on);
    assert_stays(&machine, seconds(3), || !machine.state().is_on);

    // Now no board is healthy. One has an old value, the others have zeros, and each leads once.
    machine.silence_input(FLOW);
    for board in [active, other, active, other] {
        machine.cut_power(board);
        assert_stays(&machine, seconds(4), || !machine.state().is_on);
        machine.restore_power(board);
        assert_stays(&machine, seconds(2), || !machine.state().is_on);
    }
}

#[test]
fn asking_for_one_missing_input_does_not_allow_commands_from_another_one() {
    const LEVEL: Input = Input::required(0x184, 1, ms(300));
    let machine = blank_with(SETTINGS.with_inputs(&[FLOW, LEVEL]), 4, |_| {
        Box::new(|cycle| {
            _ = cycle.is_missing(LEVEL);
            follow_flow(cycle);
        })
    });
    machine.silence_input(FLOW);
    machine.hold(0, Button::Begin);
    machine.run_until(|| machine.status(0).is_some_and(|status| status.leader.is_some()));
    assert_stays(&machine, seconds(5), || !machine.state().is_on);
}

#[test]
fn a_flood_of_command_frames_does_not_starve_the_commands_of_the_product() {
    for (seed, period) in [(0, 25), (1, 10), (2, 10), (3, 3)] {
        // Otherwise the frames that are lost would stop the pump.
        let machine =
            blank_with(derived(3, BUS).with_bus_load(10).without_stop_command(), seed, |_| Box::new(follow_flow));
        machine.commission();
        machine.set_input(KEYPAD, &[1, 0], ms(period));
        for flow in [1, 7, 1, 7] {
            machine.run_for(seconds(1));
            machine.set_input(FLOW, &[flow], SENSOR_PERIOD);
            let delay = machine.run_until(|| machine.state().is_on == (flow != 7));
            assert!(delay < machine.longest_gap().times(2), "seed {seed}: {delay:?}");
        }
    }
}

#[test]
fn a_leader_can_record_an_input_that_never_arrives() {
    let machine = blank_with(SETTINGS, 5, |_| {
        Box::new(|cycle| {
            let flow = cycle.data(FLOW)[0];
            if cycle.is_missing(FLOW) && cycle.state().notes == 0 {
                cycle.submit(Command::Note(flow.into()));
            }
        })
    });
    machine.silence_input(FLOW);
    machine.hold(0, Button::Begin);
    machine.run_until(|| machine.state().notes > 0);
}

#[test]
fn a_board_that_loses_the_bus_of_the_commands_hands_over() {
    let (machine, [active, ..]) = running_without_frames_on_first_bus();
    machine.unplug_from(active, 0);
    assert!(machine.run_until(|| machine.active().is_some_and(|board| board != active)) < TIMEOUT.times(6));
    machine.send(SWITCH, &[0]);
    assert!(machine.run_until(|| !machine.is_pin_on()) < TIMEOUT);
}

#[test]
fn a_board_that_loses_the_bus_of_the_commands_hands_over_to_a_board_with_a_penalty() {
    let (machine, _) = running_without_frames_on_first_bus();
    for _ in 0..2 {
        restart(&machine, roles(&machine)[0]);
        machine.run_for(TIMEOUT.times(5));
    }
    machine.unplug_from(roles(&machine)[0], 0);
    for _ in 0..6 {
        machine.send(SWITCH, &[0]);
        machine.run_for(TIMEOUT);
    }
    assert!(!machine.is_pin_on() && !machine.state().is_on, "{machine}");
}

#[test]
fn no_board_drives_while_all_lack_the_bus_of_the_commands() {
    let (machine, _) = running_without_frames_on_first_bus();
    // The boards notice the repair in another order each time.
    for outage in 0..4 {
        assert_no_start(&machine, || machine.cut_bus(0));
        machine.run_for(ms(13 * outage));
        assert_stays(&machine, TIMEOUT.times(2), || machine.active().is_none());
        assert!((0..3).all(|board| matches!(reason(&machine, board), Some(Reason::CommandBus(_)))), "{machine}");
        machine.restore_bus(0);
        assert!(machine.run_until(|| machine.is_pin_on()) < TIMEOUT.times(3));
    }
    assert_eq!(stops(&machine), []);
}

#[test]
fn a_board_without_the_bus_of_the_commands_stops_although_all_boards_miss_a_device() {
    let settings =
        SETTINGS.with_second_bus(SECOND_BUS).with_inputs(const { &[DRIVE.on_second_bus()] }).with_outputs(&[]);
    let machine = blank_with(settings, 7, |_| Box::new(|cycle| cycle.drive_pin()));
    machine.commission();
    let [active, ..] = roles(&machine);
    machine.unplug_from(active, 0);
    assert!(machine.run_until(|| machine.active().is_some_and(|board| board != active)) < TIMEOUT.times(5));
}

fn running_without_frames_on_first_bus() -> (Machine<Pump>, [usize; 3]) {
    let settings = SETTINGS.with_second_bus(SECOND_BUS).with_inputs(&[]).with_outputs(&[]);
    let machine = blank_with(settings, 6, |_| {
        Box::new(|cycle| cycle.drive_pin_until(Instant(if cycle.state().is_on { u64::MAX } else { 0 })))
    });
    machine.commission();
    let boards = switch_on(&machine);
    (machine, boards)
}

const KEYPAD: Input = Input::optional(NOTE, 2, ms(300));

#[test]
fn each_change_of_a_repeated_frame_takes_effect_once() {
    let settings =
        SETTINGS.with_repeat_filter(|pump, command| matches!(command, Command::Note(note) if *note == pump.last_note));
    let machine = blank(settings, 7);
    machine.commission();
    for note in 1..=20_u16 {
        machine.set_input(KEYPAD, &note.to_le_bytes(), SENSOR_PERIOD);
        machine.run_for(ms(400));
        match note {
            5 => machine.cut_power(roles(&machine)[0]),
            15 => {
                (0..3).for_each(|board| restart(&machine, board));
                machine.run_until_ready();
            }
            _ => {}
        }
    }
    machine.run_for(seconds(70));
    assert_eq!((machine.state().notes, machine.state().is_disordered), (20, false));
    assert!((0..3).all(|board| warning(&machine, board).is_none()), "{machine}");
}

#[test]
fn an_idle_keypad_does_not_push_out_commands_that_wait_for_a_failover() {
    let settings =
        SETTINGS.with_repeat_filter(|pump, command| matches!(command, Command::Note(note) if *note == pump.last_note));
    for seed in 0..4 {
        let machine = blank(settings, seed);
        machine.commission();
        machine.set_input(KEYPAD, &[1, 0], ms(20));
        let [active, ..] = switch_on(&machine);
        machine.run_for(seconds(1));
        machine.cut_power(active);
        machine.send(SWITCH, &[0]);
        machine.run_for(seconds(4));
        assert!(!machine.state().is_on && machine.state().notes == 1, "{machine}");
    }
}

#[test]
fn a_lasting_high_command_rate_is_a_warning_but_a_burst_is_not() {
    let machine = commissioned(8);
    let warns = |board: usize| matches!(warning(&machine, board), Some(Warning::CommandRate(60..)));
    machine.run_for(seconds(30));
    machine.set_input(KEYPAD, &[1, 0], ms(50));
    machine.run_for(seconds(2));
    machine.silence_input(KEYPAD);
    assert_stays(&machine, seconds(60), || !warns(0));
    machine.set_input(KEYPAD, &[1, 0], seconds(1));
    machine.run_until(|| (0..3).all(warns));
}

fn hold_version(config: &mut Config) {
    config.command_version = 1;
    config.hold_command_version(0);
}

#[test]
fn a_trial_starts_no_timestamps_and_can_be_rolled_back() {
    let old = SETTINGS.with_config(|config| {
        config.time_stamps = false;
        config.capabilities = Capabilities::from_bits(config.capabilities.bits() & !Capabilities::TIME.bits());
    });
    let (machine, _) = running_with(old, 9);
    for settings in [SETTINGS.with_config(hold_version), old] {
        for board in 0..3 {
            machine.install(board, settings, control);
            machine.run_until_ready();
        }
        // A blank spare must not take the machine for a new one.
        machine.replace(0);
        machine.run_until_ready();
        for board in [1, 2, 1, 2] {
            restart(&machine, board);
            machine.run_until_ready();
        }
        machine.send(DOSE, &[9]);
        machine.run_for(TIMEOUT);
        assert_eq!(machine.state().until, None);
    }
}

#[test]
fn a_new_machine_has_timers_although_its_version_is_held() {
    let machine = blank(SETTINGS.with_config(hold_version), 10);
    machine.commission();
    machine.send(DOSE, &[1]);
    machine.run_until(|| machine.is_pin_on());
    machine.run_until(|| machine.state().until.is_none());
}
