//! Fault causes as numeric codes, and the message for each code.

use core::fmt;

use crate::base::node_set::NodeSet;

/// What is wrong with a node, as a code that stays stable in later versions.
///
/// Later versions may add codes. If one fault can result from another, the consequence has the
/// higher code.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[repr(transparent)]
pub struct Cause(pub u8);

/// A cause, and the nodes that it concerns.
///
/// `Display` writes the end of a sentence whose subject is the node with the fault, including the
/// remedy. Only a program that uses it contains the texts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[repr(C)] // It is `quoring_trouble_t`.
pub struct Trouble {
    /// The nodes that the sentence names; none if it is only about the node itself.
    pub nodes: NodeSet,
    /// What is wrong.
    pub cause: Cause,
}

/// Defines each cause with its number and its sentence. The nodes stand between two texts.
macro_rules! causes {
    ($($name:ident = $number:literal: $before:literal $(nodes $after:literal)?,)*) => {
        impl Cause {
            $(
                #[doc = concat!("The node ", $before, $("some nodes", $after,)? ".")]
                pub const $name: Self = Self($number);
            )*

            /// All causes with their names, in the order of their numbers.
            pub const ALL: &[(Self, &str)] = &[$((Self::$name, stringify!($name)),)*];
        }

        /// The numbers, and the texts before and after the nodes. The second one is empty if the
        /// sentence names no nodes.
        static SENTENCES: &[(Cause, &str, &str)] = &[$((Cause::$name, $before, concat!($($after)?)),)*];
    };
}

causes! {
    NONE = 0: "has no fault",

    // The node has stopped.
    DUPLICATE_ID = 1: "has stopped, because another node has its id: give each node its own",
    FLASH_FAILED = 2: "has stopped, because its storage has failed: see its status",
    STOPPED = 3: "has stopped: fix the cause, and restart it",

    // The link.
    OWN_IDENTIFIERS = 10: "hears its own CAN identifiers: check `id` and `first_id`, and switch the echo off",
    STRANGER = 11: "has heard another device with identifiers of the cluster: check `id`, `nodes` and `first_id`",
    BUS_OFF = 12:
        "is bus-off, which any device can cause: check cable and bit rate, and let the controller recover",
    WAS_BUS_OFF = 13:
        "has been bus-off, which any device can cause: check cable and bit rate, and compare with the other boards",
    DRIVER_ERRORS = 14: "gets errors from the CAN driver: check that the controller is started",
    ALONE = 15: "is alone on the bus: check cable, termination and bit rate",
    CANNOT_SEND = 16:
        "cannot send: check the cable and the link load, and that `send` reports busy (in C: 1) only if it has \
         not taken the frame",
    FIRST_LINK = 17: "sees errors with " nodes " on its first link: fix it before the other fails",
    SECOND_LINK = 18: "sees errors with " nodes " on its second link: fix it before the other fails",
    LOST_MESSAGES = 19:
        "has lost parts of messages: check the receive queue, that all nodes have the same `frame`, and with bus errors \
         its transceiver",

    // Settings and logs that differ between nodes.
    OTHER_KEY = 20:
        "does not hear " nodes ", and has refused messages with another key or with none: check key, power and link",
    OTHER_SETTINGS = 21:
        "finds other settings on " nodes ": give all nodes the same `cluster`, `nodes` and `first_voters`",
    OTHER_LOG = 22:
        "hears " nodes " only with a log of another cluster: erase the board that has run elsewhere, such as a used \
         spare, and keep the other logs",
    UNLISTED_NODE = 23:
        "hears " nodes ", which its configuration does not list: install firmware that lists all nodes of the cluster",
    // 24 is reserved.
    NO_PROMISE = 25: "gets no lease promise from " nodes ": give all nodes the same drift and timeout",
    NOT_MEMBER = 26: "is not a member (removed, or not added yet): change the members to add it, or switch it off",

    // The whole bus.
    BUS_ERRORS = 27:
        "keeps seeing errors on the bus: check cable and termination, then the transceiver of a node that alone \
         loses messages or goes bus-off",

    // The application and the flash.
    STUCK_TIMER = 30: "skips its timer: `on_deadline` must remove the deadline, or set a later one",
    OTHER_STATE = 31:
        "finds a different state on " nodes ": let only commands change it, and new fields only from a new version on",
    SLOW_APPLICATION = 32: "waits for its application to apply an entry: restart it if it hangs",
    WORN_PAGES = 33: "has retired worn pages: replace the medium soon",
    LARGE_STATE = 34:
        "had no space for its last snapshot: make the state smaller before the log is full, or give snapshots more \
         pages",
    SNAPSHOT_FAILED = 35: "could not write its last snapshot: replace the medium if it has worn pages",
    FULL_LOG = 36:
        "has a full log and waits for a snapshot: check that the application runs and saves its state, and that the \
         store has space for it",
    UNFIT = 37: "waits for " nodes " to become fit: check the control loop",
    // 38 is reserved.

    // The cluster.
    LOST_LOGS = 40:
        "cannot recover the cluster, because " nodes " have lost their logs: bring one of these logs back, or rescue \
         the cluster on a node that still has its log (`quoring recover`, `continue_log`); if none has, restart all \
         nodes",
    NO_LEADER = 41: "waits for a leader and does not hear " nodes ": check power, link, address and key",
    LEADER_UNHEARD = 42:
        "waits for a leader and hears all voters: keep this log and check their status; if they have a leader, \
         either this node's receive filter drops some identifiers, or it was removed",
    MISSING_MEMBERS = 43:
        "works without " nodes ": check power, link, address and key; replace a node only if it is dead",
    MISSING_NEW_VOTERS = 44:
        "cannot change the members without " nodes ": check power, link, address and key, or set the previous members \
         to cancel the change",
    MISSING_RESPONSES = 45:
        "is recovering and waits for a response from " nodes ": check power, link, address and key; replace a node \
         only if it is dead",
    EMPTY_LOG = 46:
        "has an empty log and waits for " nodes ", to recover or to begin a new cluster: check power, link, address \
         and key",
    COMMISSION = 47: "finds all logs empty: commission " nodes " only to start a new cluster",
    NEW_CLUSTER = 48: "begins a new cluster",
    RECOVERING = 49: "is recovering and waits for the log from a leader: leave all nodes running",
    WITNESS = 50: "waits until the witness, " nodes ", can stand in for every node: stop no node until then",
    CATCHING_UP = 51:
        "waits for " nodes " to catch up: stop no other node until then; if this lasts, check that all nodes have the \
         same `frame`",

    // Consequences of most of the others.
    LOST_LEASE = 60: "has lost the lease: check the link load, the control loop and the timeouts",
    ELECTIONS = 61:
        "has seen the leader change: if no handover or restart explains that, check the link load and the \
         timeouts",
}

