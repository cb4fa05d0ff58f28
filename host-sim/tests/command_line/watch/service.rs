//! Boards that run no node send only service frames.

use quoring::transport::can::CanFrame;
use quoring_kit::can_bus::standard;
use quoring_kit::{ms, sleep};

use super::machine::{CLASSIC, Machine, NODES, Product};
use super::{findings, watch};
use crate::common::{Expected, contains};

const WAITS_FOR_ID: [u8; 8] = [1, 4, 0, 0, 0, 0, 0, 0];
const NEEDS_FIRMWARE: [u8; 8] = [1, 5, 0, 47, 0, 0, 0, 0];

/// The second one has no other device, and a timeout far below the period of the service frames.
const PRODUCTS: [Product; 2] = [CLASSIC, Product { bit_rate: 500_000, timeout: ms(100), foreign: 0, ..CLASSIC }];

fn without_nodes(product: Product) -> Machine {
    let machine = product.start(41);
    for place in 0..NODES {
        machine.switch_off(place);
        // Its controller still acknowledges frames.
        product.board(place).attach(machine.bus, place);
    }
    machine
}

/// Lets the boards in these places send a reason once a second.
fn repeat(machine: &Machine, places: &[u16], reason: [u8; 8], seconds: usize) {
    for _ in 0..seconds {
        for place in places {
            machine.bus.inject(CanFrame::new(standard(0x6C8 + place), &reason));
            if reason == WAITS_FOR_ID {
                machine.bus.inject(CanFrame::new(standard(0x6B0 + place), &[0; 4]));
            }
        }
        sleep(ms(1000));
    }
}

#[test]
fn a_new_machine_is_told_to_hold_begin() {
    for product in PRODUCTS {
        let machine = without_nodes(product);
        repeat(&machine, &[0, 1, 2], WAITS_FOR_ID, 10);
        let log = machine.take_log();
        let output = watch(&log, &product.options()).text(1);
        assert_eq!(findings(&output), ["The boards that are heard have no log, and wait for their first start."]);
        contains(&output, "hold BEGIN on board 0");
        watch(&log, "").refused("Give the right --health-id");
    }
}

#[test]
fn a_healthy_first_start_gives_no_finding() {
    for product in PRODUCTS {
        let machine = without_nodes(product);
        repeat(&machine, &[0, 1, 2], WAITS_FOR_ID, 10);
        machine.restart(0);
        repeat(&machine, &[1, 2], WAITS_FOR_ID, 4);
        (1..NODES).for_each(|place| machine.restart(place));
        sleep(ms(10_000));
        let output = watch(machine.take_log(), &product.options()).text(0);
        assert!(!output.contains("FINDING") && !output.contains("silent"), "{output}");
    }
}

#[test]
fn a_board_that_keeps_waiting_for_the_id_is_named() {
    let machine = without_nodes(CLASSIC);
    (0..2).for_each(|place| machine.restart(place));
    repeat(&machine, &[2], WAITS_FOR_ID, 15);
    let output = watch(machine.take_log(), &CLASSIC.options()).text(1);
    assert_eq!(findings(&output)[0], "Node 2 does not run: it waits for the id of the machine.");
}

#[test]
fn an_error_is_told_with_the_sentence_of_the_library() {
    const CAUSE: &str = "\"the log or the snapshot needs newer firmware\"";
    let machine = without_nodes(CLASSIC);
    repeat(&machine, &[0, 1, 2], NEEDS_FIRMWARE, 10);
    let output = watch(machine.take_log(), &CLASSIC.options()).text(1);
    let expected = |node| format!("Node {node} does not run: it reports the error -47, {CAUSE}.");
    assert_eq!(findings(&output), [0, 1, 2].map(expected));
    contains(&output, "Install it; the log is intact.");
}

#[test]
fn a_spare_with_an_error_hides_no_outage_of_the_others() {
    let machine = CLASSIC.start(42);
    machine.nodes.led_by_first();
    machine.switch_off(2);
    CLASSIC.board(2).attach(machine.bus, 2);
    repeat(&machine, &[2], NEEDS_FIRMWARE, 5);
    (0..2).for_each(|place| machine.switch_off(place));
    repeat(&machine, &[2], NEEDS_FIRMWARE, 5);
    let output = watch(machine.take_log(), &CLASSIC.options()).text(1);
    assert!(findings(&output).contains(&"The whole cluster was silent."), "{output}");
}
