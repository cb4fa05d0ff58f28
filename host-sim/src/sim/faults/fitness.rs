//! Control loops whose health checks fail for a while, on some nodes or on all.

use super::{Injection, MILLISECOND, SECOND};
use crate::FaultSet;
use crate::sim::prng::Prng;
use crate::sim::world::Micros;

/// The health check failures of one run.
pub(super) struct UnfitNodes {
    nodes: usize,
    /// The epochs, per million, in which each node's health checks fail.
    rate: u32,
    prng: Prng,
}

impl UnfitNodes {
    pub(super) fn new(seed: u64, set: FaultSet, nodes: usize) -> Self {
        let mut prng = Prng::new(seed, "unfit nodes");
        let has_some = set == FaultSet::All && prng.below(5) == 0;
        let rate = if has_some { prng.octaves(50_000, 600_000) as u32 } else { 0 };
        Self { nodes, rate, prng }
    }

    pub(super) const fn has_some(&self) -> bool {
        self.rate > 0
    }

    pub(super) fn add_injections(&mut self, length: Micros, injections: &mut Vec<(Micros, usize, Injection)>) {
        for node in 0..self.nodes {
            if self.prng.chance(self.rate) {
                let span = self.prng.octaves(20 * MILLISECOND, 5 * SECOND);
                injections.push((self.prng.below(length), node, Injection::MakeUnfit { span }));
            }
        }
    }
}
