//! How a leader verifies that it still leads, for linearizable reads and for its lease.

mod read_index;
pub(crate) mod read_rounds;