impl Trouble {
    /// No fault.
    pub const NONE: Self = Self::own(Cause::NONE);

    /// Returns a fault that concerns no other node.
    pub const fn own(cause: Cause) -> Self {
        Self { nodes: NodeSet::EMPTY, cause }
    }

    /// Returns whether nothing is wrong.
    pub const fn is_none(&self) -> bool {
        self.cause.0 == Cause::NONE.0
    }

    /// Writes what `Display` writes, without the formatting code.
    ///
    /// # Errors
    /// Those of `out`.
    pub fn write(&self, out: &mut impl fmt::Write) -> fmt::Result {
        let Some((_, before, after)) = SENTENCES.iter().find(|sentence| sentence.0 == self.cause) else {
            return out.write_str("has a fault that only a later version of Quoring knows");
        };
        out.write_str(before)?;
        if !after.is_empty() {
            write_nodes(self.nodes, out)?;
        }
        out.write_str(after)
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f)
    }
}

/// Writes nodes in a sentence, as in `node 3` and `nodes 1, 2`.
fn write_nodes(nodes: NodeSet, out: &mut impl fmt::Write) -> fmt::Result {
    let mut separator = match nodes.len() {
        0 => return out.write_str("other nodes"),
        1 => "node ",
        _ => "nodes ",
    };
    for id in nodes.iter().map(crate::NodeId::get) {
        out.write_str(core::mem::replace(&mut separator, ", "))?;
        if id >= 10 {
            out.write_char(char::from(b'0' + id / 10))?;
        }
        out.write_char(char::from(b'0' + id % 10))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::string::ToString;

    use super::*;

    #[test]
    fn a_sentence_names_its_nodes() {
        let sentence = |bits| Trouble { cause: Cause::UNFIT, nodes: NodeSet::from_bits(bits) }.to_string();
        assert!(sentence(1 << 3).starts_with("waits for node 3 to"));
        assert!(sentence(1 | 1 << 10 | 1 << 31).starts_with("waits for nodes 0, 10, 31 to"));
        assert!(sentence(0).starts_with("waits for other nodes to"));
        assert!(Trouble::own(Cause(255)).to_string().contains("later version"));
    }

    /// `quoring_trouble_text` promises that 256 bytes are enough.
    #[test]
    fn the_numbers_rise_and_the_sentences_are_short() {
        assert!(Cause::ALL.is_sorted_by(|one, next| one.0 < next.0));
        for &(cause, name) in Cause::ALL {
            assert!(Trouble { cause, nodes: NodeSet::first(8) }.to_string().len() < 256, "{name}");
        }
    }
}
