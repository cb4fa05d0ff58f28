//! An authentication key, and its rotation.

use quoring::NodeSet;
use quoring::status::{Cause, Trouble};

use super::*;

const NEW_KEY: [u8; 16] = *b"the key after it";
const KEYED: Settings<Pump> = SETTINGS.with_key(KEY);

/// The three rounds of a rotation.
pub(super) const ROUNDS: [([u8; 16], Option<[u8; 16]>); 3] =
    [(KEY, Some(NEW_KEY)), (NEW_KEY, Some(KEY)), (NEW_KEY, None)];

fn has_joined(machine: &Machine<Pump>, board: usize) -> bool {
    machine.status(board).is_some_and(|status| status.leader.is_some())
}

#[test]
fn a_machine_with_a_key_fails_over_and_is_repaired() {
    let (machine, [first, ..]) = running_with(KEYED, 1);
    machine.cut_power(first);
    assert!(failover(&machine, first) <= machine.longest_gap());
    machine.replace(first);
    machine.run_until_ready();

    let [one, survivor, other] = roles(&machine);
    [one, other].into_iter().for_each(|board| machine.replace(board));
    machine.rescue(survivor);
    switch_on(&machine);
}

#[test]
fn a_board_with_a_wrong_key_or_none_never_joins_and_says_why() {
    let mistakes: [fn(&Machine<Pump>, usize); 2] =
        [|machine, board| machine.set_keys(board, NEW_KEY, None), Machine::remove_key];
    let (machine, [active, spare, _]) = running_with(KEYED, 2);
    for mistake in mistakes {
        machine.replace(spare);
        mistake(&machine, spare);
        assert_stays(&machine, seconds(15), || !has_joined(&machine, spare) && drives(&machine, active));
        assert!(machine.report(spare).unwrap().to_string().contains("key"), "{machine}");
        let Trouble { cause, nodes } = machine.health(active).unwrap().present;
        assert_eq!((cause, nodes), (Cause::OTHER_KEY, NodeSet::from_bits(1 << spare)));
    }
    machine.replace(spare);
    machine.run_until_ready();
}

#[test]
fn a_rotation_does_not_interrupt_the_output_and_locks_the_old_key_out() {
    let (machine, [active, standby, _]) = running_with(KEYED, 3);
    for (key, other) in ROUNDS {
        for board in 0..3 {
            machine.set_keys(board, key, other);
            assert_stays(&machine, seconds(2), || drives(&machine, active));
        }
        restart(&machine, standby);
        assert_stays(&machine, seconds(2), || drives(&machine, active));
        assert!(has_joined(&machine, standby));
    }
    machine.replace(standby);
    assert_stays(&machine, seconds(8), || !has_joined(&machine, standby));
    machine.set_keys(standby, NEW_KEY, None);
    machine.run_until_ready();
    machine.cut_power(active);
    failover(&machine, active);
}

#[test]
fn a_blank_key_is_refused() {
    for blank_key in [[0; 16], [0xFF; 16]] {
        assert_found(&["key"], || drop(blank(SETTINGS.with_key(blank_key), 0)));
        for (key, other) in [(blank_key, None), (KEY, Some(blank_key))] {
            let machine = blank(KEYED, 0);
            machine.set_keys(0, key, other);
            assert_found(&["board 0 refuses its keys"], || machine.run_for(ms(50)));
        }
    }
}

#[test]
fn a_machine_without_a_key_cannot_rotate_one() {
    let machine = blank(SETTINGS, 0);
    machine.set_keys(0, KEY, None);
    assert_found(&["with_key"], || machine.run_for(ms(50)));
}
