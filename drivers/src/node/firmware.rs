//! Whether firmware is new enough for the cluster.

use core::fmt;

use quoring_core::{Capabilities, Config, Refused};

use crate::{Halt, Node, Platform};

/// The reason why firmware must not be installed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum FirmwareError {
    /// The cluster uses this version of the commands. Install firmware that knows it.
    CommandVersion(u8),
    /// The cluster uses time stamps. Build the firmware with the feature `time`.
    TimeStamps,
    /// The cluster could not be asked. Try again, or ask another node.
    Refused(Refused),
}

impl<P: Platform> Node<'_, P> {
    /// Checks whether firmware with these capabilities can run in the cluster. Call it before you
    /// install older firmware, and update no other node meanwhile. Only the command version and
    /// [`Capabilities::TIME`], which stands for the feature `time`, are compared.
    ///
    /// Cancel-safe.
    ///
    /// # Errors
    /// See [`FirmwareError`].
    pub async fn check_firmware(&self, firmware: Capabilities) -> Result<(), FirmwareError> {
        self.read().await.map_err(FirmwareError::Refused)?;
        let needed = self.shared.with(|state| state.raft.log_state().capabilities());
        if needed.command_version() > firmware.command_version() {
            return Err(FirmwareError::CommandVersion(needed.command_version()));
        }
        if firmware.has(needed) { Ok(()) } else { Err(FirmwareError::TimeStamps) }
    }
}

/// Fails if this firmware cannot apply entries that need these capabilities.
pub(crate) fn check_own_firmware(config: &Config, needed: Capabilities) -> Result<(), Halt> {
    // A node that holds the version knows more than it reports.
    let own = config.capabilities.with_command_version(config.command_version);
    if own.has(needed) { Ok(()) } else { Err(Halt::Firmware { command_version: needed.command_version().into() }) }
}

/// Says what to do with firmware that lacks this version of the commands.
pub(crate) fn write_advice(f: &mut fmt::Formatter<'_>, version: u32) -> fmt::Result {
    write!(
        f,
        "the cluster uses version {version} of the commands; install firmware that knows this version, or, only if \
         no command or snapshot has had its new form or meaning, the old code with Config::command_version = {version}"
    )
}

impl fmt::Display for FirmwareError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CommandVersion(version) => write_advice(f, (*version).into()),
            Self::TimeStamps => f.write_str("the cluster uses time stamps; build the firmware with the feature `time`"),
            Self::Refused(refused) => refused.fmt(f),
        }
    }
}

impl core::error::Error for FirmwareError {}
