//! Client handles for commands, sessions, streams, linearizable reads, leadership transfer,
//! membership changes and status changes.

// First, because rustdoc shows the methods of `Node` in the order of the modules.
mod node;

#[cfg(feature = "versions")]
mod firmware;
mod members;
mod proposal;
mod propose;
mod read;
mod session;
mod stream;
mod transfer;
mod waits;
mod watch;

pub use members::MembersChange;
pub use node::Node;
pub use proposal::Proposal;
pub(crate) use proposal::Waiter;
pub use read::ReadBarrier;
pub use session::Session;
pub use stream::{SendError, Sent, Stream, StreamWatch};
pub use transfer::LeadershipTransfer;
pub use waits::WaitWatch;
pub use watch::NodeWatch;
