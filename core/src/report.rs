//! What a node reports to its caller: outputs, events, errors, and what it waits for.

pub(crate) mod cause;
pub(crate) mod changes;
pub(crate) mod error;
pub(crate) mod event;
pub(crate) mod output;
pub(crate) mod wait;
