//! The random fault schedule of a run.
//!
//! ```text
//!   seed ---> FaultPlan: the kinds of faults in this run, and how severe they are
//!               |
//!               v  repeatedly, until the faults end and the cluster must make progress
//!             Epoch: the profile of the links, the partition, and faults of single nodes
//! ```
//! Each run leaves out some kinds ("swarm testing"): a fault that is always there can hide others.
//!
//! `README.md` describes how to add a fault.

mod boards;
mod counts;
mod dead_ends;
mod fitness;
mod injection;
mod membership;
mod minority;
mod script;
mod second_leader;
mod standby;

pub(crate) use self::boards::{BoardFaults, FirmwarePlan, NEW};
pub use self::counts::{Action, Counts, Fault, KnownLimit, LivenessCounts};
use self::dead_ends::DeadEnds;
use self::fitness::UnfitNodes;
pub(crate) use self::injection::Injection;
pub(crate) use self::membership::MembershipPlan;
use self::minority::MinorityFaults;
pub(crate) use self::minority::{MinorityFault, StormSchedule};
pub(crate) use self::script::Scene;
pub(crate) use self::second_leader::LeaseAttacks;
pub(crate) use self::standby::{Defect, Disturbance, StandbyPlan};
use crate::sim::prng::Prng;
use crate::sim::world::{LinkProfile, Micros};
use crate::{FaultSet, Options, WitnessRuns, Workload};

pub(crate) const MILLISECOND: Micros = 1_000;
pub(crate) const SECOND: Micros = 1_000_000;
/// For how long a ready task may be delayed.
pub(crate) const LONGEST_TASK_DELAY: Micros = 5 * MILLISECOND;

/// The kinds of faults in one run, and how frequent and severe they are. Rates are per million.
pub(crate) struct FaultPlan {
    seed: u64,
    set: FaultSet,
    nodes: usize,
    /// The upper limits of the link faults.
    worst_links: LinkProfile,
    /// Epochs with a new partition.
    partition_rate: u32,
    /// The current partition: bit `to` of `blocked[from]`. It can last for several epochs.
    blocked: Vec<u32>,
    /// The relative frequency of each kind of injection.
    weights: [u32; KINDS],
    max_injections: u64,
    pub(crate) rates: FaultRates,
    /// The nodes that accept forbidden commands, one bit each.
    pub(crate) lax_nodes: u32,
    /// The largest drift of clocks in parts per million, if the leader uses leases.
    pub(crate) lease_drift: Option<u32>,
    /// A node that starts long after the others, and the time of its start.
    pub(crate) late_start: Option<(usize, Micros)>,
    pub(crate) store_latency: Micros,
    /// Attempts to break a lease, if the leader uses leases.
    lease_attacks: Option<LeaseAttacks>,
    pub(crate) boards: BoardFaults,
    pub(crate) dead_ends: DeadEnds,
    pub(crate) minority: MinorityFaults,
    unfit_nodes: UnfitNodes,
    pub(crate) standby: Option<StandbyPlan>,
    pub(crate) firmware: FirmwarePlan,
    /// The scenes that are still to come, if the epochs are not random.
    pub(crate) script: Option<std::slice::Iter<'static, Scene>>,
    prng: Prng,
}

/// How often tasks and clients misbehave, per million.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FaultRates {
    /// A ready task is delayed.
    pub(crate) delay: u32,
    /// The application takes a long time for an entry.
    pub(crate) slow_apply: u32,
    /// It gives up a snapshot before that is complete.
    pub(crate) abort: u32,
    /// A client cancels a request early.
    pub(crate) cancel: u32,
    /// It sends a proposal to a random node instead of the leader.
    pub(crate) wrong_node: u32,
    /// It first sends a command that the node must refuse.
    pub(crate) invalid: u32,
    /// It abandons a session or stream for no reason, or repeats a command that was answered.
    pub(crate) reopen: u32,
    /// It reads after a command. Above a million there are more reads than commands.
    pub(crate) read: u32,
    /// It gives a command a deadline, withdraws it, or binds it to a term.
    pub(crate) proviso: u32,
    /// The firmware sends a command at its start.
    pub(crate) greeting: u32,
}

