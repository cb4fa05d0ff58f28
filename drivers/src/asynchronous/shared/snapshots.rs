//! The accesses to snapshots that take several calls of the store.

use quoring_core::sessions::{GENERATIONS_LIMIT, generations_in};
use quoring_core::{Generations, Snapshot};
use quoring_ports::{LogStore, SnapshotError, SnapshotPiece, WriteError};

/// Writes a piece of a snapshot. The first one begins the snapshot, and the last one finishes it.
pub(crate) async fn write<S: LogStore>(store: &mut S, piece: &SnapshotPiece<'_>) -> Result<(), WriteError> {
    let with_defect = |error: SnapshotError<S::Error>| error.map_store(|error| S::defect(&error));
    if piece.offset == 0 {
        store.begin_snapshot(piece.snapshot.last).await.map_err(|error| with_defect(error.into()))?;
    }
    if !piece.bytes.is_empty() {
        store.write_snapshot(piece.snapshot.last, piece.offset, piece.bytes).await.map_err(with_defect)?;
    }
    if piece.is_last {
        store.finish_snapshot(piece.snapshot).await.map_err(with_defect)?;
    }
    Ok(())
}

/// Reads the generations at the beginning of a durable snapshot; those of a new cluster if there is
/// none. Returns `None` if the store fails or the bytes are invalid.
pub(crate) async fn read_generations<S: LogStore>(store: &mut S, snapshot: Option<&Snapshot>) -> Option<Generations> {
    let mut head = [0; GENERATIONS_LIMIT];
    let mut len = 0;
    while let Some(snapshot) = snapshot.filter(|snapshot| (len as u64) < snapshot.length)
        && let Some(rest @ [_, ..]) = head.get_mut(len..)
    {
        len += store.read_snapshot(snapshot, len as u64, rest).await.ok().filter(|more| *more > 0)?;
    }
    generations_in(&head)
}
