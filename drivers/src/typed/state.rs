//! The trait that a product implements.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::CommandContext;
#[cfg(feature = "time")]
use crate::Timestamp;

/// The replicated state, and how commands change it.
///
/// It must be deterministic: the same commands must produce the same state and replies on every
/// node. Do not read clocks, sensors or random numbers here; put such values into the commands. If
/// a command is invalid in the current state, leave the state unchanged and report that in the
/// reply.
///
/// The [module](super) shows an example.
pub trait TypedState: Serialize + DeserializeOwned {
    /// What clients send, usually an enum.
    type Command: Serialize + DeserializeOwned;

    /// The reply to a command's sender, at most 32 bytes when encoded.
    type Reply: Serialize + DeserializeOwned;

    /// Whether the node [detects changed types](crate::guide::typed_updates) and skipped variants.
    ///
    /// Set it to `false` only if the firmware does not fit its chip otherwise. The checks are then
    /// not linked, and the node reads changed types as other values, without an error.
    const TYPE_CHECKS: bool = true;

    /// The conversion from the type that the state had in the previous firmware; by default, none.
    #[cfg(feature = "versions")]
    const MIGRATION: Option<super::Migration<Self>> = None;

    /// Applies a command, and returns the reply to its sender.
    ///
    /// Implement either this or [`apply_with_context`](Self::apply_with_context). A program that
    /// implements neither, or calls this without implementing it, does not build:
    ///
    /// ```compile_fail,E0080
    /// # use quoring::typed::{Replica, TypedState};
    /// #[derive(Clone, serde::Serialize, serde::Deserialize)]
    /// struct Lamp(bool);
    ///
    /// impl TypedState for Lamp {
    ///     type Command = bool;
    ///     type Reply = ();
    /// }
    ///
    /// quoring::testing::Cluster::<3>::new(Replica::<Lamp, 1>::new(Lamp(false)));
    /// ```
    fn apply(&mut self, command: Self::Command) -> Self::Reply {
        let _ = command;
        const { panic!("implement `apply` or `apply_with_context` of `TypedState`, and call only what you implement") }
    }

    /// Applies a command whose effect depends on its index, time or version. A node calls this for
    /// each command; by default, it calls [`apply`](Self::apply).
    fn apply_with_context(&mut self, command: Self::Command, context: CommandContext) -> Self::Reply {
        let _ = context;
        self.apply(command)
    }

    /// Returns the version that has introduced a command; by default, 0. The command is not sent
    /// until [all nodes know that version](crate::guide::typed_updates).
    #[cfg(feature = "versions")]
    fn version_of(command: &Self::Command) -> u8 {
        let _ = command;
        0
    }

    /// Returns the earliest deadline in the state, for [a timer](crate::guide::time). Set one in
    /// [`apply_with_context`](Self::apply_with_context): add a duration to the result of
    /// [`context.time()`](crate::CommandContext::time).
    #[cfg(feature = "time")]
    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }

    /// Changes the state when that deadline expires, and removes it or moves it to a later time.
    /// **It is not called while the node has no majority.**
    #[cfg(feature = "time")]
    fn handle_deadline(&mut self, now: Timestamp) {
        let _ = now;
    }

    /// Handles a deadline whose effect may depend on its index or version. A node calls this for
    /// each deadline; by default, it calls [`handle_deadline`](Self::handle_deadline).
    #[cfg(feature = "time")]
    fn handle_deadline_with_context(&mut self, context: CommandContext) {
        self.handle_deadline(context.timestamp());
    }
}
