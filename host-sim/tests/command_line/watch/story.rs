//! The narrative, the summary, the lines of frames, the page and the DBC file.

use quoring_kit::{Fault, assert_contains, ms, sleep};

use super::inputs::power_cut;
use super::machine::{CLASSIC, Product, TAGS};
use super::{findings, watch};
use crate::common::{Expected, contains, quoring, read};

/// Returns the number at this place among those in the row of a table.
fn cell(output: &str, row: &str, place: usize) -> f64 {
    let cells = output.lines().find_map(|line| line.strip_prefix(row)).expect(output);
    cells.split_whitespace().filter_map(|word| word.parse().ok()).nth(place).expect(output)
}

#[test]
fn the_story_tells_a_failover_in_the_order_of_its_events() {
    let output = watch(power_cut(CLASSIC), "").text(1);
    let mut rest = &*output;
    for words in ["joins the bus", "Node 0 leads term", "Node 0 falls silent", "leads term", "drives, after a gap of"] {
        rest = rest.split_once(words).unwrap_or_else(|| panic!("{words}: {output}")).1;
    }
    contains(&output, "The election timeout is 400 ms, as the leader has said.");
}

#[test]
fn commits_are_seen_in_messages_that_are_sent_in_full() {
    let in_full = Product { seals_in_full: true, timeout: ms(2000), ..TAGS };
    contains(&watch(power_cut(in_full), "").text(1), "Commands and other entries: ");
}

#[test]
fn the_share_of_the_cluster_and_the_reserve_are_those_of_the_model() {
    let machine = Product { sends_health: false, foreign: 30, ..CLASSIC }.start(31);
    machine.run(10);
    machine.take_log();
    machine.bus.take_traffic();
    sleep(ms(10_000));
    let share = machine.bus.take_traffic().busy as f64 / 1e8;
    let output = watch(machine.take_log(), &machine.product.options()).text(0);
    assert!((cell(&output, "the cluster", 0) / share - 1.0).abs() < 0.05, "{share}: {output}");
    assert!((cell(&output, "all devices", 0) - share - 30.0).abs() < 2.0, "{output}");
    // A heartbeat interval is a tenth of the timeout.
    assert!((80.0..=90.0).contains(&cell(&output, "lease renewals", 2)), "{output}");
}

#[test]
fn a_new_cluster_that_waits_for_a_node_names_it() {
    let machine = CLASSIC.start(32);
    machine.switch_off(1);
    machine.run(20);
    let output = watch(machine.take_log(), &CLASSIC.options()).text(1);
    let expected = [
        "The others ask for node 1, which is never heard.",
        "Nodes without a log wait, so there is no leader, and no board drives.",
    ];
    assert_eq!(findings(&output), expected);
}

#[test]
fn elections_without_a_winner_are_found() {
    let machine = Product { sends_health: false, ..CLASSIC }.start(33);
    machine.nodes.led_by_first();
    machine.run(10);
    // No vote becomes durable.
    machine.nodes.iter().for_each(|node| node.store.set_fault(Fault::Hangs));
    machine.switch_off(0);
    machine.run(20);
    let output = watch(machine.take_log(), &machine.product.options()).text(1);
    assert_eq!(
        findings(&output).last(),
        Some(&"At the end of the log, no board drives the output or leads with a majority.")
    );
}

#[test]
fn no_node_is_blamed_if_all_lose_their_power() {
    let machine = CLASSIC.start(34);
    machine.run(10);
    (0..3).for_each(|place| machine.switch_off(place));
    machine.run(10);
    (0..3).for_each(|place| machine.restart(place));
    machine.run(10);
    let output = watch(machine.take_log(), &CLASSIC.options()).text(1);
    assert_eq!(findings(&output), ["The whole cluster was silent."]);
}

#[test]
fn each_frame_gets_a_line_on_request() {
    let log = power_cut(CLASSIC);
    let output = watch(&log, "--frames --health-id 0x6C0").text(1);
    assert_eq!(output.lines().filter(|line| line.contains(" s  0x")).count(), log.lines().count());
    assert_contains(
        &output,
        &["node 0 leads nodes 1 and 2, round ..", "node 1 responds to node 0", "health of node 0: leader"],
    );
}

#[test]
fn the_page_has_the_roles_and_the_findings() {
    watch(power_cut(CLASSIC), "--timeline page.html").assert(1, &["written"]);
    let page = String::from_utf8(read("page.html")).unwrap();
    assert_contains(&page, &[r#",0,"leader","#, r#",0,"condition","silent"]"#, r#""finding","Node 0 was silent.""#]);
}

/// The step `dbc` of the gate loads the file with `cantools`.
#[test]
fn the_dbc_file_reserves_each_identifier() {
    let file = quoring("watch --dbc --first-id 0x680 --health-id 0x18FF0000").text(0);
    let numbers = file.lines().filter_map(|line| line.strip_prefix("BO_ ")?.split(' ').next()?.parse::<u32>().ok());
    assert!(numbers.eq((0x680..0x6A0).chain(0x98FF_0000..0x98FF_0008)));
}

/// Windows PowerShell would turn the printed text into UTF-16.
#[test]
fn the_dbc_file_is_written_to_a_file_and_gives_the_segments_of_can_fd_64_bytes() {
    assert_eq!(quoring("watch --dbc --first-id 0x680 --fd --output quoring.dbc").text(0), "");
    let file = String::from_utf8(read("quoring.dbc")).unwrap();
    assert_contains(&file, &["Quoring0_Single: 8 ", "Quoring0_Entries: 64 ", "\"VFrameFormat\" BO_ 1664 14;"]);
    quoring("watch --fd").refused("--dbc");
}
