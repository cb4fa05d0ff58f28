//! The accesses to snapshots that take several calls of the store.

use quoring_core::{Generations, Snapshot};
use quoring_ports::{LogStore, SnapshotError, SnapshotPiece, WriteError};

use crate::engine::generations::GenerationsReader;

/// Writes a piece of a snapshot. The first one starts the snapshot, and the last one finishes it.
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

/// Reads the generations of a snapshot; `None` if the store fails or the bytes are invalid.
pub(crate) async fn read_generations<S: LogStore>(store: &mut S, snapshot: Option<&Snapshot>) -> Option<Generations> {
    let mut reader = GenerationsReader::new(snapshot);
    while let Some((snapshot, offset, space)) = reader.next_read() {
        let read = store.read_snapshot(snapshot, offset, space).await;
        reader.handle_read(read)?;
    }
    reader.finish()
}
