//! A replicated state whose commands and snapshots are bytes in your own format.
//!
//! Pass a [`ByteState`] or your own [`Application`] to
//! [`Committed::update`](crate::Committed::update), or perform each [`Step`] yourself.

pub use quoring_core::{RESPONSE_LIMIT, Response, Timestamp};

pub use crate::application::{Application, ByteState, StateReader, StateWriter};
pub use crate::asynchronous::app::{Entry, Restore, Save, Step};
pub use crate::engine::applier::{CommandContext, RestoreError, SaveError};
#[cfg(feature = "digests")]
pub use crate::engine::applier::{DigestWriter, OnDifference};
#[cfg(feature = "time")]
pub use crate::engine::applier::{LocalTimer, TimeError};
