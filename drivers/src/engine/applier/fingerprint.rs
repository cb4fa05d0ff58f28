//! When the snapshots of a typed state get a fingerprint.
//!
//! Only a fingerprint tells later firmware how to interpret the commands in the log. So a node
//! saves a snapshot at its next entry if its newest one has no current fingerprint.
//!
//! A node's first fingerprint waits until the node has applied the log that it started with. If it
//! halts at an old command instead, a fingerprint of its own types would prevent the rollback.

use quoring_core::LogIndex;

use super::Applier;
use crate::engine::FrontEnd;

/// What a typed state knows about a snapshot of a node, apart from its bytes.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct TypedContext {
    #[cfg(feature = "versions")]
    pub(crate) command_version: u8,
    /// The maximum number of bytes that state and fingerprint may take together; 0 for no
    /// fingerprint.
    pub(crate) space: usize,
    /// Whether no command, deadline or snapshot has changed the state yet.
    pub(crate) is_initial: bool,
}

/// The fingerprint that a typed state has found in a snapshot.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StoredFingerprint {
    Missing,
    /// It lacks variants or fields that the commands of this firmware have.
    Outdated,
    Current,
}

pub(super) struct Fingerprinting {
    /// The first entry whose snapshot gets a fingerprint.
    start: LogIndex,
    /// Whether the newest snapshot needs a successor as soon as possible.
    needs_snapshot: bool,
    is_initial: bool,
}

impl Fingerprinting {
    pub(super) const NEW: Self = Self { start: LogIndex(u64::MAX), needs_snapshot: true, is_initial: true };

    fn is_on(&self, applied: LogIndex) -> bool {
        applied >= self.start
    }

    pub(super) fn wants_snapshot(&self, applied: LogIndex) -> bool {
        self.needs_snapshot && self.is_on(applied)
    }

    /// Writes fingerprints from this entry on, at the latest.
    pub(super) fn start_at(&mut self, index: LogIndex) {
        self.start = self.start.min(index);
    }

    /// Notes that a command or a deadline changes the state.
    pub(super) const fn handle_change(&mut self) {
        self.is_initial = false;
    }

    /// Notes that a snapshot is being saved. If that fails, the next regular snapshot has to
    /// suffice.
    pub(super) fn handle_save(&mut self, applied: LogIndex) {
        self.needs_snapshot &= !self.is_on(applied);
    }

    pub(super) const fn handle_restore(&mut self) {
        (self.needs_snapshot, self.is_initial) = (false, false);
    }

    /// Notes a new command version. A snapshot then ends a migration, so that later firmware needs
    /// no conversion from the previous type.
    #[cfg(feature = "versions")]
    pub(super) const fn handle_new_version(&mut self) {
        self.needs_snapshot = true;
    }
}

impl<'a> Applier<'a> {
    /// Returns the context of a snapshot in which the state may take `limit` bytes.
    pub(crate) fn typed_context(&self, limit: u64) -> TypedContext {
        TypedContext {
            #[cfg(feature = "versions")]
            command_version: self.command_version(),
            space: if self.fingerprinting.is_on(self.applied.index) {
                limit.try_into().unwrap_or(usize::MAX)
            } else {
                0
            },
            is_initial: self.fingerprinting.is_initial,
        }
    }

    /// Handles the fingerprint that the application found in the snapshot being restored.
    pub(crate) fn handle_fingerprint(&mut self, front: &mut impl FrontEnd<'a>, stored: StoredFingerprint) {
        // Without `known_commands`, a leader would not hide the trailer from C nodes.
        if stored != StoredFingerprint::Missing && front.with_core(|raft| raft.has_typed_state()) {
            self.fingerprinting.start_at(LogIndex::ZERO);
        }
        self.fingerprinting.needs_snapshot = stored != StoredFingerprint::Current;
    }
}