/// A period with its own faults.
pub(crate) struct Epoch {
    pub(crate) length: Micros,
    pub(crate) links: LinkProfile,
    /// The partition: bit `to` of `blocked[from]`.
    pub(crate) blocked: Vec<u32>,
    /// The injections, with their times since the beginning of the epoch, and their nodes.
    pub(crate) injections: Vec<(Micros, usize, Injection)>,
    pub(crate) pauses_writes: bool,
}

/// The number of kinds of injections that are drawn here. [`BoardFaults`] and [`DeadEnds`] have
/// rates for others.
const KINDS: usize = 12;
/// The kind that stops a clock.
const STOP_CLOCK: usize = 8;
/// The largest drift of a clock in parts per million, if there are no leases.
const MAX_DRIFT: u32 = 60_000;

impl FaultPlan {
    pub(crate) fn new(seed: u64, set: FaultSet, nodes: usize) -> Self {
        let mut prng = Prng::new(seed, "faults");
        let mut share = |allowed: bool, most: u64| match prng.below(5) {
            1.. if allowed => prng.octaves(most / 100, most) as u32,
            _ => 0,
        };
        let (net, all) = (matches!(set, FaultSet::Net | FaultSet::All), set == FaultSet::All);
        let [loss, duplication, corruption, reorder, io_errors, congestion] =
            [300_000, 300_000, 100_000, 300_000, 50_000, 300_000].map(|most| share(net, most));
        let [delay, cancel, wrong_node, slow_apply, abort] =
            [100_000, 50_000, 20_000, 20_000, 400_000].map(|most| share(all, most));
        let has_partitions = net && nodes > 1 && prng.below(5) > 0;
        let partition_rate = if has_partitions { prng.between(50_000, 800_000) as u32 } else { 0 };
        let crash = matches!(set, FaultSet::Crash | FaultSet::All);
        let mut weights = [crash, crash, crash, all, all, all, all, all, all, all, all, all]
            .map(|allowed| if allowed && prng.below(4) > 0 { prng.octaves(4, 64) as u32 } else { 0 });
        // Power losses at all nodes are less frequent than at one.
        weights[2] = weights[2].div_ceil(4);
        let lease_drift = (prng.below(2) == 0).then(|| prng.octaves(100, MAX_DRIFT.into()) as u32);
        if lease_drift.is_some() {
            // A lease relies on the leader's clock. A clock that stops runs slower than
            // `lease_drift` allows, so the leader would use a lease that has expired. Pauses are no
            // problem, because the clock continues. Neither are power losses: a restarted node does
            // not vote before the leases that it granted have expired.
            weights[STOP_CLOCK] = 0;
        }
        // The text selects the stream of random numbers. Another text would change all runs.
        let clients = &mut Prng::new(seed, "whims of clients");
        let [invalid, reopen, read] = [200_000, 100_000, 3_000_000]
            .map(|most| if clients.below(5) == 0 { 0 } else { clients.octaves(most / 50, most) as u32 });
        let provisos = &mut Prng::new(seed, "provisos");
        let proviso = if all && provisos.below(2) == 0 { provisos.octaves(20_000, 500_000) as u32 } else { 0 };
        let greeting = if all { provisos.below(3) as u32 * 500_000 } else { 0 };
        let rates =
            FaultRates { delay, slow_apply, abort, cancel, wrong_node, invalid, reopen, read, proviso, greeting };
        let lax_nodes = if clients.below(2) == 0 { 0 } else { clients.next() as u32 };
        let max_injections = prng.between(1, 5);
        let (delay, store_latency) = (prng.octaves(50, 2 * MILLISECOND), prng.octaves(20, 2 * MILLISECOND));
        let boards = BoardFaults::new(seed, set, nodes);
        let (jitter, long_delays) = (delay, boards.long_delay_rate);
        let worst_links = LinkProfile {
            delay,
            jitter,
            loss,
            duplication,
            corruption,
            reorder,
            io_errors,
            congestion,
            long_delays,
            ..LinkProfile::default()
        };
        let is_late = all && nodes > 2 && prng.below(4) == 0;
        let late_start = is_late.then(|| (prng.below(nodes as u64) as usize, prng.octaves(SECOND, 15 * SECOND)));
        Self {
            seed,
            set,
            nodes,
            worst_links,
            partition_rate,
            blocked: vec![0; nodes],
            weights,
            max_injections,
            rates,
            lax_nodes,
            lease_drift,
            late_start,
            store_latency,
            lease_attacks: (all && nodes > 2 && lease_drift.is_some()).then(|| LeaseAttacks::new(seed, nodes)),
            boards,
            dead_ends: DeadEnds::new(seed, set, nodes),
            minority: MinorityFaults::new(seed, set, nodes, store_latency),
            unfit_nodes: UnfitNodes::new(seed, set, nodes),
            standby: None,
            firmware: FirmwarePlan::new(seed, set, nodes),
            script: None,
            prng,
        }
    }

