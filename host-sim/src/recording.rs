//! Recordings that boards have made: repeats them, and puts those of several boards together.
//!
//! | module | contents |
//! |---|---|
//! | `parts` | finds a recording in a dump of the RAM or in the log of a debug probe |
//! | `repeat` | gives the recorded inputs to a core, and compares the states |
//! | `join` | the common time of several boards, and the frames between them |

mod join;
mod parts;
mod repeat;
#[cfg(test)]
mod tests;

use std::path::PathBuf;

use anyhow::{Context, Result};

pub(crate) use self::join::join_boards;
pub(crate) use self::parts::{Parts, find_parts};
pub(crate) use self::repeat::{Board, BoardEvent, READ_AGAIN, RecordedItem, repeat_board};
use crate::RunEvent;
use crate::dump::{FILE_LIMIT, SIZE_ADVICE, read_file};

/// What boards have recorded, repeated on this computer.
#[derive(Clone, Debug)]
pub struct Repetition {
    /// The number of nodes, with those that have no recording.
    pub nodes: usize,
    /// The number of repeated inputs.
    pub inputs: u64,
    /// For each board at most one difference between its recording and the repetition.
    pub differences: Vec<String>,
    /// The events of all boards. The first one is at time 0.
    pub events: Vec<RunEvent>,
}

/// Repeats the recordings in these files, one for each board. `quoring replay --recording` draws
/// them.
///
/// # Errors
/// A file cannot be read, has more than 256 MiB, or contains no usable recording.
pub fn repeat(files: &[PathBuf]) -> Result<Repetition> {
    let mut boards = Vec::new();
    for file in files {
        let board = find_parts(read_file(file, FILE_LIMIT, SIZE_ADVICE)?).and_then(|parts| repeat_board(&parts));
        boards.push(board.with_context(|| format!("cannot use {}", file.display()))?);
    }
    Ok(Repetition {
        nodes: boards.iter().map(|board| board.nodes).max().unwrap_or(0),
        inputs: boards.iter().map(|board| board.inputs).sum(),
        differences: boards.iter().filter_map(|board| board.difference.clone()).collect(),
        events: join_boards(&boards),
    })
}
