//! The application's response to a command.

use core::ops::Deref;

use quoring_ring::Expected;

use super::bytes::put_bytes;

/// The maximum size of a response in bytes.
pub const RESPONSE_LIMIT: usize = 32;

/// The application's response to a command, at most [`RESPONSE_LIMIT`] bytes.
// Aligned, so that it is copied word by word.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[repr(align(4))]
pub struct Response {
    bytes: [u8; RESPONSE_LIMIT],
    len: u8,
}

impl Response {
    /// The empty response.
    pub const EMPTY: Self = Self { bytes: [0; RESPONSE_LIMIT], len: 0 };

    /// Returns a response with these bytes, or `None` if they are more than [`RESPONSE_LIMIT`].
    pub fn new(bytes: &[u8]) -> Option<Self> {
        (bytes.len() <= RESPONSE_LIMIT).then(|| Self::truncated(bytes))
    }

    /// Returns a response with these bytes, or with the first [`RESPONSE_LIMIT`] of them.
    pub fn truncated(bytes: &[u8]) -> Self {
        let bytes = bytes.get(..RESPONSE_LIMIT).unwrap_or(bytes);
        let mut response = Self { bytes: [0; RESPONSE_LIMIT], len: bytes.len() as u8 };
        put_bytes(&mut response.bytes, bytes).expected();
        response
    }
}

/// Converts an array, whose length is checked at compile time.
impl<const N: usize> From<[u8; N]> for Response {
    fn from(bytes: [u8; N]) -> Self {
        const { assert!(N <= RESPONSE_LIMIT, "a response has at most 32 bytes") };
        Self::truncated(&bytes)
    }
}

/// Converts a byte string such as `b"done"`, whose length is checked at compile time.
impl<const N: usize> From<&[u8; N]> for Response {
    fn from(bytes: &[u8; N]) -> Self {
        (*bytes).into()
    }
}

impl Deref for Response {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        self.bytes.get(..usize::from(self.len)).expected().unwrap_or_default()
    }
}
