//! The bytes on the bus: how a message becomes a short form or segments, and how it is rebuilt.

mod changes;
pub(super) mod cursor;
pub(super) mod format;
pub(super) mod history;
pub(super) mod layout;
mod records;
pub(super) mod segments;
mod shorten;
pub(super) mod tags;
