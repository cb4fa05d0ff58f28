//! The Rust controller on a board of the C simulator, so that the availability test and the repair
//! search can run either language on each board. `rust_board.c` is the other half.
//!
//! The product stays in C: its `apply` and `control` run inside of their Rust counterparts. So both
//! controllers meet the same product and the same checks.

mod board;
#[allow(unsafe_code)]
mod ffi;
mod firmware;
mod state;
