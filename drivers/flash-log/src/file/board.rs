//! The file `board`, which binds a log to its machine and to the files that its node has written.
//!
//! ```text
//!  0         4                  12                   20
//!  +---------+------------------+--------------------+
//!  | machine | birth of `log`   | birth of `board`   |   little-endian; 0 if unknown
//!  +---------+------------------+--------------------+
//! ```
//!
//! No program can set the birth time of a file, so a restored backup has other ones. Each start
//! replaces `board`. That also reveals an older copy that was written into the existing files.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::time::UNIX_EPOCH;

use super::error::Error;
use super::folder::{is_there, sync};
use super::named::{IoError, NamedFile};

const SIZE: usize = 20;
const OWN_BIRTH_AT: u64 = 12;

/// The content of `board`.
#[derive(Clone, Copy, Default)]
pub(super) struct Board {
    pub(super) machine: u32,
    log_birth: u64,
    own_birth: u64,
}

impl Board {
    /// Reads the file in this folder. What it lacks is unknown, as after a power loss.
    pub(super) fn read(folder: &Path) -> Result<Self, IoError> {
        let (path, mut bytes) = (folder.join("board"), [0; SIZE]);
        if is_there(&path)? {
            let file = NamedFile::open_read_only(path)?;
            let len = file.length()?.min(SIZE as u64) as usize;
            file.read_at(0, &mut bytes[..len])?;
        }
        let number = |range: &[u8]| range.iter().rev().fold(0, |number, &byte| number << 8 | u64::from(byte));
        let (machine, log_birth, own_birth) = (number(&bytes[..4]), number(&bytes[4..12]), number(&bytes[12..]));
        Ok(Self { machine: machine as u32, log_birth, own_birth })
    }

    /// Refuses a copy of the folder, and binds any other log to its files.
    pub(super) fn bind(folder: &Path) -> Result<(), Error> {
        let (path, stored, log_birth) = (folder.join("board"), Self::read(folder)?, birth(&folder.join("log")));
        let differs = |stored: u64, found: u64| stored != 0 && found != 0 && stored != found;
        if differs(stored.log_birth, log_birth) || differs(stored.own_birth, birth(&path)) {
            return Err(Error::OtherBoard(path.into()));
        }
        match (Self { log_birth, ..stored }).replace(folder) {
            // A log needs no more space, so a full disk must not stop its node.
            Err(error) if matches!(error.cause.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => Ok(()),
            replaced => Ok(replaced?),
        }
    }

    fn replace(&self, folder: &Path) -> Result<(), IoError> {
        let (path, draft) = (folder.join("board"), NamedFile::begin(folder.join("board.new"))?);
        draft.write_at(0, &[&self.machine.to_le_bytes()[..], &self.log_birth.to_le_bytes(), &[0; 8]].concat())?;
        draft.sync_all()?;
        draft.with_path("rename", fs::rename(&draft.path, &path))?;
        // Only now, because Windows hands on the birth time of the file that was replaced.
        draft.write_at(OWN_BIRTH_AT, &birth(&path).to_le_bytes())?;
        draft.sync_all()?;
        draft.with_path("sync the folder of", sync(folder))
    }
}

/// Returns the birth time of a file in nanoseconds since 1970, or 0 if the file system has none.
fn birth(path: &Path) -> u64 {
    let created = fs::metadata(path).and_then(|file| file.created()).ok();
    created.and_then(|time| time.duration_since(UNIX_EPOCH).ok()).map_or(0, |time| time.as_nanos() as u64)
}
