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
//! | `simulation` | the main loop, and the injection of faults |
//! | `world` | virtual time, links and the trace |
//! | `faults` | the random faults, and counts of those that took effect |
//! | `checker` | the checked properties |
//! | `dump`, `image` | dumps of the memory of a board, and the log in them |
//! | `log_memory` | flash logs whose sizes are chosen at run time |
//! | `recording` | recordings that boards have made |
//! | `pictures` | pages and traces that show a run or a log |
//! | `watch` | the story and the findings in a log of a CAN bus |
//! | `key_value` | the store behind `quoring serve` |
//! | `duration` | durations as people write them |
//! | `cli` | the command `quoring` |

#[macro_use]
mod macros;

mod check;
mod checker;
pub mod cli;
mod client;
mod dump;
mod duration;
mod faults;
mod image;
pub mod key_value;
mod log_memory;
mod node;
mod options;
mod pictures;
mod prng;
mod recording;
mod run;
mod simulation;
mod watch;
mod world;

pub use check::{check, check_update, check_with};
pub use checker::{Checker, Violation};
pub use client::Workload;
pub use faults::{Action, Counts, Fault, FurtherFault};
pub use node::Subject;
pub use options::{FaultSet, FrontEnds, Options, PlantedFault, RingSize, WitnessRuns};
pub use pictures::{Happening, NodeRole, NodeState, Purpose, RunEvent, SentFrame};
pub use recording::{Repetition, repeat};
pub use run::{NodeOutcome, Outcome, Outputs, run, run_with};
