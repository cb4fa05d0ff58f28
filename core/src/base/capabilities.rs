//! What a node supports. Nodes tell each other before they use it.

use super::members::CAN_CHANGE;

/// What a node supports: a set of features, one bit each; the highest version of the application's
/// commands; and the number of sessions that the node can keep. Unknown bits are ignored.
///
/// ```text
///  31      16 15              8 7 6  5        4          3             2      1         0
///  +----------+-----------------+---+--------+----------+-------------+------+---------+---------+
///  | sessions | command version | 0 | limits | handover | generations | time | members | clients |
///  +----------+-----------------+---+--------+----------+-------------+------+---------+---------+
/// ```
/// In its reports, a follower also sets bit 6 while it is unfit, and bit 7 while it has a record.
/// It clears bit 2 while it lacks its local timer, and bit 5 to ask for the context of deadlines.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct Capabilities(u32);

const FEATURES: u32 = 0xFF;
/// Only with forwarded commands: the sender raises its client ids above those of earlier boards.
/// From a leader, the bit is [`Capabilities::TIME_LIMITS`].
const RAISES_IDS: u32 = 0x20;
/// In the report of a follower: it is not fit to drive outputs.
const UNFIT: u32 = 0x40;
/// In a configuration: the node keeps the cluster from its first new generation. It is never sent.
const HOLDS_GENERATIONS: u32 = 0x40;
/// In a configuration: the command version is the highest one to report. It is never sent.
#[cfg(feature = "versions")]
const HELD: u32 = 0x80;

impl Capabilities {
    /// No features.
    pub const NONE: Self = Self(0);
    /// Accepts forwarded commands, and entries of sessions and streams.
    pub const CLIENTS: Self = Self(1);
    /// Follows changes of the members.
    pub const MEMBERS: Self = Self(2);
    /// Knows the time of the cluster.
    pub const TIME: Self = Self(4);
    /// Lets the cluster begin to use generations. The node adds this by itself.
    pub(crate) const GENERATIONS: Self = Self(8);
    /// Releases the output in a leadership transfer, and takes it over without a wait.
    pub const HANDOVER: Self = Self(16);
    /// As a leader, checks the time limits of forwarded commands.
    pub const TIME_LIMITS: Self = Self(32);
    /// In the report of a follower: it has failed at the output lately.
    pub(crate) const PENALTY: Self = Self(0x80);
    /// In the log: `on_deadline` in C sees its index and version. Every node with the time can
    /// apply what follows, so it is no requirement on the firmware of this release.
    #[cfg(feature = "time")]
    pub(crate) const DEADLINE_CONTEXT: Self = Self(0x80);
    /// All features of this version, with any number of sessions.
    pub const ALL: Self = Self(
        Self::CLIENTS.0
            | Self::HANDOVER.0
            | if CAN_CHANGE { Self::MEMBERS.0 } else { 0 }
            | if cfg!(feature = "time") { Self::TIME.0 } else { 0 }
            | Self::TIME_LIMITS.0
            | 0xFFFF_0000,
    );

    /// Returns the set with these bits.
    pub const fn from_bits(bits: u32) -> Self {
        Self(bits)
    }

    /// Returns the bits.
    pub const fn bits(self) -> u32 {
        self.0
    }

    /// Returns whether the set contains all features of `other`, and knows its command version.
    pub const fn has(self, other: Self) -> bool {
        self.0 & other.0 & FEATURES == other.0 & FEATURES && self.command_version() >= other.command_version()
    }

