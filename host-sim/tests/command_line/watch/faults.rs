//! Faults are injected at random nodes, and the log of the bus alone must name cause and node.

use clap::ValueEnum;
use quoring::transport::can::{CanFrame, Id};
use quoring::{ClusterId, Duration};
use quoring_kit::can_bus::standard;
use quoring_kit::{Drive, Random, executor, ms, now, short_or_full, sleep};

use super::machine::{CLASSIC, EXTENDED, FD, KEY, Machine, NODES, Product, TAGS};
use super::{findings, watch};
use crate::common::{Expected, quoring, write};

/// For how many election timeouts a fault lasts, and the cluster then recovers.
const FAULTY: u64 = 24;
const RECOVERY: u64 = 45;

/// `ValueEnum` lists them all.
#[derive(Clone, Copy, PartialEq, Debug, ValueEnum)]
enum Fault {
    PowerCut,
    DoubledId,
    StrangerWithChangingData,
    StrangerWithConstantData,
    UsedSpare,
    OtherCluster,
    BadTransceiver,
    BrokenTransmitter,
    Babbler,
    OtherFrame,
    MissingDrift,
    DeafReceiver,
    NarrowFilter,
    AlwaysBusy,
    OtherFirstId,
    KeyOnSomeNodes,
    OtherKey,
    Resets,
    LostFrames,
    UnlistedId,
}

/// A machine under fault injection.
struct Workshop {
    machine: Machine,
    random: Random,
    /// The flash of the boards of another machine.
    used: Vec<Vec<u8>>,
}

/// A fault, its log, and the sentences of which the first finding must contain one.
struct Case {
    fault: Fault,
    log: String,
    /// The log of the repair, until the next fault.
    aftermath: String,
    expected: Vec<String>,
    /// The nodes that findings may be about.
    suspects: Vec<usize>,
    /// Whether a node leads at the end of the log, with the lease if the product has one.
    works: bool,
}

impl Workshop {
    fn new(product: Product, seed: u64) -> Self {
        let other = product.start(seed + 1000);
        other.nodes.commit(0..5);
        let used = other.nodes.each(|node| node.store.image());
        let machine = product.start(seed);
        machine.nodes.commit(0..5);
        machine.run(RECOVERY);
        machine.take_log();
        Self { machine, random: Random::new(seed), used }
    }

    /// Injects each fault that this product can have, in random order, and repairs it.
    fn cases(&mut self) -> Vec<Case> {
        let product = self.machine.product;
        let mut faults =
            Vec::from_iter(Fault::value_variants().iter().copied().filter(|fault| fault.is_possible(product)));
        let mut cases = Vec::new();
        while !faults.is_empty() {
            let fault = faults.swap_remove(self.random.below(faults.len()));
            cases.push(self.case(fault));
        }
        cases
    }

    fn case(&mut self, fault: Fault) -> Case {
        let place = self.random.below(NODES);
        self.machine.run(3);
        let flash = self.machine.nodes[place].store.image();
        let (expected, suspects) = self.plant(fault, place);
        self.machine.run(FAULTY);
        let log = self.machine.take_log();
        let has_lease = self.machine.product.has_lease;
        let works = self
            .machine
            .nodes
            .iter()
            .any(|node| node.runs() && if has_lease { node.output_lease().holds(now()) } else { node.leads() });
        if matches!(fault, Fault::DoubledId | Fault::UsedSpare | Fault::OtherCluster | Fault::UnlistedId) {
            self.machine.switch_off(place);
            self.machine.nodes[place].store.set_image(&flash);
        }
        self.machine.restart(place);
        self.machine.run(RECOVERY);
        Case { fault, log, aftermath: self.machine.take_log(), expected, suspects, works }
    }

