//! The simulator as a library: clean runs, injected bugs, and user applications.

mod check;
mod front_ends;
mod planted;
mod seeds;
#[path = "../../../drivers/examples/valve/valve.rs"]
mod valve;
