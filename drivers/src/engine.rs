//! The rules that do not depend on how a node is scheduled.

mod halt;

pub use halt::Halt;
