//! What `watch` reports about the machine: the active node, fit boards, and fault tolerance.

use quoring::Instant;
use quoring::transport::can::CanFrame;
use quoring_kit::can_bus::{Bus, standard};
use quoring_kit::{assert_contains, executor, ms, sleep};

use super::machine::{CLASSIC, Machine, NODES, Product};
use super::two_buses::TwoBuses;
use super::{findings, watch};
use crate::common::{Expected, contains, read};

/// Returns a machine whose node 0 drives, and forgets the log of its start.
fn running(product: Product) -> Machine {
    let machine = product.start(91);
    machine.nodes.led_by_first();
    machine.run(15);
    machine.take_log();
    machine.run(10);
    machine
}

fn summary(machine: &Machine, code: i32) -> String {
    watch(machine.take_log(), &machine.product.options()).text(code).replace('\n', " ")
}

/// Sends the frames of a controller that misses the input 0x181.
fn send_reason(bus: &Bus, place: usize) {
    bus.inject(CanFrame::new(standard(0x6B0 + place as u16), &[0xEE, 0xFF, 0xC0, 0]));
    bus.inject(CanFrame::new(standard(0x6C8 + place as u16), &[1, 1, 0, 0, 0x81, 1, 0, 0]));
}

fn lose_input(machine: &Machine, place: usize) {
    let bus = machine.bus;
    executor().spawn(async move {
        loop {
            send_reason(bus, place);
            executor().sleep(ms(1000)).await;
        }
    });
    machine.nodes[place].set_fit_until(Instant(0));
}

#[test]
fn a_healthy_machine_has_a_driver_and_survives_a_failure() {
    let output = summary(&running(CLASSIC), 0);
    assert_contains(&output, &["Node 0 drives the output.", "show no gap", "nodes 1 and 2 could take over."]);
    let output = summary(&running(Product { sends_health: false, ..CLASSIC }), 0);
    assert_contains(&output, &["Node 0 has the lease", "Only health frames tell", "But without health frames"]);
}

#[test]
fn each_loss_of_a_board_is_told_until_the_machine_stands() {
    let machine = running(CLASSIC);
    machine.switch_off(0);
    machine.run(10);
    assert_contains(&summary(&machine, 1), &["The output was off once", "because it already lacks node 0"]);
    machine.run(5);
    machine.switch_off(1);
    machine.run(10);
    assert_contains(
        &summary(&machine, 1),
        &["No board has driven the output since", "At the end of the log, no board"],
    );
}

#[test]
fn a_holder_that_dies_shortly_before_the_end_of_the_log_is_missed() {
    let machine = running(Product { foreign: 20, ..CLASSIC });
    machine.switch_off(0);
    sleep(ms(300));
    assert_contains(&summary(&machine, 1), &["No board has driven the output since", "1. Node 0 was silent."]);
}

#[test]
fn a_handover_after_a_stall_is_no_planned_one() {
    let machine = TwoBuses::start([Product { sends_health: false, ..CLASSIC }; 2], 93);
    machine.nodes.led_by_first();
    machine.run(15);
    machine.nodes[0].processor.stall(ms(160));
    sleep(ms(200));
    machine.nodes[0].hand_over(machine.nodes[1]);
    machine.run(5);
    let output = watch(machine.take_log(), &machine.options()).text(1);
    assert_eq!(findings(&output), ["The leader has lost the output or its majority for a while."]);
}

#[test]
fn a_holder_that_relies_on_a_witness_drives_also_in_a_log_that_begins_then() {
    let machine = running(Product { has_witness: true, sends_health: false, ..CLASSIC });
    machine.switch_off(0);
    for (options, words) in [("", "Node 1 has the lease"), (" --first-id 0x680", "Node 1 leads.")] {
        machine.run(15);
        let output = watch(machine.take_log(), &(machine.product.options() + options)).text(1);
        assert_contains(&output, &[words, "would not survive another failure"]);
        assert_eq!(findings(&output).len(), 1, "{output}");
    }
}

