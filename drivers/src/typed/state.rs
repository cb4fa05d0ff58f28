//! The trait that a product implements.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::CommandContext;
#[cfg(feature = "time")]
use crate::Timestamp;

/// The state that all nodes share, and what a command does to it.
///
/// The same commands must lead to the same state and to the same replies on every node. So do not
/// read clocks, sensors or random numbers here: put such values into the commands. If a command
/// does not suit the state, leave the state as it is, and say so in the reply.
///
/// The [module](super) has an example.
pub trait TypedState: Serialize + DeserializeOwned {
    /// What clients send, usually an enum.
    type Command: Serialize + DeserializeOwned;

    /// What the sender of a command gets back. It has up to 32 bytes.
    type Reply: Serialize + DeserializeOwned;

    /// Applies a command, and returns the reply to its sender.
    fn apply(&mut self, command: Self::Command) -> Self::Reply;

    /// Applies a command whose effect depends on its index, time or version. A node calls this for
    /// each command; by default, it calls [`apply`](Self::apply).
    fn apply_with_context(&mut self, command: Self::Command, context: CommandContext) -> Self::Reply {
        let _ = context;
        self.apply(command)
    }

    /// Returns the version that has introduced a command; by default, 0. The command is not sent
    /// until [all nodes know that version](crate::guide::snapshots#a-typed-state).
    #[cfg(feature = "versions")]
    fn version_of(command: &Self::Command) -> u8 {
        let _ = command;
        0
    }

    /// Returns the earliest deadline in the state, for [a timer](crate::guide::time).
    #[cfg(feature = "time")]
    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }

    /// Changes the state when that deadline has come, and removes it or moves it to a later time.
    /// **It is not called while the node has no majority.**
    #[cfg(feature = "time")]
    fn handle_deadline(&mut self, now: Timestamp) {
        let _ = now;
    }
}
