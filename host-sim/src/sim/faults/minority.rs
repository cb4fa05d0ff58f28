//! The schedule of fault storms and of the periods between them, in which only a minority is
//! faulty.
//!
//! ```text
//!   | storm |  rest, minority fault, rest, minority fault, ...  | storm | no faults, until done
//! ```
//! Storms test safety, and often leave no quorum. The periods between them test liveness.

use quoring::NodeSet;

use super::{Epoch, Injection, MILLISECOND, SECOND};
use crate::sim::prng::Prng;
use crate::sim::world::{LinkProfile, Micros};
use crate::{FaultSet, Options, Workload};

/// The duration of all storms, for each command and within these bounds.
const STORMS_PER_ENTRY: Micros = 10 * MILLISECOND;
const STORMS: (Micros, Micros) = (10 * SECOND, 30 * SECOND);
/// The time between two storms.
const MINORITY_PERIOD: Micros = 20 * SECOND;
/// The workload is this many times denser in a storm than between two.
const STORM_LOAD: u64 = 12;

/// Two storms, and the time between them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct StormSchedule {
    storm: Micros,
    pub(crate) between: Micros,
}

impl StormSchedule {
    /// Returns a schedule whose storms follow each other at once.
    pub(crate) fn continuous(options: &Options) -> Self {
        let storms = (options.workload.entries() * STORMS_PER_ENTRY).clamp(STORMS.0, STORMS.1);
        Self { storm: if options.faults == FaultSet::None { 0 } else { storms / 2 }, between: 0 }
    }

    /// Returns the schedule of a run with random faults. A run with lines tests an application or
    /// copies a text, and needs only storms.
    pub(crate) fn alternating(options: &Options) -> Self {
        let has_storms = matches!(options.faults, FaultSet::Net | FaultSet::Crash | FaultSet::All);
        let alternates = has_storms && matches!(options.workload, Workload::Registers(_));
        Self { between: if alternates { MINORITY_PERIOD } else { 0 }, ..Self::continuous(options) }
    }

    pub(crate) const fn end(self) -> Micros {
        2 * self.storm + self.between
    }

    /// Returns the time until the next storm; 0 during a storm.
    pub(crate) const fn until_storm(self, now: Micros) -> Micros {
        if now < self.storm { 0 } else { (self.storm + self.between).saturating_sub(now) }
    }

    /// Returns the time at which `done` of `all` commands have begun.
    pub(crate) fn time_of(self, done: u64, all: u64) -> Micros {
        let between = self.between / STORM_LOAD;
        let load = done * (2 * self.storm + between) / all;
        load + load.saturating_sub(self.storm).min(between) * (STORM_LOAD - 1)
    }
}

/// The fault that the nodes of a minority have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MinorityFault {
    /// They receive nothing.
    Deaf,
    /// Nothing that they send arrives.
    Mute,
    /// Both.
    Cut,
    /// They lose a part of the messages that they send, receive, or both.
    Lossy,
    /// Their links go up and down.
    Flapping,
    /// They have no power.
    Dead,
    /// They reset repeatedly.
    Resetting,
    /// Their tasks do not run, once or repeatedly.
    Paused,
    /// Their stores are slow.
    Slow,
    /// Their stores hang until they are reset.
    Hanging,
}

/// Draws the epochs between two storms.
pub(crate) struct MinorityFaults {
    kinds: &'static [MinorityFault],
    nodes: usize,
    store_latency: Micros,
    prng: Prng,
    /// Decides which epochs have sporadic losses; `None` in a run without network faults.
    losses: Option<Prng>,
}

impl MinorityFaults {
    pub(super) fn new(seed: u64, set: FaultSet, nodes: usize, store_latency: Micros) -> Self {
        use MinorityFault::{Cut, Dead, Deaf, Flapping, Hanging, Lossy, Mute, Paused, Resetting, Slow};
        const ALL: &[MinorityFault] = &[Deaf, Mute, Cut, Lossy, Flapping, Dead, Resetting, Paused, Slow, Hanging];
        let kinds = match set {
            FaultSet::Net => &ALL[..5],
            FaultSet::Crash => &ALL[5..7],
            _ => ALL,
        };
        let losses = (set != FaultSet::Crash).then(|| Prng::new(seed, "sporadic losses"));
        Self { kinds, nodes, store_latency, prng: Prng::new(seed, "minority"), losses }
    }

    /// Returns an epoch without faults. It is long enough for most nodes to rejoin the core.
    pub(crate) fn rest(&mut self, links: LinkProfile) -> Epoch {
        let length = self.prng.between(500 * MILLISECOND, SECOND);
        Epoch { length, links, blocked: vec![0; self.nodes], injections: Vec::new(), pauses_writes: false }
    }

