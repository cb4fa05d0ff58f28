//! How long the syncs of the disk take. A node replies only after its own sync, so all clients feel
//! each stall of the leader's disk.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{process, thread};

use anyhow::{Result, anyhow};

/// As many as there are nodes, because these share the disk.
const WRITERS: usize = 3;
const SPAN: Duration = Duration::from_secs(3);
const FILE_SIZE: usize = 1 << 20;
/// About the commands of all clients.
const WRITE_SIZE: usize = 4096;

/// Returns the microseconds of each sync, while several threads write and sync files in `folder`.
pub(crate) fn measure(folder: &Path) -> Result<Vec<f64>> {
    let writers: [_; WRITERS] = std::array::from_fn(|number| {
        let path = folder.join(format!("quoring-syncs-{}-{number}", process::id()));
        thread::spawn(move || write_and_sync(&path))
    });
    let mut micros = Vec::new();
    for writer in writers {
        micros.extend(writer.join().map_err(|_| anyhow!("a writer has panicked"))??);
    }
    Ok(micros)
}

/// Overwrites a file of a fixed size piece by piece, as a log does.
fn write_and_sync(path: &Path) -> io::Result<Vec<f64>> {
    let file = File::create_new(path)?;
    file.write_all_at(&vec![0; FILE_SIZE], 0)?;
    file.sync_all()?;
    let (start, mut micros) = (Instant::now(), Vec::new());
    while start.elapsed() < SPAN {
        file.write_all_at(&[1; WRITE_SIZE], (micros.len() * WRITE_SIZE % FILE_SIZE) as u64)?;
        let began = Instant::now();
        file.sync_data()?;
        micros.push(began.elapsed().as_secs_f64() * 1e6);
    }
    fs::remove_file(path)?;
    Ok(micros)
}
