//! The error codes in a reason frame. They are the result codes of `quoring.h`.

use quoring_core::ConfigError;
use quoring_flash_log::paged::Error as LogError;

use crate::engine::Halt;
use crate::engine::start::StartError;

/// The number of an error, which is negative, or one of the first two results.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ErrorCode(pub i32);

#[expect(missing_docs, reason = "`quoring.h` describes them")]
impl ErrorCode {
    pub const OK: Self = Self(0);
    pub const BUSY: Self = Self(1);
    pub const HALTED: Self = Self(-17);
    pub const EXPIRED: Self = Self(-18);
    pub const CALLBACK: Self = Self(-22);
    pub const NODES: Self = Self(-24);
    pub const FRAME: Self = Self(-25);
    pub const SESSIONS: Self = Self(-27);
    pub const TIMEOUTS: Self = Self(-28);
    pub const LOG_SPACE: Self = Self(-32);
    pub const BUS: Self = Self(-34);
    pub const SHARE: Self = Self(-36);
    pub const WITNESS: Self = Self(-37);
    pub const FLASH: Self = Self(-40);
    pub const NOT_BLANK: Self = Self(-41);
    pub const OTHER_NODE: Self = Self(-42);
    pub const OTHER_BOARD: Self = Self(-43);
    pub const OTHER_CONFIG: Self = Self(-44);
    pub const CORRUPT: Self = Self(-45);
    pub const WORN_OUT: Self = Self(-46);
    pub const FIRMWARE: Self = Self(-47);
    pub const CONFLICT: Self = Self(-48);
    pub const DUPLICATE_ID: Self = Self(-49);
    pub const CLOCK: Self = Self(-50);
    pub const RESTORE: Self = Self(-51);
    pub const CLOCK_STOOD: Self = Self(-53);
    pub const DIVERGED: Self = Self(-54);
    pub const TYPES: Self = Self(-55);
    pub const PROTECTED: Self = Self(-70);
    pub const ERASE_SIZE: Self = Self(-71);

    /// Returns whether the log is intact, and other firmware can continue with it.
    pub(super) const fn needs_other_firmware(self) -> bool {
        matches!(self, Self::FIRMWARE | Self::TYPES | Self::RESTORE | Self::SESSIONS | Self::CLOCK)
    }
}

impl From<Halt> for ErrorCode {
    #[inline]
    fn from(halt: Halt) -> Self {
        match halt {
            Halt::SnapshotContent(_) | Halt::Firmware { .. } => Self::FIRMWARE,
            Halt::Corrupt(_) => Self::CORRUPT,
            Halt::CommittedConflict(_) => Self::CONFLICT,
            Halt::WornOut => Self::WORN_OUT,
            Halt::WriteProtected => Self::PROTECTED,
            Halt::PageSize => Self::ERASE_SIZE,
            Halt::DuplicateId => Self::DUPLICATE_ID,
            Halt::Sessions { .. } => Self::SESSIONS,
            Halt::StateRefused => Self::RESTORE,
            #[cfg(feature = "digests")]
            Halt::StateDiffers(_) => Self::DIVERGED,
            Halt::Clock => Self::CLOCK,
            #[cfg(feature = "typed")]
            Halt::StateTypeChanged | Halt::CommandTypeChanged | Halt::UnknownCommand(_) => Self::TYPES,
            Halt::Append | Halt::Read(_) | Halt::Snapshot | Halt::Maintenance => Self::FLASH,
        }
    }
}

impl From<ConfigError> for ErrorCode {
    #[inline]
    fn from(error: ConfigError) -> Self {
        match error {
            ConfigError::UnknownId | ConfigError::Peers => Self::NODES,
            ConfigError::Timeouts | ConfigError::LeaseDrift => Self::TIMEOUTS,
            ConfigError::Members { .. } => Self::OTHER_CONFIG,
            #[cfg(feature = "witness")]
            ConfigError::Witness => Self::WITNESS,
            ConfigError::LogTooSmall => Self::LOG_SPACE,
            _ => Self::FRAME,
        }
    }
}

impl<E> From<LogError<E>> for ErrorCode {
    #[inline]
    fn from(error: LogError<E>) -> Self {
        match error {
            LogError::NotBlank(_) => Self::NOT_BLANK,
            LogError::WrongOwner(_) => Self::OTHER_NODE,
            LogError::OtherBoard => Self::OTHER_BOARD,
            LogError::WrongGeometry | LogError::TooLarge(_) => Self::OTHER_CONFIG,
            LogError::Corrupt { .. } | LogError::Record(_) => Self::CORRUPT,
            LogError::WornOut | LogError::Exhausted => Self::WORN_OUT,
            LogError::WriteProtected => Self::PROTECTED,
            LogError::PageSize => Self::ERASE_SIZE,
            LogError::Version(_) => Self::FIRMWARE,
            _ => Self::FLASH,
        }
    }
}

impl<E> From<StartError<LogError<E>>> for ErrorCode {
    #[inline]
    fn from(error: StartError<LogError<E>>) -> Self {
        match error {
            StartError::Config(error) => error.into(),
            StartError::Store(error) => error.into(),
            StartError::Recovery(_) => Self::CORRUPT,
            StartError::Clock => Self::CLOCK_STOOD,
        }
    }
}
