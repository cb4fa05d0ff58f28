//! Live values, frames that are sent on a change or only once, and small extended identifiers.

use std::cell::Cell;

use quoring::Instant;
use quoring::controller::EXTENDED;
use quoring_kit::leak;

use super::*;

const COUNTER: u32 = 0x203;
const FAST: Output = Output::new(COUNTER, 2, ms(20)).live();
const SLOW: Output = Output::new(COUNTER, 2, seconds(3)).live();
const DISPLAY: Output = Output::new(0x204, 1, seconds(1)).on_change(ms(200));
const ENABLE: Output = Output::once(0x205, 1);

fn commissioned_with(
    outputs: &'static [Output],
    seed: u64,
    control: impl Fn(&mut Cycle<'_, Pump>) + Copy + 'static,
) -> Machine<Pump> {
    let machine = blank_with(SETTINGS.with_outputs(outputs), seed, move |_| Box::new(control));
    machine.commission();
    machine
}

fn counting(output: Output, seed: u64) -> (Machine<Pump>, [usize; 3]) {
    let machine = commissioned_with(leak([output]), seed, move |cycle| {
        cycle.set(output, &cycle.last_sent(output).map_or(0, |last| u16::from_le_bytes(last) + 1).to_le_bytes());
    });
    machine.run_for(seconds(4));
    let boards = roles(&machine);
    (machine, boards)
}

fn counts(machine: &Machine<Pump>, start: Instant) -> Vec<u16> {
    machine.frames_after(COUNTER, start).iter().map(|it| u16::from_le_bytes(it.data().try_into().unwrap())).collect()
}

#[track_caller]
fn assert_continues(machine: &Machine<Pump>, old: usize) {
    machine.run_until(|| machine.active().is_some_and(|new| new != old));
    machine.run_for(ms(100));
    assert_ne!(machine.frames(COUNTER).last().unwrap().board, old);
    let counts = counts(machine, Instant(0));
    assert_eq!(counts.windows(2).find(|pair| pair[1] != pair[0] + 1), None);
}

#[test]
fn a_live_counter_continues_after_each_fault_of_the_active_board() {
    type Fault = fn(&Machine<Pump>, usize);
    let faults: [Fault; 5] = [
        Machine::cut_power,
        Machine::unplug,
        Machine::hang,
        |machine, board| machine.block_input(board, FLOW),
        |machine, board| machine.run_task(board, async |handle| handle.hand_over().await).unwrap(),
    ];
    for (seed, fault) in (0..).zip(faults) {
        let (machine, [active, ..]) = counting(FAST, seed);
        let last = machine.status(active).unwrap().last;
        machine.run_for(seconds(2));
        assert_eq!(machine.status(active).unwrap().last, last, "it stays out of the log");
        fault(&machine, active);
        assert_continues(&machine, active);
    }
}

#[test]
fn a_restarted_standby_ranks_last_until_it_has_the_live_value() {
    for seed in 0..6 {
        let (machine, [active, one, other]) = counting(SLOW, seed);
        let (restarted, informed) = if seed % 2 == 0 { (one, other) } else { (other, one) };
        let start = machine.now();
        machine.run_until(|| !counts(&machine, start).is_empty());
        restart(&machine, restarted);
        // Its other reasons to rank last end before the next frame.
        machine.run_for(ms(2900));
        machine.cut_power(active);
        assert_continues(&machine, active);
        assert_eq!(machine.active(), Some(informed));
    }
}

#[test]
fn a_restarted_active_board_does_not_reset_the_live_value() {
    for seed in 0..6 {
        let (machine, [active, ..]) = counting(FAST, seed);
        restart(&machine, active);
        assert_continues(&machine, active);
    }
}

#[test]
fn a_live_value_starts_again_after_a_blackout() {
    let (machine, _) = counting(FAST, 1);
    (0..3).for_each(|board| restart(&machine, board));
    let start = machine.now();
    machine.run_until(|| counts(&machine, start).len() == 3);
    assert_eq!(counts(&machine, start), [0, 1, 2]);
}

#[test]
fn a_change_is_sent_at_once_and_the_newest_of_several_after_the_minimum_interval() {
    let machine = commissioned_with(&[DISPLAY], 1, |cycle| {
        _ = cycle.is_missing(DRIVE);
        cycle.set(DISPLAY, &cycle.data(DRIVE)[..1]);
    });
    machine.silence_input(DRIVE);
    machine.run_for(seconds(2));
    let idle = machine.now();
    machine.run_until(|| !machine.frames_after(0x204, idle).is_empty());
    machine.run_for(ms(300));
    let start = machine.now();
    for value in 2..6 {
        machine.send(0x183, &[value]);
        machine.run_for(ms(30));
    }
    machine.run_for(ms(1200));
    let [first, newest, repeated] = machine.frames_after(0x204, start)[..] else { panic!("three frames") };
    assert_eq!([first.data(), newest.data(), repeated.data()], [[2], [5], [5]]);
    let times = [first.time - start, newest.time - first.time, repeated.time - newest.time];
    assert!(times.iter().zip([0, 200_000, 1_000_000]).all(|(time, it)| time.0.abs_diff(it) < 3000), "{times:?}");
}

#[test]
fn a_frame_that_may_have_been_withdrawn_is_repeated_after_the_minimum_interval() {
    const LIMITS: Output = Output::new(0x204, 1, seconds(10)).on_change(seconds(3));
    let machine = commissioned_with(&[LIMITS], 1, |cycle| cycle.set(LIMITS, &[1]));
    let start = machine.now();
    machine.run_until(|| !machine.frames_after(0x204, start).is_empty());
    machine.cut_bus(0);
    machine.run_for(ms(800));
    machine.restore_bus(0);
    machine.run_for(seconds(4));
    let [first, second] = machine.frames_after(0x204, start)[..] else { panic!("two frames") };
    assert!(first.board == second.board && (second.time - first.time).0.abs_diff(3_000_000) < 3000, "{second:?}");
}

/// Returns a machine, and for each board a switch that makes it send one frame.
fn enabling(seed: u64) -> (Machine<Pump>, &'static [Cell<bool>; 3]) {
    let is_wanted: &[Cell<bool>; 3] = leak(Default::default());
    let machine = commissioned_with(&[ENABLE], seed, move |cycle| {
        let is_wanted = &is_wanted[usize::from(cycle.board())];
        is_wanted.set(is_wanted.get() && !cycle.send_once(ENABLE, &[1]));
    });
    (machine, is_wanted)
}

#[test]
fn only_the_active_board_sends_a_one_time_frame_and_never_repeats_it() {
    let (machine, is_wanted) = enabling(1);
    is_wanted.iter().for_each(|it| it.set(true));
    machine.run_for(seconds(5));
    assert_eq!(Vec::from_iter(machine.frames(0x205).iter().map(|it| it.board)), [machine.active().unwrap()]);
    assert_eq!(is_wanted.iter().filter(|it| it.get()).count(), 2);
    assert_eq!(machine.output(ENABLE), Some(vec![1]));
}

#[test]
fn a_one_time_frame_behind_a_loose_plug_ends_with_the_lease() {
    for (outage, arrivals) in [(ms(100), 1), (seconds(4), 0)] {
        let (machine, is_wanted) = enabling(2);
        let [active, ..] = roles(&machine);
        machine.unplug(active);
        is_wanted[active].set(true);
        machine.run_for(outage);
        assert!(!is_wanted[active].get(), "the CAN controller has accepted it");
        machine.plug(active);
        machine.run_for(seconds(2));
        assert_eq!(machine.frames(0x205).len(), arrivals, "after {outage:?}");
    }
}

#[test]
fn a_small_extended_identifier_never_goes_out_as_a_standard_frame() {
    const ONCE: Output = Output::once(EXTENDED | 0x205, 1);
    const REPEATED: Output = Output::new(0x206, 1, ms(50)).extended().live();
    let machine = commissioned_with(&[ONCE, REPEATED], 1, |cycle| {
        cycle.set(REPEATED, &[cycle.last_sent(REPEATED).map_or(0, |[_]| 6)]);
        if cycle.is_active() && cycle.count(FLOW) > 0 {
            cycle.send_once(ONCE, &[5]);
            cycle.send(EXTENDED | 0x207, &[7], TIMEOUT);
        }
    });
    machine.run_for(ms(500));
    for id in 0x205..=0x207 {
        assert_eq!((machine.last_frame(EXTENDED | id), machine.last_frame(id)), (Some(vec![id as u8]), None));
        assert!(machine.frames(EXTENDED | id).iter().all(|frame| frame.is_extended() && frame.id() == id));
    }
}
