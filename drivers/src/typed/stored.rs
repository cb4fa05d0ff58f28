//! A state in the form in which snapshots store it: as its own type, or as the previous type during
//! a migration.

use postcard::ser_flavors::Flavor;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::codec::{self, Padding, Unencodable};
use super::shape::Shape;
use super::{TypedState, meaning};
use crate::engine::applier::TypedContext;
use crate::{RestoreError, SaveError};

/// The state in a snapshot.
pub(super) struct Stored<'s> {
    pub(super) bytes: &'s [u8],
    /// Its shape, if the snapshot has a fingerprint.
    pub(super) shape: Option<&'s Shape>,
    /// `BYTES` of the replica.
    pub(super) capacity: usize,
}

impl Stored<'_> {
    /// Checks that `decoded`, which has taken `len` bytes, may replace `state`.
    fn check<T: Serialize + DeserializeOwned>(&self, state: &T, decoded: &T, len: usize) -> Result<(), RestoreError> {
        let missing = len.saturating_sub(self.bytes.len());
        // Without a fingerprint, only a snapshot that ends within a field shows a changed type.
        let keeps_meaning = match self.shape {
            Some(shape) => shape.agrees_with(decoded),
            None => missing == 0 || meaning::has_field_at(decoded, self.bytes.len()),
        };
        if !keeps_meaning {
            return Err(RestoreError::StateTypeChanged);
        }
        // A field that this firmware lacks must be unused. One that the snapshot lacks must be zero
        // here too, or this node would differ from one that has applied the commands instead.
        let has_unknown_data = self.bytes.iter().skip(len).any(|&byte| byte != 0);
        if has_unknown_data || missing > 0 && state.trim_zeros(&mut |_| {}) < missing {
            return Err(RestoreError::Refused);
        }
        Ok(())
    }
}

/// A type that snapshots can store.
pub(super) trait Form {
    /// Encodes the state, and returns its length and its shape.
    fn encode(&self, buffer: &mut [u8]) -> Result<(usize, Shape), SaveError>;

    /// Replaces the state, unless the snapshot would change its meaning.
    fn restore(&mut self, stored: &Stored<'_>) -> Result<(), RestoreError>;

    /// Passes on the encoded bytes without the zeros at their end, and returns the number of these.
    fn trim_zeros(&self, write: &mut dyn FnMut(u8)) -> usize;
}

impl<T: Serialize + DeserializeOwned> Form for T {
    fn encode(&self, buffer: &mut [u8]) -> Result<(usize, Shape), SaveError> {
        match codec::encode(self, buffer) {
            Ok(len) => Ok((len, Shape::of(self))),
            Err(Unencodable::TooLong) => Err(SaveError::StateTooLong(buffer.len() as u64)),
            Err(_) => Err(SaveError::Undecodable),
        }
    }

    fn restore(&mut self, stored: &Stored<'_>) -> Result<(), RestoreError> {
        let mut result = Err(RestoreError::StateTypeChanged);
        let padding = Padding::zeros(stored.capacity.saturating_sub(stored.bytes.len()));
        codec::inspect(stored.bytes, padding, &mut |decoded, len| {
            if let Ok(decoded) = decoded {
                result = stored.check(self, decoded, len).map(|()| core::mem::swap(self, decoded));
            }
        });
        result
    }

    fn trim_zeros(&self, write: &mut dyn FnMut(u8)) -> usize {
        // A state that cannot be encoded stops at the same byte on all nodes.
        postcard::serialize_with_flavor(self, TrimZeros { write, zeros: 0 }).unwrap_or(0)
    }
}

struct TrimZeros<'w> {
    write: &'w mut dyn FnMut(u8),
    /// The number of zeros that wait for another byte.
    zeros: usize,
}

impl Flavor for TrimZeros<'_> {
    type Output = usize;

    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        if byte == 0 {
            self.zeros += 1;
        } else {
            (0..core::mem::take(&mut self.zeros)).for_each(|_| (self.write)(0));
            (self.write)(byte);
        }
        Ok(())
    }

    fn finalize(self) -> postcard::Result<usize> {
        Ok(self.zeros)
    }
}

/// Encodes a state in the form that all nodes read, and returns its length and its shape.
#[cfg_attr(not(feature = "versions"), expect(unused_variables))]
pub(super) fn encode<S: TypedState>(
    state: &S,
    context: Option<TypedContext>,
    buffer: &mut [u8],
) -> Result<(usize, Shape), SaveError> {
    #[cfg(feature = "versions")]
    if let Some(migration) = S::MIGRATION
        && context.is_some_and(|context| migration.is_pending(context.command_version))
    {
        return migration.encode(state, buffer);
    }
    state.encode(buffer)
}

/// Restores a state from the form of the snapshot's version.
#[cfg_attr(not(feature = "versions"), expect(unused_variables))]
pub(super) fn restore<S: TypedState>(
    state: &mut S,
    context: Option<TypedContext>,
    stored: &Stored<'_>,
) -> Result<(), RestoreError> {
    #[cfg(feature = "versions")]
    if let Some(migration) = S::MIGRATION
        && context.is_some_and(|context| migration.is_pending(context.command_version))
    {
        return migration.restore(state, stored);
    }
    Form::restore(state, stored)
}

/// Adds a state of any length to `digest`, without the zeros at its end, which only new firmware
/// may have. Equal states must encode equally: see "Determinism" in the [module](super).
#[cfg(feature = "digests")]
pub(super) fn digest<S: TypedState>(state: &S, digest: &mut crate::DigestWriter) {
    #[cfg(feature = "versions")]
    if let Some(migration) = S::MIGRATION
        && migration.is_pending(digest.command_version)
    {
        return migration.inspect(state, &mut |previous| _ = previous.trim_zeros(&mut |byte| digest.add(&[byte])));
    }
    state.trim_zeros(&mut |byte| digest.add(&[byte]));
}
