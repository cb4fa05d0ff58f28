//! The output: who drives it, and until when. Each active node has a higher fencing token than the
//! one before.

use quoring_core::Term;

use super::{CheckResult, MarginalBoards};
use crate::sim::world::Micros;

#[derive(Default)]
pub(crate) struct OutputChecker {
    /// The node that has driven last.
    holder: Option<Holder>,
    /// When its output goes off, or has gone off.
    pub(crate) off_from: Micros,
    pub(crate) marginal: Option<MarginalBoards>,
}

#[derive(Clone, Copy)]
struct Holder {
    node: usize,
    token: Term,
    /// When it began to drive with this fencing token.
    since: Micros,
}

impl OutputChecker {
    /// Returns how long the node has been active, if it drives now.
    pub(crate) fn has_driven(&self, node: usize, now: Micros) -> Option<Micros> {
        self.holder.filter(|holder| holder.node == node && self.is_driven(now)).map(|holder| now - holder.since)
    }

    /// Returns the node that drives, or has driven last.
    pub(crate) fn last_holder(&self) -> Option<usize> {
        self.holder.map(|holder| holder.node)
    }

    pub(crate) const fn is_driven(&self, now: Micros) -> bool {
        now < self.off_from
    }

    /// The node drives the output from now until `end`.
    pub(crate) fn check_token(&mut self, node: usize, token: Term, now: Micros, end: Micros) -> CheckResult {
        self.off_from = end;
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
            self.off_from = now;
        }
    }

    /// Checks that the node may replace the active node. Call it before `check_token`.
    pub(crate) fn check_successor(&mut self, node: usize, now: Micros) -> CheckResult {
        let (Some(holder), Some(marginal)) = (self.holder, &mut self.marginal) else { return Ok(()) };
        marginal.check_successor(holder.node, node, now)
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
    fn a_gap_begins_when_the_lease_ends_or_its_holder_switches_off() {
        let mut output = OutputChecker::default();
        output.check_token(0, Term(1), 110, 200).unwrap();
        output.on_output_off(1, 140);
        assert_eq!(output.off_from, 200);
        output.on_output_off(0, 150);
        assert_eq!(output.off_from, 150);
    }
}
