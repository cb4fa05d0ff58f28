//! A deterministic simulator for Quoring. It runs the driver tasks that firmware runs, on simulated
//! devices, in virtual time, and injects the faults that a seed chooses. Checkers verify invariants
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
//! | `sim` | the simulator: nodes, clients, faults and checkers |
//! | `dump`, `image` | memory dumps of a board, and the log in them |
//! | `log_memory` | flash logs whose sizes are chosen at run time |
//! | `recording` | replay of board recordings |
//! | `pictures` | timelines, flash maps and Perfetto traces |
//! | `watch` | analysis of CAN bus logs |
//! | `key_value` | the store behind `quoring serve` |
//! | `duration` | parsing of durations |
//! | `cli` | the command `quoring` |

#[macro_use]
mod macros;

pub mod cli;
mod dump;
mod duration;
mod image;
pub mod key_value;
mod log_memory;
mod pictures;
mod recording;
mod sim;
mod watch;

pub use pictures::{Happening, NodeRole, NodeState, Purpose, RunEvent, SentFrame};
pub use recording::{Repetition, repeat};
pub use sim::{
    Action, Checker, Counts, Fault, FaultSet, FrontEnds, FurtherFault, KnownLimit, LivenessCounts, NodeOutcome,
    Options, Outcome, Outputs, PlantedFault, RingSize, Subject, Violation, WitnessRuns, Workload, check, check_typed,
    check_update, check_with, run, run_with,
};
