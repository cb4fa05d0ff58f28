//! The limits that are built into the library.

/// The maximum number of nodes.
pub const MAX_NODES: usize = 8;
/// The maximum number of commands in flight.
pub const MAX_PARALLEL: usize = 8;
/// The maximum flash word size in bytes.
pub const MAX_WORD: usize = 32;

/// The default for the maximum message size in bytes.
pub const DEFAULT_MESSAGE: u16 = 256;
