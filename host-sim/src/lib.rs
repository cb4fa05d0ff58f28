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
//! The default feature `tools` adds the command line and all that only it needs. A firmware's tests
//! build faster with `default-features = false`, which leaves out the public items `cli`, `repeat`
//! and `Repetition`.
//!
//! | module | contents | feature |
//! |---|---|---|
//! | `sim` | the simulator: nodes, clients, faults and checkers | |
//! | `log_memory` | flash logs whose sizes are chosen at run time | |
//! | `pictures` | timelines, flash maps and Perfetto traces | |
//! | `cli` | the command `quoring` | `tools` |
//! | `dump`, `image` | memory dumps of a board, and the log in them | `tools` |
//! | `recording` | replay of board recordings | `tools` |
//! | `watch` | analysis of CAN bus logs | `tools` |
//! | `key_value` | the store behind `quoring serve` | `tools` |
//! | `duration` | parsing of durations | `tools` |

// The simulator has a few parts that only the tools call. The default build finds unused code.
#![cfg_attr(not(feature = "tools"), allow(dead_code, unused_imports))]

#[macro_use]
mod macros;

#[cfg(feature = "tools")]
pub mod cli;
#[cfg(feature = "tools")]
mod dump;
#[cfg(feature = "tools")]
mod duration;
#[cfg(feature = "tools")]
mod image;
#[cfg(feature = "tools")]
mod key_value;
mod log_memory;
mod pictures;
#[cfg(feature = "tools")]
mod recording;
mod sim;
#[cfg(feature = "tools")]
mod watch;

pub use pictures::{Happening, NodeRole, NodeState, Purpose, RunEvent, SentFrame};
#[cfg(feature = "tools")]
pub use recording::{Repetition, repeat};
pub use sim::{
    Action, Checker, Counts, Fault, FaultSet, FrontEnds, KnownLimit, LivenessCounts, NodeOutcome, Options, Outcome,
    Outputs, PlantedFault, RingSize, Subject, Violation, WitnessRuns, Workload, check, check_typed, check_update,
    check_with, run, run_with,
};
