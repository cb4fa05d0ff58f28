//! Whether firmware is new enough for the cluster.

use core::fmt;

use quoring_core::{Capabilities, Refused};

use crate::engine::Core;
use crate::engine::halt::{NEEDS_TIME, write_advice};

/// The reason why firmware must not be installed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum FirmwareError {
    /// The cluster uses this command version. Install firmware that knows it.
    CommandVersion(u8),
    /// The cluster uses timestamps. Build the firmware with the feature `time`.
    TimeStamps,
    /// The cluster could not be asked. Try again, or ask another node.
    Refused(Refused),
}

/// Checks firmware with these capabilities against the applied entries. A read must come first.
pub(crate) fn compare_firmware(raft: &Core<'_>, firmware: Capabilities) -> Result<(), FirmwareError> {
    let needed = raft.log_state().capabilities();
    if needed.command_version() > firmware.command_version() {
        return Err(FirmwareError::CommandVersion(needed.command_version()));
    }
    if firmware.has(needed) { Ok(()) } else { Err(FirmwareError::TimeStamps) }
}

impl fmt::Display for FirmwareError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CommandVersion(version) => write_advice(f, (*version).into()),
            Self::TimeStamps => f.write_str(NEEDS_TIME),
            Self::Refused(refused) => refused.fmt(f),
        }
    }
}

impl core::error::Error for FirmwareError {}
