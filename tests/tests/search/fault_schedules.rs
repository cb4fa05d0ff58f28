//! Random schedules of overlapping faults: power cuts, replaced nodes, old boards that come back,
//! changes of the voters, lost and late messages, and slow disks. The oracle checks the safety
//! properties, and at any instant at most one node may hold the output lease.

use quoring_core::{Duration, Members, NodeSet, Planted};
use quoring_kit::{any_seed, short_or_full};
use quoring_tests::disk::Disk;
use quoring_tests::timed::{HASTY, TIMEOUT, TimedCluster};
use quoring_tests::{Cluster, Id, Random, Settings, catch, ids, node, used_board_record};

/// The delays of messages, usually and while they are late.
const USUAL: (u64, u64) = (0, 5);
const LATE: (u64, u64) = (0, 2 * TIMEOUT);

/// A fault, or a user's request at that time.
#[derive(Clone, Copy, Debug)]
enum Fault {
    PowerCut,
    Replacement,
    /// A board that was replaced takes the place of the present one.
    Return,
    ChangeOfVoters,
    /// All links of a node are cut or restored.
    Isolation,
    /// The requests to confirm a leader do not reach some nodes from now on.
    LostConfirmations,
    LateMessages,
    SlowDisk,
    Transfer,
    Suspicion,
    Command,
}

#[derive(Default)]
struct FaultSchedule {
    timed: TimedCluster,
    /// The boards that were taken out.
    shelf: Vec<(Id, Disk)>,
    isolated: u32,
    without_confirmations: NodeSet,
    /// The nodes that the last change makes voters.
    joining: NodeSet,
    /// Whether one of them has lost its log since.
    has_lost_joining: bool,
    /// The voters that the last change keeps.
    staying: NodeSet,
    /// The nodes that were replaced since the last change began, or were blank then.
    replaced: NodeSet,
}

/// Injects faults into five nodes, of which two or three vote at first. Repairs everything and
/// waits until a node holds the lease, several times. Returns what went wrong, with the schedule.
fn failure(seed: u64, planted: Option<Planted>) -> Option<String> {
    let mut random = Random::new(seed);
    let voters = NodeSet::first(random.pick(&[2, 3]));
    let spares = NodeSet::first(5).difference(voters);
    let settings = Settings { voters, spares, seed, planted, ..HASTY };
    let timed = TimedCluster::new(used_cluster(settings), random.word(), USUAL);
    let mut schedule = FaultSchedule { timed, ..FaultSchedule::default() };
    // Each schedule has only some of the faults, so those overlap more often.
    let mut weight = |usual| if random.below(3) > 0 { usual } else { 0 };
    let weights = [
        (Fault::PowerCut, weight(2)),
        (Fault::Replacement, weight(2)),
        (Fault::Return, weight(2)),
        (Fault::ChangeOfVoters, weight(2)),
        (Fault::Isolation, weight(3)),
        (Fault::LostConfirmations, weight(2)),
        (Fault::LateMessages, weight(2)),
        (Fault::SlowDisk, weight(3)),
        (Fault::Transfer, weight(1)),
        (Fault::Suspicion, weight(3)),
        (Fault::Command, 4),
    ];
    let error = catch(|| (0..5).for_each(|_| schedule.round(&weights))).err()?;
    Some(format!("{error}\n{}", schedule.timed.cluster.lines.join("\n")))
}

/// Returns a cluster whose voters have voted before. Until its first vote, a board takes itself for
/// a spare when it hears a leader, so `may_replace` could not rely on it.
fn used_cluster(settings: Settings) -> Cluster {
    let mut cluster = Cluster::new(settings);
    for id in ids(settings.voters) {
        cluster[id].disk = Disk::from_the_factory(settings.voters);
        cluster[id].disk.push(used_board_record());
    }
    cluster.play("start");
    cluster
}

impl FaultSchedule {
    fn round(&mut self, weights: &[(Fault, u64)]) {
        for _ in 0..20 {
            let fault = self.timed.random.weighted(weights).expect("a weight");
            self.inject(fault);
            let longest = self.timed.random.pick(&[1, 10, TIMEOUT, 2 * TIMEOUT]);
            let ticks = self.timed.random.below(longest);
            self.run(ticks);
        }
        (self.timed.delay, self.isolated, self.without_confirmations) = (USUAL, 0, NodeSet::EMPTY);
        self.timed.cluster.play("heal; release disk");
        assert!((0..500).any(|_| self.run(TIMEOUT).is_some()), "no node gets the lease:{}", self.timed.cluster);
    }

