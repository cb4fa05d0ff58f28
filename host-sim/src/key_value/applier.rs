//! The application task: it applies commands to the map, and saves and restores the map.

use std::convert::Infallible;
use std::error::Error;
use std::sync::{Mutex, MutexGuard};

use quoring::event_loop::EventLoop;
use quoring::state::{Restore, Save, Step};
use quoring::{Committed, RestoreError, SaveError, StateReader};

use super::command::MapCommand;
use super::map::Map;
use super::node::Host;

/// Executes the steps of the application until the node halts.
pub(super) async fn apply(
    event_loop: &EventLoop,
    mut committed: Committed<'static, Host>,
) -> Result<Infallible, Box<dyn Error>> {
    loop {
        match committed.next_comparing(|digest| digest.add(&map().snapshot())).await? {
            Step::Apply(entry) => {
                // The command was checked before it was proposed. An error here means that another
                // version of this program proposed it.
                let command = str::from_utf8(entry.command())?;
                let response = map().apply(MapCommand::parse(command)?);
                entry.respond(response.as_bytes());
            }
            // After an error the node asks again, or the next step reports that it has halted.
            Step::Save(save) => {
                if let Ok(save) = save.detach().await {
                    let bytes = map().snapshot();
                    event_loop.spawn(async { _ = save_map(save, bytes).await });
                }
            }
            Step::Restore(restore) => restore_map(restore).await?,
            Step::Timer(_) => {}
        }
    }
}

/// Writes a copy of the map, while further commands are applied.
async fn save_map(mut save: Save<'_, 'static, Host>, bytes: Vec<u8>) -> Result<(), SaveError> {
    save.write(&bytes).await?;
    save.finish().await
}

async fn restore_map(mut restore: Restore<'_, 'static, Host>) -> Result<(), Box<dyn Error>> {
    let mut bytes = vec![0; restore.length() as usize];
    match restore.fill(&mut bytes).await {
        Err(RestoreError::Superseded) => return Ok(()), // the next step restores a newer one
        filled => filled?,
    }
    let restored = Map::restore(&bytes).ok_or("the snapshot is not a valid map")?;
    let index = restore.index();
    let keys = restored.len();
    *map() = restored;
    restore.finish()?; // after the map is replaced, because waiting reads continue now
    say!("restored {keys} keys from a snapshot up to entry {index}");
    Ok(())
}

/// Locks the map. Do not keep it locked across an `await`.
pub(crate) fn map() -> MutexGuard<'static, Map> {
    static MAP: Mutex<Map> = Mutex::new(Map::new());
    MAP.lock().expect("no thread has panicked")
}
