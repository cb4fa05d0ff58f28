//! The operations of clients: sessions, streams, linearizable reads, leadership transfer, changes
//! of the members, and watching the node.

pub(crate) mod members;
pub(crate) mod read;
pub(crate) mod session;
#[cfg(feature = "session-guard")]
pub(crate) mod session_guard;
pub(crate) mod stream;
pub(crate) mod transfer;
pub(crate) mod waiter_list;
pub(crate) mod waiter_table;
pub(crate) mod waits;
pub(crate) mod watch;

pub use members::MembersChange;
pub use read::ReadBarrier;
pub use session::{ParseSessionIdError, Session, SessionId};
pub use stream::{SendError, Sent, Stream, StreamWatch};
pub use transfer::LeadershipTransfer;
pub use waits::{WaitReport, WaitWatch};
pub use watch::NodeWatch;
