//! The bytes of commands and replies.

use heapless::Vec;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Error, TypedState};
use crate::{CommandContext, RESPONSE_LIMIT, Rejection, Response};

/// The code with which a node rejects bytes that are no command.
pub(super) const UNKNOWN: Rejection = Rejection(u8::MAX);

/// Replaces `bytes` by a value.
pub(super) fn encode_into<const BYTES: usize>(
    value: &impl Serialize,
    bytes: &mut Vec<u8, BYTES>,
) -> postcard::Result<()> {
    _ = bytes.resize(BYTES, 0);
    let encoded = postcard::to_slice(value, bytes).map(|encoded| encoded.len());
    bytes.truncate(*encoded.as_ref().unwrap_or(&0));
    encoded.map(drop)
}

/// Decodes a value that takes all bytes. A rest would be a field that only other firmware knows.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Some(value),
        _ => None,
    }
}

/// Accepts the bytes that this firmware can apply.
pub(super) fn admit<S: TypedState>(command: &[u8]) -> Result<(), Rejection> {
    decode::<S::Command>(command).map(drop).ok_or(UNKNOWN)
}

/// Encodes a command that this firmware can decode again.
pub(super) fn encode<S: TypedState, const BYTES: usize>(command: &S::Command) -> Result<Vec<u8, BYTES>, Error> {
    let mut bytes = Vec::new();
    match encode_into(command, &mut bytes) {
        Ok(()) if admit::<S>(&bytes).is_ok() => Ok(bytes),
        Err(postcard::Error::SerializeBufferFull) => Err(Error::CommandTooLong { limit: BYTES }),
        _ => Err(Error::UnknownCommand),
    }
}

/// Fails unless all members know the command. `in_use` is the version of the cluster.
#[cfg(feature = "versions")]
pub(super) fn check_version<S: TypedState>(command: &S::Command, in_use: u8) -> Result<(), Error> {
    let version = S::version_of(command);
    if version <= in_use { Ok(()) } else { Err(Error::CommandTooNew { version }) }
}

/// Applies a command. A reply that is too long becomes an empty response.
pub(super) fn apply<S: TypedState>(state: &mut S, command: &[u8], context: CommandContext) -> Response {
    // A node halts before it gets here with bytes that are no command.
    let Some(command) = decode(command) else { return Response::EMPTY };
    let reply = state.apply_with_context(command, context);
    postcard::to_slice(&reply, &mut [0; RESPONSE_LIMIT]).map_or(Response::EMPTY, |bytes| Response::truncated(bytes))
}

/// Decodes a reply. A type that can be too long has no value without bytes.
pub(super) fn decode_reply<S: TypedState>(response: &Response) -> Result<S::Reply, Error> {
    decode(response).ok_or(if response.is_empty() { Error::ReplyTooLong } else { Error::UnknownReply })
}
