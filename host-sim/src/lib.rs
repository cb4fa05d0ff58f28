//! A deterministic simulator for Quoring. It runs the driver tasks that firmware runs, on simulated
//! devices, in virtual time, and injects the faults that a seed chooses. Checkers compare the nodes
//! after every step. The same options give the same run.
//!
//! ```
//! use quoring_sim::{Options, Outputs, Workload, run};
//!
//! let outcome = run(&Options::new(7, 3, Workload::Registers(50)), Outputs::default())?;
//! assert!(outcome.is_clean(), "{:?}", outcome.violations);
//! assert_eq!(outcome.allocations, 0);
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! [`check`] tests your own application in the same way.
//!
//! | module | contents |
//! |---|---|
//! | `node` | a node: driver tasks on simulated devices, and the replicated application |
//! | `client` | the clients and their commands |
//! | `world` | the main loop, virtual time, links and the trace |
//! | `faults` | the random faults, and counts of those that took effect |
//! | `checker` | the checked properties |
//! | `recording` | recordings that boards have made |
//! | `pictures` | pages and traces that show a run or a log |
//! | `cli` | the command `quoring` |

mod check;
mod checker;
pub mod cli;
mod client;
mod faults;
mod node;
mod options;
mod outcome;
mod pictures;
mod prng;
mod recording;
mod run;
#[cfg(test)]
mod shared_buffer;
mod world;

pub use check::{check, check_update, check_with};
pub use checker::{Checker, Violation};
pub use client::workload::Workload;
pub use faults::FaultSet;
pub use faults::counts::{Action, Counts, Fault};
pub use node::subject::Subject;
pub use options::{Options, PlantedFault, RingSize, WitnessRuns};
pub use outcome::{NodeOutcome, Outcome};
pub use pictures::events::{Happening, NodeRole, NodeState, Purpose, RunEvent, SentFrame};
pub use recording::{Repetition, repeat};
pub use run::{Outputs, run};
