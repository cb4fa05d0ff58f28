//! The bytes of a state.
//!
//! New firmware may append fields, and leaves them at zero until all nodes know them. In postcard,
//! such a field is a few zero bytes. So a snapshot may lack zeros at its end, or have more.

use heapless::Vec;

use super::TypedState;
use super::command::{decode, encode_into};
use crate::plain::{PIECE, StateRefused};
use crate::{RestoreError, SaveError, StateReader};

/// A state that is being saved or restored.
#[derive(Clone)]
pub(super) struct StateBytes<const BYTES: usize>(Vec<u8, BYTES>);

impl<const BYTES: usize> StateBytes<BYTES> {
    pub(super) const fn new() -> Self {
        Self(Vec::new())
    }

    pub(super) fn as_slice(&self) -> &[u8] {
        &self.0
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    /// Encodes a state that can be decoded again, because the log is purged after a snapshot.
    pub(super) fn encode<S: TypedState>(&mut self, state: &S) -> Result<(), SaveError> {
        match encode_into(state, &mut self.0) {
            Ok(()) if decode::<S>(&self.0).is_some() => Ok(()),
            Err(postcard::Error::SerializeBufferFull) => Err(SaveError::StateTooLong(BYTES as u64)),
            _ => Err(SaveError::Undecodable),
        }
    }

    /// Appends a piece of a snapshot. Only zeros may follow when the buffer is full.
    pub(super) fn append(&mut self, piece: &[u8]) -> Result<(), StateRefused> {
        let is_kept = |&byte: &u8| self.0.push(byte).is_ok() || byte == 0;
        piece.iter().all(is_kept).then_some(()).ok_or(StateRefused)
    }

    /// Appends all that is left of a snapshot.
    pub(super) async fn read(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let mut piece = [0; PIECE];
        while let len @ 1.. = snapshot.read(&mut piece).await? {
            self.append(piece.get(..len).unwrap_or(&piece)).map_err(|_| RestoreError::Refused)?;
        }
        Ok(())
    }

    /// Replaces `state` by that of the snapshot, in one step.
    pub(super) fn restore<S: TypedState>(&mut self, state: &mut S) -> Result<(), StateRefused> {
        let saved = self.0.len();
        _ = self.0.resize(BYTES, 0);
        let (restored, rest) = postcard::take_from_bytes(&self.0).map_err(|_| StateRefused)?;
        // A field that this firmware lacks is in use.
        if rest.iter().any(|&byte| byte != 0) {
            return Err(StateRefused);
        }
        // A field that the snapshot lacks must be zero here, too. Otherwise this node would differ
        // from one that has applied the commands instead.
        let missing = (BYTES - rest.len()).saturating_sub(saved);
        if missing > 0 && self.zeros_at_the_end(state) < missing {
            return Err(StateRefused);
        }
        *state = restored;
        Ok(())
    }

    fn zeros_at_the_end<S: TypedState>(&mut self, state: &S) -> usize {
        _ = encode_into(state, &mut self.0);
        self.0.iter().rev().take_while(|&&byte| byte == 0).count()
    }
}
