//! The keys that a board has stored, which its program passes to its controller.

use std::cell::Cell;

use crate::controller::{Settings, SetupError};
use crate::typed::TypedState;

type KeyBytes = [u8; 16];

#[derive(Default)]
pub(super) struct StoredKeys {
    /// The arguments of `set_keys`; `None` for the key of the settings.
    keys: Cell<Option<(KeyBytes, Option<KeyBytes>)>>,
    /// Whether the controller has yet to get them.
    are_new: Cell<bool>,
    /// Whether the program ignores the key of the settings.
    is_keyless: Cell<bool>,
}

impl StoredKeys {
    pub(super) fn store(&self, key: KeyBytes, other: Option<KeyBytes>) {
        self.keys.set(Some((key, other)));
        self.are_new.set(true);
    }

    /// Leaves only the key of the settings, as on a spare.
    pub(super) fn erase(&self) {
        self.keys.set(None);
        self.is_keyless.set(false);
    }

    pub(super) fn remove(&self) {
        self.keys.set(None);
        self.is_keyless.set(true);
    }

    /// Returns the settings with which the board starts. The next `apply` repeats the stored keys.
    pub(super) fn start<S: TypedState, const BYTES: usize, const FRAME: usize>(
        &self,
        mut settings: Settings<S, BYTES, FRAME>,
    ) -> Settings<S, BYTES, FRAME> {
        self.are_new.set(true);
        settings.key.take_if(|_| self.is_keyless.get());
        settings
    }

    /// Passes the keys to the controller of `board`, unless it has them.
    pub(super) fn apply(&self, board: usize, set: impl FnOnce(KeyBytes, Option<KeyBytes>) -> Result<(), SetupError>) {
        if let (true, Some((key, other))) = (self.are_new.take(), self.keys.get()) {
            set(key, other).unwrap_or_else(|error| panic!("board {board} refuses its keys: {error}"));
        }
    }
}
