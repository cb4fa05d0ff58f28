//! Which finding explains which other one.

use quoring::{Cause, NodeSet};

use super::{Finding, Symptom};

impl Finding {
    /// Returns whether the other finding may follow from this one, if both have the same time.
    pub(crate) fn explains(self, other: Self) -> bool {
        use Symptom::*;
        match (self.link, other.link) {
            (None, None) => self.causes(other),
            // The frames show better where the fault is, even if the links are in another order.
            (Some(_), _) if other.symptom.is_told_of_link() => !self.symptom.is_told_of_link() && other.concerns(self),
            (Some(link), Some(other_link)) => link == other_link && self.causes(other),
            // The other link keeps the cluster going.
            (Some(_), None) => matches!(other.symptom, Reports(_) | Elections | Waits(_)) && self.causes(other),
            (None, Some(_)) if self.symptom.is_told_of_link() => false,
            (None, Some(_)) if other.symptom.is_told_of_link() && self.symptom.is_silence() => other.concerns(self),
            // The other devices may all be on one bus.
            (None, Some(_)) if (self.symptom, other.symptom) == (ClusterSilent, BusSilent) => true,
            (None, Some(_)) => self.is_like(other) || self.causes(other),
        }
    }

    /// Returns whether they differ only in their link.
    pub(crate) fn is_like(self, other: Self) -> bool {
        (self.symptom, self.node) == (other.symptom, other.node)
    }

    /// Returns whether a cause is about the whole bus, or about a node that this finding names.
    fn concerns(self, cause: Self) -> bool {
        let named = if let Symptom::Reports(told) = self.symptom { told.nodes } else { 0 };
        let is_named = |node| self.node == Some(node) || NodeSet::from_bits(named).contains(node);
        cause.node.is_none_or(is_named) || cause.symptom.blocks_bus() || matches!(cause.symptom, Symptom::Stranger(_))
    }

    /// The same as `explains`, for two findings about one bus.
    fn causes(self, other: Self) -> bool {
        use Symptom::*;
        let is_same_node = self.node.is_some() && self.node == other.node;
        let follows = match other.symptom {
            // A majority may be left.
            NoWinner => !matches!(self.symptom, Silent | NeverHeard),
            Elections | Waits(_) => true,
            BusOff | BusErrors | Destroyed | Rejoins | JoinedAgain if self.symptom == SharedBusOff => true,
            // It may name the node with the bad receiver.
            Reports(told) if self.symptom == SharedBusOff => told.cause != Cause::LOST_MESSAGES,
            JoinedAgain if matches!(self.symptom, ClusterSilent | BusSilent) => true,
            NoRenewal => matches!(self.symptom, LacksDrift | OnlyDrift),
            // A node with a wrong id asks for others, and its own place is empty.
            NeverHeard if self.symptom == Unlisted => true,
            NoLogs | Halts(_) | BusSilent => false,
            ClusterSilent | Babbler(_) | FullBus => self.symptom.blocks_bus(),
            BusErrors => matches!(self.symptom, Twins | LikelyTwins | Stranger(_) | BusOff | Destroyed | Rejoins),
            Stranger(_) | OtherFrame { .. } | LacksDrift | OnlyDrift => is_same_node && self.symptom <= LikelyTwins,
            // Those are about the application or the flash, which the bus does not show.
            Reports(told) if (Cause::STUCK_TIMER..Cause::LAPSES).contains(&told.cause) => false,
            Reports(told) if told.cause == Cause::NO_PROMISE => matches!(self.symptom, LacksDrift | OnlyDrift),
            Reports(_) | LosesFrames => self.symptom.takes_node_out() || is_same_node && self.is_about_losses(),
            _ => is_same_node && self.symptom.takes_node_out() || self.symptom.blocks_bus(),
        };
        follows && self.symptom < other.symptom
    }

    fn is_about_losses(self) -> bool {
        matches!(self.symptom, Symptom::Reports(told) if told.cause == Cause::LOST_MESSAGES)
    }
}

impl Symptom {
    /// Returns whether no rule looks for it in the frames of both links together.
    pub(crate) const fn is_found_only_on_links(self) -> bool {
        !self.is_silence() && !matches!(self, Self::Deaf | Self::OtherBlock(_) | Self::Reports(_))
    }

    const fn is_silence(self) -> bool {
        matches!(self, Self::Silent | Self::NeverHeard | Self::ClusterSilent | Self::BusSilent)
    }

    /// Returns whether a node has told it about one of its links.
    fn is_told_of_link(self) -> bool {
        let is_of_link =
            |cause| (Cause::OWN_IDENTIFIERS..Cause::OTHER_KEY).contains(&cause) || cause == Cause::BUS_ERRORS;
        matches!(self, Self::BusOff | Self::SharedBusOff)
            || matches!(self, Self::Reports(told) if is_of_link(told.cause))
    }

    fn blocks_bus(self) -> bool {
        self <= Self::FullBus
    }

    /// Returns whether it can keep its node from taking part.
    const fn takes_node_out(self) -> bool {
        !matches!(self, Self::LacksDrift | Self::OnlyDrift | Self::NoRenewal | Self::Reports(_) | Self::LosesFrames)
    }
}
