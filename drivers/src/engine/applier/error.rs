//! The reasons why the application's state was not updated, saved or restored.

use core::fmt;

#[cfg(feature = "time")]
use super::TimeError;
use crate::engine::{FrontEnd, Halt};

/// The reason why an application was not updated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum UpdateError {
    /// The node has stopped. The state does not change any more.
    Halted(Halt),
    /// The state could not be saved. The node continues, but its log fills up.
    Save(SaveError),
    /// The state could not be restored, and may be partly replaced. The next update tries again, up
    /// to [a limit](crate::Application::restore).
    Restore(RestoreError),
    /// The application has a deadline that can never fire. The next update continues.
    #[cfg(feature = "time")]
    Time(TimeError),
    /// [`handle_deadline`](crate::Application::handle_deadline) has not removed the deadline or
    /// moved it to a later time. The node calls it again, up to [a
    /// limit](crate::guide::cluster_time) for each entry, and continues to apply commands.
    #[cfg(feature = "time")]
    DeadlineKept,
}

/// The reason why a snapshot was not saved.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum SaveError {
    /// The state is larger than this many bytes, the limit of the store. Give the store more space
    /// for snapshots: without them the log fills up, and the leader accepts no more commands.
    TooLarge(u64),
    /// A snapshot from the leader has replaced it, or the medium failed to store it. Drop it and
    /// ask for the next step.
    Superseded,
    /// The node has stopped.
    Halted(Halt),
    /// A typed state is longer than this many bytes, `BYTES` of its replica. Send commands that
    /// make it shorter before the log is full, or install firmware with a higher number.
    #[cfg(feature = "typed")]
    StateTooLong(u64),
    /// A typed state could not be restored from its own bytes, so the node keeps its log. Use no
    /// attribute of `serde` that `postcard` lacks, such as `tag`, `untagged` or `flatten`, and
    /// `skip` only the last variants of an enum.
    #[cfg(feature = "typed")]
    Undecodable,
    /// A typed state contains data that the previous type of its
    /// [`MIGRATION`](crate::typed::TypedState::MIGRATION) cannot, so the node keeps its log.
    #[cfg(all(feature = "typed", feature = "versions"))]
    LossyMigration,
}

/// The reason why a snapshot was not restored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum RestoreError {
    /// A newer snapshot has replaced it. Drop it and ask for the next step.
    Superseded,
    /// The snapshot was not read to its end. Continue to read.
    Incomplete,
    /// The application expected more bytes than the snapshot contains: another version saved it.
    TooShort,
    /// The node has stopped.
    Halted(Halt),
    /// The bytes are not a state that this firmware knows. Return it from your `restore` to halt
    /// the node without another attempt.
    Refused,
    /// The node halts with [`Halt::StateTypeChanged`].
    #[cfg(feature = "typed")]
    StateTypeChanged,
    /// The node halts with [`Halt::CommandTypeChanged`].
    #[cfg(feature = "typed")]
    CommandTypeChanged,
}

impl SaveError {
    /// Returns whether the state is too large, for the store or for the application itself.
    #[cfg(any(feature = "service", feature = "typed"))]
    pub(crate) const fn needs_smaller_state(self) -> bool {
        match self {
            Self::TooLarge(_) => true,
            #[cfg(feature = "typed")]
            Self::StateTooLong(_) => true,
            _ => false,
        }
    }

    /// Makes the node report that it waits for a smaller state, if the application found it too
    /// large.
    #[cfg(feature = "typed")]
    pub(crate) fn note(self, common: &crate::engine::Common<'_>) {
        if self.needs_smaller_state() {
            common.snapshot_fault.note_too_large();
        }
    }

    /// Returns an error for the application, unless a newer snapshot takes care of the state.
    pub(crate) const fn or_superseded(self) -> Result<(), UpdateError> {
        match self {
            Self::Superseded => Ok(()),
            Self::Halted(halt) => Err(UpdateError::Halted(halt)),
            error => Err(UpdateError::Save(error)),
        }
    }
}

impl RestoreError {
    /// Stops the node, unless a newer snapshot takes care of the state.
    pub(crate) fn halt_unless_superseded<'a>(self, front: &mut impl FrontEnd<'a>) -> Result<(), UpdateError> {
        match self {
            Self::Superseded => Ok(()),
            Self::Halted(halt) => Err(UpdateError::Halted(halt)),
            Self::Incomplete | Self::TooShort | Self::Refused => {
                Err(UpdateError::Halted(front.halt(Halt::StateRefused)))
            }
            #[cfg(feature = "typed")]
            Self::StateTypeChanged => Err(UpdateError::Halted(front.halt(Halt::StateTypeChanged))),
            #[cfg(feature = "typed")]
            Self::CommandTypeChanged => Err(UpdateError::Halted(front.halt(Halt::CommandTypeChanged))),
        }
    }
}

impl fmt::Display for UpdateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Halted(halt) => write!(f, "the node has stopped: {halt}"),
            Self::Save(error) => write!(f, "the state was not saved: {error}"),
            Self::Restore(error) => write!(f, "the state was not restored: {error}"),
            #[cfg(feature = "time")]
            Self::Time(error) => write!(f, "the application has a deadline, but {error}"),
            #[cfg(feature = "time")]
            Self::DeadlineKept => f.write_str("handle_deadline must remove the deadline, or move it to a later time"),
        }
    }
}

impl core::error::Error for UpdateError {}

impl fmt::Display for SaveError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge(limit) => write!(f, "the snapshot is larger than the {limit} bytes that the store takes"),
            Self::Superseded => f.write_str("a snapshot from the leader has replaced this one; ask for the next step"),
            Self::Halted(halt) => halt.fmt(f),
            #[cfg(feature = "typed")]
            Self::StateTooLong(limit) => {
                write!(f, "the state has more than {limit} bytes; let it shrink, or raise BYTES of the replica")
            }
            #[cfg(feature = "typed")]
            Self::Undecodable => f.write_str(
                "the state cannot be decoded as the same value; use no attribute of serde that postcard lacks, such as \
                 tag, untagged, flatten or skip_serializing_if, and skip only the last variants of an enum",
            ),
            #[cfg(all(feature = "typed", feature = "versions"))]
            Self::LossyMigration => f.write_str(
                "the conversion to the previous type and back changes the state; until the cluster uses the version \
                 of the migration, keep new data at the value that the conversion gives it",
            ),
        }
    }
}

impl core::error::Error for SaveError {}

impl fmt::Display for RestoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Superseded => f.write_str("a newer snapshot has replaced this one; ask for the next step"),
            Self::Incomplete => f.write_str("the snapshot was not read to its end"),
            Self::TooShort => f.write_str("the snapshot holds less than the application expected"),
            Self::Halted(halt) => halt.fmt(f),
            Self::Refused => f.write_str("the snapshot holds no state that the application knows"),
            #[cfg(feature = "typed")]
            Self::StateTypeChanged => Halt::StateTypeChanged.fmt(f),
            #[cfg(feature = "typed")]
            Self::CommandTypeChanged => Halt::CommandTypeChanged.fmt(f),
        }
    }
}

impl core::error::Error for RestoreError {}
