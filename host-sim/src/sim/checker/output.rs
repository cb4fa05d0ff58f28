//! The output: each holder has a higher token than the one before, and no gap is longer than the
//! guide promises. In a calm run, a healthy board soon gets the output, and then keeps it.

use quoring_core::{NodeId, NodeSet, Term};

use super::CheckResult;
use crate::sim::node::{ELECTION_TIMEOUT, id_of};
use crate::sim::world::Micros;

/// How long a preferred board waits after its second failure, less the drift of the clocks.
const WAIT_OF_PREFERRED: Micros = 55 * ELECTION_TIMEOUT.0;

#[derive(Default)]
pub(crate) struct OutputChecker {
    /// The node that has driven last.
    holder: Option<Holder>,
    /// When its output goes off, or has gone off.
    dark_from: Micros,
    pub(crate) promise: Option<GapPromise>,
    pub(crate) marginal: Option<MarginalBoards>,
}

#[derive(Clone, Copy)]
struct Holder {
    node: usize,
    token: Term,
    /// When it began to drive with this token.
    since: Micros,
}

/// From this time on, no gap is longer than this.
#[derive(Clone, Copy)]
pub(crate) struct GapPromise {
    pub(crate) from: Micros,
    pub(crate) longest: Micros,
}

/// The marginal boards of a calm run.
#[derive(Default)]
pub(crate) struct MarginalBoards {
    boards: NodeSet,
    preferred: Option<NodeId>,
    /// Whether the preferred board has got the leadership since the last driver, but was busy.
    was_busy: bool,
    /// How often they may fail at the output before a healthy board drives.
    allowed_failures: u32,
    /// How often they have done so since a healthy board drove.
    failures: u32,
    /// How often a healthy board has taken over after a failure, and when it last did.
    takeovers: (u32, Micros),
    /// How many failures another board has missed, and so does not hold against the preferred one.
    unseen_failures: u32,
}

impl OutputChecker {
    /// Returns for how long the node has been the holder, if it drives now.
    pub(crate) fn has_driven(&self, node: usize, now: Micros) -> Option<Micros> {
        self.holder.filter(|holder| holder.node == node && self.is_driven(now)).map(|holder| now - holder.since)
    }

    /// Returns the node that drives, or has driven last.
    pub(crate) fn last_holder(&self) -> Option<usize> {
        self.holder.map(|holder| holder.node)
    }

    pub(crate) const fn is_driven(&self, now: Micros) -> bool {
        now < self.dark_from
    }

    /// The node drives the output from now until `end`.
    pub(crate) fn check_token(&mut self, node: usize, token: Term, now: Micros, end: Micros) -> CheckResult {
        self.dark_from = end;
        let Some(before) = self.holder.filter(|holder| (holder.node, holder.token) != (node, token)) else {
            self.holder.get_or_insert(Holder { node, token, since: now });
            return Ok(());
        };
        self.holder = Some(Holder { node, token, since: now });
        let what = format_args!("node {} has driven with token {}", before.node, before.token);
        require!(token > before.token, "drives with token {token}, although {what}")
    }

    /// The node does not drive the output.
    pub(crate) fn on_output_off(&mut self, node: usize, now: Micros) {
        if self.has_driven(node, now).is_some() {
            self.dark_from = now;
        }
    }

    /// Lets a gap count from this time at the earliest.
    pub(crate) fn count_from(&mut self, time: Micros) {
        self.promise.iter_mut().for_each(|promise| promise.from = promise.from.max(time));
    }

    /// A leader waits for its application, and may pass the output on without having driven.
    pub(crate) fn on_busy_leader(&mut self, leader: NodeId, now: Micros) {
        self.count_from(now);
        self.marginal.iter_mut().for_each(|marginal| marginal.was_busy |= marginal.preferred == Some(leader));
    }

    pub(crate) fn check_gap(&self, now: Micros) -> CheckResult {
        let Some(GapPromise { from, longest }) = self.promise else { return Ok(()) };
        let longest = if self.must_holder_stay() { 0 } else { longest };
        let gap = now.saturating_sub(self.dark_from.max(from));
        require!(gap <= longest, "nobody has driven the output for {gap} us; at most {longest} us are promised")
    }

    /// Returns whether the last holder is healthy, and no board is preferred to it.
    fn must_holder_stay(&self) -> bool {
        let (Some(holder), Some(marginal)) = (self.holder, &self.marginal) else { return false };
        marginal.preferred.is_none() && !marginal.boards.contains(id_of(holder.node))
    }

    /// Checks that the node may take the output from the holder. Call it before `check_token`.
    pub(crate) fn check_successor(&mut self, node: usize, now: Micros) -> CheckResult {
        let (Some(holder), Some(marginal)) = (self.holder, &mut self.marginal) else { return Ok(()) };
        let [was_healthy, is_healthy] = [holder.node, node].map(|node| !marginal.boards.contains(id_of(node)));
        let (count, last) = marginal.takeovers;
        if is_healthy && !was_healthy {
            (marginal.failures, marginal.takeovers) = (0, (count + 1, now));
        }
        let went_to_marginal = std::mem::take(&mut marginal.was_busy) || !is_healthy;
        let has_waited = count < 2 + marginal.unseen_failures || now >= last + WAIT_OF_PREFERRED;
        let has_earned_it = marginal.preferred.is_some() && went_to_marginal && has_waited;
        let what = format_args!("took the output from the healthy node {}", holder.node);
        require!(!was_healthy || node == holder.node || has_earned_it, "{what}, after {count} takeovers")
    }

    /// A marginal board fails while it drives.
    pub(crate) fn check_failure(&mut self, is_seen_by_all: bool) -> CheckResult {
        let Some(marginal) = &mut self.marginal else { return Ok(()) };
        marginal.failures += 1;
        marginal.unseen_failures += u32::from(!is_seen_by_all);
        let MarginalBoards { failures, allowed_failures, .. } = *marginal;
        require!(failures <= allowed_failures, "marginal boards have failed {failures} times beside a healthy one")
    }
}

impl MarginalBoards {
    pub(crate) fn new(boards: NodeSet, preferred: Option<NodeId>, allowed_failures: u32) -> Self {
        Self { boards, preferred, allowed_failures, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_holder_needs_a_higher_token() {
        let mut output = OutputChecker::default();
        let drives = |(node, token)| output.check_token(node, Term(token), 0, 10).is_ok();
        assert_eq!(
            [(0, 3), (0, 3), (0, 4), (1, 4), (2, 5), (2, 2)].map(drives),
            [true, true, true, false, true, false]
        );
    }

    #[test]
    fn a_gap_counts_from_the_end_of_the_lease_or_from_the_promise() {
        let mut output = OutputChecker { promise: Some(GapPromise { from: 100, longest: 20 }), ..Default::default() };
        assert_eq!([120, 121].map(|now| output.check_gap(now).is_ok()), [true, false]);
        output.check_token(0, Term(1), 110, 200).unwrap();
        output.on_output_off(1, 140);
        assert_eq!([220, 221].map(|now| output.check_gap(now).is_ok()), [true, false]);
        output.on_output_off(0, 150);
        assert_eq!([170, 171].map(|now| output.check_gap(now).is_ok()), [true, false]);
    }
}
