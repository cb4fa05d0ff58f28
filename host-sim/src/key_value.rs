//! The replicated key-value store behind `quoring serve`.
//!
//! | file | contents |
//! |---|---|
//! | `node.rs` | a node: its memory and its tasks |
//! | `applier.rs`, `map.rs` | the application and its snapshots |
//! | `listener.rs`, `service.rs` | the server for clients: connections, sessions and reads |
//! | `token.rs` | the secret of clients, and who may present it |
//! | `client.rs`, `waiting.rs` | a client that repeats a command until it has a response |
//! | `operator.rs`, `control.rs` | the commands for a running node, and their socket |
//! | `reserve.rs` | whether the cluster can spare a node |
//! | `stop.rs`, `signals.rs` | how a node hands over and ends |
//! | `names.rs` | periodic lookup of peer host names |
//! | `status.rs`, `refusals.rs`, `messages.rs` | status and diagnostic output |
//!
//! The other files parse the user's input: commands, addresses, keys, folders and machine ids.

#[macro_use]
mod messages;

pub(crate) mod addresses;
mod applier;
pub(crate) mod client;
mod command;
mod connection;
#[cfg_attr(not(unix), path = "key_value/no_control.rs")]
pub(crate) mod control;
pub(crate) mod input;
pub(crate) mod key;
mod link;
mod listener;
mod machine;
mod map;
mod names;
pub(crate) mod node;
mod operator;
pub(crate) mod options;
mod refusals;
mod reserve;
mod service;
#[cfg(unix)]
pub(crate) mod signals;
pub(crate) mod start;
mod status;
mod stop;
pub(crate) mod token;
mod waiting;

/// Prints the last message of the process, after all earlier ones.
pub(crate) fn say_last(message: &str) {
    say!("{message}");
    messages::flush();
}