    /// Returns what may be said about the fault, and about which nodes.
    fn plant(&mut self, fault: Fault, place: usize) -> (Vec<String>, Vec<usize>) {
        let (machine, product) = (&self.machine, self.machine.product);
        let (node, mut board, mut suspects) = (machine.nodes[place], product.board(place), vec![place]);
        let of_node = |sentences: &[&str]| Vec::from_iter(sentences.iter().map(|rest| format!("ode {place} {rest}")));
        let expected = match fault {
            Fault::PowerCut => {
                machine.switch_off(place);
                return (
                    vec![format!("Node {place} was silent"), format!("node {place}, which is never heard")],
                    suspects,
                );
            }
            Fault::BadTransceiver | Fault::BrokenTransmitter => {
                machine.bus.controller(place).bad_frames = if fault == Fault::BadTransceiver { 2 } else { 1 };
                let sentences = of_node(&["goes bus-off"]);
                return ([sentences, vec![format!("errors come with the frames of node {place}")]].concat(), suspects);
            }
            Fault::StrangerWithChangingData | Fault::StrangerWithConstantData => {
                let offset = self.random.below(32) as u32;
                let (mut random, constant) = (self.random.clone(), self.random.message(8));
                let data =
                    move || if fault == Fault::StrangerWithConstantData { constant.clone() } else { random.bytes(8) };
                self.send_as_device(product.id(offset), Duration(product.timeout.0 / 4), data);
                return (vec![format!("Another device sends with the identifier {}", product.id_text(offset))], vec![]);
            }
            Fault::Babbler => {
                // Each frame takes longer than this.
                self.send_as_device(standard(0x0A5), Duration(440), || vec![0x55; 8]);
                return (vec!["fills the bus with the identifier 0x0A5".into()], vec![]);
            }
            Fault::Resets => {
                for _ in 0..5 {
                    machine.restart(place);
                    machine.run(3);
                }
                return (of_node(&["was silent, and has restarted"]), suspects);
            }
            Fault::LostFrames => {
                self.overrun(place);
                return (
                    of_node(&["loses frames", "was silent, and then responded to what it had received"]),
                    suspects,
                );
            }
            Fault::DoubledId => {
                board.id = (place + 1) % NODES;
                suspects.push(board.id);
                node.erase();
                vec![format!("Two nodes have the id {}", board.id)]
            }
            Fault::UnlistedId => {
                board.id = 5;
                suspects.push(board.id);
                node.erase();
                vec!["Node 5 sends, but the cluster does not take it in".into()]
            }
            Fault::UsedSpare => {
                node.kill();
                node.store.set_image(&self.used[place]);
                of_node(&["belongs to another cluster", "and the others ignore"])
            }
            Fault::OtherCluster => {
                board.cluster = ClusterId(99);
                node.erase();
                of_node(&["belongs to another cluster", "and the others ignore", "has another key"])
            }
            Fault::OtherFrame => {
                board.has_small_frame = true;
                of_node(&["has a `frame` of"])
            }
            Fault::MissingDrift => {
                board.product.has_lease = false;
                of_node(&["has no drift", "leads, but does not renew the lease"])
            }
            Fault::DeafReceiver => {
                board.accepted = 0;
                of_node(&["sends, but does not hear"])
            }
            Fault::NarrowFilter => {
                board.accepted = [8, 16][self.random.below(2)];
                of_node(&["gets replies, but does not respond"])
            }
            Fault::AlwaysBusy => {
                board.is_always_busy = true;
                of_node(&["repeats one frame"])
            }
            Fault::OtherFirstId => {
                board.product.first_id += 32;
                of_node(&[&format!("sends from {} on", product.id_text(32))])
            }
            Fault::KeyOnSomeNodes => {
                board.product.key = product.key.xor(Some(KEY));
                of_node(&[if product.key.is_some() { "has no key" } else { "has a key" }, "and the others ignore"])
            }
            Fault::OtherKey => {
                board.product.key = Some(*b"another test key");
                of_node(&["has another key"])
            }
        };
        machine.switch_on(place, board);
        (expected, suspects)
    }

