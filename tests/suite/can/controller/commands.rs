//! Commands from a tool and from the product.

mod stalls;

use std::cell::RefCell;
use std::rc::Rc;

use quoring::typed::Error;

use super::*;

fn send_notes(machine: &Machine<Pump>, notes: std::ops::RangeInclusive<u16>, pause: Duration) {
    for note in notes {
        machine.send(NOTE, &note.to_le_bytes());
        machine.run_for(pause);
    }
}

#[test]
fn each_frame_of_a_tool_takes_effect_once_through_erases_and_snapshots() {
    let (machine, [active, ..]) = running(1);
    send_notes(&machine, 1..=200, ms(60));
    machine.run_for(TIMEOUT);
    let state = machine.state();
    assert_eq!((state.notes, state.is_disordered), (200, false));
    assert!(machine.status(active).unwrap().snapshot.0 > 0 && machine.active() == Some(active));

    (0..3).for_each(|board| restart(&machine, board));
    machine.run_until_ready();
    assert!(machine.state() == state && machine.is_pin_on());
}

#[test]
fn the_frames_of_one_command_input_may_differ_in_length() {
    const PANEL: &[CommandInput<Command>] = &[CommandInput::new(SWITCH, 0, |data| match *data {
        [] => Some(Command::Switch(true)),
        [low, high] => Some(Command::Note(u16::from_le_bytes([low, high]))),
        _ => None,
    })];
    let machine = blank(SETTINGS.with_commands(PANEL), 1);
    machine.commission();
    for data in [&[][..], &[9], &[1, 2]] {
        machine.send(SWITCH, data);
        machine.run_for(ms(200));
    }
    let state = machine.state();
    assert_eq!((state.is_on, state.notes, state.last_note, warning(&machine, 0)), (true, 1, 0x201, None));
}

#[test]
fn ignored_frames_do_not_push_out_a_command_that_waits_for_a_leader() {
    for seed in [1, 11, 23] {
        let (machine, [active, ..]) = running(seed);
        // A standby drops the frames that it receives within two cycles of an entry.
        machine.run_for(ms(100));
        machine.cut_power(active);
        machine.send(SWITCH, &[0]);
        for _ in 0..60 {
            machine.send(SWITCH, &[0xFF]);
            machine.run_for(ms(40));
        }
        assert!(!machine.state().is_on, "seed {seed}: {machine}");
    }
}

#[test]
fn each_board_can_send_a_status_with_a_short_deadline() {
    let machine = blank_with(SETTINGS, 1, |_| {
        let mut is_sent = false;
        Box::new(move |cycle| {
            let id = 0x310 + u32::from(cycle.board());
            is_sent = is_sent || cycle.status().leader.is_some() && cycle.send(id, &[cycle.board()], ms(20));
        })
    });
    machine.commission();
    (0..3).for_each(|board| assert_eq!(machine.last_frame(0x310 + u32::from(board)), Some(vec![board])));
}

#[test]
fn frames_during_a_failover_take_effect_at_most_once_and_in_order() {
    let (machine, _) = running(2);
    let mut sent = 0;
    for (round, fault) in (0..6).zip([Machine::cut_power, Machine::unplug, Machine::hang].into_iter().cycle()) {
        let ([active, ..], before) = (roles(&machine), machine.state().notes);
        // The fault hits another phase of the first frame's replication each time.
        send_notes(&machine, sent + 1..=sent + 1, ms(1 + 3 * round));
        fault(&machine, active);
        send_notes(&machine, sent + 2..=sent + 9, ms(300));
        sent += 9;
        machine.run_until(|| machine.state().last_note == sent);
        let state = machine.state();
        assert!(!state.is_disordered && state.notes - before >= 7, "round {round}: {before}, then {state:?}");
        machine.restore_power(active);
        machine.plug(active);
        machine.run_until_ready();
    }
}

#[test]
fn a_frame_that_finds_no_leader_is_never_applied_late() {
    let (machine, [active, one, other]) = running(3);
    [active, one].into_iter().for_each(|board| machine.cut_power(board));
    machine.run_for(seconds(2));
    send_notes(&machine, 1..=1, seconds(4));
    machine.restore_power(one);
    machine.run_until_ready();
    assert_eq!(warning(&machine, other), Some(Warning::DroppedCommand(NOTE)));
    send_notes(&machine, 2..=2, TIMEOUT);
    assert_eq!((machine.state().notes, machine.state().last_note), (1, 2));
}

#[test]
fn a_command_takes_effect_while_no_board_is_fit_and_an_invalid_frame_has_none() {
    let (machine, _) = running(4);
    machine.silence_input(FLOW);
    machine.run_for(seconds(2));
    machine.send(SWITCH, &[2]);
    machine.send(SWITCH, &[]);
    assert_stays(&machine, TIMEOUT, || machine.state().is_on);
    machine.send(SWITCH, &[0]);
    assert!(machine.run_until(|| !machine.state().is_on) < TIMEOUT);
}

#[test]
fn a_product_gets_one_result_for_each_command_that_it_submits() {
    #[derive(Default)]
    struct Client {
        board: usize,
        wanted: u16,
        submitted: u16,
        results: Vec<Result<u16, Error>>,
    }
    let client = Rc::new(RefCell::new(Client::default()));
    let shared = Rc::clone(&client);
    let machine = blank_with(SETTINGS, 5, move |board| {
        let client = Rc::clone(&shared);
        Box::new(move |cycle| {
            let client = &mut *client.borrow_mut();
            client.results.extend(cycle.result(&Command::Note(0)));
            if board == client.board && client.submitted < client.wanted {
                let note = Command::Note(client.submitted + 1);
                client.submitted +=
                    u16::from(if cycle.is_active() { cycle.submit(note) } else { cycle.submit_local(note) });
            }
        })
    });
    machine.commission();
    let [active, standby, _] = roles(&machine);
    let submit = |board: usize, count: u16| {
        let wanted = client.borrow().wanted + count;
        client.replace_with(|old| Client { board, wanted, submitted: old.submitted, results: Vec::new() });
        machine.run_until(|| client.borrow().results.len() == usize::from(count));
        machine.run_for(ms(100));
        client.borrow().results.clone()
    };
    assert_eq!(submit(active, 3), [Ok(1), Ok(2), Ok(3)]);
    assert_eq!(submit(standby, 2), [Ok(4), Ok(5)]);

    machine.unplug(standby);
    machine.run_for(seconds(3));
    assert_eq!(submit(standby, 1), [Err(Error::Refused(quoring::Refused::Expired))]);
    machine.plug(standby);
    machine.run_until_ready();
    assert_eq!(submit(standby, 1), [Ok(6)]);
    assert!(!machine.state().is_disordered);
}
