//! Tests that need the private parts of the FFI boundary. All others are in `tests/c`.

mod board;
#[cfg(not(miri))]
mod can;
mod header;
mod interrupt;
mod miri;
mod mixed;
