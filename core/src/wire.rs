//! The messages between nodes as bytes. `WIRE.md` describes the format: little-endian integers,
//! fixed layouts, one message in each frame.
//!
//! Decoding accepts any bytes and never panics. Encoding returns `None` if the buffer is too short.

mod append;
mod clients;
mod fixed_part;
mod frame;
mod marks;
mod message;
mod recover;
#[cfg(feature = "witness")]
mod signed_index;
mod snapshot;
#[cfg(feature = "digests")]
mod state_digest;
#[cfg(feature = "witness")]
mod witness;

pub use append::{Append, AppendRefusal, AppendResponse};
pub use clients::{
    ConfirmLeadership, FORWARD_HEADER, Forward, ForwardOutcome, ForwardResponse, Item, Items, ReadIndexRequest,
    ReadIndexResponse, TimeoutNow,
};
pub use frame::{Envelope, Frame, FrameError, HEADER};
pub(crate) use frame::{Sender, has_bootstrap_id, instance, kind, member_that_sent};
pub(crate) use marks::{Mark, Support, sign, signature};
#[cfg(feature = "witness")]
pub(crate) use message::VOTE_FOR_LOG;
pub(crate) use message::{APPEND, APPEND_RESPONSE, is_vote_for};
pub use message::{APPEND_HEADER, CHUNK_HEADER, Message, VoteRequest, VoteResponse};
pub use recover::Recover;
#[cfg(feature = "witness")]
pub(crate) use signed_index::SignedIndex;
pub use snapshot::{InstallSnapshot, SnapshotResponse};
#[cfg(feature = "digests")]
pub(crate) use state_digest::STATE_DIGEST;
#[cfg(feature = "digests")]
pub use state_digest::StateDigest;
#[cfg(feature = "witness")]
pub use witness::{WitnessRequest, WitnessResponse};

/// The version of the format, at most 7. Frames of another version are refused.
pub const VERSION: u8 = 2;
