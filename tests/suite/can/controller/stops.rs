//! A command frame takes effect, or the stop command does.

use quoring::Role;
use quoring::parts::controller::{BoardReason, MaintenanceFrame};

use super::*;

const FAST: Settings<Pump> = derived(3, BUS);

fn cut_all_but(machine: &Machine<Pump>, survivor: usize) {
    (0..3).filter(|board| *board != survivor).for_each(|board| machine.cut_power(board));
}

fn restore_all(machine: &Machine<Pump>) {
    (0..3).filter(|board| !machine.has_power(*board)).for_each(|board| machine.restore_power(board));
}

#[test]
fn a_stop_in_an_outage_is_obeyed_whichever_board_has_heard_it() {
    for (seed, wait) in [50, 400, 5000].into_iter().enumerate() {
        for role in 0..3 {
            let (machine, boards) = running_with(FAST, seed as u64);
            cut_all_but(&machine, boards[role]);
            machine.run_for(seconds(2));
            machine.send(SWITCH, &[0]);
            machine.run_for(ms(wait));
            assert_no_start(&machine, || restore_all(&machine));
            assert!(wait < 5000 || stops(&machine) == [StopCause::LostFrame], "{machine}");
            switch_on(&machine);
        }
    }
}

#[test]
fn the_bus_and_the_report_name_the_cause_of_a_stop() {
    let (machine, [survivor, ..]) = running_with(FAST, 1);
    cut_all_but(&machine, survivor);
    machine.run_for(seconds(2));
    machine.send(SWITCH, &[0]);
    machine.run_for(seconds(3));
    assert_no_start(&machine, || restore_all(&machine));
    let id = HEALTH + 8 + survivor as u32;
    let frame = MaintenanceFrame::decode(HEALTH, id, &machine.last_frame(id).unwrap());
    assert!(
        matches!(frame, Some(MaintenanceFrame::Reason(_, BoardReason::Stopping(StopCause::LostFrame)))),
        "{frame:?}"
    );
    assert!(machine.report(survivor).unwrap().to_string().contains("stopped the machine because a command frame"));
}

#[test]
fn a_start_from_before_an_outage_does_not_outlive_a_later_stop() {
    let machine = blank(FAST, 2);
    machine.commission();
    let [active, ..] = roles(&machine);
    assert_no_start(&machine, || {
        cut_all_but(&machine, active);
        machine.send(SWITCH, &[1]);
        machine.run_for(seconds(2));
        machine.send(SWITCH, &[0]);
        machine.run_for(seconds(10));
        restore_all(&machine);
    });
}

#[test]
fn a_stop_that_the_leader_has_missed_takes_effect_soon_after_its_expiry() {
    let (machine, [active, ..]) = running(3);
    machine.unplug(active);
    machine.send(SWITCH, &[0]);
    machine.run_for(ms(20));
    machine.plug(active);
    assert!(machine.run_until(|| !machine.is_pin_on()) < machine.longest_gap() + TIMEOUT.times(2));
    assert!(machine.active() == Some(active) && !machine.state().is_on);
}

#[test]
fn a_frame_that_may_be_lost_causes_no_stop() {
    const COMMANDS: &[CommandInput<Command>] = &[
        CommandInput::new(SWITCH, 1, |data| Some(Command::Switch(data[0] == 1))),
        CommandInput::new(NOTE, 1, |data| Some(Command::Note(data[0].into()))).may_be_lost().within(ms(100)),
    ];
    let (machine, [survivor, ..]) = running_with(FAST.with_commands(COMMANDS), 4);
    cut_all_but(&machine, survivor);
    for note in 1..100 {
        machine.send(NOTE, &[note]);
        machine.run_for(ms(30));
    }
    restore_all(&machine);
    machine.run_until(|| machine.is_pin_on());
    assert_stays(&machine, seconds(3), || machine.is_pin_on());
}

#[test]
fn a_flood_of_frames_that_may_be_lost_makes_way_for_the_others() {
    const COMMANDS: &[CommandInput<Command>] = &[
        CommandInput::new(SWITCH, 1, |data| Some(Command::Switch(data[0] == 1))),
        CommandInput::new(NOTE, 1, |data| Some(Command::Note(data[0].into()))).may_be_lost(),
    ];
    let (machine, _) = running_with(FAST.with_commands(COMMANDS), 4);
    for is_on in [false, true].repeat(5) {
        machine.send(SWITCH, &[is_on.into()]);
        for note in 0..100 {
            machine.send(NOTE, &[note]);
            machine.run_for(ms(4));
        }
        assert_eq!(machine.is_pin_on(), is_on, "{machine}");
    }
    assert_eq!(stops(&machine), []);
}

