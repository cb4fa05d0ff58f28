//! Tests that need the private parts of the border. All others are in `tests/c`.

mod board;
#[cfg(not(miri))]
mod can;
mod header;
mod miri;
mod mixed;
