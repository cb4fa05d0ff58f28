//! The events of a run, from which its timeline is drawn.

use quoring_core::{Role, Status};

/// An event of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RunEvent {
    /// The time in microseconds.
    pub micros: u64,
    /// What happened.
    pub what: Happening,
}

/// What happened.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Happening {
    /// A node has a new state.
    State {
        /// The node.
        node: usize,
        /// Its state.
        state: NodeState,
    },
    /// A node sends a message.
    Frame(SentFrame),
    /// A message arrives, and its receiver has no power or no buffer space for it.
    NotReceived {
        /// The sender.
        from: usize,
        /// The receiver.
        to: usize,
    },
    /// The blocked links change: bit `to` of item `from` stands for one direction of a link.
    Partition(Vec<u32>),
    /// Anything else.
    Note {
        /// The node, if the event concerns only one.
        node: Option<usize>,
        /// A short name of the event.
        name: String,
        /// The details.
        text: String,
    },
}

/// The state of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NodeState {
    /// Its role.
    pub role: NodeRole,
    /// Its term.
    pub term: u32,
    /// The last entry that it has accepted.
    pub accepted: u64,
    /// The last entry that is on its medium.
    pub flushed: u64,
    /// The last entry that it knows to be committed.
    pub committed: u64,
    /// The last entry that its application has applied.
    pub applied: u64,
}

named_enum! {
    /// The role of a node in a timeline.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub enum NodeRole {
        /// It has no power.
        Off = "off",
        /// It reads its log.
        Starting = "starting",
        /// It has a blank medium and asks the other nodes for the log.
        Recovering = "recovering",
        /// It follows a leader, or waits for one.
        Follower = "follower",
        /// It asks whether it could win an election.
        PreCandidate = "pre-candidate",
        /// It asks for votes.
        Candidate = "candidate",
        /// It leads.
        Leader = "leader",
        /// It has stopped.
        Halted = "halted",
        /// It is a witness.
        Witness = "witness",
    }
}

/// A message between two nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SentFrame {
    /// The sender.
    pub from: usize,
    /// The receiver.
    pub to: usize,
    /// The purpose of the message.
    pub purpose: Purpose,
    /// The description of its content.
    pub text: String,
    /// The time in microseconds at which it arrives, unless the link loses it.
    pub arrival: Option<u64>,
    /// What the link does to it.
    pub fault: Option<&'static str>,
}

named_enum! {
    /// The purpose of a message.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub enum Purpose {
        /// To elect a leader.
        Election = "election",
        /// To replicate the log.
        Replication = "replication",
        /// To transfer a snapshot.
        Snapshot = "snapshot",
        /// To serve reads and commands of clients.
        Clients = "clients",
        /// To recover the log of a node, or to find a duplicate id.
        Recovery = "recovery",
    }
}

impl Happening {
    /// Returns the note that the output lease of a node now ends after this many microseconds.
    /// `run.js` reads the number.
    pub(crate) fn output_lease(node: usize, micros: u64) -> Self {
        Self::Note { node: Some(node), name: "output lease".into(), text: format!("{micros} us left") }
    }

    /// Returns the arguments of [`Self::output_lease`], if this is such a note.
    pub(crate) fn as_output_lease(&self) -> Option<(usize, u64)> {
        match self {
            Self::Note { node, name, text } if name == "output lease" => {
                node.zip(text.strip_suffix(" us left")?.parse().ok())
            }
            _ => None,
        }
    }
}

impl NodeState {
    /// Returns the state of a node that has no log yet, or none at all.
    pub(crate) const fn without_log(role: NodeRole, term: u32) -> Self {
        Self { role, term, accepted: 0, flushed: 0, committed: 0, applied: 0 }
    }
}

impl From<&Status> for NodeState {
    fn from(status: &Status) -> Self {
        let Status { role, is_recovering, term, last, durable, committed, applied, .. } = *status;
        let role = NodeRole::new(role, is_recovering);
        Self { role, term: term.0, accepted: last.0, flushed: durable.0, committed: committed.0, applied: applied.0 }
    }
}

impl NodeRole {
    pub(crate) const fn new(role: Role, is_recovering: bool) -> Self {
        match role {
            Role::Follower if is_recovering => Self::Recovering,
            Role::Follower => Self::Follower,
            Role::PreCandidate => Self::PreCandidate,
            Role::Candidate => Self::Candidate,
            Role::Leader => Self::Leader,
            Role::Halted => Self::Halted,
        }
    }
}

/// Returns the sides of a partition, such as `0 1 | 2 3 4`: the nodes that reach each other, if
/// necessary through others. `blocked` is that of [`Happening::Partition`].
pub(crate) fn sides(blocked: &[u32]) -> String {
    let is_linked = |a: usize, b: usize| (blocked[a] >> b | blocked[b] >> a) & 1 == 0;
    let (mut left, mut sides): (Vec<usize>, Vec<String>) = ((0..blocked.len()).collect(), Vec::new());
    while !left.is_empty() {
        let mut side = vec![left.remove(0)];
        while let Some(next) = left.iter().position(|&to| side.iter().any(|&from| is_linked(from, to))) {
            side.push(left.remove(next));
        }
        let in_order = (0..blocked.len()).filter(|node| side.contains(node));
        sides.push(in_order.map(|node| node.to_string()).collect::<Vec<_>>().join(" "));
    }
    sides.join(" | ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sides_of_a_partition_are_the_nodes_that_reach_each_other() {
        assert_eq!(sides(&[0; 3]), "0 1 2");
        assert_eq!(sides(&[0b11000, 0b11000, 0b11000, 0b00111, 0b00111]), "0 1 2 | 3 4");
        // Node 1 reaches both others, which do not reach each other. Node 0 cannot send to node 2.
        assert_eq!(sides(&[0b100, 0, 0]), "0 1 2");
        assert_eq!(sides(&[0b110, 0, 0]), "0 | 1 2");
    }
}
