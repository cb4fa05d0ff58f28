//! The id of a session.

use core::fmt;
use core::str::FromStr;

use quoring_core::{ClientId, RequestId, Response};

/// The id of a session in the cluster. Store its 12 bytes, or its text form `CLIENT-OPENED`: the
/// client in hexadecimal digits and the index in decimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct SessionId {
    /// The client that opened the session.
    pub client: ClientId,
    /// The index of the entry that opened the session, lower 32 bits.
    pub opened: u32,
}

/// The error for a text that is not a [`SessionId`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct ParseSessionIdError;

impl SessionId {
    /// Returns the id of the session that `client` has opened, from the response to that request.
    pub(crate) fn of(client: ClientId, response: &Response) -> Self {
        Self { client, opened: response.first_chunk().map_or(0, |low| u32::from_le_bytes(*low)) }
    }

    /// Returns the id of the command with this number.
    pub(crate) const fn request(self, sequence: u32) -> RequestId {
        RequestId { client: self.client, sequence, session: self.opened }
    }
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}-{}", self.client.0, self.opened)
    }
}

impl FromStr for SessionId {
    type Err = ParseSessionIdError;

    fn from_str(text: &str) -> Result<Self, ParseSessionIdError> {
        let (client, opened) = text.split_once('-').ok_or(ParseSessionIdError)?;
        let client = u64::from_str_radix(client, 16).map(ClientId).map_err(|_| ParseSessionIdError)?;
        Ok(Self { client, opened: opened.parse().map_err(|_| ParseSessionIdError)? })
    }
}

impl fmt::Display for ParseSessionIdError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a session id is a client in hexadecimal digits, a hyphen, and a decimal number")
    }
}

impl core::error::Error for ParseSessionIdError {}

#[cfg(test)]
mod tests {
    use std::string::ToString;

    use super::*;

    #[test]
    fn a_session_id_survives_formatting_and_parsing_and_other_texts_are_errors() {
        let ids = [(0, 0), (0x0200_0000_0700_0001, 9), (u64::MAX, u32::MAX)];
        for id in ids.map(|(client, opened)| SessionId { client: ClientId(client), opened }) {
            assert_eq!(id.to_string().parse(), Ok(id));
        }
        assert_eq!("200000007000001-9".parse(), Ok(SessionId { client: ClientId(0x0200_0000_0700_0001), opened: 9 }));
        let too_large = ["10000000000000000-1", "1-4294967296"];
        for text in ["", "-", "1", "1-", "-1", "g-1", "1-a", "1--1", "1-1-1", "1 -1"].into_iter().chain(too_large) {
            assert_eq!(text.parse::<SessionId>(), Err(ParseSessionIdError), "{text}");
        }
    }
}