#[test]
fn an_unfit_board_is_named_with_its_missing_input() {
    for place in 0..2 {
        let machine = running(CLASSIC);
        lose_input(&machine, place);
        machine.run(15);
        let output = watch(machine.take_log(), &CLASSIC.options()).text(1);
        assert_eq!(
            findings(&output),
            [format!("Node {place} was not fit: it misses the input 0x181 on the first bus.")]
        );
    }
}

#[test]
fn an_input_that_all_boards_miss_is_one_finding() {
    let machine = running(CLASSIC);
    (1..NODES).for_each(|place| lose_input(&machine, place));
    machine.run(10);
    contains(&summary(&machine, 1), "would not survive another failure, because no other board is fit");
    lose_input(&machine, 0);
    machine.run(5);
    machine.take_log();
    machine.run(15);
    let output = watch(machine.take_log(), &CLASSIC.options()).text(1);
    let expected = "No board was fit to drive the output: each misses the input 0x181 on the first bus.";
    assert_eq!(findings(&output), [expected]);
    assert_eq!(output.matches("   not fit: it misses the input 0x181").count(), NODES, "{output}");
}

#[test]
fn a_board_that_misses_its_inputs_just_after_its_start_has_only_restarted() {
    let machine = running(CLASSIC);
    for _ in 0..3 {
        machine.restart(2);
        send_reason(machine.bus, 2);
        machine.run(10);
    }
    let output = watch(machine.take_log(), &CLASSIC.options()).text(1);
    assert_eq!(findings(&output), ["Node 2 was silent, and has restarted."]);
}

#[test]
fn an_unknown_reason_shows_that_a_board_is_not_fit() {
    let machine = running(CLASSIC);
    // Its health frames still say that it is fit, so the reason is the only evidence.
    for _ in 0..10 {
        machine.bus.inject(CanFrame::new(standard(0x6B2), &[0xEE, 0xFF, 0xC0, 0]));
        machine.bus.inject(CanFrame::new(standard(0x6CA), &[1, 99, 0, 0, 0, 0, 0, 0]));
        // Each health frame clears the reason, so the two must not keep in step.
        sleep(ms(440));
    }
    let expected = ["Node 2 is not fit: it gives the reason 99.", "A later version of this program knows it."];
    assert_contains(&summary(&machine, 1), &expected);
}

#[test]
fn a_stall_near_the_timeout_is_a_finding_for_that_board_alone() {
    for place in 0..2 {
        let machine = TwoBuses::start([Product { foreign: 20, ..CLASSIC }; 2], 92);
        machine.nodes.led_by_first();
        for _ in 0..3 {
            machine.run(15);
            machine.nodes[place].processor.stall(ms(280));
        }
        machine.run(5);
        let output = watch(machine.take_log(), &machine.options()).text(1);
        assert!(
            matches!(findings(&output)[..], [one] if one.starts_with(&format!("Node {place} was silent"))),
            "{output}"
        );
    }
}

#[test]
fn the_rate_of_commands_is_told_with_a_warning_if_it_wears_flash_out() {
    for (period, words, warns) in [(ms(100), "which is 10.0", true), (ms(20_000), "which is 0.05 a second", false)] {
        let machine = running(CLASSIC);
        machine.take_log();
        for _ in 0..if warns { 300 } else { 21 } {
            let _ = machine.nodes[0].try_offer(&[1; 8]);
            sleep(period);
        }
        let output = summary(&machine, 0);
        contains(&output, words);
        assert_eq!(output.contains("wears a small log in flash out"), warns);
    }
}

#[test]
fn the_page_marks_each_restart_and_who_drives() {
    let machine = running(CLASSIC);
    for _ in 0..5 {
        machine.restart(2);
        machine.run(10);
    }
    let output = watch(machine.take_log(), &(CLASSIC.options() + " --timeline page.html")).text(1);
    assert_eq!(findings(&output), ["Node 2 was silent, and has restarted."]);
    contains(&output, ", 5 times.");
    let page = String::from_utf8(read("page.html")).unwrap();
    assert_eq!(page.matches(r#",2,"join","#).count(), 5);
    assert_contains(&page, &[r#",0,"output lease","#, r#",1,"condition","fit"]"#]);
}
