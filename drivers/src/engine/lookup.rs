//! Entries that the receiver and the replicators look up in the store.

use quoring_core::{Fingerprint, LogIndex, Term};
use quoring_ports::ReadError;
use quoring_ring::Header;

use super::{FrontEnd, Halt, Halted};

/// The reason why an entry was not read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LookupError {
    /// The store does not contain the entry. That is correct if it was replaced or purged.
    Missing,
    /// The store contains the entry but cannot read it. The medium has failed.
    Failed,
}

impl LookupError {
    /// Stops the node, unless entry `index` was purged: the core no longer needs it then.
    pub(super) fn halt_unless_purged<'a>(self, front: &mut impl FrontEnd<'a>, index: LogIndex) -> Result<(), Halted> {
        if self == Self::Missing && front.with_core(|raft| index <= raft.log_start()) {
            return Ok(());
        }
        Err(front.halt(Halt::Read(index)).into())
    }
}

/// Returns the term and the checksum of entry `index`, whose first bytes were read into `bytes`.
pub(super) fn fingerprint<E>(
    index: LogIndex,
    read: Result<usize, ReadError<E>>,
    bytes: &[u8],
) -> Result<Fingerprint, LookupError> {
    match read {
        Ok(_) | Err(ReadError::TooSmall(_)) => {}
        Err(ReadError::Missing) => return Err(LookupError::Missing),
        Err(ReadError::Store(_)) => return Err(LookupError::Failed),
    }
    match Header::decode(bytes) {
        Ok(header) if header.is_entry_of(index.0) => {
            Ok(Fingerprint { term: Term(header.term), checksum: header.checksum })
        }
        _ => Err(LookupError::Failed),
    }
}
