//! The bytes of a state: its postcard encoding, and then a trailer with its fingerprint.
//!
//! New firmware may append fields, and leaves them at zero until all nodes know them. In postcard,
//! such a field is a few zero bytes. So a snapshot may lack zeros at its end, or have more.
//!
//! Saving and restoring each have a step for the state, and one for the trailer. The latter probes
//! the command type, which is slow, so a shared replica runs it outside of its locks.

use heapless::Vec;

use super::TypedState;
use super::command::ShortCommands;
use super::fingerprint::{Fingerprint, TRAILER_LIMIT, Tail, Trailer};
use super::stored::{self, Stored};
use crate::engine::applier::{StoredFingerprint, TypedContext};
use crate::plain::{PIECE, copy};
use crate::{RestoreError, SaveError, StateReader, StateWriter};

/// A snapshot that is being saved or restored.
#[derive(Clone)]
pub(super) struct StateBytes<const BYTES: usize> {
    /// Its first bytes.
    head: Vec<u8, BYTES>,
    /// When it is saved, its trailer. When it is restored, its last bytes, which may be one.
    pub(super) tail: Tail,
    /// The number of bytes that were restored.
    len: usize,
    /// The position of the first of them after `head` that is not zero.
    overflow: Option<usize>,
    /// What the restored fingerprints have shown. It outlasts the snapshot.
    pub(super) short_commands: ShortCommands,
}

/// A trailer that is still to be written.
pub(super) struct PendingTrailer {
    fingerprint: Fingerprint,
    space: usize,
}

impl PendingTrailer {
    pub(super) fn write<S: TypedState>(&self, tail: &mut Tail) {
        if S::TYPE_CHECKS {
            tail.write::<S::Command>(&self.fingerprint, self.space);
        }
    }
}

/// Reads the trailer of a snapshot, and checks the command type against it.
pub(super) fn read_trailer<S: TypedState>(tail: &Tail) -> Result<Trailer, RestoreError> {
    if S::TYPE_CHECKS { tail.check::<S::Command>() } else { Ok(tail.skip()) }
}

impl<const BYTES: usize> StateBytes<BYTES> {
    pub(super) const fn new() -> Self {
        Self { head: Vec::new(), tail: Tail::new(), len: 0, overflow: None, short_commands: ShortCommands::Refused }
    }

    pub(super) fn clear(&mut self) {
        self.head.clear();
        self.tail.clear();
        (self.len, self.overflow) = (0, None);
    }

    /// Encodes a state and its trailer. Only a node has a `context`.
    pub(super) fn encode<S: TypedState>(&mut self, state: &S, context: Option<TypedContext>) -> Result<(), SaveError> {
        self.encode_state(state, context).map(|trailer| trailer.write::<S>(&mut self.tail))
    }

    /// Encodes a state that can be restored, because the log is purged after a snapshot.
    pub(super) fn encode_state<S: TypedState>(
        &mut self,
        state: &S,
        context: Option<TypedContext>,
    ) -> Result<PendingTrailer, SaveError> {
        self.clear();
        _ = self.head.resize(BYTES, 0);
        let encoded = stored::encode(state, context, &mut self.head);
        self.head.truncate(encoded.map_or(0, |(len, _)| len));
        let (len, shape) = encoded?;
        let space =
            context.map_or(if needs_fingerprint::<S>(context) { usize::MAX } else { 0 }, |context| context.space);
        let is_initial = context.is_some_and(|context| context.is_initial);
        let fingerprint = Fingerprint { state: shape, is_initial, short_commands: self.short_commands };
        Ok(PendingTrailer { fingerprint, space: space.saturating_sub(len) })
    }

    /// Copies the encoded bytes from `offset` on into `piece`, and returns their number.
    pub(super) fn copy(&self, offset: usize, piece: &mut [u8]) -> usize {
        let bytes = match offset.checked_sub(self.head.len()) {
            None => self.head.get(offset..),
            Some(offset) => self.tail.written().get(offset..),
        };
        copy(bytes.unwrap_or_default(), piece)
    }

    /// Writes the encoded bytes.
    pub(super) async fn write(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        for bytes in [&self.head[..], self.tail.written()] {
            if !bytes.is_empty() {
                snapshot.write(bytes).await?;
            }
        }
        Ok(())
    }

    /// Appends a piece of a snapshot. Only zeros and a trailer may follow the first `BYTES` bytes.
    pub(super) fn append(&mut self, piece: &[u8]) -> Result<(), RestoreError> {
        for &byte in piece {
            if self.head.push(byte).is_err() && byte != 0 {
                self.overflow.get_or_insert(self.len);
            }
            self.tail.push(byte);
            self.len += 1;
        }
        self.check_overflow(TRAILER_LIMIT)
    }

    fn check_overflow(&self, trailer: usize) -> Result<(), RestoreError> {
        if self.overflow.is_some_and(|at| at + trailer < self.len) { Err(RestoreError::Refused) } else { Ok(()) }
    }

    /// Checks the trailer, and replaces `state` by that of the snapshot.
    pub(super) fn restore<S: TypedState>(
        &mut self,
        state: &mut S,
        context: Option<TypedContext>,
    ) -> Result<StoredFingerprint, RestoreError> {
        let trailer = read_trailer::<S>(&self.tail)?;
        self.restore_state(state, context, &trailer).map(|()| trailer.status)
    }

    /// Replaces `state` by that of the snapshot, in one step.
    pub(super) fn restore_state<S: TypedState>(
        &mut self,
        state: &mut S,
        context: Option<TypedContext>,
        trailer: &Trailer,
    ) -> Result<(), RestoreError> {
        let fingerprint = trailer.fingerprint.as_ref();
        if fingerprint.is_none() && needs_fingerprint::<S>(context) {
            return Err(RestoreError::StateTypeChanged);
        }
        let shape = fingerprint.map(|fingerprint| &fingerprint.state);
        let restored = self.check_overflow(trailer.len).and_then(|()| {
            let len = self.len.saturating_sub(trailer.len).min(self.head.len());
            let bytes = self.head.get_mut(..len).unwrap_or_default();
            stored::restore(state, context, &mut Stored { bytes, shape, capacity: BYTES })
        });
        let Some(fingerprint) = fingerprint else { return restored };
        self.short_commands = self.short_commands.max(fingerprint.short_commands);
        // If the type of an initial state has changed, the node replays the whole log on its own.
        if fingerprint.is_initial { Ok(()) } else { restored }
    }
}

/// Returns whether only a fingerprint can show that a snapshot does not store the previous type.
/// Without a context, its command version is unknown.
#[cfg_attr(not(feature = "versions"), expect(unused_variables, clippy::extra_unused_type_parameters))]
const fn needs_fingerprint<S: TypedState>(context: Option<TypedContext>) -> bool {
    #[cfg(feature = "versions")]
    return S::TYPE_CHECKS && S::MIGRATION.is_some() && context.is_none();
    #[cfg(not(feature = "versions"))]
    false
}

/// Passes all that is left of a snapshot to `append`.
pub(super) async fn read_pieces(
    snapshot: &mut impl StateReader,
    mut append: impl FnMut(&[u8]) -> Result<(), RestoreError>,
) -> Result<(), RestoreError> {
    let mut piece = [0; PIECE];
    while let len @ 1.. = snapshot.read(&mut piece).await? {
        append(piece.get(..len).unwrap_or(&piece))?;
    }
    Ok(())
}
