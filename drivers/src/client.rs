//! In-flight commands and reads, and their errors.
//!
//! The methods of [`Node`](crate::Node), [`Session`](crate::Session) and [`Stream`](crate::Stream)
//! return these types. [Commands and reads](crate::guide::clients) states the guarantees.

pub use quoring_core::{ClientId, CloseReason, Lost, Rejection, RequestId};

pub use crate::asynchronous::client::{Proposal, ReadBarrier, SendError, Sent, StreamWatch};
pub use crate::engine::clients::{ParseSessionIdError, SessionId};
