//! The simulator. A run steps through one `simulation` of nodes and clients in a `world`, while
//! the checkers watch.
//!
//! | module | contents |
//! |---|---|
//! | `options` | what a run simulates |
//! | `run` | one run on a thread of its own, and its outcome |
//! | `check` | many runs with a user's application |
//! | `simulation` | the main loop, and fault injection |
//! | `node` | a node: driver tasks on simulated devices, and the replicated application |
//! | `client` | the clients and their commands |
//! | `world` | virtual time, links and the trace |
//! | `faults` | the random faults, and counts of those that took effect |
//! | `checker` | the checked properties |
//! | `prng` | the random streams derived from a seed |

mod check;
mod checker;
mod client;
mod faults;
mod node;
mod options;
mod prng;
mod run;
mod simulation;
mod world;

pub use check::{check, check_typed, check_update, check_with};
pub use checker::{Checker, Violation};
pub use client::Workload;
pub use faults::{Action, Counts, Fault, KnownLimit, LivenessCounts};
pub use node::Subject;
pub use options::{FaultSet, FrontEnds, Options, PlantedFault, RingSize, WitnessRuns};
pub use run::{NodeOutcome, Outcome, Outputs, run, run_with};

pub(crate) use client::line_limit;
pub(crate) use faults::Scene;
pub(crate) use node::ELECTION_TIMEOUT;
pub(crate) use run::{catch_panic, image_path, run_script};
pub(crate) use world::{CLUSTER, Micros, decode_message};
