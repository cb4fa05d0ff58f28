//! The requests of clients. Each is polled with the core until it has its result: again when a
//! write ends, when `applied` moves, and after the changes that it names.

mod awaited;
mod error;
mod expiry;
mod in_term;
mod members;
mod operation;
mod read;
mod session;
mod session_id;
mod submission;
mod transfer;

pub(crate) use awaited::{Awaited, Interruption, RequestKey};
pub(crate) use error::is_final;
pub use error::{ProposeError, RequestError};
pub(crate) use expiry::Expiry;
pub(crate) use in_term::propose_in_term;
pub(crate) use members::ChangeOfMembers;
pub(crate) use operation::{Operation, Progress};
pub(crate) use read::Read;
pub(crate) use session::{ClientSession, SessionStep};
pub use session_id::{ParseSessionIdError, SessionId};
pub(crate) use submission::open_forwarder;
pub(crate) use transfer::Transfer;
