//! How a leader makes sure that it still leads, for linearizable reads and for its lease, and
//! when its application may drive outputs.

pub(crate) mod fitness;
mod output;
mod probation;
mod promise;
mod read_index;
pub(crate) mod read_rounds;
