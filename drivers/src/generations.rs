//! The generations in a snapshot. The core needs them before the application restores it.

use quoring_core::sessions::{GENERATIONS_LIMIT, generations_in};
use quoring_core::{Generations, Snapshot};

use crate::store::LogStore;

/// Reads the generations at the beginning of a durable snapshot; those of a new cluster if there is
/// none. Returns `None` if the store fails or the bytes are invalid.
pub(crate) async fn read<S: LogStore>(store: &mut S, snapshot: Option<&Snapshot>) -> Option<Generations> {
    let (mut head, mut len) = ([0; GENERATIONS_LIMIT], 0);
    while let Some(snapshot) = snapshot.filter(|snapshot| (len as u64) < snapshot.length)
        && let Some(rest @ [_, ..]) = head.get_mut(len..)
    {
        len += store.read_snapshot(snapshot, len as u64, rest).await.ok().filter(|more| *more > 0)?;
    }
    generations_in(&head)
}
