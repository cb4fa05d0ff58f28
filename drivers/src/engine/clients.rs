//! The requests of clients. Each is polled with the core until it has its result: again whenever
//! the core reports a change for clients, a write ends, or `applied` moves.

mod expiry;
mod in_term;
mod members;
mod read;
mod session;
mod session_id;
mod transfer;

pub(crate) use expiry::Expiry;
pub(crate) use in_term::propose_in_term;
pub(crate) use members::ChangeOfMembers;
pub(crate) use read::Read;
pub use session::ProposeError;
pub(crate) use session::{RequestKey, Submission, open_forwarder};
pub use session_id::{ParseSessionIdError, SessionId};
pub(crate) use transfer::Transfer;
