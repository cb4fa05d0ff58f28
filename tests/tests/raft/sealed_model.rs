//! The rules of sealed links, each with what goes wrong without it. Two nodes exchange frames while
//! an attacker records everything and replays any of it at any time. The nodes restart, and keep
//! only their incarnation.

use std::collections::HashMap;

use quoring::transport::sealed::SipMac;
use quoring::{Duration, Planted};
use quoring_kit::Random;

use super::sealed_rig::{Datagram, HEARTBEAT, Pair};

/// What an attacker has achieved.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Violation {
    /// A node received a frame twice.
    Twice,
    /// A node received a frame that was sent before it started.
    BeforeStart,
    /// A node received something that nobody sent.
    Forged,
    /// The nodes did not find each other any more.
    Apart,
    /// The attacker ended a session that worked.
    Ended,
}

/// The frames that were sent, and what became of them.
#[derive(Default)]
struct Record {
    /// For each frame: the step in which it was sent, and whether it was received.
    frames: HashMap<u32, (usize, bool)>,
    /// The step in which each node started.
    starts: [usize; 2],
    received: u64,
}

impl Record {
    /// Delivers a datagram, and checks the frame that the node receives.
    fn deliver(&mut self, pair: &Pair, datagram: Datagram) -> Result<bool, Violation> {
        let to = datagram.to;
        let Some(frame) = pair.deliver(datagram) else { return Ok(false) };
        let (sent, is_received) = self.frames.get_mut(&frame).ok_or(Violation::Forged)?;
        if std::mem::replace(is_received, true) {
            return Err(Violation::Twice);
        }
        if *sent < self.starts[to] {
            return Err(Violation::BeforeStart);
        }
        self.received += 1;
        Ok(true)
    }
}

/// Walks one random schedule. Returns how many frames were received.
fn walk(seed: u64, planted: Option<Planted>) -> Result<u64, Violation> {
    let mut random = Random::new(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1);
    let (mut pair, mut record) = (Pair::with(SipMac, 0, planted), Record::default());
    let (restarts, newest) = (random.below(4), random.below(4) + 1);
    for step in 0..300 {
        let node = random.below(2);
        match random.below(12) {
            0..=4 if pair.sent() > 0 => {
                let all = pair.sent();
                let at = if random.below(5) < newest { all - 1 - random.below(all.min(6)) } else { random.below(all) };
                let mut datagram = pair.datagram(at);
                if random.below(20) == 0 {
                    datagram.flip_any(&mut random);
                }
                record.deliver(&pair, datagram)?;
            }
            5..=9 => {
                if let Some(frame) = pair.send(node) {
                    record.frames.insert(frame, (step, false));
                }
            }
            10 => pair.pass(Duration(random.below(2 * HEARTBEAT.0 as usize) as u64)),
            _ if random.below(12) < restarts => {
                pair.restart(node);
                record.starts[node] = step;
            }
            _ => {}
        }
    }
    // The attacker pauses, and the nodes find each other. They stay connected when he replays
    // again.
    let recorded = pair.sent();
    pair.connect().ok_or(Violation::Apart)?;
    let sessions = pair.counts(0).sessions;
    for _ in 0..20 {
        for node in 0..2 {
            let at = pair.sent();
            let frame = pair.send(node).ok_or(Violation::Ended)?;
            record.frames.insert(frame, (usize::MAX, false));
            if !record.deliver(&pair, pair.datagram(at))? {
                return Err(Violation::Ended);
            }
        }
        let from = pair.sent();
        if recorded > 0 {
            record.deliver(&pair, pair.datagram(random.below(recorded)))?;
        }
        pair.settle(from);
        pair.pass(HEARTBEAT);
    }
    if pair.counts(0).sessions != sessions {
        return Err(Violation::Ended);
    }
    Ok(record.received)
}

/// Returns the first violation within this many walks.
fn explore(walks: u64, planted: Option<Planted>) -> Option<(u64, Violation)> {
    (1..=walks).find_map(|seed| walk(seed, planted).err().map(|violation| (seed, violation)))
}

/// covers: T4
#[test]
fn an_attacker_who_replays_everything_achieves_nothing() {
    let received =
        (1..=3000).map(|seed| walk(seed, None).unwrap_or_else(|violation| panic!("{violation:?} with {seed}")));
    let received = received.sum::<u64>();
    assert!(received > 10_000, "only {received} frames were received");
}

/// Two nodes had nothing to tell each other for some time. Now each repeats a frame in every
/// heartbeat interval, as in an election, while the attacker replays and damages what he has
/// recorded. Frames arrive late and in any order, but none is lost. Returns the number of intervals
/// until each node has received a frame.
fn intervals_until_heard(seed: u64) -> u32 {
    let mut random = Random::new(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1);
    let mut pair = Pair::new();
    assert!(pair.connect().is_some());
    if random.below(3) == 0 {
        pair.restart(random.below(2));
        assert!(pair.connect().is_some());
    }
    let (mut on_the_way, mut next) = (Vec::new(), pair.sent());
    let mut hears = [false; 2];
    for step in 0..400 {
        // The nodes repeat their frames at different times of an interval.
        if step >= 100 && (step % 10 == 0 || step % 10 == 4) {
            let _ = pair.send(usize::from(step % 10 == 4));
        }
        on_the_way.extend(next..pair.sent());
        next = pair.sent();
        for _ in 0..random.below(5) {
            if !on_the_way.is_empty() {
                let datagram = pair.datagram(on_the_way.swap_remove(random.below(on_the_way.len())));
                let to = datagram.to;
                hears[to] |= pair.deliver(datagram).is_some() && step >= 100;
            }
        }
        if random.below(2) == 0 {
            let mut datagram = pair.datagram(random.below(pair.sent()));
            if random.below(2) == 0 {
                datagram.flip_any(&mut random);
            }
            pair.deliver(datagram);
        }
        if hears == [true; 2] {
            return (step - 100) / 10;
        }
        pair.pass(Duration(HEARTBEAT.0 / 10));
    }
    u32::MAX
}

/// covers: T4, K2
#[test]
fn an_attacker_cannot_keep_nodes_apart() {
    let mut delays = [0; 4];
    for seed in 1..=20_000 {
        let intervals = intervals_until_heard(seed);
        *delays.get_mut(intervals as usize).unwrap_or_else(|| panic!("{intervals} intervals with {seed}")) += 1;
    }
    println!("{delays:?}");
}

/// covers: T4
#[test]
fn each_rule_of_sealed_links_is_needed() {
    let found = Planted::OF_SEALS.map(|fault| (fault, explore(300, Some(fault))));
    println!("{found:#?}");
    assert!(found.iter().all(|(_, violation)| violation.is_some()), "{found:?}");
}
