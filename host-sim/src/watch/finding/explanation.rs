//! Causal relations between findings, used to suppress consequential ones.

use quoring::status::Cause;

use super::{Finding, Symptom};
use crate::watch::service::Reason;

impl Finding {
    /// Returns whether the other finding may follow from this one, if both have the same time.
    pub(crate) fn explains(self, other: Self) -> bool {
        use Symptom::*;
        match (self.link, other.link) {
            // The frames show better where the fault is, even if the links are in another order.
            _ if matches!(other.symptom, BadLink { .. }) => self.causes(other),
            // A node that has lost one link misses a leader that has lost the other.
            (Some(_), None) if (self.symptom, other.symptom) == (Silent, Unlisted) => self.node == other.node,
            (None, Some(_)) if (self.symptom, other.symptom) == (Unlisted, Silent) => false,
            (Some(link), Some(other_link)) => link == other_link && self.causes(other),
            // The other link keeps each node in the cluster.
            (Some(_), None) => (other.symptom.is_indirect() || other.symptom == BusPauses) && self.causes(other),
            (None, Some(_)) if (self.symptom, self.node) == (other.symptom, other.node) => true,
            (None, _) => self.causes(other),
        }
    }

    /// Returns whether both interpret the same evidence. The more frequent one is right.
    pub(crate) fn is_rival_of(self, other: Self) -> bool {
        use Symptom::*;
        match (self.symptom.min(other.symptom), self.symptom.max(other.symptom)) {
            (Unplugged, Stalls | LosesFrames) => (self.node, self.link) == (other.node, other.link),
            (SharedBusOff, BusOff) | (SharedLosses, LosesFrames) => self.link == other.link,
            _ => false,
        }
    }

    /// The same as `explains`, for two findings about one bus.
    fn causes(self, other: Self) -> bool {
        use Symptom::*;
        let cause = self.symptom;
        let is_same_node = self.node.is_some() && self.node == other.node;
        let is_own = is_same_node && cause.disturbs_node();
        let stops_all = cause.blocks_bus() || matches!(cause, ClusterSilent | BusSilent | SharedJoin);
        let has_errors = matches!(cause, BadSender | BadReceiver | BusErrors | SharedBusOff);
        let follows = match other.symptom {
            NoNode(_) => false,
            Halts(_) => is_same_node && matches!(cause, NoNode(_)),
            // This also covers the time before a first start, if the nodes run later in the log.
            silence if silence.follows_from_no_nodes() && cause == NewMachine => true,
            NoLogs => matches!(cause, Reports(trouble) if trouble.cause == Cause::LOST_LOGS),
            Unplugged | Stalls | LosesFrames if cause == Restarts => false,
            Babbler(_) | FullBus => cause.blocks_bus(),
            Stranger(_) | OtherFrame { .. } | LacksDrift | OnlyDrift => {
                is_same_node && matches!(cause, Repeats | Twins | LikelyTwins)
            }
            BusErrors | SharedBusOff => has_errors || matches!(cause, Twins | LikelyTwins | Stranger(_)),
            Restarts => is_own && !has_errors && cause != BusOff || stops_all,
            NoRenewal => has_errors || matches!(cause, LacksDrift | OnlyDrift),
            // A node with a wrong id asks for others, and its own place is empty.
            NeverHeard if cause == Unlisted => true,
            BusOff | ClusterSilent | BusSilent | SharedJoin | Deaf | Unanswered | MissesLeader | Unlisted
            | Unplugged | Stalls | Pauses => is_own || stops_all || has_errors,
            SharedLosses | LosesFrames | BusPauses | ReportedErrors => cause.disturbs_node(),
            // If the log has only one bus, that is taken to be the first link.
            BadLink { is_second } if has_errors => other.node.is_some() || self.link.is_some() || !is_second,
            BadLink { .. } => {
                is_own || cause.disturbs_node() && (self.node.is_none() || other.node.is_none() || self.link.is_some())
            }
            NobodyFit(_) => stops_all && self.link.is_none(),
            Unfit(_) => is_own && cause != Restarts || stops_all,
            SomeUnfit(_) if matches!(cause, NobodyFit(_) | Unfit(_)) => true,
            SomeUnfit(Some(Reason::Output { .. })) => cause.disturbs_node(),
            // The other boards keep their inputs beside such a node.
            SomeUnfit(_) => {
                cause.disturbs_node() && !matches!(cause, BadSender | BadReceiver | Restarts | Silent | NeverHeard)
            }
            // Those are about the application, the flash or the log, which the bus does not show.
            Reports(trouble) if trouble.cause >= Cause::STUCK_TIMER => false,
            Reports(trouble) if trouble.cause == Cause::NO_PROMISE => matches!(cause, LacksDrift | OnlyDrift),
            Reports(_) => cause.disturbs_node() || matches!(cause, NobodyFit(_) | SomeUnfit(_) | Unfit(_)),
            Stands => matches!(cause, NobodyFit(_) | NoLogs),
            Gap | Waits(_) => true,
            _ => is_own || stops_all,
        };
        follows && !self.is_rival_of(other) && (cause, self.node) < (other.symptom, other.node)
    }
}

impl Symptom {
    /// Returns whether it is unspecific, so that a recurring fault is the likelier cause, even
    /// between its episodes.
    pub(crate) const fn is_vague(self) -> bool {
        use Symptom::*;
        let is_about_bus =
            matches!(self, BusErrors | SharedBusOff | SharedJoin | BusPauses | SharedLosses | LosesFrames);
        is_about_bus || matches!(self, Unplugged | Pauses) || self.is_indirect()
    }

    /// Returns whether it is expected while no board runs a node, and all send only maintenance
    /// frames.
    pub(crate) const fn follows_from_no_nodes(self) -> bool {
        matches!(self, Self::ClusterSilent | Self::BusSilent | Self::Stands)
    }

    /// Returns whether it is known from health frames, or is only a consequence.
    const fn is_indirect(self) -> bool {
        use Symptom::*;
        let is_about_links = matches!(self, SharedBusOff | BusOff | BadLink { .. } | ReportedErrors);
        is_about_links || matches!(self, SomeUnfit(_) | Unfit(_) | Reports(_) | Gap | Waits(_))
    }

    const fn blocks_bus(self) -> bool {
        matches!(self, Self::Overflow | Self::Repeats | Self::Babbler(_) | Self::FullBus)
    }

    /// Returns whether it can keep frames from or to a node from arriving.
    const fn disturbs_node(self) -> bool {
        use Symptom::*;
        !matches!(self, LacksDrift | OnlyDrift | NoRenewal | NobodyFit(_) | SomeUnfit(_) | Unfit(_) | Reports(_))
    }
}
