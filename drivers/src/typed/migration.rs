//! A change of the state's type, by conversion from the previous type.

use core::fmt;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::meaning;
use super::shape::Shape;
use super::stored::{Form, Stored};
use crate::{RestoreError, SaveError};

/// Converts a state to its previous type, lets a function use that, and converts it back.
type Convert<S> = fn(&S, &mut dyn FnMut(&mut dyn Form)) -> S;

/// A conversion between the state `S` and its type in the previous firmware, for
/// [`TypedState::MIGRATION`](super::TypedState::MIGRATION).
///
/// [Changing a typed state](crate::guide::typed_updates) shows an example.
pub struct Migration<S> {
    version: u8,
    convert: Convert<S>,
}

impl<S: Serialize + DeserializeOwned> Migration<S> {
    /// Stores the state as a `Previous` until the cluster uses this command `version`, so that old
    /// and new firmware read each other's snapshots. Your program always sees an `S`.
    pub const fn from_previous<Previous>(version: u8) -> Self
    where
        Previous: Serialize + DeserializeOwned + for<'s> From<&'s S>,
        S: From<Previous>,
    {
        Self {
            version,
            convert: |state, use_previous| {
                let mut previous = Previous::from(state);
                use_previous(&mut previous);
                previous.into()
            },
        }
    }

    #[cfg(all(feature = "controller", feature = "testing"))]
    pub(crate) const fn version(&self) -> u8 {
        self.version
    }

    /// Returns whether snapshots of this command version store the previous type.
    pub(super) const fn is_pending(&self, version: u8) -> bool {
        version < self.version
    }

    /// Encodes the previous type, unless that would lose a part of the state.
    pub(super) fn encode(&self, state: &S, buffer: &mut [u8]) -> Result<(usize, Shape), SaveError> {
        let mut encoded = Err(SaveError::Undecodable);
        let restored = (self.convert)(state, &mut |previous| encoded = previous.encode(buffer));
        if meaning::hash(&restored) == meaning::hash(state) { encoded } else { Err(SaveError::LossyMigration) }
    }

    pub(super) fn restore(&self, state: &mut S, stored: &mut Stored<'_>) -> Result<(), RestoreError> {
        let mut result = Ok(());
        let restored = (self.convert)(state, &mut |previous| result = previous.restore(stored));
        result.map(|()| *state = restored)
    }

    #[cfg(feature = "digests")]
    pub(super) fn inspect(&self, state: &S, look: &mut dyn FnMut(&mut dyn Form)) {
        (self.convert)(state, look);
    }
}

impl<S> fmt::Debug for Migration<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Migration").field("version", &self.version).finish_non_exhaustive()
    }
}
