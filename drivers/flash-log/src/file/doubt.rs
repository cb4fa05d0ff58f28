//! The data that a start rewrites, because it may exist only in the page cache.
//!
//! After a failed sync, Linux keeps returning the data that never reached the disk, also to the
//! next process, and no later sync writes it. A node that started from such data would acknowledge
//! entries and votes that a power cut would lose.
//!
//! **The guarantee: everything that replay has read is on the disk before the node acts on it.**
//!
//! 1. Only what was written after the last successful sync can differ from the disk.
//! 2. The log knows where that can be. It stops at a failed sync, and writes nothing new until a
//!    start has written these places again and synced them. So unsynced regions never accumulate.
//! 3. The system may drop such data at any time, and show the older data of the disk from then on.
//!    So the places are hashed before replay and again when they are written. If both agree,
//!    replay has seen what the disk gets. Otherwise the start fails.

use std::hash::{DefaultHasher, Hasher};
use std::ops::Range;
use std::vec::Vec;

use quoring_ports::Medium;

use super::Pages;

/// Size in bytes of one read or write.
const CHUNK: usize = 16 * 1024;

/// The places of a log that may differ from the disk.
#[derive(Debug)]
pub(super) struct Doubt {
    places: Vec<Range<u32>>,
    /// The hash of their content before replay. A CRC would not work: it is the same for all
    /// headers, because they end with their own.
    hash: u64,
}

/// What became of the places in doubt between replay and their rewrite.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[must_use]
pub(super) enum Rewritten {
    AsReplayed,
    Changed,
}

impl Doubt {
    /// Finds the places. Call it before replay.
    pub(super) fn find<M: Medium, const RECORD: usize>(log: &mut Pages<M, RECORD>) -> Result<Self, M::Error> {
        let places = log.last_writes()?;
        let hash = hash_chunks(log.medium_mut(), &places, |_, _, _| Ok(()))?;
        Ok(Self { places, hash })
    }

    /// Writes the places with their own content. Sync the medium afterwards.
    pub(super) fn rewrite<M: Medium>(self, medium: &mut M) -> Result<Rewritten, M::Error> {
        let hash = hash_chunks(medium, &self.places, M::write)?;
        Ok(if hash == self.hash { Rewritten::AsReplayed } else { Rewritten::Changed })
    }
}

/// Returns the hash of the places, and calls `visit` with the offset and the bytes of each chunk.
fn hash_chunks<M: Medium>(
    medium: &mut M,
    places: &[Range<u32>],
    visit: impl Fn(&mut M, u32, &[u8]) -> Result<(), M::Error>,
) -> Result<u64, M::Error> {
    let (mut chunk, mut hasher) = ([0; CHUNK], DefaultHasher::new());
    for place in places {
        for at in place.clone().step_by(CHUNK) {
            let bytes = &mut chunk[..CHUNK.min((place.end - at) as usize)];
            medium.read(at, bytes)?;
            visit(medium, at, bytes)?;
            hasher.write(bytes);
        }
    }
    Ok(hasher.finish())
}
