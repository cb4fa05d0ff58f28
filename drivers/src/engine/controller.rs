//! The controller's decision logic, without I/O. The Rust and C controllers are adapters around it.
//!
//! | module | decides |
//! |---|---|
//! | `cycle` | whether the board is healthy, and when its output goes off |
//! | `timeouts` | the election timeout that suits the flash and the bus |
//! | `margin` | how much a product or port subtracts from the end of the lease |
//! | `input` | when an input is missing |
//! | `identifiers`, `warning` | which product misconfigurations are reported |
//! | `commands` | when a slot accepts a command, and which of a tool's frames become commands |
//! | `service` | what the buttons do, when a new machine starts, and which machine a spare joins |
//! | `buttons` | when a button counts as held |
//! | `machine_id` | which machine a board belongs to, from its flash |
//! | `frames` | the identifiers and bytes of the service's CAN frames |
//! | `error_code`, `error_text` | the number of an error in such a frame, and its text |

mod buttons;
mod commands;
mod cycle;
mod error_code;
mod error_text;
mod frames;
mod identifiers;
mod input;
mod machine_id;
mod margin;
mod service;
#[cfg(feature = "can")]
mod timeouts;
mod warning;

pub use self::buttons::{BEGIN, ERASE};
pub use self::commands::{CommandSlot, FrameGate, QueuedFrame};
pub use self::cycle::{BoardFitness, CYCLE, ControlCycle, CycleSettings, EVENT_WARNING, OutputFacts};
pub use self::error_code::ErrorCode;
pub use self::frames::{ServiceFrame, ServiceReason};
pub use self::identifiers::{FrameAddress, ReservedIds};
pub use self::input::{InputFacts, InputHistory};
pub use self::machine_id::{UnreadableFlash, id_page, load_machine_id};
pub use self::margin::LeaseUse;
pub use self::service::{BoardFacts, ButtonAction, MachineService, NodeFacts, ServiceActions};
#[cfg(feature = "can")]
pub use self::timeouts::{BoardTiming, HIGHEST_BUS_LOAD};
pub use self::warning::{CycleWarning, WarningKind};

/// The maximum number of boards in a machine.
pub const BOARDS: usize = 8;
