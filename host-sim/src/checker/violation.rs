//! The checked properties, and the report of a violation.

use std::fmt;

use super::CheckResult;
use crate::world::Micros;

named_enum! {
    /// A checked property.
    #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
    pub enum Checker {
        /// A term has at most one leader, which a quorum has elected. A node votes once in a term.
        ElectionSafety = "election safety",
        /// Logs that share an entry are equal up to it, on media and in frames.
        LogMatching = "log matching",
        /// A new leader has every committed entry.
        LeaderCompleteness = "leader completeness",
        /// A committed entry is durable on a quorum and is never replaced.
        Commit = "commit",
        /// A node uses the newest configuration in its log.
        Membership = "membership",
        /// All nodes apply the same committed commands in the same order.
        StateMachineSafety = "state machine safety",
        /// A command that is reported as applied is committed.
        AcknowledgedIsDurable = "acknowledged is durable",
        /// A node claims in a frame only what is durable on its own medium.
        SentIsDurable = "sent is durable",
        /// Term, commit index and the other watermarks of a node never go back, and stay in order.
        Watermarks = "watermarks",
        /// A snapshot covers only committed entries, and only covered entries are purged.
        Snapshots = "snapshots",
        /// No leader is elected while an earlier one holds a lease.
        Leases = "leases",
        /// The clients' commands and reads are linearizable.
        Linearizability = "linearizability",
        /// A command of a session takes effect once, and all responses to it are equal.
        Sessions = "sessions",
        /// The items of a stream that take effect are a prefix, and each has its own response.
        Streams = "streams",
        /// A started node never allocates.
        ConstantMemory = "constant memory",
        /// A node recovers everything that was durable, and nothing else.
        Recovery = "recovery",
        /// A node follows the contract of its store, and the store the rules of its chip. A node
        /// accepts no command above its limit, and stops only for a reason.
        Contracts = "contracts",
        /// A node with sealed links receives only what another node has sent to this start of it,
        /// and nothing twice. Nobody else ends a session.
        Seals = "seals",
        /// After the last fault, everything gets done in time.
        Liveness = "liveness",
        /// No code panics.
        NoPanic = "no panic",
    }
    pub const ALL: [Self; 20];
}

/// A violation of a checked property.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation {
    /// The property.
    pub checker: Checker,
    /// The virtual time in microseconds.
    pub micros: u64,
    /// The node, if it concerns one node.
    pub node: Option<usize>,
    /// A description of what happened.
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}.{:06} s", self.checker.name(), self.micros / 1_000_000, self.micros % 1_000_000)?;
        if let Some(node) = self.node {
            write!(f, " on node {node}")?;
        }
        write!(f, ": {}", self.what)
    }
}

/// The violations of a run, and the time and the node that are being checked.
#[derive(Default)]
pub(crate) struct Report {
    pub(crate) violations: Vec<Violation>,
    pub(crate) now: Micros,
    pub(crate) node: Option<usize>,
}

impl Report {
    pub(crate) fn check(&mut self, checker: Checker, result: CheckResult) {
        if let Err(what) = result {
            self.violations.push(Violation { checker, micros: self.now, node: self.node, what });
        }
    }
}