    /// Returns whether the set contains one of the features of `other`.
    pub(crate) const fn has_any(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    /// Returns the number of sessions that the node can keep.
    pub const fn sessions(self) -> u32 {
        self.0 >> 16
    }

    /// Returns the same set with another number of sessions.
    #[must_use]
    pub const fn with_sessions(self, sessions: u16) -> Self {
        Self(self.0 & 0xFFFF | (sessions as u32) << 16)
    }

    /// Returns the highest version of the application's commands that the node knows.
    pub const fn command_version(self) -> u8 {
        (self.0 >> 8) as u8
    }

    /// Returns the same set with another command version.
    #[must_use]
    pub const fn with_command_version(self, version: u8) -> Self {
        Self(self.0 & !0xFF00 | (version as u32) << 8)
    }

    /// Returns the same set with the features of `other`.
    pub(crate) const fn with(self, other: Self) -> Self {
        Self(self.0 | other.0 & FEATURES)
    }

    /// Returns the same set without the features of `other`.
    #[cfg(feature = "time")]
    pub(crate) const fn without(self, other: Self) -> Self {
        Self(self.0 & !(other.0 & FEATURES))
    }

    /// Returns the same set for a node that keeps the cluster from its first new generation.
    pub(crate) const fn holding_generations(self) -> Self {
        Self(self.0 | HOLDS_GENERATIONS)
    }

    /// Returns a configured set without what it says about generations, and whether it holds them.
    pub(crate) const fn split_generations(self) -> (Self, bool) {
        (Self(self.0 & !(HOLDS_GENERATIONS | Self::GENERATIONS.0)), self.0 & HOLDS_GENERATIONS != 0)
    }

    /// Returns the set that a follower reports while it is unfit.
    pub(crate) const fn of_unfit_node(self) -> Self {
        Self(self.0 | UNFIT)
    }

    /// Returns whether the follower that has reported this set is unfit.
    pub(crate) const fn is_of_unfit_node(self) -> bool {
        self.0 & UNFIT != 0
    }

    /// Returns the set in the confirmation of a follower that asks for the context of deadlines. No
    /// bit is free, but no release has confirmed with the handover and without time limits, which
    /// matter only in a leader.
    #[cfg(feature = "time")]
    pub(crate) const fn asking_for_context(self) -> Self {
        self.without(Self::TIME_LIMITS)
    }

    /// Returns whether the follower that has confirmed with this set asks for that context.
    #[cfg(feature = "time")]
    pub(crate) const fn asks_for_context(self) -> bool {
        self.has_any(Self::HANDOVER) && !self.has_any(Self::TIME_LIMITS)
    }

    /// Returns what firmware needs for an entry or a snapshot with this set.
    #[cfg(feature = "versions")]
    pub(crate) const fn needed(self) -> Self {
        #[cfg(feature = "time")]
        return self.without(Self::DEADLINE_CONTEXT);
        #[cfg(not(feature = "time"))]
        self
    }

    /// Returns the set that a node sends with forwarded commands.
    pub(crate) const fn of_forwarder(self) -> Self {
        Self(self.0 | RAISES_IDS)
    }

    /// Returns the set of the node that has sent this one with forwarded commands, and whether that
    /// node raises its client ids.
    pub(crate) const fn split_forwarder(self) -> (Self, bool) {
        (Self(self.0 & !RAISES_IDS), self.0 & RAISES_IDS != 0)
    }

    /// Returns the same set for a node that reports no command version above this one.
    #[cfg(feature = "versions")]
    #[must_use]
    pub(crate) const fn held_at(self, version: u8) -> Self {
        Self(self.0 | HELD).with_command_version(version)
    }

    /// Returns what a node reports that is configured with this set and knows version `known`.
    #[cfg(feature = "versions")]
    #[must_use]
    pub(crate) const fn reported(self, known: u8) -> Self {
        let is_held = self.0 & HELD != 0 && self.command_version() < known;
        Self(self.0 & !HELD).with_command_version(if is_held { self.command_version() } else { known })
    }

    /// Returns the features that both sets have, and the lower command version, without sessions.
    #[cfg(feature = "versions")]
    #[must_use]
    pub(crate) const fn common(self, other: Self) -> Self {
        let (own, others) = (self.command_version(), other.command_version());
        Self(self.0 & other.0 & FEATURES).with_command_version(if own < others { own } else { others })
    }

    /// Returns the features that one of the sets has, and the higher command version, without
    /// sessions.
    #[cfg(feature = "versions")]
    #[must_use]
    pub(crate) const fn union(self, other: Self) -> Self {
        let (own, others) = (self.command_version(), other.command_version());
        Self((self.0 | other.0) & FEATURES).with_command_version(if own > others { own } else { others })
    }
}

impl Default for Capabilities {
    fn default() -> Self {
        Self::ALL
    }
}
