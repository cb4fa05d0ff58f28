//! The errors of a [`MockFlash`](super::MockFlash).

use core::fmt;

/// An error of a [`MockFlash`](super::MockFlash).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Error {
    /// The power is off. Call [`restore_power`](super::MockFlash::restore_power).
    PowerLoss,
    /// The word at this offset fails its error correction.
    Unreadable(u32),
    /// The word at this offset is already programmed. Erase its page first.
    NotErased(u32),
    /// The offset or length is not a multiple of the word or page size.
    Misaligned(u32),
    /// The operation goes beyond the end of the medium.
    OutOfBounds(u32),
    /// The call has failed although the power is on, as the test has asked for.
    Refused,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PowerLoss => f.write_str("the power is off"),
            Self::Refused => f.write_str("the flash has reported an error"),
            Self::Unreadable(offset) => write!(f, "the word at {offset:#x} fails its error correction"),
            Self::NotErased(offset) => write!(f, "the word at {offset:#x} is already programmed: erase its page first"),
            Self::Misaligned(offset) => write!(f, "the operation at {offset:#x} does not cover whole words or pages"),
            Self::OutOfBounds(offset) => write!(f, "the operation at {offset:#x} goes beyond the end of the medium"),
        }
    }
}

impl core::error::Error for Error {}
