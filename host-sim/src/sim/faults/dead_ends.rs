//! Faults that last for seconds, and may leave a cluster permanently stuck: reset loops, a command
//! that resets every board, and a slow link.

use super::{Injection, MILLISECOND, SECOND};
use crate::FaultSet;
use crate::sim::node::ELECTION_TIMEOUT;
use crate::sim::prng::Prng;
use crate::sim::world::{Hardware, Micros};

/// The lasting faults of one run.
pub(crate) struct DeadEnds {
    nodes: usize,
    /// The epochs, per million, in which a command faults, a reset loop begins, and a link becomes
    /// slow.
    rates: [u32; 3],
    prng: Prng,
}

impl DeadEnds {
    pub(crate) fn new(seed: u64, set: FaultSet, nodes: usize) -> Self {
        let mut prng = Prng::new(seed, "dead ends");
        let rates = [100_000, 100_000, 200_000].map(|most| match prng.below(4) {
            0 if set == FaultSet::All => prng.octaves(most / 4, most) as u32,
            _ => 0,
        });
        Self { nodes, rates, prng }
    }

    /// Returns for how long a command faults after all other faults have ended: until the no-ops of
    /// the elections could fill the log. With a large log that would take too long, and none does.
    pub(crate) fn last_faulting_span(&self, hardware: &Hardware) -> Micros {
        const MAX_ELECTIONS: u64 = 512;
        let bytes = u64::from(hardware.geometry.page) * u64::from(hardware.layout.log_pages);
        let elections = bytes / quoring_ring::HEADER as u64;
        let [faulting_rate, ..] = self.rates;
        if faulting_rate > 0 && elections <= MAX_ELECTIONS { elections * ELECTION_TIMEOUT.0 } else { 0 }
    }

    pub(super) fn add_injections(&mut self, length: Micros, injections: &mut Vec<(Micros, usize, Injection)>) {
        let prng = &mut self.prng;
        for (kind, rate) in self.rates.into_iter().enumerate() {
            if !prng.chance(rate) {
                continue;
            }
            let (at, node) = (prng.below(length), prng.below(self.nodes as u64) as usize);
            let span = prng.octaves(SECOND, 8 * SECOND);
            let injection = match kind {
                0 => Injection::FaultingCommand { span },
                1 => Injection::ResetLoop { uptime: prng.octaves(MILLISECOND, SECOND), span, all: prng.below(2) == 0 },
                _ => Injection::SlowLink { frame_time: prng.between(5 * MILLISECOND, 50 * MILLISECOND), span },
            };
            injections.push((at, node, injection));
        }
    }
}