    /// Lets another device send until shortly before the log of the fault ends.
    fn send_as_device(&self, id: Id, period: Duration, mut data: impl FnMut() -> Vec<u8> + 'static) {
        let (bus, end) = (self.machine.bus, now() + Duration((FAULTY - 4) * self.machine.product.timeout.0));
        executor().spawn(async move {
            while now() < end {
                bus.inject(CanFrame::new(id, &data()));
                executor().sleep(period).await;
            }
        });
    }

    /// Lets a follower with a short queue stall now and then, as in an erase, while commands flow.
    fn overrun(&self, place: usize) {
        let Machine { nodes, bus, product, .. } = self.machine;
        if nodes[place].leads() {
            nodes[place].hand_over(nodes[(place + 1) % NODES]);
        }
        bus.controller(place).depth = 3;
        for _ in 0..12 {
            bus.controller(place).stalled_until = now() + Duration(product.timeout.0 / 3);
            (0..3).for_each(|_| _ = nodes.leader().offer(&[7; 100]).wait());
            sleep(product.timeout);
        }
    }
}

impl Fault {
    fn is_possible(self, product: Product) -> bool {
        match self {
            Self::OtherKey => product.key.is_some(),
            Self::MissingDrift => product.has_lease && (product.sends_health || product.key.is_none()),
            Self::DoubledId | Self::OtherFrame => product.sends_health,
            _ => true,
        }
    }
}

impl Case {
    /// Returns what is wrong with the findings in a log of this fault.
    fn complaint(&self, log: &str, options: &str) -> Option<String> {
        let output = watch(log, options).output;
        let mut found = findings(&output);
        let says_it_stands = found.pop_if(|last| last.starts_with("At the end of the log, no board")).is_some();
        let names_cause = found.first().is_some_and(|first| self.expected.iter().any(|it| first.contains(it)));
        let is_suspect = |finding: &&str| self.suspects.iter().any(|node| finding.contains(&format!("ode {node}")));
        let is_right = names_cause && found[1..].iter().all(is_suspect) && says_it_stands != self.works;
        let name = format!("{:?}-{}.log", self.fault, log.len());
        (!is_right).then(|| {
            write(&name, log);
            format!("watch {name} {options}: {found:?} instead of {:?}; works: {}", self.expected, self.works)
        })
    }
}

/// Checks the findings for all faults, in the logs that `spoil` makes of the complete ones.
#[track_caller]
fn assert_named(product: Product, first_seed: u64, spoil: impl Fn(&Case, &mut Random) -> String) {
    let mut complaints = Vec::new();
    for seed in (first_seed..).step_by(100).take(short_or_full(1, 4)) {
        let mut workshop = Workshop::new(product, seed);
        for case in workshop.cases() {
            complaints.extend(case.complaint(&spoil(&case, &mut workshop.random), &product.options()));
        }
    }
    assert!(complaints.is_empty(), "{}", complaints.join("\n"));
}

fn complete(case: &Case, _: &mut Random) -> String {
    case.log.clone()
}

#[test]
fn each_fault_is_named_with_its_node() {
    assert_named(CLASSIC, 1, complete);
}

#[test]
fn two_boards_with_one_id_that_start_together_are_named() {
    for (seed, product) in
        (42..).zip([CLASSIC, TAGS, Product { sends_health: false, ..CLASSIC }, Product { sends_health: false, ..TAGS }])
    {
        let machine = product.start(seed);
        machine.switch_on(2, product.board(1));
        machine.run(2 * FAULTY);
        write("bus.log", machine.take_log());
        let output = quoring(format!("watch bus.log {}", product.options())).text(1);
        let expected =
            ["Two nodes have the id 1.", "Node 1 joins the bus again and again, while another node is never heard."];
        assert!(expected.contains(&findings(&output)[0]), "{product:?}: {output}");
    }
}

