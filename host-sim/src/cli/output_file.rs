//! The files that the options of a command name as its output.
//!
//! An output replaces only an earlier one of its kind. Any other file may be the only copy of a
//! log, as when a shell expands `--html *.bin`.

use std::fs::{self, File, OpenOptions};
use std::io::{Read, Write};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use quoring::store::paged::PageHeader;
use quoring_core::WitnessRecord;
use quoring_ring::DEFAULT_CRC32C;

use crate::dump::FILE_LIMIT;
use crate::sim::CLUSTER;

/// How many bytes at the start of a file show its kind, unless it is checked as a whole.
const HEAD: u64 = 512;
/// Each page of a simulated flash starts at a multiple of this.
const PAGE_ALIGNMENT: usize = 64;

/// What a command writes.
#[derive(Clone, Copy, Debug)]
pub(super) enum OutputKind {
    Html,
    Perfetto,
    Dbc,
    History,
    FlashImage,
}

impl OutputKind {
    /// Checks that this output would destroy nothing.
    pub(super) fn check(self, path: &Path) -> Result<()> {
        let (name, limit) = match self {
            Self::Html => ("a page of Quoring", HEAD),
            Self::Perfetto => ("a trace of Quoring", HEAD),
            Self::Dbc => ("a DBC file with only Quoring's messages", FILE_LIMIT),
            Self::History => ("a history of Quoring", HEAD),
            Self::FlashImage => ("a simulated flash image", FILE_LIMIT),
        };
        check_replaceable(path, name, || {
            let mut bytes = Vec::new();
            File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes)).is_ok() && self.matches(&bytes)
        })
    }

    /// Writes a file that the user has asked for, and reports it on standard error.
    pub(super) fn save(self, path: Option<&Path>, content: impl FnOnce() -> String) -> Result<()> {
        let Some(path) = path else { return Ok(()) };
        self.check(path)?;
        let written = private_file().create(true).truncate(true).open(path);
        written
            .and_then(|mut file| file.write_all(content().as_bytes()))
            .with_context(|| format!("cannot write {}", path.display()))?;
        eprintln!("written   {}", path.display());
        Ok(())
    }

    fn matches(self, bytes: &[u8]) -> bool {
        let has = |start: &str, words: &str| {
            bytes.starts_with(start.as_bytes()) && String::from_utf8_lossy(bytes).contains(words)
        };
        match self {
            Self::Html => has("<!doctype html>", "<title>Quoring: "),
            Self::Perfetto => has(r#"{"otherData":"#, r#""command":"quoring "#),
            Self::Dbc => {
                let text = String::from_utf8_lossy(bytes);
                let mut messages = text.lines().filter(|line| line.trim_start().starts_with("BO_ "));
                has("VERSION", "\nBU_: Quoring0 ") && messages.all(is_own_message)
            }
            Self::History => has(r#"{"client":0,"#, r#""type":"invoke""#),
            Self::FlashImage => is_simulated(bytes),
        }
    }
}

/// Returns the options for writing a file that may show the commands in a log. If it is new, only
/// this user can read it.
pub(super) fn private_file() -> OpenOptions {
    let mut options = File::options();
    options.write(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options
}

/// Refuses a file with content, unless that is an earlier output.
pub(super) fn check_replaceable(path: &Path, kind: &str, is_earlier_output: impl FnOnce() -> bool) -> Result<()> {
    let has_content = fs::metadata(path).is_ok_and(|data| data.is_file() && data.len() > 0);
    ensure!(
        !has_content || is_earlier_output(),
        "{} exists and is not {kind}: name another path, or remove the file",
        path.display()
    );
    Ok(())
}

/// Returns whether a line `BO_ ID NAME: SIZE SENDER` of a DBC file has one of Quoring's names.
fn is_own_message(line: &str) -> bool {
    line.split_whitespace().nth(2).is_some_and(|name| name.starts_with("Quoring"))
}

/// Returns whether a flash image is blank, or has a page or a vote of the simulated cluster.
fn is_simulated(image: &[u8]) -> bool {
    let has_record = |bytes: &[u8]| {
        let header = bytes.first_chunk().and_then(|header| PageHeader::parse(header, DEFAULT_CRC32C)?.ok());
        header.is_some_and(|header| header.owner.cluster == CLUSTER)
            || bytes.first_chunk().and_then(|vote| WitnessRecord::decode(vote, CLUSTER, DEFAULT_CRC32C)).is_some()
    };
    [0x00, 0xFF].iter().any(|erased| image.iter().all(|byte| byte == erased))
        || (0..image.len()).step_by(PAGE_ALIGNMENT).any(|at| has_record(&image[at..]))
}
