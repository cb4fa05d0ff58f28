//! A log with both links of a cluster shows one cluster, and names the link that fails.

use clap::ValueEnum;
use quoring::Duration;
use quoring::transport::can::CanFrame;
use quoring_kit::can_bus::standard;
use quoring_kit::{Random, executor, short_or_full};

use super::healthy::work;
use super::machine::{CLASSIC, EXTENDED, FD, NODES, Product, TAGS};
use super::two_buses::{NAMES, TwoBuses};
use super::{findings, merged, rewritten, watch};
use crate::common::{Expected, contains, write};

const ALIKE: [Product; 2] = [CLASSIC, Product { foreign: 0, ..CLASSIC }];

/// A fast bus with CAN FD, and a slow one with other identifiers.
const UNLIKE: [Product; 2] = [Product { bit_rate: 1_000_000, ..FD }, Product { bit_rate: 125_000, ..EXTENDED }];

const WITH_TAGS: [Product; 2] = [TAGS, Product { first_id: 0x400, bit_rate: 500_000, ..TAGS }];

const WITHOUT_HEALTH: [Product; 2] = [Product { sends_health: false, has_lease: false, ..CLASSIC }; 2];

/// For how many election timeouts a fault lasts.
const FAULTY: u64 = 20;

/// A fault of one link. `ValueEnum` lists them all.
#[derive(Clone, Copy, PartialEq, Debug, ValueEnum)]
enum Fault {
    CutBus,
    CutStub,
    BadTransceiver,
    DeafReceiver,
    OtherFirstId,
    Babbler,
    Stranger,
}

/// Starts a machine, and forgets the log of its start.
fn running(products: [Product; 2], seed: u64) -> TwoBuses {
    let machine = TwoBuses::start(products, seed);
    machine.nodes.commit(0..5);
    machine.run(10);
    machine.take_log();
    machine
}

/// Injects a fault. Returns what its findings may say after the name of the link.
fn plant(machine: &TwoBuses, fault: Fault, side: usize, place: usize) -> Vec<String> {
    let (bus, product) = (machine.buses[side], machine.products[side]);
    let of_node =
        |sentences: &[&str]| Vec::from_iter(sentences.iter().map(|text| text.replace('#', &place.to_string())));
    let send_as_device = |frame: CanFrame, period| {
        executor().spawn(async move {
            loop {
                bus.inject(frame);
                executor().sleep(period).await;
            }
        });
    };
    match fault {
        Fault::CutBus => {
            (0..NODES).for_each(|place| machine.cut(side, place));
            of_node(&["the log has no frame", "the whole cluster was silent"])
        }
        Fault::CutStub => {
            machine.cut(side, place);
            of_node(&["node # was silent", "the others ask for node #,"])
        }
        Fault::BadTransceiver => {
            bus.controller(place).bad_frames = 2;
            // A frame of the leader can overtake the repeat of a destroyed one, and so hide it.
            of_node(&["bus errors come with the frames of node #", "the adapter reports errors"])
        }
        Fault::DeafReceiver => {
            bus.controller(place).filter = Some(Box::new(|_| false));
            of_node(&["node # sends, but does not hear"])
        }
        Fault::OtherFirstId => {
            let mut products = machine.products;
            products[side].first_id += 32;
            machine.switch_on(place, products);
            // The restart would be a finding, too.
            machine.run(1);
            machine.take_log();
            vec![format!("node {place} sends from {} on", product.id_text(32))]
        }
        Fault::Babbler => {
            // Each frame takes longer than this.
            send_as_device(
                CanFrame::new(standard(0x0A5), &[0x55; 8]),
                Duration(110_000_000 / u64::from(product.bit_rate)),
            );
            of_node(&["a device fills the bus with the identifier 0x0A5"])
        }
        Fault::Stranger => {
            send_as_device(CanFrame::new(product.id(13), &[0; 8]), Duration(product.timeout.0 / 4));
            vec![format!("another device sends with the identifier {}", product.id_text(13))]
        }
    }
}

