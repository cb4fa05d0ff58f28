//! A valve that is closed two seconds after it was opened, even if the cluster has failed.
//!
//! ```text
//! cargo run -p quoring --example valve 0        also 1 and 2, each in a terminal of its own
//! ```
//!
//! When all three have started, type `open` or `close`. Kill two processes while the valve is open.
//! Three numbers after the id replace the ports 7410 to 7412. A program of your own needs the
//! features `std` and `time`.

mod node;
mod valve;

use std::process::ExitCode;

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args().skip(1).map(|word| word.parse::<u16>().ok()).collect();
    let Err(error) = match arguments[..] {
        [Some(id @ 0..3)] => node::run(id as u8, [7410, 7411, 7412]),
        [Some(id @ 0..3), Some(first), Some(second), Some(third)] => node::run(id as u8, [first, second, third]),
        _ => Err("which node: 0 to 2?".into()),
    };
    eprintln!("{error}");
    ExitCode::FAILURE
}