#[test]
fn no_node_is_blamed_if_several_go_bus_off() {
    let machine = CLASSIC.start(8);
    machine.nodes.commit(0..5);
    machine.run(RECOVERY);
    machine.take_log();
    machine.bus.wires().noise.destroyed = 2;
    machine.run(FAULTY);
    let output = watch(machine.take_log(), &CLASSIC.options()).output;
    assert_eq!(findings(&output), ["The adapter reports errors on the bus."], "{output}");
}

#[test]
fn one_log_of_all_faults_names_each_of_them() {
    let cases = Workshop::new(CLASSIC, 9).cases();
    let log = String::from_iter(cases.iter().flat_map(|case| [&*case.log, &case.aftermath]));
    let output = watch(log, &CLASSIC.options()).output;
    let found = findings(&output).concat();
    for Case { fault, expected, .. } in cases {
        assert!(expected.iter().any(|sentence| found.contains(sentence)), "{fault:?}, {expected:?}: {output}");
    }
}

#[test]
fn faults_are_named_without_health_frames_and_without_a_lease() {
    assert_named(Product { sends_health: false, ..CLASSIC }, 2, complete);
    assert_named(Product { sends_health: false, has_lease: false, ..CLASSIC }, 3, complete);
}

#[test]
fn faults_are_named_with_can_fd() {
    assert_named(FD, 4, complete);
}

#[test]
fn faults_are_named_with_29_bits() {
    assert_named(EXTENDED, 5, complete);
}

#[test]
fn faults_are_named_with_tags() {
    assert_named(TAGS, 6, complete);
}

#[test]
fn faults_are_named_if_the_adapter_loses_one_frame_in_a_hundred() {
    assert_named(CLASSIC, 7, |case, random| case.log.split_inclusive('\n').filter(|_| !random.one_in(100)).collect());
}

#[test]
fn faults_are_named_without_bit_rate_timeout_and_error_frames() {
    let product = Product { is_documented: false, timeout: ms(600), foreign: 1, ..CLASSIC };
    assert_named(product, 10, |case, _| {
        let log = String::from_iter(case.log.split_inclusive('\n').filter(|line| !line.contains(" 2000")));
        // A node whose frames are all destroyed is then just silent.
        if case.fault == Fault::BrokenTransmitter { case.log.clone() } else { log }
    });
}

#[test]
fn a_broken_transmitter_is_named_if_the_log_begins_during_the_failover() {
    let mut workshop = Workshop::new(CLASSIC, 11);
    for _ in 0..6 {
        let case = workshop.case(Fault::BrokenTransmitter);
        for start in (1..8).map(|percent| case.log.len() * percent / 100) {
            assert_eq!(case.complaint(&case.log[start..], &CLASSIC.options()), None);
        }
    }
}

#[test]
fn no_board_drives_if_the_leader_lacks_the_drift_from_the_start_of_the_log() {
    let machine = CLASSIC.start(12);
    machine.nodes.commit(0..5);
    let mut board = CLASSIC.board(0);
    board.product.has_lease = false;
    machine.switch_on(0, board);
    machine.run(RECOVERY);
    // No leader hands over to such a node, but it can win an election.
    for _ in 0..20 {
        let Some(leader) = (1..NODES).find(|&place| machine.nodes[place].leads()) else { break };
        machine.switch_off(leader);
        machine.run(4);
        machine.restart(leader);
        machine.run(4);
    }
    machine.run(RECOVERY);
    machine.take_log();
    machine.run(FAULTY);
    assert!(machine.nodes[0].leads());
    let output = watch(machine.take_log(), &CLASSIC.options()).output;
    let expected = [
        "Node 0 has no drift for the lease, but the others have one.",
        "At the end of the log, no board drives the output or leads with a majority.",
    ];
    assert_eq!(findings(&output), expected, "{output}");
}

#[test]
fn faults_are_named_if_the_log_begins_anywhere() {
    assert_named(CLASSIC, 8, |case, random| {
        let start = if case.fault == Fault::Resets { 0 } else { random.below(case.log.len() / 3) };
        case.log[start..].into()
    });
}
