//! Inputs that are read as a whole, with a limit for their size.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, ensure};

/// The number of bytes that are read from a device or a pipe, which may never end.
const STREAM_LIMIT: u64 = 64 << 20;

/// Reads a file of at most `limit` bytes, or a device or a pipe. `advice` tells the user what to do
/// if it is too large.
pub(crate) fn read_file(path: &Path, limit: u64, advice: &str) -> Result<Vec<u8>> {
    let read = || {
        ensure!(!path.is_dir(), "it is a folder: name a file");
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        read_all(file, metadata.is_file().then_some(metadata.len()), limit, advice)
    };
    read().with_context(|| format!("cannot read {}", path.display()))
}

/// Reads an input to its end. `size` is that of a file, or `None` for a device or a pipe.
pub(crate) fn read_all(input: impl Read, size: Option<u64>, limit: u64, advice: &str) -> Result<Vec<u8>> {
    let (size, limit, what) = match size {
        Some(size) => (size, limit, "a file"),
        None => (0, limit.min(STREAM_LIMIT), "a device or a pipe"),
    };
    let too_large = || format!("it has more than {} MiB, the limit for {what}: {advice}", limit >> 20);
    ensure!(size <= limit, too_large());
    let mut bytes = Vec::with_capacity(size as usize);
    input.take(limit + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() as u64 <= limit, too_large());
    Ok(bytes)
}
