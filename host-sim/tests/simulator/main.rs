//! The simulator as a library: clean runs, planted faults, and applications of users.

mod check;
mod front_ends;
mod planted;
mod seeds;
#[path = "../../../drivers/examples/valve/valve.rs"]
mod valve;
