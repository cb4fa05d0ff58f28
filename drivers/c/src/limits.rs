//! The limits that are built into the library.

/// The most nodes of a cluster.
pub const MAX_NODES: usize = 8;
/// The most commands on their way.
pub const MAX_PARALLEL: usize = 8;
/// The size in bytes of the largest word of a flash.
pub const MAX_WORD: usize = 32;

/// The bytes of the largest message, unless the configuration states them.
pub const DEFAULT_MESSAGE: u16 = 256;
