//! The reasons why a node halts.

use core::fmt;

use quoring_core::{Cause, LogIndex};
use quoring_ports::{Defect, LogStore};

/// The reason why a node has halted. A halted node sends no more messages, and the other nodes
/// continue without it.
///
/// If the store failed, restart the node when the medium works again, or start it with a blank
/// medium: it then recovers its log from the other nodes. Never start a node from a copy of an
/// earlier state. [The guide](crate::guide::node_operations) describes the procedures.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Halt {
    /// The store failed to append entries.
    Append,
    /// The store failed to read this entry.
    Read(LogIndex),
    /// The store failed to write or to read a snapshot.
    Snapshot,
    /// This version of Quoring cannot read the snapshot up to this entry. Start the node with the
    /// version that wrote the snapshot. If all nodes run the same version, start it with a blank
    /// medium.
    SnapshotContent(LogIndex),
    /// The store failed to do maintenance, such as erasing a page.
    Maintenance,
    /// The store returned damaged data for this entry.
    Corrupt(LogIndex),
    /// The leader's log has another entry at this index, which is committed here. This node or the
    /// leader has the medium of another cluster or a copy of an earlier state. Erase that medium
    /// and start its node again.
    CommittedConflict(LogIndex),
    /// The medium is worn out: too many of its pages no longer retain what is written to them.
    /// Replace it, and start the node with the new one.
    WornOut,
    /// Another node has the same id and was started first. Give each node its own id, and start
    /// this one again with a blank medium.
    DuplicateId,
    /// This firmware is too old: the cluster uses a newer version of the application's commands, or
    /// timestamps. The medium is intact. Do not roll back any other node, and install the newer
    /// firmware on this one. [Firmware updates](crate::guide::firmware_updates) explains when the
    /// old code can run again.
    Firmware {
        /// The command version that the cluster uses.
        command_version: u32,
    },
    /// The state of the application after this entry differs from that of most other nodes: see
    /// [`OnDifference::Halt`](crate::state::OnDifference::Halt). Start the node again with a blank
    /// medium.
    #[cfg(feature = "digests")]
    StateDiffers(LogIndex),
    /// The cluster keeps more sessions than the [`Resources`](crate::Resources) of this node have
    /// space for. Build this node with a larger `SESSIONS`. Its medium is intact.
    Sessions {
        /// The number of sessions that the cluster keeps.
        needed: u32,
    },
    /// The [`Clock`](crate::Clock) went backward, for example because a 32-bit counter wrapped
    /// around. Start the node again; its medium is intact. Then correct the clock.
    Clock,
    /// A write or an erase had no effect. Remove the medium's write protection at each start, and
    /// start the node again. Its log is intact.
    WriteProtected,
    /// An erase cleared more or less than one page. Correct the page size, and start the node with
    /// a blank medium.
    PageSize,
    /// The application cannot read a snapshot, which other firmware has probably saved. Install
    /// firmware that can read it. The medium is intact.
    StateRefused,
    /// The application cannot decode the command in this entry, which firmware with another command
    /// type has sent. Install firmware that knows it. The medium is intact.
    #[cfg(feature = "typed")]
    UnknownCommand(LogIndex),
    /// The type of the typed state has changed, so this firmware would misread a snapshot. The
    /// medium is intact. Undo the change, or [add a migration](crate::guide::typed_updates).
    #[cfg(feature = "typed")]
    StateTypeChanged,
    /// The type of the typed state's commands has changed, so this firmware would misread the log.
    /// The medium is intact. Undo the change, and [append a variant](crate::guide::typed_updates).
    #[cfg(feature = "typed")]
    CommandTypeChanged,
}

/// The error of a task whose node has halted. The front end keeps the reason, so the tasks need no
/// code to pass it on.
pub(crate) struct Halted;

impl From<Halt> for Halted {
    fn from(_: Halt) -> Self {
        Self
    }
}

impl Halt {
    /// Returns the number of this reason in a diagnosis.
    pub(crate) const fn cause(self) -> Cause {
        match self {
            Self::DuplicateId => Cause::DUPLICATE_ID,
            Self::Append
            | Self::Read(_)
            | Self::Snapshot
            | Self::Maintenance
            | Self::Corrupt(_)
            | Self::WornOut
            | Self::WriteProtected
            | Self::PageSize => Cause::FLASH_FAILED,
            _ => Cause::STOPPED,
        }
    }

