//! The status of a stream in one word, so that an interrupt can read it.
//!
//! ```text
//!  31              16 15           8 7         0
//!  +-----------------+--------------+-----------+
//!  | stream's number | why closed   | rejection |
//!  +-----------------+--------------+-----------+
//!                      0: it is open  the application's code, if that is why
//! ```

use quoring_core::{CloseReason, Rejection};

/// Returns the status word of stream `number`.
pub(crate) const fn status_word(number: u16, closed: Option<CloseReason>) -> u32 {
    let (reason, code) = match closed {
        None => (0, 0),
        Some(CloseReason::LeaderLost) => (1, 0),
        Some(CloseReason::Rejected(Rejection(code))) => (2, code),
        Some(CloseReason::TooLarge) => (3, 0),
        Some(CloseReason::Unsupported) => (4, 0),
        Some(CloseReason::ByClient) => (5, 0),
        Some(CloseReason::Halted) => (6, 0),
        Some(_) => (7, 0),
    };
    u32::from_le_bytes([code, reason, number.to_le_bytes()[0], number.to_le_bytes()[1]])
}

/// Returns the reason why stream `number` is closed; `None` if it is open.
pub(crate) const fn read_status(word: u32, number: u16) -> Option<CloseReason> {
    let [code, reason, low, high] = word.to_le_bytes();
    if u16::from_le_bytes([low, high]) != number {
        // There is a newer stream: the client must have dropped this one.
        return Some(CloseReason::ByClient);
    }
    match reason {
        0 => None,
        1 => Some(CloseReason::LeaderLost),
        2 => Some(CloseReason::Rejected(Rejection(code))),
        3 => Some(CloseReason::TooLarge),
        4 => Some(CloseReason::Unsupported),
        6 => Some(CloseReason::Halted),
        5 => Some(CloseReason::ByClient),
        _ => Some(CloseReason::NoResponse),
    }
}