impl Fault {
    /// Returns whether all findings are among the expected ones, and are about this link.
    fn is_named(self, found: &[&str], link: &str, expected: &[String]) -> bool {
        let says = |finding: &str, words: &str| finding.starts_with(&format!("On {link}, {words}"));
        let is_expected = |finding: &&str| expected.iter().any(|words| says(finding, words));
        // Errors may get one finding before their sender stands out, and one after.
        let most = if self == Self::BadTransceiver { 2 } else { 1 };
        (1..=most).contains(&found.len()) && found.iter().all(is_expected)
    }
}

/// Checks that each fault is named with its link and its node, and that nothing else is blamed.
#[track_caller]
fn assert_named(products: [Product; 2], first_seed: u64) {
    let mut complaints = Vec::new();
    let cases =
        Fault::value_variants().iter().flat_map(|fault| (0..short_or_full(2, 12)).map(move |run| (*fault, run)));
    for (seed, (fault, run)) in (first_seed..).zip(cases) {
        let machine = running(products, seed);
        let (side, place) = (seed as usize / 2 % 2, machine.nodes.roles()[run % 2].number);
        machine.run(5);
        let expected = plant(&machine, fault, side, place);
        machine.run(FAULTY);
        let log = machine.take_log();
        for options in [machine.options(), "--timeout 400ms".into()] {
            let output = watch(&log, &options).output;
            let found = findings(&output);
            if !fault.is_named(&found, NAMES[side], &expected) || output.matches("The election timeout").count() != 1 {
                let name = format!("{fault:?}-{seed}.log");
                write(&name, &log);
                complaints
                    .push(format!("watch {name} {options}: {found:?} instead of {expected:?} on {}", NAMES[side]));
            }
        }
    }
    assert!(complaints.is_empty(), "{}", complaints.join("\n"));
}

#[test]
fn each_fault_of_one_link_is_named() {
    assert_named(ALIKE, 100);
}

#[test]
fn faults_are_named_on_buses_that_differ() {
    assert_named(UNLIKE, 201);
}

#[test]
fn faults_are_named_with_tags() {
    assert_named(WITH_TAGS, 302);
}

#[test]
fn faults_are_named_without_health_frames_and_without_a_lease() {
    assert_named(WITHOUT_HEALTH, 403);
}

/// The followers respond to the copy on the other bus. Their lower ids win the arbitration, so they
/// overtake the repeats of the leader.
#[test]
fn the_errors_of_a_leader_are_not_blamed_on_the_followers_that_overtake_it() {
    for seed in 0..4 {
        let machine = running(WITHOUT_HEALTH, seed);
        let [leader, followers @ ..] = machine.nodes.roles();
        if let Some(last) = followers.into_iter().find(|node| node.number == NODES - 1) {
            leader.hand_over(last);
        }
        machine.run(5);
        machine.take_log();
        let expected = plant(&machine, Fault::BadTransceiver, 0, NODES - 1);
        machine.run(10 * FAULTY);
        let output = watch(machine.take_log(), &machine.options()).output;
        assert!(Fault::BadTransceiver.is_named(&findings(&output), NAMES[0], &expected), "{output}");
        contains(&output, &expected[0]);
    }
}

#[test]
fn a_healthy_pair_of_buses_gives_no_finding_even_in_a_log_that_begins_late_and_lacks_frames() {
    let mut random = Random::new(51);
    for products in [ALIKE, UNLIKE, WITH_TAGS, WITHOUT_HEALTH] {
        let machine = TwoBuses::start(products, 52);
        work(&machine.nodes, products[0], Duration(short_or_full(400, 4000) as u64 * products[0].timeout.0));
        let log = machine.take_log();
        let lines = log[random.below(log.len() / 2)..].split_inclusive('\n');
        let spoiled = String::from_iter(lines.filter(|_| !random.one_in(100)));
        for (log, options) in [(&log, &*machine.options()), (&log, ""), (&spoiled, &machine.options()), (&spoiled, "")]
        {
            write("bus.log", log);
            let output = watch(log, options).text(0);
            contains(&output, " on can0 and can1. The election timeout");
            assert_eq!(output.matches("No findings.").count(), 1, "{output}");
            assert!(!output.contains("FINDING") && !output.contains("silent"), "{output}");
        }
    }
}

/// Returns the log of an adapter that reports the second bus this many microseconds later.
fn with_second_bus_behind(log: &str, lag: u64) -> String {
    let lines_of = |name| log.split_inclusive('\n').filter(move |line| line.contains(name));
    let second = String::from_iter(lines_of(NAMES[1]));
    merged(&String::from_iter(lines_of(NAMES[0])), &rewritten(&second, |line| line.time += lag))
}

