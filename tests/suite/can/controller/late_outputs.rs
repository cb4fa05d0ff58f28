//! Each output is sent in time, or the board reports that it is not.

use quoring::Instant;

use super::*;

const PERIOD: Duration = seconds(2);
const SLOW: Output = Output::new(0x351, 1, PERIOD);

/// Returns the longest time without this frame, from `start` until now.
fn longest_pause(machine: &Machine<Pump>, id: u32, start: Instant) -> Duration {
    let sent = machine.frames_after(id, start).into_iter().map(|frame| frame.time);
    let times = Vec::from_iter([start].into_iter().chain(sent).chain([machine.now()]));
    times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap()
}

/// Runs until `lead` before the next frame of `SLOW`.
fn run_until_due(machine: &Machine<Pump>, lead: Duration) {
    let now = machine.now();
    machine.run_until(|| !machine.frames_after(0x351, now).is_empty());
    machine.run_for(PERIOD - lead);
}

#[test]
fn an_output_that_is_withdrawn_with_an_expired_status_frame_is_sent_again() {
    let machine = blank_with(SETTINGS.with_outputs(&[SLOW]), 1, |board| {
        let mut due = Instant(0);
        Box::new(move |cycle| {
            cycle.set(SLOW, &[1]);
            if cycle.now() >= due && cycle.send(0x310 + board as u32, &[], ms(50)) {
                due = cycle.now() + ms(50);
            }
        })
    });
    machine.commission();
    let (start, [active, ..]) = (machine.now(), roles(&machine));
    machine.run_for(PERIOD.times(3));
    assert_eq!(machine.frames_after(0x351, start).len(), 3, "without a fault, it keeps its period");
    for lead in [1, 8, 15, 22, 29] {
        run_until_due(&machine, ms(lead));
        machine.unplug(active);
        machine.run_for(ms(100));
        machine.plug(active);
    }
    machine.run_for(PERIOD.times(2));
    assert!(longest_pause(&machine, 0x351, start) < PERIOD + ms(200));
}

#[test]
fn an_output_that_is_withdrawn_while_the_other_bus_renews_the_lease_is_sent_again() {
    const ON_SECOND: Output = SLOW.on_second_bus();
    let settings = SETTINGS.with_second_bus(SECOND_BUS).with_outputs(&[ON_SECOND]);
    let machine = blank_with(settings, 1, |_| Box::new(|cycle| cycle.set(ON_SECOND, &[1])));
    machine.commission();
    let start = machine.now();
    run_until_due(&machine, ms(5));
    machine.cut_bus(1);
    machine.run_for(TIMEOUT);
    machine.restore_bus(1);
    machine.run_for(PERIOD.times(2));
    assert!(longest_pause(&machine, 0x351, start) < PERIOD + machine.longest_gap());
}

#[test]
fn outputs_that_change_all_the_time_starve_no_other_one() {
    const fn ramp(id: u32) -> Output {
        Output::new(id, 8, ms(100)).on_change(ms(1))
    }
    const OUTPUTS: &[Output] = &[ramp(0x203), ramp(0x204), ramp(0x205), ramp(0x206), ramp(0x207), SPEED];
    let machine = blank_with(SETTINGS.with_outputs(OUTPUTS), 1, |_| {
        Box::new(|cycle| {
            OUTPUTS[..5].iter().for_each(|&output| cycle.set(output, &cycle.now().0.to_le_bytes()));
            cycle.set(SPEED, &[1, 1]);
        })
    });
    machine.commission();
    let start = machine.now();
    machine.run_for(seconds(2));
    for id in 0x202..=0x207 {
        assert!(longest_pause(&machine, id, start) < ms(120), "{id:#x}");
    }
    assert_eq!(warning(&machine, roles(&machine)[0]), None);
}

#[test]
fn an_output_behind_a_flood_of_other_frames_is_reported() {
    const ON_SECOND: Output = SPEED.on_second_bus();
    let machine = blank_with(SETTINGS.with_second_bus(SECOND_BUS).with_outputs(&[ON_SECOND]), 1, |_| {
        Box::new(|cycle| {
            cycle.set(ON_SECOND, &[1, 1]);
            while cycle.is_active() && cycle.state().is_on && cycle.send_on_second_bus(0x310, &[0; 8], TIMEOUT) {}
        })
    });
    machine.commission();
    let [active, ..] = roles(&machine);
    machine.send(SWITCH, &[1]);
    assert!(
        machine.run_until(|| warning(&machine, active) == Some(Warning::LateOutput(0x202))) < machine.longest_gap()
    );
}

#[test]
fn periodic_outputs_that_exceed_the_bus_load_are_refused() {
    // Each takes 26 % of the first bus, and 13 % of the second one.
    const FIRST: [Output; 2] = [Output::new(0x202, 8, ms(2)), Output::new(0x203, 8, ms(2))];
    const SPLIT: &[Output] = &[FIRST[0], FIRST[1].on_second_bus(), Output::once(0x204, 8)];
    assert_found(&["0x203", "`with_bus_load`"], || drop(blank(SETTINGS.with_outputs(&FIRST), 0)));
    blank(SETTINGS.with_outputs(&FIRST).with_bus_load(52), 0);
    blank(SETTINGS.with_second_bus(SECOND_BUS).with_outputs(SPLIT).with_bus_load(26), 0);
}
