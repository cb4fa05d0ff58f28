//! The decisions of a controller's service, without I/O. The controller in C is an adapter around
//! them.
//!
//! | module | decides |
//! |---|---|
//! | `service` | what the buttons do, when a new machine starts, and which machine a spare joins |
//! | `buttons` | when a button counts as held |
//! | `machine_id` | which machine a board belongs to, from its flash |
//! | `frames` | the identifiers and bytes of the service's CAN frames |

mod buttons;
mod frames;
mod machine_id;
mod service;

pub use self::frames::{ServiceFrame, ServiceReason};
pub use self::machine_id::{UnreadableFlash, id_page, load_machine_id};
pub use self::service::{BoardFacts, ButtonAction, MachineService, NodeFacts, ServiceOrders};

/// The most boards in a machine.
pub const BOARDS: usize = 8;
