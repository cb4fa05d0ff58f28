//! The replicated key-value store. The command `quoring serve` runs it too.
//!
//! | file | what you can copy |
//! |---|---|
//! | `node.rs` | a node: its memory, its tasks, and the steps of its application |
//! | `service.rs` | the server for clients: sessions, linearizable reads |
//! | `status.rs` | what an operator reads: the status line, events, and what the node waits for |
//! | `map.rs` | the application and its snapshots |
//! | `client.rs` | a client that repeats a command until it has a response |
//! | `waiting.rs` | its growing, random pauses, and what it tells the user meanwhile |
//! | `operator.rs` | commands for a running node: stop it, move a peer, replace the key |
//!
//! The other files read what people bring: commands, addresses, keys and folders.

pub(crate) mod addresses;
pub(crate) mod client;
mod command;
mod connection;
pub(crate) mod input;
pub(crate) mod key;
mod link;
mod map;
pub(crate) mod node;
mod operator;
pub(crate) mod options;
mod refusals;
mod service;
pub(crate) mod start;
mod status;
pub(crate) mod text;
mod waiting;
