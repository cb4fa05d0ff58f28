//! Tests that need the private parts of the border. All others are in `tests/c`.

mod board;
mod header;
mod miri;
mod mixed;