    /// Adds marginal boards or routine work. Both need a lease.
    pub(crate) fn with_standby(mut self, standby: Option<StandbyPlan>) -> Self {
        self.standby = standby;
        if standby.is_some() {
            self.lease_drift.get_or_insert(MAX_DRIFT);
            self.weights[STOP_CLOCK] = 0;
        }
        self
    }

    /// Returns the largest deviation of a clock's rate in parts per million.
    pub(crate) fn clock_drift(&self) -> u32 {
        if self.set == FaultSet::All { self.lease_drift.unwrap_or(MAX_DRIFT) } else { 0 }
    }

    /// Whether the boards renew their health deadlines (`fit_until`).
    pub(crate) fn has_control_loops(&self) -> bool {
        self.unfit_nodes.has_some() || self.standby.is_some_and(|standby| standby.has_control_loops)
    }

    /// Returns the size in bytes of the longest message that arrives, if links lose longer ones.
    /// `message_size` is the largest size that a node sends.
    pub(crate) fn longest_message(&self, message_size: usize) -> Option<usize> {
        let prng = &mut Prng::new(self.seed, "path");
        let is_lossy = matches!(self.set, FaultSet::Net | FaultSet::All) && prng.below(3) == 0;
        is_lossy.then(|| prng.between(message_size as u64 / 2, message_size as u64) as usize)
    }

    /// Returns a profile without faults: every message arrives, in order.
    pub(crate) fn fair_links(&self) -> LinkProfile {
        LinkProfile { delay: self.worst_links.delay, jitter: self.worst_links.jitter, ..LinkProfile::default() }
    }

    /// Separates the nodes in `side` from the others.
    pub(crate) fn split(&mut self, side: u32) -> Vec<u32> {
        let all = u32::MAX >> (32 - self.nodes);
        self.blocked = (0..self.nodes).map(|node| if side >> node & 1 == 0 { side } else { all & !side }).collect();
        self.blocked.clone()
    }

    /// Moves a node to the other side of the partition. Returns `None` if it is on no side.
    pub(crate) fn change_sides(&mut self, node: usize) -> Option<Vec<u32>> {
        let is_cut = |&other: &usize| (self.blocked[node] >> other | self.blocked[other] >> node) & 1 != 0;
        let unreached = (0..self.nodes).filter(is_cut).map(|other| 1_u32 << other).reduce(|set, other| set | other)?;
        let all = u32::MAX >> (32 - self.nodes);
        self.blocked[node] = all & !unreached & !(1 << node);
        for other in (0..self.nodes).filter(|&other| other != node) {
            self.blocked[other] = self.blocked[other] & !(1 << node) | (!unreached >> other & 1) << node;
        }
        Some(self.blocked.clone())
    }