#[test]
fn each_handover_is_told_once_although_one_bus_is_behind() {
    let machine = running(UNLIKE, 53);
    for _ in 0..12 {
        let [leader, successor, _] = machine.nodes.roles();
        (0..8).for_each(|_| _ = leader.try_offer(&[3; 60]));
        leader.hand_over(successor);
        machine.run(3);
    }
    let log = machine.take_log();
    for lag in [0, 40_000, 80_000] {
        let output = watch(with_second_bus_behind(&log, lag), &machine.options()).text(0);
        assert_eq!(output.matches("hands over").count(), 12, "{output}");
    }
}

#[test]
fn the_successor_is_recognized_although_the_faster_bus_lacks_its_first_entry() {
    let machine = running(WITH_TAGS, 55);
    for _ in 0..6 {
        machine.run(3);
        let [leader, successor, third] = machine.nodes.roles();
        leader.hand_over(successor);
        machine.run(3);
        // The entry takes about ten frames for each follower, and both copies lose one.
        let appends = format!("{} 41{}#", NAMES[1], successor.number);
        let mut frames = 0..;
        let is_kept = |line: &&str| !line.contains(&appends) || !matches!(frames.next(), Some(5 | 16));
        let log = String::from_iter(machine.take_log().split_inclusive('\n').filter(is_kept));
        let output = watch(log, &machine.options()).output;
        contains(&output, &format!("hands over to node {}.", successor.number));
        assert!(!output.contains(&format!("Node {} leads", third.number)), "{output}");
    }
}

#[test]
fn a_fault_of_a_whole_board_or_machine_names_no_link() {
    for products in [ALIKE, UNLIKE] {
        let cases = [(1, "Node 0 was silent, and has restarted."), (NODES, "The whole cluster was silent.")];
        for (boards, expected) in cases {
            let machine = running(products, 54);
            machine.nodes.led_by_first();
            machine.run(5);
            (0..boards).for_each(|place| machine.switch_off(place));
            machine.run(10);
            (0..boards).for_each(|place| machine.restart(place));
            machine.run(10);
            let output = watch(machine.take_log(), &machine.options()).text(1);
            assert_eq!(findings(&output), [expected], "{output}");
        }
        let machine = running(products, 55);
        machine.run(5);
        machine.restart(machine.nodes.roles()[1].number);
        machine.run(10);
        let output = watch(machine.take_log(), &machine.options()).text(1);
        assert!(
            matches!(findings(&output)[..], [one] if one.starts_with("Node") && one.contains("restarted")),
            "{output}"
        );
    }
}

#[test]
fn faults_of_both_links_are_told_apart() {
    let machine = running(ALIKE, 56);
    machine.nodes.led_by_first();
    machine.run(5);
    machine.cut(0, 1);
    machine.run(10);
    machine.reconnect(0, 1);
    machine.cut(1, 2);
    machine.run(10);
    let output = watch(machine.take_log(), &machine.options()).text(1);
    assert_eq!(findings(&output), ["On can0, node 1 was silent.", "On can1, node 2 was silent."], "{output}");
    contains(&output, "FINDING: On can0, node 1 was silent.");
}

#[test]
fn a_follower_that_shares_no_link_with_the_leader_is_not_taken_for_a_stranger() {
    let machine = running(ALIKE, 64);
    machine.nodes.led_by_first();
    machine.run(5);
    machine.cut(0, 1);
    machine.run(10);
    machine.cut(1, 0);
    machine.run(20);
    let output = watch(machine.take_log(), "--timeout 400ms").text(1);
    assert_eq!(findings(&output), ["On can1, node 0 was silent.", "On can0, node 1 was silent."], "{output}");
}

#[test]
fn a_stub_that_was_cut_before_the_log_began_is_named() {
    for role in 0..2 {
        let machine = running(UNLIKE, 57);
        let place = machine.nodes.roles()[role].number;
        machine.cut(1, place);
        machine.run(10);
        machine.take_log();
        machine.run(FAULTY);
        let output = watch(machine.take_log(), "--timeout 400ms").text(1);
        assert_eq!(findings(&output), [format!("On can1, the others ask for node {place}, which is never heard.")]);
    }
}

