//! Client requests. Each is polled until it has a result: when a write completes, when `applied`
//! advances, and after the changes that it subscribes to.

mod awaited;
mod error;
mod expiry;
#[cfg(feature = "versions")]
mod firmware;
mod in_term;
mod members;
mod operation;
mod preference;
mod read;
mod resumable;
mod routine;
mod session;
mod session_id;
mod submission;
#[cfg(feature = "time")]
mod timer_reads;
mod transfer;

pub(crate) use awaited::{Awaited, Interruption, RequestKey};
pub(crate) use error::is_final;
pub use error::{ProposeError, RequestError};
pub(crate) use expiry::Deadline;
#[cfg(feature = "versions")]
pub use firmware::FirmwareError;
#[cfg(feature = "versions")]
pub(crate) use firmware::compare_firmware;
pub(crate) use in_term::propose_in_term;
pub(crate) use members::ChangeOfMembers;
pub(crate) use operation::{Operation, Progress};
pub(crate) use preference::Preference;
pub(crate) use read::Read;
pub(crate) use resumable::ResumableSession;
pub(crate) use routine::{NextPoll, Routine};
pub(crate) use session::{ClientSession, Command, SessionStep};
pub use session_id::{ParseSessionIdError, SessionId};
pub(crate) use submission::open_forwarder;
#[cfg(feature = "time")]
pub(crate) use timer_reads::TimerReads;
pub(crate) use transfer::Transfer;