    /// Returns the reason that names the defect of the medium, or `self` if none is known.
    pub(crate) fn or_defect(self, store: &impl LogStore, defect: Option<Defect>) -> Self {
        match defect {
            Some(Defect::WriteProtected) => Self::WriteProtected,
            Some(Defect::PageSize) => Self::PageSize,
            Some(Defect::WornOut) => Self::WornOut,
            Some(Defect::Refusing) => self,
            _ if store.worn_pages() > 0 => Self::WornOut,
            _ => self,
        }
    }
}

impl fmt::Display for Halt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Append => f.write_str("the store failed to append entries"),
            Self::Read(index) => write!(f, "the store failed to read entry {index}"),
            Self::Snapshot => f.write_str("the store failed to write or read a snapshot"),
            Self::SnapshotContent(index) => write!(
                f,
                "this version of Quoring cannot read the snapshot up to entry {index}: run the version that wrote it, \
                 or start the node with a blank medium to recover from the others"
            ),
            Self::Maintenance => f.write_str("the store failed to do maintenance"),
            Self::Corrupt(index) => write!(f, "the store returned damaged data for entry {index}"),
            Self::CommittedConflict(index) => {
                write!(
                    f,
                    "the leader has another entry {index} than the one committed here: one of the two nodes was \
                     started with the medium of another cluster or an old copy; erase that medium and start the \
                     node again"
                )
            }
            Self::Clock => f.write_str(
                "the clock went back: start the node again (the log is intact), and use a monotonic clock of 64 bits",
            ),
            Self::WornOut => f.write_str(Defect::WornOut.text()),
            Self::WriteProtected => f.write_str(Defect::WriteProtected.text()),
            Self::PageSize => f.write_str(Defect::PageSize.text()),
            #[cfg(not(feature = "typed"))]
            Self::StateRefused => f.write_str("the application has refused a snapshot: install firmware that reads it"),
            #[cfg(feature = "typed")]
            Self::StateRefused => f.write_str(
                "the application has refused a snapshot: install firmware that reads it (a typed state refuses one \
                 that exceeds BYTES, or if a field that only one firmware has is not zero)",
            ),
            #[cfg(feature = "typed")]
            Self::UnknownCommand(index) => write!(
                f,
                "the application cannot decode the command in entry {index}, because the command type has changed: \
                 the sender has another variant, field or capacity; install firmware that knows it, or undo the \
                 change and append a variant"
            ),
            #[cfg(feature = "typed")]
            Self::StateTypeChanged => f.write_str(
                "the state type has changed since the snapshot was saved: a field or a variant was added, removed, \
                 moved, renamed or retyped (the log is intact); undo the change, or add a TypedState::MIGRATION",
            ),
            #[cfg(feature = "typed")]
            Self::CommandTypeChanged => f.write_str(
                "the command type has changed since the log was written: a variant or a field was inserted, removed, \
                 moved, renamed or retyped (the log is intact); undo the change, and append a new variant instead",
            ),
            Self::DuplicateId => f.write_str("another node has the same id: give each node an id of its own"),
            #[cfg(feature = "versions")]
            Self::Firmware { command_version } => {
                f.write_str("this firmware is too old (the log is intact; take no other node back): ")?;
                if *command_version == 0 {
                    return f.write_str(NEEDS_TIME);
                }
                write_advice(f, *command_version)?;
                if !cfg!(feature = "time") {
                    f.write_str("; if the cluster uses time stamps, build with the feature `time`")?;
                }
                Ok(())
            }
            #[cfg(not(feature = "versions"))]
            Self::Firmware { .. } => f.write_str(
                "this firmware is too old: the log needs the feature `versions` or `time`; install the newer firmware \
                 again",
            ),
            #[cfg(feature = "digests")]
            Self::StateDiffers(index) => write!(
                f,
                "the state after entry {index} differs from that of most nodes: start this node again with a blank \
                 medium"
            ),
            Self::Sessions { needed } => {
                write!(f, "the cluster keeps {needed} sessions: build this node with SESSIONS = {needed} or more")
            }
        }
    }
}

impl core::error::Error for Halt {}

/// The advice for firmware that lacks timestamps.
#[cfg(feature = "versions")]
pub(crate) const NEEDS_TIME: &str = "the cluster uses time stamps; build the firmware with the feature `time`";

/// Writes the advice for firmware that lacks this command version.
#[cfg(feature = "versions")]
pub(crate) fn write_advice(f: &mut fmt::Formatter<'_>, version: u32) -> fmt::Result {
    write!(
        f,
        "the cluster uses version {version} of the commands; install firmware that knows this version, or, only if \
         no command or snapshot has had its new form or meaning, the old code with Config::command_version = {version}"
    )
}
