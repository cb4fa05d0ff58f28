//! The replicated state of the C product.
//!
//! Postcard encodes a tuple of bytes as they are, so snapshots and commands are the same as in C.

use core::fmt;

use quoring::state::CommandContext;
use quoring::typed::TypedState;
use serde::de::{Error, SeqAccess, Visitor};
use serde::ser::SerializeTuple;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::ffi::{self, ProductCommand, ProductState};

#[derive(Default)]
pub struct SharedState(pub ProductState);

#[derive(Default)]
pub struct SharedCommand(pub ProductCommand);

impl TypedState for SharedState {
    type Command = SharedCommand;
    type Reply = ();

    fn apply_with_context(&mut self, command: SharedCommand, context: CommandContext) {
        ffi::rust_board_apply(context.index().0, &command.0, &mut self.0);
    }
}

impl Serialize for SharedState {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        encode(&self.0.as_flattened()[..ffi::rust_board_state_size()], serializer)
    }
}

impl<'de> Deserialize<'de> for SharedState {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut state = Self::default();
        decode(&mut state.0.as_flattened_mut()[..ffi::rust_board_state_size()], deserializer).map(|()| state)
    }
}

impl Serialize for SharedCommand {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        encode(&self.0[..ffi::rust_board_command_size()], serializer)
    }
}

impl<'de> Deserialize<'de> for SharedCommand {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut command = Self::default();
        decode(&mut command.0[..ffi::rust_board_command_size()], deserializer).map(|()| command)
    }
}

fn encode<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    let mut tuple = serializer.serialize_tuple(bytes.len())?;
    bytes.iter().try_for_each(|byte| tuple.serialize_element(byte))?;
    tuple.end()
}

fn decode<'de, D: Deserializer<'de>>(bytes: &mut [u8], deserializer: D) -> Result<(), D::Error> {
    deserializer.deserialize_tuple(bytes.len(), Filler(bytes))
}

struct Filler<'a>(&'a mut [u8]);

impl<'de> Visitor<'de> for Filler<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<(), A::Error> {
        for byte in self.0 {
            *byte = elements.next_element()?.ok_or_else(|| A::Error::custom("too few bytes"))?;
        }
        Ok(())
    }
}