#[test]
fn a_node_with_one_link_is_the_only_finding_whether_it_leads_or_follows() {
    let machine = TwoBuses::start(ALIKE, 58);
    machine.switch_on_with_one_link(2);
    work(&machine.nodes, ALIKE[0], Duration(200 * ALIKE[0].timeout.0));
    let output = watch(machine.take_log(), "--health-id 0x6C0").text(1);
    contains(&output, "Node 2 leads");
    assert_eq!(findings(&output), ["On can1, the others ask for node 2, which is never heard."], "{output}");
    contains(&output, "Unless it has only one link");
}

#[test]
fn a_bus_that_is_dead_from_the_start_is_named_if_the_user_names_it_and_is_followed_when_it_works() {
    let machine = running(ALIKE, 59);
    (0..NODES).for_each(|place| machine.cut(1, place));
    machine.run(10);
    machine.take_log();
    machine.run(10);
    let dead = machine.take_log();
    assert_eq!(
        findings(&watch(&dead, &machine.options()).text(1)),
        ["On can1, the log has no frame at all for a while."]
    );
    let output = watch(&dead, "--health-id 0x6C0").text(1);
    assert!(findings(&output).iter().all(|finding| finding.starts_with("The second link fails")), "{output}");

    (0..NODES).for_each(|place| machine.reconnect(1, place));
    machine.run(20);
    machine.cut(0, 1);
    machine.run(10);
    let log = dead + &machine.take_log();
    assert_eq!(findings(&watch(&log, "--timeout 400ms").text(1)), ["On can0, node 1 was silent."]);
    contains(&watch(&log, &machine.options()).text(1), "2. On can0, node 1 was silent.");
}

#[test]
fn health_frames_name_the_link_if_the_other_frames_show_nothing() {
    for side in 0..2 {
        let machine = running(ALIKE, 60);
        let follower = machine.nodes.roles()[1].number;
        // It hears only hellos on this bus, and answers what it hears on the other.
        machine.buses[side].controller(follower).filter =
            Some(Box::new(|id| (standard(0x680)..standard(0x688)).contains(&id)));
        machine.run(FAULTY);
        let log = machine.take_log();
        let order = ["first", "second"][side];
        let told = |name| format!("On {name}, the {order} link fails at node {follower}.");
        assert_eq!(findings(&watch(&log, "--health-id 0x6C0").text(1)), [told(NAMES[side])]);
        assert_eq!(findings(&watch(&log, "--health-id 0x6C0 --links can1,can0").text(1)), [told(NAMES[1 - side])]);
    }
}

#[test]
fn links_are_joined_later_if_a_node_was_alone_at_first() {
    let machine = TwoBuses::start([CLASSIC; 2], 61);
    (1..NODES).for_each(|place| machine.switch_off(place));
    machine.run(20);
    (1..NODES).for_each(|place| machine.restart(place));
    machine.run(20);
    machine.cut(1, 2);
    machine.run(10);
    let output = watch(machine.take_log(), "--timeout 400ms").text(1);
    quoring_kit::assert_contains(&output, &["The cluster has two links", "On can1, node 2 was silent."]);
}

#[test]
fn two_machines_of_one_series_remain_two_clusters() {
    for product in [CLASSIC, TAGS, WITHOUT_HEALTH[0]] {
        let [one, other] = [62, 63].map(|seed| {
            let machine = product.start(seed);
            machine.nodes.led_by_first();
            machine.run(20);
            machine.take_log()
        });
        let log = merged(&one, &other.replace(NAMES[0], NAMES[1]));
        // Without its start, a log has the least that tells them apart.
        for log in [&log, &log[log.len() / 2..]] {
            write("bus.log", log);
            assert_eq!(watch(log, "").text(0).matches("No findings.").count(), 2, "{product:?}");
        }
    }
}

#[test]
fn values_for_two_links_need_their_names() {
    watch("", "--bit-rate 500k,125k").refused("one for each of the two --links");
    watch("", "--links can0,can1 --first-id 680,6A0,6C0").refused("one for each of the two --links");
    for links in ["can0", "can0,can0", "can0,", "a,b,c"] {
        watch("", &format!("--links {links}")).refused("name two interfaces");
    }
}
