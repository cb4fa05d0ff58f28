//! The deadlines of the liveness rule. While there is a [core](super::health):
//!
//! - An active node in the core has no output gap, except for a planned handover.
//! - Otherwise some node drives within the failover bound.
//! - A client of a node in the core gets an answer.
//!
//! A bound covers one failure. So a wait starts again when a node drops out of the core, but
//! nothing that happens outside the core moves a deadline.

use quoring_core::NodeSet;

use crate::sim::world::Micros;

/// What a core guarantees: a wait ends within this time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Guarantee {
    pub(crate) core: NodeSet,
    pub(crate) bound: Micros,
}

/// A wait for the output, or for an answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Wait {
    pub(crate) since: Micros,
    pub(crate) guarantee: Guarantee,
    /// Whether the wait is overdue, and a known limit has classified it.
    pub(crate) is_classified: bool,
}

impl Wait {
    /// Returns the wait under the current guarantee. There is none without a guarantee.
    pub(crate) fn update(wait: Option<Self>, guarantee: Option<Guarantee>, now: Micros) -> Option<Self> {
        let guarantee = guarantee?;
        let goes_on = |wait: &Self| wait.guarantee.core.difference(guarantee.core).is_empty();
        let new = Self { since: now, guarantee, is_classified: false };
        Some(wait.filter(goes_on).map_or(new, |wait| Self { guarantee, ..wait }))
    }

    /// Returns the wait for the output, which is off from `off_from` on. `active` is the guarantee
    /// for the last active node if it is in the core, and `failover` the one for any node.
    pub(crate) fn for_output(
        wait: Option<Self>,
        (active, failover): (Option<Guarantee>, Option<Guarantee>),
        off_from: Micros,
        now: Micros,
    ) -> Option<Self> {
        if now < off_from {
            return Self::update(None, active.or(failover), now);
        }
        // Within a gap, the bound only grows. A node that joins the core then is not active.
        let same_node = wait.zip(active).filter(|(wait, active)| {
            let has_whole_core = wait.guarantee.core.difference(active.core).is_empty();
            has_whole_core && failover.is_none_or(|failover| wait.guarantee.bound < failover.bound)
        });
        let active = same_node.map(|(wait, it)| Guarantee { bound: it.bound.max(wait.guarantee.bound), ..it });
        let wait = Self::update(wait, active.or(failover), now)?;
        Some(if wait.since < off_from { Self { since: off_from, is_classified: false, ..wait } } else { wait })
    }

    pub(crate) const fn is_overdue(&self, now: Micros) -> bool {
        now > self.since + self.guarantee.bound
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Guarantees = (Option<Guarantee>, Option<Guarantee>);

    fn guarantee(core: u32, bound: Micros) -> Option<Guarantee> {
        Some(Guarantee { core: NodeSet::from_bits(core), bound })
    }

    /// Returns the first time at which the rule fails for an output that goes off at time 100.
    fn failure(guarantees: impl Fn(Micros) -> Guarantees) -> Option<Micros> {
        let mut wait = None;
        (0..1000).find(|&now| {
            wait = Wait::for_output(wait, guarantees(now), 100, now);
            wait.is_some_and(|wait| wait.is_overdue(now))
        })
    }

    #[test]
    fn an_active_node_in_the_core_has_no_gap() {
        assert_eq!(failure(|_| (guarantee(0b011, 0), guarantee(0b011, 300))), Some(101));
        assert_eq!(failure(|_| (guarantee(0b011, 0), None)), Some(101));
    }

    #[test]
    fn a_planned_handover_keeps_its_bound_until_the_gap_ends() {
        let handover = |now| (guarantee(0b111, if now < 110 { 50 } else { 0 }), guarantee(0b111, 300));
        assert_eq!(failure(handover), Some(151));
    }

    #[test]
    fn another_node_drives_within_the_failover_bound_whatever_the_minority_does() {
        assert_eq!(failure(|_| (None, guarantee(0b011, 300))), Some(401));
        // The last active node joins the core during the gap.
        let returns =
            |now| if now < 200 { (None, guarantee(0b011, 300)) } else { (guarantee(0b111, 0), guarantee(0b111, 300)) };
        assert_eq!(failure(returns), Some(401));
    }

    #[test]
    fn a_wait_starts_when_there_is_a_core_and_again_when_the_core_loses_a_node() {
        assert_eq!(failure(|_| (None, None)), None);
        assert_eq!(failure(|now| (None, guarantee(0b011, 300).filter(|_| now >= 250))), Some(551));
        assert_eq!(failure(|now| (None, guarantee(if now < 250 { 0b111 } else { 0b011 }, 300))), Some(551));
    }
}
