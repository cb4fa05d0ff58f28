//! The options of a run.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use crate::{Subject, Workload};

named_enum! {
    /// A set of faults that a run may inject.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub enum FaultSet {
        /// No faults.
        None = "none",
        /// Link faults: links lose, duplicate, delay, reorder, damage, refuse or block messages.
        Net = "net",
        /// Power losses, of one node or of all, at any step and in any write.
        Crash = "crash",
        /// Only the leader loses power, repeatedly. Another one must take over in the time that the
        /// configuration promises.
        Leader = "leader",
        /// All faults: those of `Net` and `Crash`; chips that hang, are slow, fail or lose bits;
        /// clocks that stop or drift; late, paused and replaced nodes; misbehaving clients; and
        /// leadership transfers.
        All = "all",
    }
    const ALL: [Self; 5];
}

named_enum! {
    /// The sizes of a node's ring buffer and of its messages.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub enum RingSize {
        /// A ring of 2 KiB with 64 slots, and messages of 256 bytes. It is often full.
        Small = "small",
        /// A ring of 16 KiB with 256 slots, and messages of 1 KiB.
        Medium = "medium",
        /// A ring of 16 KiB with 256 slots, and messages of 8 KiB, for the largest record.
        Wide = "wide",
    }
    const ALL: [Self; 3];
}

named_enum! {
    /// The runs in which one node is a witness. Only clusters of 3 or 5 nodes have one, and only if
    /// there are faults.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub enum WitnessRuns {
        /// A quarter of the seeds.
        Some = "some",
        /// All runs.
        All = "all",
        /// No run.
        None = "none",
    }
    const ALL: [Self; 3];
}

named_enum! {
    /// The front ends of the nodes in a run: async or polled. A witness is always asynchronous, and
    /// so are nodes that replicate [lines](Workload::Lines).
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    #[non_exhaustive]
    pub enum FrontEnds {
        /// Half of the seeds are asynchronous, a quarter polled and a quarter mixed. Runs with an
        /// injected bug are asynchronous.
        Seed = "seed",
        /// All nodes are a [`quoring::Node`].
        Asynchronous = "asynchronous",
        /// All nodes are a [`quoring::plain::PlainNode`].
        Plain = "plain",
        /// Each node start picks one of the two at random.
        Mixed = "mixed",
    }
    const ALL: [Self; 4];
}

impl FrontEnds {
    /// Returns what a command line needs after the other options; nothing for the default.
    pub(crate) fn argument(self) -> String {
        if self == Self::Seed { String::new() } else { format!(" --front-end {}", self.name()) }
    }
}

macro_rules! parse_by_name {
    ($enum:ident, $advice:literal) => {
        impl FromStr for $enum {
            type Err = String;

            fn from_str(name: &str) -> Result<Self, String> {
                Self::ALL.into_iter().find(|variant| variant.name() == name).ok_or_else(|| $advice.into())
            }
        }
    };
}

parse_by_name!(FaultSet, "choose none, net, crash, leader or all");
parse_by_name!(FrontEnds, "choose seed, asynchronous, plain or mixed");
parse_by_name!(RingSize, "choose small, medium or wide");
parse_by_name!(WitnessRuns, "choose some, all or none");

/// The options of a run. Runs with the same options are identical, and so are their traces.
#[derive(Clone, Debug)]
pub struct Options {
    /// The random seed.
    pub seed: u64,
    /// The number of nodes, 1 to 32.
    pub nodes: usize,
    /// The commands to replicate.
    pub workload: Workload,
    /// The file that the lines of the workload come from, for the command that reproduces the run.
    pub file: Option<PathBuf>,
    /// The set of faults to inject.
    pub faults: FaultSet,
    /// The sizes of each node's ring buffer and messages.
    pub ring: RingSize,
    /// Whether one node is a witness.
    pub witness: WitnessRuns,
    /// The user's application that the run tests. The lines of the workload are its commands.
    pub subject: Option<Subject>,
    /// A bug injected into the code under test, which the checkers must find.
    pub planted: Option<PlantedFault>,
    /// A node, and the receiver of its recording.
    #[cfg(feature = "recording")]
    pub recorder: Option<(usize, &'static dyn quoring::recording::Recorder)>,
}

/// A bug that is injected into the code under test, to test the checkers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A bug in the Raft core.
    #[cfg(feature = "planted-faults")]
    Core(quoring_core::Planted),
    /// The application allocates.
    Allocate,
    /// The application panics.
    Panic,
    /// The application misses an entry.
    SkipEntry,
    /// The application responds to each entry with the response to the previous one.
    WrongResponse,
    /// The node answers each item of a stream with the response to the previous one.
    WrongItemResponse,
    /// The node reports a command as applied when it is only accepted.
    EarlyAcknowledgement,
    /// The store reports a write as durable before it writes.
    EarlyDurability,
    /// The store loses its last record during replay.
    LostLastRecord,
    /// The store begins a write before the previous one has finished.
    RepeatedWrite,
    /// The store reports a snapshot as finished and does not finish it.
    UnfinishedSnapshot,
    /// The application writes a later state into a snapshot than the one after its last entry.
    LateSnapshot,
    /// The store finds a record during replay that no node wrote.
    InventedRecord,
}

impl Options {
    /// Returns options for a run with all faults.
    pub const fn new(seed: u64, nodes: usize, workload: Workload) -> Self {
        Self {
            seed,
            nodes,
            workload,
            file: None,
            faults: FaultSet::All,
            ring: RingSize::Medium,
            witness: WitnessRuns::Some,
            subject: None,
            planted: None,
            #[cfg(feature = "recording")]
            recorder: None,
        }
    }

    /// Returns these options, without the seed, as command-line arguments.
    pub(crate) fn arguments(&self) -> String {
        let work = match &self.file {
            Some(file) => format!("--lines {}", quoted(file)),
            None => format!("--entries {}", self.workload.entries()),
        };
        let mut text = format!("--nodes {} {work} --faults {}", self.nodes, self.faults.name());
        text.extend((self.ring != RingSize::Medium).then(|| format!(" --ring {}", self.ring.name())));
        text.extend((self.witness != WitnessRuns::Some).then(|| format!(" --witness {}", self.witness.name())));
        text
    }
}

impl fmt::Display for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "--seed {} {}", self.seed, self.arguments())
    }
}

/// Quotes a path for a shell if necessary.
fn quoted(path: &Path) -> String {
    let path = path.display().to_string();
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-+:".contains(&byte);
    if path.bytes().all(is_plain) { path } else { format!("'{}'", path.replace('\'', r"'\''")) }
}
