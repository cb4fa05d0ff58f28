//! The commands and reads that are on their way, and the reasons why they fail.
//!
//! The methods of [`Node`](crate::Node), [`Session`](crate::Session) and [`Stream`](crate::Stream)
//! return these types. [Clients](crate::guide::clients) says what is guaranteed.

pub use quoring_core::{ClientId, CloseReason, Lost, Rejection, RequestId};

pub use crate::asynchronous::client::{Proposal, ReadBarrier, SendError, Sent, StreamWatch};
pub use crate::engine::clients::{ParseSessionIdError, SessionId};
