//! Membership changes, leadership transfer and firmware checks.
//!
//! [Membership](crate::guide::members) shows how to add and remove nodes. There is also a page on
//! [the witness](crate::guide::witness).

#[cfg(feature = "witness")]
pub use quoring_core::WitnessVote;
pub use quoring_core::{Admit, Capabilities, CommissionError, Generations, Members, MembersError, TransferError};

pub use crate::asynchronous::client::{LeadershipTransfer, MembersChange};
#[cfg(feature = "witness")]
pub use crate::asynchronous::witness::Witness;
#[cfg(feature = "versions")]
pub use crate::engine::clients::FirmwareError;
#[cfg(feature = "witness")]
pub use crate::engine::witness::{WitnessError, WitnessEvent};
