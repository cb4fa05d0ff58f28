//! One of three nodes on a CAN interface of Linux. They count their commands.
//!
//! ```text
//! cargo run -p quoring --example socketcan -- INTERFACE ID [fd] [extended] [whole-bus]
//! ```
//!
//! The ids are 0, 1 and 2, and the bus has 250 kbit/s. Each node keeps its log in the current
//! folder, and prints its status twice a second.

use std::process::ExitCode;

#[cfg(target_os = "linux")]
mod node;

fn main() -> ExitCode {
    #[cfg(target_os = "linux")]
    let Err(error) = node::run(&Vec::from_iter(std::env::args().skip(1)));
    #[cfg(not(target_os = "linux"))]
    let error = "only Linux has SocketCAN";
    eprintln!("error: {error}");
    ExitCode::FAILURE
}