    fn inject(&mut self, fault: Fault) {
        let TimedCluster { cluster, random, delay, .. } = &mut self.timed;
        let (id, leader) = (random.below(5) as Id, cluster.leader());
        cluster.lines.push(format!("{}: {fault:?} {id}", cluster.now.0));
        let is_learner = !cluster.oracle.members().voters.contains(node(id));
        let is_joining = self.joining.contains(node(id)) && is_learner && cluster[id].disk.hard_state().is_voter;
        let has_blank_joining = ids(self.joining).any(|id| !cluster[id].disk.hard_state().is_voter);
        let stays_beside_blank = self.staying.contains(node(id)) && has_blank_joining;
        let new_voters = self.joining.union(self.staying);
        let are_most_replaced = self.replaced.with(node(id)).is_quorum_of(new_voters);
        // It is a known limit that the cluster stops if most of the new voters lose their logs.
        let is_known_limit = are_most_replaced && self.has_lost_joining && (is_joining || stays_beside_blank);
        match fault {
            Fault::Replacement | Fault::Return if is_known_limit => {}
            Fault::PowerCut => cluster.play(&format!("crash {id} keeping {}; start {id}", random.below(3))),
            Fault::Replacement if may_replace(cluster, id) => {
                self.has_lost_joining |= is_joining;
                self.replaced.insert(node(id));
                self.shelf.push((id, cluster.replace(id, Disk::default())))
            }
            Fault::Return if may_replace(cluster, id) => {
                if let Some((_, disk)) =
                    self.shelf.iter_mut().rev().find(|(own, disk)| *own == id && disk.hard_state().is_voter)
                {
                    self.has_lost_joining |= is_joining;
                    self.replaced.insert(node(id));
                    *disk = cluster.replace(id, std::mem::take(disk));
                }
            }
            Fault::Replacement | Fault::Return => {}
            Fault::ChangeOfVoters => {
                let target = Members::voters((0..5).map(node).filter(|_| random.below(5) < 3).collect());
                if let Some(leader) = leader.filter(|_| target.voters.len() > 1) {
                    self.joining = target.voters.difference(cluster[leader].status().members.voters);
                    self.staying = target.voters.difference(self.joining);
                    self.has_lost_joining = false;
                    self.replaced = (0..5).filter(|&id| !cluster[id].disk.hard_state().is_voter).map(node).collect();
                    _ = cluster.call(leader, |raft, now| raft.set_members(now, &target));
                }
            }
            Fault::Isolation => {
                self.isolated ^= 1 << id;
                cluster.set_cut(id, false);
                ids(NodeSet::from_bits(self.isolated)).for_each(|id| cluster.set_cut(id, true));
            }
            Fault::LostConfirmations => self.without_confirmations = NodeSet::from_bits(random.below(32) as u32),
            Fault::LateMessages => *delay = if *delay == USUAL { LATE } else { USUAL },
            Fault::SlowDisk => cluster[id].holds_disk ^= true,
            Fault::Transfer => _ = leader.map(|leader| cluster.call(leader, |raft, now| raft.transfer(now, None))),
            Fault::Suspicion => cluster.play("suspect"),
            Fault::Command => _ = leader.map(|leader| cluster.propose(leader, b"x")),
        }
    }

    /// Returns the node that holds the lease after this time.
    fn run(&mut self, ticks: u64) -> Option<Id> {
        let (end, deaf) = (self.timed.cluster.now + Duration(ticks), self.without_confirmations);
        loop {
            let TimedCluster { cluster, random, .. } = &mut self.timed;
            for id in Vec::from_iter((0..5).filter(|&id| cluster[id].holds_disk && random.below(20) == 0)) {
                cluster.flush(id, 1);
            }
            cluster
                .network
                .messages
                .retain(|message| message.kind != "confirm-leadership" || !deaf.contains(node(message.to)));
            if !self.timed.step(end) {
                return self.timed.holder;
            }
        }
    }
}

/// Returns whether a node may lose its log: all others that vote in any configuration have durably
/// recovered. Otherwise committed entries may be lost.
fn may_replace(cluster: &Cluster, id: Id) -> bool {
    let mut voters = cluster.running().flat_map(|node| ids(node.status().members.electorate()));
    voters.all(|voter| {
        voter == id || cluster[voter].disk.hard_state().is_voter && !cluster.oracle.old_boards.contains(&voter)
    })
}

#[test]
fn clusters_survive_overlapping_faults() {
    for seed in 0..short_or_full(100, 10_000) {
        assert_eq!(failure(seed, None), None, "seed {seed}");
    }
}

/// Proves that the schedules are dense enough to find bugs in recovery, membership and leases. Bugs
/// that need a rare order of messages are found by `exploration.rs`, `lost_log.rs` and
/// `output_lease.rs`.
#[test]
fn injected_bugs_are_found_by_fault_schedules() {
    use Planted::*;
    for bug in [CountWithoutSeat, CountOldVote, SkipJoint, KeepLease, ForgetLease] {
        let shows = |seed| failure(seed, Some(bug)).is_some();
        assert!(any_seed(&format!("schedules {bug:?}"), 2999, shows), "{bug:?} is not found");
    }
}
