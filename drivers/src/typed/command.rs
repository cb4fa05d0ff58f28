//! The bytes of commands and replies.

use heapless::Vec;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::codec::{self, Padding, Unencodable};
use super::{Error, TypedState, meaning};
use crate::client::Rejection;
use crate::members::Admit;
use crate::state::RESPONSE_LIMIT;
use crate::{CommandContext, Refused, Response};

/// The code with which a node rejects bytes that are not a valid command.
pub(super) const UNKNOWN: Rejection = Rejection(u8::MAX);

/// The bytes that appended fields may add to a command.
pub(super) const APPENDED: Padding = Padding::zeros(255);

/// How a node treats a command that lacks fields. Its bytes cannot show whether this firmware has
/// appended or inserted them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ShortCommands {
    Refused,
    /// A fingerprint has shown that fields were appended, so the missing ones are zero.
    Padded,
}

/// Decodes a value that takes all bytes. A rest would be a field that only newer firmware knows.
fn decode_exactly<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let mut read = 0;
    codec::decode(bytes, Padding::NONE, &mut read).filter(|_| read == bytes.len())
}

/// Decodes a command. Fields that were appended to it since it was sent are zero.
pub(super) fn decode<S: TypedState>(bytes: &[u8]) -> Option<S::Command> {
    if !S::TYPE_CHECKS {
        return decode_exactly(bytes);
    }
    let mut read = 0;
    let command = codec::decode(bytes, APPENDED, &mut read)?;
    let missing = read.checked_sub(bytes.len())?;
    (missing == 0 || lacks_whole_fields(&command, bytes, missing)).then_some(command)
}

/// Returns whether the `missing` bytes after the `present` ones were decoded as whole fields.
fn lacks_whole_fields(command: &impl Serialize, present: &[u8], missing: usize) -> bool {
    let Some(last) = present.last() else { return false };
    // A conversion can change the length of a number on either side of the boundary. So does a
    // truncated varint, whose last byte has the top bit.
    let len = meaning::walk(command, &mut |_| {}).filter(|_| last & 0x80 == 0).map(|meaning| meaning.len);
    let from_end = len.and_then(|len| len.checked_sub(missing));
    from_end.into_iter().chain([present.len()]).any(|start| meaning::has_field_at(command, start))
}

/// Returns the check that accepts the bytes that this firmware can apply.
pub(super) fn admit<S: TypedState>(short: ShortCommands) -> Admit {
    match short {
        ShortCommands::Padded if S::TYPE_CHECKS => |bytes| decode::<S>(bytes).map(drop).ok_or(UNKNOWN),
        _ => |bytes| decode_exactly::<S::Command>(bytes).map(drop).ok_or(UNKNOWN),
    }
}

/// Encodes a command that this firmware can decode again.
pub(super) fn encode_into<'b, S: TypedState>(command: &S::Command, buffer: &'b mut [u8]) -> Result<&'b [u8], Error> {
    match codec::encode::<S, _>(command, buffer) {
        Ok(len) => Ok(buffer.get(..len).unwrap_or_default()),
        Err(Unencodable::TooLong) => Err(Error::CommandTooLong { limit: buffer.len() }),
        Err(Unencodable::Undecodable) => Err(Error::UnknownCommand),
        Err(Unencodable::Altered) => Err(Error::CommandAltered),
    }
}

/// Encodes a command of at most `BYTES` bytes into the `space` that a node has for one.
pub(super) fn encode_for_node<'b, S: TypedState, const BYTES: usize>(
    command: &S::Command,
    space: &'b mut [u8],
) -> Result<&'b [u8], Error> {
    let limit = space.len().min(BYTES);
    encode_into::<S>(command, space.get_mut(..limit).unwrap_or_default()).map_err(|error| match error {
        Error::CommandTooLong { limit } if limit < BYTES => Error::Refused(Refused::TooLarge { limit }),
        _ => error,
    })
}

pub(super) fn encode<S: TypedState, const BYTES: usize>(command: &S::Command) -> Result<Vec<u8, BYTES>, Error> {
    let mut bytes = Vec::from_array([0; BYTES]);
    let len = encode_into::<S>(command, &mut bytes)?.len();
    bytes.truncate(len);
    Ok(bytes)
}

/// Fails unless all members know the command. `in_use` is the version of the cluster.
#[cfg(feature = "versions")]
pub(super) fn check_version<S: TypedState>(command: &S::Command, in_use: u8) -> Result<(), Error> {
    let version = S::version_of(command);
    if version <= in_use { Ok(()) } else { Err(Error::CommandTooNew { version }) }
}

/// Applies a command. A reply that is too long becomes an empty response.
pub(super) fn apply<S: TypedState>(state: &mut S, command: &[u8], context: CommandContext) -> Response {
    // A node halts before it gets here with bytes that are not a valid command.
    let Some(command) = decode::<S>(command) else { return Response::EMPTY };
    let mut bytes = [0; RESPONSE_LIMIT];
    match codec::encode::<S, _>(&state.apply_with_context(command, context), &mut bytes) {
        Ok(len) => Response::truncated(bytes.get(..len).unwrap_or_default()),
        Err(Unencodable::TooLong) => Response::EMPTY,
        // No variant has such an index, so the sender gets `UnknownReply` instead of a wrong reply.
        Err(_) => Response::truncated(&[u8::MAX; RESPONSE_LIMIT]),
    }
}

/// Decodes a reply. A type that can be too long has no value without bytes.
pub(super) fn decode_reply<S: TypedState>(response: &Response) -> Result<S::Reply, Error> {
    decode_exactly(response).ok_or(if response.is_empty() { Error::ReplyTooLong } else { Error::UnknownReply })
}