#[test]
fn an_expiry_below_the_longest_gap_is_refused() {
    const COMMANDS: &[CommandInput<Command>] = &[CommandInput::new(SWITCH, 0, |_| Some(Command::Stop)).within(ms(100))];
    assert_found(&["0x210", "`within`", "`may_be_lost`"], || blank(FAST.with_commands(COMMANDS), 5).commission());
}

/// Two keypads repeat their frames, with an alive counter.
#[test]
fn idle_keypads_neither_push_out_a_stop_nor_cause_one() {
    const COMMANDS: &[CommandInput<Command>] = &[
        CommandInput::new(SWITCH, 1, |data| Some(Command::Switch(data[0] == 1))),
        CommandInput::new(NOTE, 1, |_| Some(Command::Note(0))),
        CommandInput::new(DOSE, 1, |_| Some(Command::Dose(0))),
    ];
    let settings = FAST.with_commands(COMMANDS).with_repeat_filter(|_, command| !matches!(command, Command::Switch(_)));
    let (machine, _) = running_with(settings, 6);
    let idle = |count: u8| {
        for alive in 0..count {
            machine.send([NOTE, DOSE][usize::from(alive % 2)], &[0, alive]);
            machine.run_for(ms(25));
        }
    };
    for delay in 0..4 {
        let [active, ..] = switch_on(&machine);
        machine.cut_power(active);
        assert_no_start(&machine, || {
            idle(delay);
            machine.send(SWITCH, &[0]);
            idle(100);
        });
        machine.restore_power(active);
    }
    let [survivor, ..] = switch_on(&machine);
    cut_all_but(&machine, survivor);
    idle(250);
    restore_all(&machine);
    idle(250);
    assert!(machine.is_pin_on() && stops(&machine).is_empty(), "{machine}");
}

#[test]
fn a_repeat_is_not_applied_behind_a_lost_frame() {
    let settings = FAST.with_repeat_filter(|_, command| matches!(command, Command::Note(_)));
    let (machine, [survivor, ..]) = running_with(settings, 9);
    cut_all_but(&machine, survivor);
    machine.run_for(seconds(2));
    machine.send(SWITCH, &[0]);
    machine.run_for(seconds(3));
    machine.set_input(Input::optional(NOTE, 2, TIMEOUT), &[1, 0], ms(25));
    assert_no_start(&machine, || restore_all(&machine));
    assert_eq!(machine.state().notes, 0);
}

/// The state on the standby still says "off" when it hears the STOP.
#[test]
fn a_stop_is_no_repeat_while_a_missed_start_waits_in_the_log() {
    let settings = FAST.with_repeat_filter(|pump, command| matches!(command, Command::Switch(on) if *on == pump.is_on));
    let (machine, [active, standby, other]) = running_with(settings, 11);
    let last = || machine.status(standby).map(|status| status.last);
    machine.send(SWITCH, &[0]);
    machine.run_for(ms(300));
    machine.cut_power(other);
    machine.unplug(standby);
    machine.send(SWITCH, &[1]);
    machine.run_for(ms(5));
    machine.plug(standby);
    let start = machine.status(active).map(|status| status.last);
    machine.run_until(|| last() == start);
    machine.cut_power(active);
    assert!(machine.status(standby).is_some_and(|status| status.applied < status.last), "{machine}");
    assert_no_start(&machine, || {
        machine.run_for(ms(25));
        machine.send(SWITCH, &[0]);
        machine.run_for(ms(5));
        machine.restore_power(other);
    });
    assert_eq!((machine.active(), stops(&machine)), (Some(standby), vec![StopCause::LostFrame]));
}

/// The standby hears STOP, START and a note. It applies the START, and a later STOP that it has
/// missed. The note seems to follow that entry, but is older.
#[test]
fn no_frame_is_appended_after_an_entry_against_the_bus_order() {
    let (machine, [active, standby, other]) = running(12);
    let send_without = |board: usize, id: u32, data: &[u8]| {
        machine.unplug(board);
        machine.send(id, data);
        machine.run_for(ms(2));
        machine.plug(board);
    };
    machine.cut_power(other);
    send_without(active, SWITCH, &[0]);
    machine.send(SWITCH, &[1]);
    machine.run_for(ms(30));
    send_without(active, NOTE, &[1, 0]);
    send_without(standby, SWITCH, &[0]);
    machine.run_until(|| machine.status(standby).map(|it| it.applied) == machine.status(active).map(|it| it.last));
    machine.cut_power(active);
    machine.restore_power(other);
    machine.run_until(|| machine.active() == Some(standby));
    assert_eq!((machine.state().notes, stops(&machine)), (0, vec![StopCause::LostFrame]));
}

