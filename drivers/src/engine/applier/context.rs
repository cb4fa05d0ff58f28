//! The metadata of a command.

use quoring_core::LogIndex;
#[cfg(feature = "time")]
use quoring_core::Timestamp;

use super::Applier;
#[cfg(feature = "time")]
use super::TimeError;

/// The index, the time and the version of a command. They are the same on all nodes, so the state
/// may depend on them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct CommandContext {
    index: LogIndex,
    #[cfg(feature = "versions")]
    command_version: u8,
    #[cfg(feature = "time")]
    time: Timestamp,
}

impl CommandContext {
    /// Creates a context for a unit test, with version 0 and without a time.
    #[must_use]
    pub const fn new(index: LogIndex) -> Self {
        Self {
            index,
            #[cfg(feature = "versions")]
            command_version: 0,
            #[cfg(feature = "time")]
            time: Timestamp(0),
        }
    }

    /// Returns the same context with another command version.
    #[cfg(feature = "versions")]
    #[must_use]
    pub const fn with_command_version(self, command_version: u8) -> Self {
        Self { command_version, ..self }
    }

    /// Returns the same context with another time. At 0, cluster time has not started.
    #[cfg(feature = "time")]
    #[must_use]
    pub const fn with_time(self, time: Timestamp) -> Self {
        Self { time, ..self }
    }

    /// Returns the index of the command's entry in the log. For a deadline, it is the entry whose
    /// time has reached the deadline. A command or another deadline can have the same index.
    pub const fn index(&self) -> LogIndex {
        self.index
    }

    /// Returns the command version that the cluster used when the entry was appended.
    #[cfg(feature = "versions")]
    pub const fn command_version(&self) -> u8 {
        self.command_version
    }

    /// Returns the time at which the leader appended the entry, to about a millisecond. It never
    /// goes back.
    ///
    /// # Errors
    /// [`TimeError::NotRunning`]. Refuse a command that needs a timer, because none would fire.
    #[cfg(feature = "time")]
    pub const fn time(&self) -> Result<Timestamp, TimeError> {
        if self.time.0 > 0 { Ok(self.time) } else { Err(TimeError::NotRunning) }
    }

    /// Returns the time, which is 0 while cluster time is not running.
    #[cfg(feature = "time")]
    pub(crate) const fn timestamp(&self) -> Timestamp {
        self.time
    }
}

impl Applier<'_> {
    /// Hides the index and the version from deadlines until the log has the mark that shows them.
    #[cfg(feature = "time")]
    pub(crate) const fn await_context_mark(&mut self) {
        self.timer.awaits_context_mark = true;
    }

    /// Returns the context of the deadline that has come.
    #[cfg(feature = "time")]
    pub(crate) const fn deadline_context(&self) -> CommandContext {
        if self.timer.awaits_context_mark && !self.log.has_deadline_context() {
            return CommandContext::new(LogIndex::ZERO).with_time(self.log.time);
        }
        CommandContext { index: self.timer.reached(), ..self.context() }
    }

    /// Returns the context of the command in the buffer.
    pub(crate) const fn context(&self) -> CommandContext {
        CommandContext {
            index: self.entry.index,
            #[cfg(feature = "versions")]
            command_version: self.command_version(),
            #[cfg(feature = "time")]
            time: self.log.time,
        }
    }
}
