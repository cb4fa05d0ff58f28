//! Board faults: blank replacements, old boards that return, media that are rolled back to an
//! earlier state, wrong configurations, duplicate ids, worn pages and rescues. Also firmware
//! updates, which add new commands.

use super::{Injection, MILLISECOND, SECOND};
use crate::FaultSet;
use crate::sim::prng::Prng;
use crate::sim::world::Micros;

/// The faults of boards in one run.
pub(crate) struct BoardFaults {
    nodes: usize,
    /// The epochs, per million, in which a board is replaced by a blank one; a medium is copied, to
    /// be rolled back later; a node restarts with wrong voters; and pages of a log wear out.
    rates: [u32; 4],
    /// The number of pages of such a log that do not wear out. A log needs at least three.
    spared_pages: u16,
    /// Whether boards that were replaced are put back later.
    pub(crate) has_returns: bool,
    /// Whether all starts of a node look alike, as on a chip without random numbers: its clock
    /// begins at 0.
    pub(crate) start_alike: bool,
    /// Whether all nodes keep their logs in RAM, and so restart with blank media.
    pub(crate) in_ram: bool,
    /// Whether the bootstrap record is written to all media before the first start.
    pub(crate) is_provisioned: bool,
    /// Whether it is then also written to spares.
    pub(crate) has_prepared_spares: bool,
    /// Whether the cluster is split as soon as it has its first leader, and a node that voted for
    /// the leader is replaced on the other side.
    pub(crate) disturbs_bootstrap: bool,
    /// A node whose id is also given to a second board, and the time at which that board starts.
    pub(crate) duplicate_id: Option<(usize, Micros)>,
    /// The rescues with their times, for a run in which an operator changes the members.
    pub(crate) rescues: Vec<(Micros, Injection)>,
    /// Messages, per million, that take seconds: longer than a restart.
    pub(crate) long_delay_rate: u32,
    prng: Prng,
}

impl BoardFaults {
    pub(crate) fn new(seed: u64, set: FaultSet, nodes: usize) -> Self {
        let mut prng = Prng::new(seed, "boards");
        let all = set == FaultSet::All;
        let mut share = |most: u64| match prng.below(3) {
            1.. if all => prng.octaves(most / 16, most) as u32,
            _ => 0,
        };
        let (mut rates, long_delay_rate) = ([600_000, 300_000, 100_000].map(&mut share), share(20_000));
        let in_ram = all && nodes > 1 && prng.below(6) == 0;
        let is_provisioned = all && prng.below(4) == 0;
        let disturbs_bootstrap = all && nodes > 2 && prng.below(2) == 0;
        let duplicate_id = (all && (2..32).contains(&nodes) && prng.below(2) == 0)
            .then(|| (prng.below(nodes as u64) as usize, prng.octaves(SECOND, 10 * SECOND)));
        let start_alike = Prng::new(seed, "starts").below(2) == 0;
        let has_returns = all && !in_ram && Prng::new(seed, "old boards").below(2) == 0;
        let has_prepared_spares = all && Prng::new(seed, "spares").below(2) == 0;
        if has_returns || has_prepared_spares && is_provisioned {
            rates[0] = rates[0].max(300_000);
        }
        let wear = &mut Prng::new(seed, "wear");
        let wear_rate = if all && !in_ram && wear.below(4) == 0 { 400_000 } else { 0 };
        let rates = [rates[0], rates[1], rates[2], wear_rate];
        Self {
            nodes,
            rates,
            spared_pages: [0, 3, 3, 3, 4, 6][wear.below(6) as usize],
            has_returns,
            start_alike,
            in_ram,
            is_provisioned,
            has_prepared_spares,
            disturbs_bootstrap,
            duplicate_id,
            rescues: if all && !in_ram { draw_rescues(seed) } else { Vec::new() },
            long_delay_rate,
            prng,
        }
    }

    pub(crate) const fn has_wear(&self) -> bool {
        let [.., wear_rate] = self.rates;
        wear_rate > 0
    }

    pub(super) fn add_injections(&mut self, length: Micros, injections: &mut Vec<(Micros, usize, Injection)>) {
        let prng = &mut self.prng;
        for (kind, share) in self.rates.into_iter().enumerate() {
            if !prng.chance(share) {
                continue;
            }
            let (at, node) = (prng.below(length), prng.below(self.nodes as u64) as usize);
            let outage = prng.octaves(100, 400 * MILLISECOND);
            let injection = match kind {
                0 => {
                    // During the recovery of the new board, or shortly after it.
                    let again = (prng.below(3) == 0).then(|| outage + prng.octaves(50 * MILLISECOND, 2 * SECOND));
                    Injection::ReplaceBoard { outage, again, moves: prng.below(2) == 0 }
                }
                1 => Injection::BackUpMedium { outage, age: prng.octaves(50 * MILLISECOND, 2 * SECOND) },
                2 => Injection::ChangeVoters { outage },
                _ => Injection::WearOut { spared: self.spared_pages },
            };
            injections.push((at, node, injection));
        }
    }
}

/// Draws one to three rescues for a third of the seeds.
fn draw_rescues(seed: u64) -> Vec<(Micros, Injection)> {
    let prng = &mut Prng::new(seed, "rescues");
    let count = if prng.below(3) == 0 { prng.between(1, 3) } else { 0 };
    let rescue = |_| {
        let (moment, outage) = (prng.between(SECOND, 10 * SECOND), prng.octaves(100, 400 * MILLISECOND));
        (moment, Injection::Rescue { outage, has_partner: prng.below(3) == 0 })
    };
    (0..count).map(rescue).collect()
}

/// The command version of new firmware. Old firmware has the one before.
pub(crate) const NEW: u8 = 2;

/// When each node gets new firmware: at its first start after this time. And whether the leader
/// stamps entries with the time.
pub(crate) struct FirmwarePlan {
    pub(crate) updates: Vec<Option<Micros>>,
    pub(crate) has_time_stamps: bool,
    /// Whether each start of a node has an election timeout of its own.
    pub(crate) has_unequal_timeouts: bool,
}

impl FirmwarePlan {
    pub(crate) fn new(seed: u64, set: FaultSet, nodes: usize) -> Self {
        let mut prng = Prng::new(seed, "firmware");
        let is_updated = set != FaultSet::None && prng.below(2) == 0;
        let updates = (0..nodes).map(|_| is_updated.then(|| prng.octaves(1_000, 8_000_000))).collect();
        let has_time_stamps = set != FaultSet::None && prng.below(3) == 0;
        Self { updates, has_time_stamps, has_unequal_timeouts: set == FaultSet::All && prng.below(6) == 0 }
    }

    /// Returns the command version of a node that starts now; 0 in runs without updates.
    pub(crate) fn command_version(&self, node: usize, now: Micros) -> u8 {
        self.updates[node].map_or(0, |update| if now < update { NEW - 1 } else { NEW })
    }
}
