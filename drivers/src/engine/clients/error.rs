//! Request errors, and whether the request may have taken effect.

use core::fmt;

use quoring_core::{Lost, MembersError, Refused, TransferError};

/// The reason why a command has no response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum ProposeError {
    /// The command was not stored. It has no effect; [`Refused`] says whether to try again.
    Refused(Refused),
    /// The command was accepted, but its response cannot be delivered. [`Lost`] says whether the
    /// command may have taken effect.
    Lost(Lost),
}

/// The reason why a request has failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum RequestError {
    /// The request has no effect.
    Refused(Refused),
    /// The request may or may not have taken effect.
    Lost(Lost),
    /// Leadership was not transferred.
    Transfer(TransferError),
    /// The membership change was not completed. If it had started, its new nodes may be learners,
    /// and the leader may still complete it: ask for the members that you want.
    Members(MembersError),
    /// There is no such request. Its result was fetched, or it was forgotten.
    NotFound,
    /// The request cannot be withdrawn, because it has left this node. Fetch its result.
    TooLate,
    /// The firmware must not be installed.
    #[cfg(feature = "versions")]
    Firmware(super::FirmwareError),
}

/// Returns whether waiting for a leader or for space would not help.
pub(crate) const fn is_final(refused: Refused) -> bool {
    matches!(
        refused,
        Refused::TooLarge { .. }
            | Refused::Rejected(_)
            | Refused::Unsupported
            | Refused::NotMember
            | Refused::Halted
            | Refused::Expired
    )
}

/// Returns the outcome of a request that is refused now, but may still take effect.
pub(super) const fn lost(refused: Refused) -> Lost {
    match refused {
        Refused::Halted => Lost::Halted,
        _ => Lost::LeadershipLost,
    }
}

impl From<Refused> for ProposeError {
    fn from(refused: Refused) -> Self {
        Self::Refused(refused)
    }
}

impl From<Lost> for ProposeError {
    fn from(lost: Lost) -> Self {
        Self::Lost(lost)
    }
}

impl From<ProposeError> for RequestError {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::Refused(refused) => Self::Refused(refused),
            ProposeError::Lost(lost) => Self::Lost(lost),
        }
    }
}

impl fmt::Display for ProposeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(error) => error.fmt(f),
            Self::Lost(lost) => lost.fmt(f),
        }
    }
}

impl core::error::Error for ProposeError {}

impl fmt::Display for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refused) => refused.fmt(f),
            Self::Lost(lost) => lost.fmt(f),
            Self::Transfer(error) => error.fmt(f),
            Self::Members(error) => error.fmt(f),
            #[cfg(feature = "versions")]
            Self::Firmware(error) => error.fmt(f),
            Self::NotFound => f.write_str("there is no such request: its result was fetched, or it was forgotten"),
            Self::TooLate => f.write_str("the request has left this node; fetch its result"),
        }
    }
}

impl core::error::Error for RequestError {}