    /// Draws the next epoch. A known leader is hit more often than other nodes.
    pub(crate) fn epoch(&mut self, leader: Option<usize>) -> Epoch {
        if let Some(epoch) = self.scripted_epoch(leader.unwrap_or(0)) {
            return epoch;
        }
        let length = self.prng.octaves(50 * MILLISECOND, 2 * SECOND);
        let links = self.links();
        if self.set == FaultSet::Leader {
            let failure = Injection::FailLeader { outage: self.prng.between(SECOND / 2, SECOND) };
            let injections = vec![(self.prng.below(length), 0, failure)];
            let (length, blocked) = (length + 2 * SECOND, self.blocked.clone());
            return Epoch { length, links, blocked, injections, pauses_writes: false };
        }
        if let Some((length, injections)) = self.standby.and_then(|it| it.draw_epoch(&mut self.prng, self.nodes)) {
            return Epoch { length, links, blocked: self.blocked.clone(), injections, pauses_writes: false };
        }
        if let Some(epoch) = self.lease_attacks.as_mut().and_then(|attacks| attacks.epoch(leader, links)) {
            return epoch;
        }
        let mut injections = Vec::new();
        if self.prng.below(3) > 0 {
            let special = self.pick_node(leader);
            self.blocked = self.draw_partition(special);
            // A node that loses power during a partition comes back with an outdated log.
            if self.weights[0] > 0 && self.blocked[special] != 0 && self.prng.below(2) == 0 {
                let outage = self.prng.octaves(100 * MILLISECOND, 4 * SECOND);
                injections.push((self.prng.below(length), special, Injection::Crash { steps: 0, outage }));
            }
        }
        for _ in 0..self.prng.below(self.max_injections + 1) {
            let at = self.prng.below(length);
            injections.extend(self.draw_injection(leader).map(|(node, injection)| (at, node, injection)));
        }
        self.boards.add_injections(length, &mut injections);
        self.dead_ends.add_injections(length, &mut injections);
        self.unfit_nodes.add_injections(length, &mut injections);
        Epoch { length, links, blocked: self.blocked.clone(), injections, pauses_writes: false }
    }

    fn links(&mut self) -> LinkProfile {
        let mut links = self.worst_links;
        let LinkProfile { loss, duplication, corruption, reorder, io_errors, congestion, .. } = &mut links;
        for rate in [loss, duplication, corruption, reorder, io_errors, congestion] {
            *rate = if self.prng.below(2) == 0 { 0 } else { self.prng.below(u64::from(*rate) + 1) as u32 };
        }
        links
    }

    /// Draws a partition; in some kinds node `special` has a special role.
    fn draw_partition(&mut self, special: usize) -> Vec<u32> {
        let nodes = self.nodes;
        let mut blocked = vec![0; nodes];
        if !self.prng.chance(self.partition_rate) {
            return blocked;
        }
        let side = self.prng.next() as u32;
        let share = self.prng.between(100_000, 600_000) as u32;
        let kind = self.prng.below(6);
        for (from, blocked) in blocked.iter_mut().enumerate() {
            for to in 0..nodes {
                let is_blocked = match kind {
                    // One node is isolated; cannot send; cannot receive.
                    0 => from == special || to == special,
                    1 => from == special,
                    2 => to == special,
                    // Two sides; two sides and one node that reaches both.
                    3 => (side >> from ^ side >> to) & 1 != 0,
                    4 => (side >> from ^ side >> to) & 1 != 0 && from != special && to != special,
                    // Random links, each direction on its own.
                    _ => self.prng.chance(share),
                };
                *blocked |= u32::from(is_blocked && from != to) << to;
            }
        }
        blocked
    }

    fn draw_injection(&mut self, leader: Option<usize>) -> Option<(usize, Injection)> {
        let kind = self.prng.weighted(&self.weights)?;
        let node = self.pick_node(leader);
        let (most, prng) = (self.clock_drift(), &mut self.prng);
        let steps = prng.octaves(1, 300) as u32 - 1;
        let injection = match kind {
            0 => Injection::Crash { steps, outage: outage(prng) },
            1 => Injection::CrashInWrite { outage: outage(prng) },
            2 => Injection::PowerLoss { steps, outage: outage(prng) },
            3 => Injection::StallStore { span: prng.octaves(MILLISECOND, 2 * SECOND) },
            4 => Injection::SlowStore { slowness: prng.between(10, (50 * MILLISECOND / self.store_latency).max(20)) },
            5 => Injection::FailStore,
            6 => Injection::HangStore { span: prng.octaves(200 * MILLISECOND, 3 * SECOND) },
            7 => Injection::FlipBits { tail: prng.below(2) == 0, outage: outage(prng) },
            STOP_CLOCK => Injection::StopClock { span: prng.octaves(MILLISECOND, SECOND) },
            9 => Injection::ChangeClockRate { ppm: prng.between(0, 2 * u64::from(most)) as i32 - most as i32 },
            10 => Injection::Pause { span: prng.octaves(100, SECOND) },
            _ => {
                let to = (prng.below(2) == 0).then(|| prng.below(self.nodes as u64) as usize);
                return Some((leader.unwrap_or(node), Injection::TransferLeadership { to }));
            }
        };
        Some((node, injection))
    }