/// The leader changes while a standby catches up from a snapshot, which can fill the log. That
/// depends on the timing, so the test searches for runs in which the frames expire.
#[test]
fn frames_do_not_overtake_the_stop_in_a_full_log() {
    let stops_first = |seed: u64| {
        let (machine, [active, standby, successor]) = running_with(FAST.with_bus_load(20), seed);
        machine.allow_flash_wear();
        let mut notes = 1_u16..;
        let mut send_until = |limit: usize, is_done: &dyn Fn() -> bool| {
            notes.by_ref().take(limit).any(|note| {
                machine.send(NOTE, &note.to_le_bytes());
                machine.run_for(ms(25));
                is_done()
            })
        };
        machine.cut_power(standby);
        send_until(300, &|| false);
        machine.restore_power(standby);
        send_until(20, &|| false);
        restart(&machine, active);
        send_until(150, &|| machine.report(successor).is_some_and(|report| report.stop.is_some())).then_some(())?;
        let status = machine.status(successor).filter(|status| status.role == Role::Leader)?;
        let in_log = machine.state().notes + status.last.since(status.applied) as u16;
        let has_ended = || !machine.state().is_on || machine.state().notes > in_log;
        Some(send_until(150, &has_ended) && !machine.state().is_on)
    };
    assert_eq!(Vec::from_iter((0..30).filter_map(stops_first).take(3)), [true; 3]);
}

#[test]
fn more_frames_than_the_ledger_holds_stop_the_machine() {
    let (machine, [active, ..]) = running(7);
    machine.cut_power(active);
    assert_no_start(&machine, || {
        machine.send(SWITCH, &[0]);
        for note in 1..=100 {
            machine.run_for(ms(5));
            machine.send(NOTE, &[note, 0]);
        }
    });
    assert_eq!(stops(&machine), [StopCause::LostFrame; 2]);
}

/// The ledgers of the standbys overflow, and only count the STOP that the leader has missed.
#[test]
fn the_entry_of_a_dropped_frame_does_not_confirm_a_counted_stop() {
    const COMMANDS: &[CommandInput<Command>] = &[
        CommandInput::new(SWITCH, 1, |data| Some(Command::Switch(data[0] == 1))),
        CommandInput::new(NOTE, 1, |data| Some(Command::Note(data[0].into()))),
        CommandInput::new(SAMPLE, 0, |_| Some(Command::Idle)).may_be_lost(),
    ];
    for notes in [56, 57, 60] {
        let machine = blank(SETTINGS.with_commands(COMMANDS), 13).with_flash(SEPARATE_BANK);
        machine.commission();
        let [active, ..] = switch_on(&machine);
        machine.unplug(active);
        machine.send(SWITCH, &[0]);
        machine.run_for(ms(2));
        machine.plug(active);
        machine.send(SAMPLE, &[]);
        machine.run_for(ms(1));
        (1..=notes).for_each(|note| machine.send(NOTE, &[note]));
        machine.run_for(seconds(5));
        assert!(!machine.is_pin_on(), "{notes} notes: {machine}");
    }
}

#[test]
fn no_older_frame_follows_the_stop_for_an_overrun() {
    let (machine, _) = running_with(FAST.with_repeat_filter(|_, _| false), 10);
    machine.allow_flash_wear();
    // The STOP in the middle of a burst is lost if the burst meets an erase.
    for round in 0..200 {
        let switches = [1, 1, 1, 1, 0].map(|is_on| (SWITCH, is_on));
        for (id, data) in switches.into_iter().chain([(DOSE, 0); 4]) {
            machine.send(id, &[data]);
            machine.run_for(ms(3 + round % 5));
        }
        machine.run_for(ms(900));
        assert!(!machine.is_pin_on(), "round {round}: {machine}");
        if stops(&machine).contains(&StopCause::Overrun) {
            return;
        }
    }
    panic!("no burst has met an erase");
}

#[test]
fn a_rescue_stops_the_machine_even_if_the_survivor_restarts_meanwhile() {
    for delay in [0, 100, 250, 400, 5000] {
        let (machine, [active, survivor, other]) = running_with(FAST, 8);
        [active, other].into_iter().for_each(|board| machine.replace(board));
        machine.run_for(seconds(15));
        assert_no_start(&machine, || {
            machine.hold(survivor, Button::Begin);
            machine.run_for(ms(delay));
            restart(&machine, survivor);
            machine.run_until_ready();
        });
        switch_on(&machine);
        restart(&machine, survivor);
        machine.run_until_ready();
        assert!(machine.is_pin_on(), "{machine}");
        machine.replace(survivor);
        machine.run_until_ready();
        assert!(machine.is_pin_on(), "its spare has copied the rescue:\n{machine}");
    }
}
