//! The bytes of commands and replies.

use heapless::Vec;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::codec::{self, Padding, Unencodable};
use super::{Error, TypedState, meaning};
use crate::{CommandContext, RESPONSE_LIMIT, Rejection, Response};

/// The code with which a node rejects bytes that are not a valid command.
pub(super) const UNKNOWN: Rejection = Rejection(u8::MAX);

/// The maximum number of bytes that appended fields may add to a command.
const APPENDED_LIMIT: usize = 255;

/// Decodes a command. Fields that were appended to it since it was sent are zero. It must take all
/// bytes, because a rest would be a field that only newer firmware knows.
pub(super) fn decode<C: Serialize + DeserializeOwned>(bytes: &[u8]) -> Option<C> {
    let (command, len) = codec::decode(bytes, Padding::zeros(APPENDED_LIMIT)).ok()?;
    let lacks_whole_fields = || !bytes.is_empty() && meaning::has_field_at(&command, bytes.len());
    (len == bytes.len() || len > bytes.len() && lacks_whole_fields()).then_some(command)
}

/// Accepts the bytes that this firmware can apply.
pub(super) fn admit<S: TypedState>(command: &[u8]) -> Result<(), Rejection> {
    decode::<S::Command>(command).map(drop).ok_or(UNKNOWN)
}

/// Encodes a command that this firmware decodes as the same value.
pub(super) fn encode_into<'b, S: TypedState>(command: &S::Command, buffer: &'b mut [u8]) -> Result<&'b [u8], Error> {
    match codec::encode(command, buffer) {
        Ok(len) => Ok(buffer.get(..len).unwrap_or_default()),
        Err(Unencodable::TooLong) => Err(Error::CommandTooLong { limit: buffer.len() }),
        Err(Unencodable::Undecodable) => Err(Error::UnknownCommand),
        Err(Unencodable::Altered) => Err(Error::CommandAltered),
    }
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
    let Some(command) = decode(command) else { return Response::EMPTY };
    let mut bytes = [0; RESPONSE_LIMIT];
    match codec::encode(&state.apply_with_context(command, context), &mut bytes) {
        Ok(len) => Response::truncated(bytes.get(..len).unwrap_or_default()),
        Err(Unencodable::TooLong) => Response::EMPTY,
        // No variant has such an index, so the sender gets `UnknownReply` instead of a wrong reply.
        Err(_) => Response::truncated(&[u8::MAX; RESPONSE_LIMIT]),
    }
}

/// Decodes a reply. A type that can be too long has no value without bytes.
pub(super) fn decode_reply<S: TypedState>(response: &Response) -> Result<S::Reply, Error> {
    let reply =
        codec::decode(response, Padding::NONE).ok().and_then(|(reply, len)| (len == response.len()).then_some(reply));
    reply.ok_or(if response.is_empty() { Error::ReplyTooLong } else { Error::UnknownReply })
}
