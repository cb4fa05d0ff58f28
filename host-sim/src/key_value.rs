//! The replicated key-value store behind `quoring serve` and the example `key_value`.
//!
//! | file | contents |
//! |---|---|
//! | `node.rs` | a node: its memory and its tasks |
//! | `applier.rs`, `map.rs` | the application and its snapshots |
//! | `listener.rs`, `service.rs` | the server for clients: connections, sessions and reads |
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
mod arguments;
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
pub(crate) mod text;
mod waiting;

use std::process::ExitCode;

use self::arguments::{Arguments, USAGE};
use self::key::ClusterKey;

/// Runs the command line of the example `key_value` with the arguments of this process.
pub fn main() -> ExitCode {
    let result = match Arguments::parse(std::env::args_os().skip(1)) {
        Ok(Arguments::Help) => {
            println!("{USAGE}");
            return ExitCode::SUCCESS;
        }
        Ok(Arguments::NewKey(path)) => {
            ClusterKey::create_next(&path).map(|steps| println!("{steps}")).map_err(Into::into)
        }
        Ok(Arguments::Node(options)) => Err(node::run(options)),
        Ok(Arguments::Client(options)) => client::run(options),
        Ok(Arguments::Control { folder, command }) => control::ask(&folder, &command),
        Err(error) => {
            say_last(&format!("{error}\n\n{USAGE}"));
            return ExitCode::from(2);
        }
    };
    let Err(error) = result else { return ExitCode::SUCCESS };
    say_last(&error.to_string());
    ExitCode::FAILURE
}

/// Prints the last message of the process, after all earlier ones.
pub(crate) fn say_last(message: &str) {
    say!("{message}");
    messages::flush();
}
