//! Attempts to elect a second leader while the first one still relies on its lease. Each attempt
//! lasts three epochs:
//!
//! 1. Clients do not write, so that all logs become equal.
//! 2. A minority, the rivals, does not receive the leader's messages, and asks for votes
//!    repeatedly.
//! 3. The leader is isolated. The rivals win as soon as the others vote for them.
//!
//! A fault shortly before the third epoch makes the election early or the lease long.

use super::{Epoch, Injection, MILLISECOND};
use crate::sim::prng::Prng;
use crate::sim::world::LinkProfile;

/// Draws the attempts of one run.
pub(crate) struct LeaseAttacks {
    prng: Prng,
    nodes: usize,
    /// The remaining epochs of the current attempt, the last one first.
    planned: Vec<Epoch>,
}

impl LeaseAttacks {
    pub(super) fn new(seed: u64, nodes: usize) -> Self {
        Self { prng: Prng::new(seed, "second leaders"), nodes, planned: Vec::new() }
    }

    /// Returns the next epoch of the current attempt, or of one that begins now.
    pub(super) fn epoch(&mut self, leader: Option<usize>, links: LinkProfile) -> Option<Epoch> {
        if self.planned.is_empty() && self.prng.below(6) == 0 {
            self.planned = self.plan(leader?, links);
        }
        self.planned.pop()
    }

    fn plan(&mut self, leader: usize, links: LinkProfile) -> Vec<Epoch> {
        let (prng, nodes) = (&mut self.prng, self.nodes);
        let mut others: Vec<usize> = (0..nodes).filter(|&node| node != leader).collect();
        others.rotate_left(prng.below(nodes as u64 - 1) as usize);
        let (rivals, voters) = others.split_at((nodes - 1) / 2);
        let bits = |nodes: &[usize]| nodes.iter().fold(0, |bits, node| bits | 1_u32 << node);

        // This is longer than the rivals wait before they ask for votes.
        let isolation = prng.between(400, 800) * MILLISECOND;
        let late = prng.octaves(MILLISECOND, 150 * MILLISECOND);
        let (mut unheard, mut injections, mut last_injections) = (bits(rivals), Vec::new(), Vec::new());
        match prng.below(4) {
            // The leader transfers leadership, and the store of its successor hangs until the end.
            0 => {
                unheard = 0;
                let (node, at) = (voters[0], isolation - late);
                injections.push((at, node, Injection::StallStore { span: late }));
                injections.push((at, leader, Injection::TransferLeadership { to: Some(node) }));
            }
            // The voters restart.
            1 => last_injections.extend(voters.iter().map(|&node| {
                let outage = prng.octaves(100, 10 * MILLISECOND);
                (prng.below(10 * MILLISECOND), node, Injection::Crash { steps: 0, outage })
            })),
            // The leader is paused most of the time, so that it handles the voters' responses late.
            2 => {
                let span = prng.between(100, 180) * MILLISECOND;
                let moments = (0..isolation / span).map(|count| count * (span + prng.octaves(10, 500)));
                injections.extend(moments.map(|at| (at, leader, Injection::Pause { span })));
            }
            _ => {}
        }
        let cut_off = match prng.below(2) {
            0 => (0..nodes).map(|from| u32::from(from != leader) << leader).collect(),
            _ => (0..nodes).map(|from| if from == leader { bits(&others) } else { 0 }).collect(),
        };
        let isolated = (0..nodes).map(|from| if from == leader { unheard } else { 0 }).collect();
        let epoch =
            |length, blocked, injections, pauses_writes| Epoch { length, links, blocked, injections, pauses_writes };
        vec![
            epoch(prng.between(250, 500) * MILLISECOND, cut_off, last_injections, false),
            epoch(isolation, isolated, injections, true),
            epoch(prng.between(20, 100) * MILLISECOND, vec![0; nodes], Vec::new(), true),
        ]
    }
}
