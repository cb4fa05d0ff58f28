//! The files that the options of a command name as its output.
//!
//! An output replaces only an earlier one of its kind. Any other file may be the only copy of a
//! log, as when a shell expands `--html *.bin`.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use quoring::store::paged::PageHeader;
use quoring_core::WitnessRecord;
use quoring_ring::DEFAULT_CRC32C;

use crate::sim::CLUSTER;

/// How many bytes at the start of a file show its kind, unless it is a flash image.
const HEAD: u64 = 512;
const IMAGE_LIMIT: u64 = 256 << 20;
/// Each page of a simulated flash starts at a multiple of this.
const PAGE_ALIGNMENT: usize = 64;

/// What a command writes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum OutputKind {
    Page,
    Perfetto,
    Dbc,
    History,
    FlashImage,
}

impl OutputKind {
    /// Checks that this output would destroy nothing.
    pub(super) fn check(self, path: &Path) -> Result<()> {
        check_replaceable(path, || {
            let (limit, mut bytes) = (if self == Self::FlashImage { IMAGE_LIMIT } else { HEAD }, Vec::new());
            File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes)).is_ok() && self.matches(&bytes)
        })
    }

    /// Writes a file that the user has asked for, and reports it on standard error.
    pub(super) fn save(self, path: Option<&Path>, content: impl FnOnce() -> String) -> Result<()> {
        let Some(path) = path else { return Ok(()) };
        self.check(path)?;
        fs::write(path, content()).with_context(|| format!("cannot write {}", path.display()))?;
        eprintln!("written   {}", path.display());
        Ok(())
    }

    fn matches(self, bytes: &[u8]) -> bool {
        let has = |start: &str, words: &str| {
            bytes.starts_with(start.as_bytes()) && String::from_utf8_lossy(bytes).contains(words)
        };
        match self {
            Self::Page => has("<!doctype html>", "<title>Quoring: "),
            Self::Perfetto => has(r#"{"otherData":"#, r#""command":"quoring "#),
            Self::Dbc => has("VERSION", "\nBU_: Quoring0 ") && has("VERSION", " Quoring7\n"),
            Self::History => has(r#"{"client":0,"#, r#""type":"invoke""#),
            Self::FlashImage => is_simulated(bytes),
        }
    }
}

/// Refuses a file with content, unless that is an earlier output.
pub(super) fn check_replaceable(path: &Path, is_earlier_output: impl FnOnce() -> bool) -> Result<()> {
    let has_content = fs::metadata(path).is_ok_and(|data| data.is_file() && data.len() > 0);
    ensure!(
        !has_content || is_earlier_output(),
        "{} exists, and is no earlier output of this kind: name another path, or remove the file",
        path.display()
    );
    Ok(())
}

/// Returns whether a flash image is blank, or has a page or a vote of the simulated cluster.
fn is_simulated(image: &[u8]) -> bool {
    let has_record = |bytes: &[u8]| {
        let header = bytes.first_chunk().and_then(|header| PageHeader::parse(header, DEFAULT_CRC32C)?.ok());
        header.is_some_and(|header| header.owner.cluster == CLUSTER)
            || bytes.first_chunk().and_then(|vote| WitnessRecord::decode(vote, CLUSTER, DEFAULT_CRC32C)).is_some()
    };
    image.array_windows().all(|[first, second]| first == second)
        || (0..image.len()).step_by(PAGE_ALIGNMENT).any(|at| has_record(&image[at..]))
}
