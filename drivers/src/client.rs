//! The handles of clients: for commands, sessions, streams, linearizable reads, leadership
//! transfer, changes of the members, and watching the node.

pub(crate) mod members;
mod node;
mod output_lease;
mod proposal;
mod propose;
pub(crate) mod read;
pub(crate) mod session;
#[cfg(feature = "session-guard")]
pub(crate) mod session_guard;
pub(crate) mod stream;
pub(crate) mod transfer;
pub(crate) mod waits;
pub(crate) mod watch;
mod watermarks;

pub use members::MembersChange;
pub use node::Node;
pub use output_lease::OutputLease;
pub use proposal::Proposal;
pub(crate) use proposal::Waiter;
pub use read::ReadBarrier;
pub use session::Session;
pub use stream::{SendError, Sent, Stream, StreamWatch};
pub use transfer::LeadershipTransfer;
pub use waits::{WaitReport, WaitWatch};
pub use watch::NodeWatch;
pub use watermarks::Watermarks;
