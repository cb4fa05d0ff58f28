//! The hot-standby controller: its cycle, maintenance and repairs, for both languages.
//!
//! It runs above a [polled node](crate::plain), and reaches the board and the product through a
//! [`Binding`]. `quoring::controller` is the binding for Rust, and the module `controller` of the C
//! library is the one for C. Start reading at [`step`].
//!
//! | module | contains |
//! |---|---|
//! | `cycle` | the order of a cycle |
//! | `binding` | the interface to the board and the product |
//! | `dialect` | the differences between Rust and C |
//! | `checks`, `input` | whether the board is healthy, and when an input is missing |
//! | `progress` | whether commands get into the log, and whether they wear it out |
//! | `pin`, `outputs` | when a pin is on, and when a frame is sent |
//! | `margin` | how much a product or port subtracts from the end of the lease |
//! | `commands` | which submissions and which frames of a tool become commands |
//! | `identifiers`, `warning` | which product misconfigurations are reported |
//! | `timeouts` | the election timeout that suits the flash and the bus |
//! | `service` | the maintenance part of a cycle, and the repairs |
//! | `service_rules`, `buttons` | what the buttons do, and which machine a spare joins |
//! | `machine_id` | which machine a board belongs to, in its flash |
//! | `frames`, `inbox` | the maintenance frames, and those received since the last cycle |
//! | `error_code`, `error_text` | the number of an error in such a frame, and its text |

mod binding;
mod buttons;
mod checks;
mod commands;
mod cycle;
mod dialect;
mod error_code;
mod error_text;
mod frames;
mod identifiers;
mod inbox;
mod input;
mod machine_id;
mod margin;
mod outputs;
mod pin;
mod progress;
mod service;
mod service_rules;
#[cfg(feature = "can")]
mod timeouts;
mod warning;

pub use self::binding::{Binding, BoundNode, OutgoingFrame, ServiceBinding};
pub use self::buttons::{BEGIN, ERASE};
pub use self::checks::{CYCLE, Checks, CycleSettings, EVENT_WARNING};
pub use self::commands::{MissingInputUse, QueuedFrame, SubmitRight, forward_commands};
pub use self::cycle::{ControllerState, report_failure, step};
pub use self::dialect::Dialect;
pub use self::error_code::ErrorCode;
pub use self::frames::{ServiceFrame, ServiceReason, is_valid_health_id};
pub use self::identifiers::{EXTENDED, FrameAddress, ReservedIds};
pub use self::inbox::ServiceInbox;
pub use self::input::{InputFacts, InputHistory};
pub use self::margin::{LeaseReads, PortMargin};
pub use self::outputs::{OutputFacts, send_for_product};
pub use self::pin::{PinFacts, PinState, request_pin};
pub use self::service::{BoardService, ServiceSettings};
#[cfg(feature = "can")]
pub use self::timeouts::{BoardTiming, HIGHEST_BUS_LOAD};
pub use self::warning::{CycleWarning, WarningKind};

/// The maximum number of boards in a machine.
pub const BOARDS: usize = 8;

/// The maximum number of CAN buses of a board.
pub const BUSES: usize = 2;
