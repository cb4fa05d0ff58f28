//! A valve that is closed two seconds after it was opened, even if the cluster has failed.
//!
//! ```text
//! cargo run -p quoring --example valve 0        also 1 and 2, each in a terminal of its own
//! ```
//!
//! When all three have started, type `open` or `close`. Kill two processes while the valve is open.
//! A program of your own needs the features `std` and `time`.

mod node;
mod valve;

use std::process::ExitCode;

use quoring::NodeId;

fn main() -> ExitCode {
    match std::env::args().nth(1).and_then(|id| id.parse().ok()).filter(|id| *id < 3).and_then(NodeId::new) {
        Some(id) => {
            let Err(error) = node::run(id, [7410, 7411, 7412]);
            eprintln!("{error}");
        }
        None => eprintln!("which node: 0 to 2?"),
    }
    ExitCode::FAILURE
}