    fn pick_node(&mut self, leader: Option<usize>) -> usize {
        let any = self.prng.below(self.nodes as u64) as usize;
        leader.filter(|_| self.prng.below(2) == 0).unwrap_or(any)
    }
}

/// Draws the duration of a power loss. Most are short. In a long one, the others commit much and
/// purge entries that the node has missed.
fn outage(prng: &mut Prng) -> Micros {
    const LONG: Micros = 400 * MILLISECOND;
    if prng.chance(800_000) { prng.octaves(100, LONG) } else { prng.octaves(LONG, 10 * SECOND) }
}

/// Returns the node that is a witness in this run, if there is one.
pub(crate) fn choose_witness(options: &Options) -> Option<usize> {
    let mut prng = Prng::new(options.seed, "witness");
    // A witness has no text to compare.
    let has_text = matches!(options.workload, Workload::Lines(_));
    let is_possible = matches!(options.nodes, 3 | 5) && options.faults != FaultSet::None && !has_text;
    let is_drawn = options.witness == WitnessRuns::All || options.witness == WitnessRuns::Some && prng.below(4) == 0;
    (is_possible && is_drawn).then(|| prng.below(options.nodes as u64) as usize)
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    fn epochs(seed: u64, set: FaultSet, nodes: usize) -> impl Iterator<Item = Epoch> {
        let mut plan = FaultPlan::new(seed, set, nodes);
        (0..30).map(move |_| plan.epoch(Some(0)))
    }

    #[test]
    fn most_seeds_leave_out_some_kinds_and_twenty_seeds_draw_all() {
        let kinds = |seed, set| -> HashSet<_> {
            let injections = epochs(seed, set, 5).flat_map(|epoch| epoch.injections);
            injections.map(|(.., injection)| std::mem::discriminant(&injection)).collect()
        };
        // Four more are board faults, three are dead ends, and one fails health checks.
        let sets = [FaultSet::None, FaultSet::Net, FaultSet::Crash, FaultSet::All];
        let count = |set| (0..20).flat_map(|seed| kinds(seed, set)).collect::<HashSet<_>>().len();
        assert_eq!(sets.map(count), [0, 0, 3, KINDS + 8]);
        assert!((0..20).filter(|&seed| kinds(seed, FaultSet::All).len() < KINDS + 8).count() > 10);
        assert!((0..20).any(|seed| BoardFaults::new(seed, FaultSet::All, 5).is_provisioned));
    }

    #[test]
    fn a_partition_blocks_links_between_different_nodes_also_in_one_direction() {
        let all: Vec<_> = (0..100).flat_map(|seed| epochs(seed, FaultSet::Net, 7)).map(|epoch| epoch.blocked).collect();
        assert!(all.iter().all(|blocked| (0..7).all(|node| blocked[node] & (1 << node | !0x7F) == 0)));
        assert!(all.iter().any(|blocked| blocked[0] >> 1 & 1 != blocked[1] & 1));
        let mut plan = FaultPlan::new(1, FaultSet::All, 5);
        assert_eq!(plan.change_sides(2), None);
        assert_eq!(plan.split(0b00111), [0b11000, 0b11000, 0b11000, 0b00111, 0b00111]);
        assert_eq!(plan.change_sides(2), Some(vec![0b11100, 0b11100, 0b00011, 0b00011, 0b00011]));
    }
}