    /// Returns an epoch of at most `longest` in which these nodes have a fault, and its kind.
    pub(crate) fn fault(&mut self, faulty: NodeSet, links: LinkProfile, longest: Micros) -> (MinorityFault, Epoch) {
        let kind = self.kinds[self.prng.below(self.kinds.len() as u64) as usize];
        let mut epoch = Epoch { length: self.prng.between(SECOND, 4 * SECOND).min(longest), ..self.rest(links) };
        let (senders, receivers) = match (kind, self.prng.below(3)) {
            (MinorityFault::Deaf, _) | (MinorityFault::Lossy, 0) => (NodeSet::EMPTY, faulty),
            (MinorityFault::Mute, _) | (MinorityFault::Lossy, 1) => (faulty, NodeSet::EMPTY),
            (MinorityFault::Cut | MinorityFault::Lossy, _) => (faulty, faulty),
            _ => (NodeSet::EMPTY, NodeSet::EMPTY),
        };
        if kind == MinorityFault::Lossy {
            epoch.links.lossy = (senders, receivers, self.prng.between(100_000, 900_000) as u32);
        } else {
            let all = NodeSet::first(self.nodes as u32).bits();
            let blocked = |from: usize| if senders.bits() >> from & 1 == 0 { receivers.bits() } else { all };
            epoch.blocked = (0..self.nodes).map(|from| blocked(from) & !(1 << from)).collect();
        }
        for node in faulty.iter().map(|id| usize::from(id.get())) {
            let injections = self.injections(kind, epoch.length);
            epoch.injections.extend(injections.into_iter().map(|(at, injection)| (at, node, injection)));
        }
        (kind, epoch)
    }

    /// Decides whether the healthy nodes lose a few messages during a fault. Only that tests their
    /// retransmissions.
    pub(crate) fn has_sporadic_losses(&mut self) -> bool {
        self.losses.as_mut().is_some_and(|prng| prng.below(2) == 0)
    }

    /// Returns the injections at one faulty node, with their times.
    fn injections(&mut self, kind: MinorityFault, span: Micros) -> Vec<(Micros, Injection)> {
        let prng = &mut self.prng;
        let once = match kind {
            MinorityFault::Deaf | MinorityFault::Mute | MinorityFault::Cut | MinorityFault::Lossy => return Vec::new(),
            MinorityFault::Flapping => return self.repeat(span, |span| Injection::Unplug { span }),
            MinorityFault::Paused => return self.repeat(span, |span| Injection::Pause { span }),
            MinorityFault::Dead => Injection::Crash { steps: 0, outage: span },
            MinorityFault::Resetting => {
                let uptime = prng.octaves(80 * MILLISECOND, SECOND);
                Injection::ResetLoop { uptime, span: span.saturating_sub(uptime), all: false }
            }
            MinorityFault::Slow => {
                Injection::SlowStore { slowness: prng.between(10, (50 * MILLISECOND / self.store_latency).max(20)) }
            }
            MinorityFault::Hanging => Injection::HangStore { span },
        };
        vec![(0, once)]
    }

    /// Repeats a fault for this time, with random durations and pauses.
    fn repeat(&mut self, span: Micros, fault: fn(Micros) -> Injection) -> Vec<(Micros, Injection)> {
        let [longest_fault, longest_pause] = [2 * SECOND, SECOND].map(|most| self.prng.octaves(40 * MILLISECOND, most));
        let (mut at, mut injections) = (0, Vec::new());
        while at < span {
            let length = self.prng.between(longest_fault / 4, longest_fault).min(span - at);
            injections.push((at, fault(length)));
            at += length + self.prng.between(longest_pause / 4, longest_pause);
        }
        injections
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn most_commands_begin_in_the_storms_and_the_others_between_them() {
        let schedule = StormSchedule::alternating(&Options::new(1, 3, Workload::Registers(300)));
        let times = Vec::from_iter((0..300).map(|done| schedule.time_of(done, 300)));
        let between = times.iter().filter(|&&time| schedule.until_storm(time) > 0).count();
        assert!(times.is_sorted() && (30..60).contains(&between), "{between}");
        assert!(schedule.end() - times[299] < 100 * MILLISECOND);
    }

    #[test]
    fn a_minority_fault_spares_all_other_nodes_and_their_links() {
        let (mut faults, faulty) = (MinorityFaults::new(1, FaultSet::All, 5, 100), NodeSet::from_bits(0b00011));
        let mut kinds = HashSet::new();
        for _ in 0..200 {
            let (kind, epoch) = faults.fault(faulty, LinkProfile::default(), 2 * SECOND);
            let (senders, receivers, _) = epoch.links.lossy;
            assert!(senders.union(receivers).difference(faulty).is_empty());
            assert!(epoch.blocked[2..].iter().all(|blocked| blocked & 0b11100 == 0));
            assert!(epoch.injections.iter().all(|&(at, node, _)| node < 2 && at < epoch.length));
            kinds.insert(kind as usize);
        }
        assert_eq!(kinds.len(), 10);
    }
}
