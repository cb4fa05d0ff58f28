//! The replicated key-value store. The command `quoring serve` runs it too.
//!
//! | file | what you can copy |
//! |---|---|
//! | `node.rs` | a node: its memory, its tasks, and the steps of its application |
//! | `service.rs` | the server for clients: sessions, linearizable reads |
//! | `status.rs` | what an operator reads: the status line, events, and what the node waits for |
//! | `map.rs` | the application and its snapshots |
//! | `client.rs` | a client that repeats a command until it has a response |

pub(crate) mod client;
mod command;
mod key;
mod map;
pub(crate) mod node;
pub(crate) mod options;
mod service;
mod status;
