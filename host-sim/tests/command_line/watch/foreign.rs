//! Other devices are never mistaken for a cluster, and never hide one, whatever they send.

use std::fmt::Write;

use quoring_kit::Random;

use super::inputs::power_cut;
use super::machine::{CLASSIC, EXTENDED, Product};
use super::{findings, merged, watch};
use crate::common::{Expected, contains};

const LOGS: u64 = 10_000;

/// This many logs are read at once, each as an interface of its own.
const INTERFACES: u64 = 16;

/// In microseconds. The logs of the model of a bus begin at that time.
const EPOCH: u64 = 1_800_000_000_000_000;

/// What a byte of a frame does from one frame to the next.
#[derive(Clone, Copy)]
enum Signal {
    Constant(u8),
    /// It counts from a start, in these bits, beside constant ones.
    Counter {
        start: u8,
        mask: u8,
    },
    /// It moves by up to this much around a value.
    Sensor {
        value: u8,
        noise: u8,
    },
}

/// A frame that a device repeats.
struct Cyclic {
    id: u32,
    period: u64,
    signals: Vec<Signal>,
}

impl Signal {
    /// Small numbers and padding are the usual values, and nodes send those, too.
    fn draw(random: &mut Random) -> Self {
        let value = match random.below(4) {
            0 => [0, 0xFF][random.below(2)],
            1 => random.below(8) as u8,
            _ => random.below(256) as u8,
        };
        match random.below(8) {
            0 => Self::Counter { start: value, mask: [0x03, 0x07, 0x0F, 0xFF][random.below(4)] },
            1 | 2 => Self::Sensor { value, noise: [2, 16, 255][random.below(3)] },
            _ => Self::Constant(value),
        }
    }

    fn byte(self, number: u64, random: &mut Random) -> u8 {
        match self {
            Self::Constant(value) => value,
            Self::Counter { start, mask } => start & !mask | start.wrapping_add(number as u8) & mask,
            Self::Sensor { value, noise } => value.wrapping_add(random.below(usize::from(noise) + 1) as u8),
        }
    }
}

/// Returns the frames of one kind of network. Neighboring identifiers make it like a cluster.
fn network(random: &mut Random) -> Vec<Cyclic> {
    let (kind, base) = (random.below(4), random.below(64) as u32 * 32);
    let frame = |random: &mut Random| {
        let (device, period) = (1 + random.below(23) as u32, 1000 * [50, 100, 100, 250][random.below(4)]);
        let mut signals = Vec::from_iter((0..8).map(|_| Signal::draw(random)));
        let id = match kind {
            // CANopen: process data, service data, and the heartbeat of one byte.
            0 => [0x180, 0x200, 0x280, 0x300, 0x580, 0x600, 0x700][random.below(7)] + device,
            // J1939: the address of the sender is in the low bits.
            1 => [0x0CF0_0400, 0x18FE_EE00, 0x18FF_0000, 0x1CEB_FF00][random.below(4)] + device,
            _ => base + random.below(32) as u32,
        };
        if id >> 7 == 0x700 >> 7 && kind == 0 {
            signals = vec![Signal::Constant(5)];
        } else if kind == 3 || id >> 8 == 0x1C_EBFF {
            // A record in pieces, each with its number and often a version.
            signals[..2].copy_from_slice(&[Signal::Counter { start: 0, mask: 7 }, Signal::Constant(1)]);
        }
        Cyclic { id, period, signals }
    };
    (0..2 + random.below(10)).map(|_| frame(random)).collect()
}

/// Returns the log of a random network between two times.
fn foreign_log(seed: u64, interface: &str, start: u64, end: u64) -> String {
    let mut random = Random::new(seed);
    let mut frames = Vec::new();
    for Cyclic { id, period, signals } in network(&mut random) {
        for (number, time) in (0..).zip((start + random.below(period as usize) as u64..end).step_by(period as usize)) {
            frames.push((time, id, Vec::from_iter(signals.iter().map(|signal| signal.byte(number, &mut random)))));
        }
    }
    frames.sort();
    let mut log = String::new();
    for (time, id, data) in frames {
        let digits = if id > 0x7FF { 8 } else { 3 };
        let _ = write!(log, "({}.{:06}) {interface} {id:0digits$X}#", time / 1_000_000, time % 1_000_000);
        data.iter().for_each(|byte| _ = write!(log, "{byte:02X}"));
        log.push('\n');
    }
    log
}

#[test]
fn ten_thousand_logs_of_other_devices_have_no_cluster() {
    const LENGTH: u64 = 4_000_000;
    for first in (0..LOGS).step_by(INTERFACES as usize) {
        let log = |number: u64| {
            let start = EPOCH + number * LENGTH;
            foreign_log(first + number, &format!("can{number}"), start, start + LENGTH)
        };
        let ended = watch(String::from_iter((0..INTERFACES).map(log)), "").refused("no cluster");
        assert_eq!(ended.messages.matches("no cluster").count() as u64, INTERFACES, "seeds from {first} on");
    }
}

#[test]
fn a_cluster_that_starts_among_other_devices_is_found() {
    for (product, seeds) in [(CLASSIC, 0..30), (EXTENDED, 30..40), (Product { has_lease: false, ..CLASSIC }, 40..50)] {
        let cluster = power_cut(product);
        let is_outside = |line: &&str| !line.contains(" 68") && !line.contains(" 69") && !line.contains(" 18FF00");
        for seed in seeds {
            let others = foreign_log(seed, "can0", EPOCH - 30_000_000, EPOCH + 5_000_000);
            let log = merged(&cluster, &String::from_iter(others.split_inclusive('\n').filter(is_outside)));
            let output = watch(log, "").text(1);
            contains(&output, &format!("identifiers {} to", product.id_text(0)));
            assert_eq!(findings(&output).last(), Some(&"Node 0 was silent."), "seed {seed}: {output}");
        }
    }
}

#[test]
fn a_lone_node_needs_its_identifiers_or_its_health_frames() {
    let machine = CLASSIC.start(71);
    machine.run(10);
    machine.switch_off(0);
    machine.switch_off(1);
    machine.run(10);
    machine.take_log();
    machine.run(20);
    let log = machine.take_log();
    watch(&log, "").refused("may be those of node 2, but other nodes are missing");
    for options in ["--first-id 0x680", "--health-id 0x6C0"] {
        contains(&watch(&log, options).text(1), "No board has driven the output in this log.");
    }
}
