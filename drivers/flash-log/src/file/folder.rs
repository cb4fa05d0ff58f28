//! The folder of a log: locks, and durable creation of the file.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;
use std::sync::Arc;

use super::board::Board;
use super::error::Error;
use super::header::{FileHeader, RESERVED};
use super::medium::{FileMedium, WORD};
use super::named::{IoError, NamedFile};

/// The content of `lock` once there is a log.
const LOCK_TEXT: &[u8] = b"The file `log` beside this one holds a node's log. Without it the node does not start.\n";

#[derive(Debug)]
pub(super) struct Folder {
    path: Arc<Path>,
    /// The lock file. The system unlocks it when the process ends, even if it is killed.
    lock: NamedFile,
}

impl Folder {
    /// Opens and locks the folder. Creates it if it is missing, unless `existing` demands a log.
    pub(super) fn open(path: &Path, existing: bool) -> Result<Self, Error> {
        if existing && !is_there(&path.join("log"))? {
            return Err(Error::Missing(path.join("log").into()));
        }
        create_private_folder(path).map_err(|cause| IoError { action: "create", path: path.into(), cause })?;
        let folder = Self { path: path.into(), lock: NamedFile::open(path.join("lock"))? };
        folder.lock_file(&folder.lock)?;
        Ok(folder)
    }

    /// Opens the log file, and creates it if there never was one.
    pub(super) fn log<const MAX_RECORD: usize>(&self, header: FileHeader) -> Result<FileMedium, Error> {
        let path = self.path.join("log");
        let is_begun = self.lock.length()? > 0;
        if !is_there(&path)? {
            if is_begun {
                return Err(Error::Missing(path.into()));
            }
            // It would name the birth time of an earlier log.
            if is_there(&self.path.join("board"))? {
                self.with_path("remove `board` from", fs::remove_file(self.path.join("board")))?;
            }
            self.begin::<MAX_RECORD>(&path, header)?;
        }
        self.with_path("sync", sync(&self.path))?;
        let log = match NamedFile::open_existing(path) {
            // The name is a link whose target is missing.
            Err(error) if error.cause.kind() == io::ErrorKind::NotFound => return Err(Error::Missing(error.path)),
            log => log?,
        };
        // If someone deletes `lock`, another process could open the log a second time. Elsewhere
        // than on Unix, an open file cannot be deleted, and a locked log would be unreadable.
        if cfg!(unix) {
            self.lock_file(&log)?;
        }
        let found = FileHeader::read(&log)?;
        if found.owner != header.owner {
            return Err(Error::WrongOwner { path: log.path, owner: found.owner });
        }
        if found.size != header.size {
            return Err(Error::WrongSize { path: log.path, found: found.size });
        }
        if log.is_zero_from(RESERVED.into())? {
            return Err(Error::Zeros(log.path));
        }
        // Another user could otherwise read the log, or hold the lock and block the start.
        #[cfg(unix)]
        [&log, &self.lock].into_iter().for_each(NamedFile::make_private);
        if !is_begun {
            self.lock.write_at(0, LOCK_TEXT)?;
            self.lock.sync_all()?;
        }
        Board::bind(&self.path)?;
        Ok(FileMedium::new(log, &header))
    }

    /// Returns the machine number in the file `board`, or 0.
    pub(super) fn board(&self) -> Result<u32, Error> {
        Ok(Board::read(&self.path)?.machine)
    }

    /// Writes the machine number to that file, unless it has another one.
    pub(super) fn claim(&self, board: u32) -> Result<(), Error> {
        let path = self.path.join("board");
        match self.board()? {
            0 => {
                let file = NamedFile::open(path)?;
                file.write_at(0, &board.to_le_bytes())?;
                file.sync_all()?;
                Ok(self.with_path("sync", sync(&self.path))?)
            }
            owner if owner == board => Ok(()),
            _ => Err(Error::OtherBoard(path.into())),
        }
    }

    fn lock_file(&self, file: &NamedFile) -> Result<(), Error> {
        match file.file.try_lock() {
            Ok(()) => Ok(()),
            Err(TryLockError::WouldBlock) => Err(Error::Locked(Arc::clone(&self.path))),
            Err(TryLockError::Error(cause)) => Ok(file.with_path("lock", Err(cause))?),
        }
    }

    /// Creates the log under another name and renames it when its header and all blocks are
    /// durable. So a log always has a header, and never needs more disk space later.
    fn begin<const MAX_RECORD: usize>(&self, path: &Path, header: FileHeader) -> Result<(), Error> {
        static ZEROS: [u8; 64 * 1024] = [0; _];
        let draft = self.path.join("log.new");
        // Check the layout before anything is written.
        let pages = super::pages::<_, MAX_RECORD>(FileMedium::new(NamedFile::begin(&*draft)?, &header), &header)?;
        let draft = NamedFile::begin(draft)?;
        #[cfg(target_os = "linux")]
        draft.avoid_copy_on_write();
        let end = header.size.file();
        for at in (0..end).step_by(ZEROS.len()) {
            draft.write_at(at, &ZEROS[..(end - at).min(ZEROS.len() as u64) as usize])?;
        }
        // The mark distinguishes a new log from a file whose content the disk has lost, which is
        // all zeros.
        draft.write_at(u64::from(RESERVED + pages.mark()), &[0xFF; WORD as usize])?;
        draft.write_at(0, &header.encode())?;
        draft.sync_all()?;
        Ok(self.with_path("create a log in", fs::rename(&draft.path, path))?)
    }

    fn with_path<T>(&self, action: &'static str, result: io::Result<T>) -> Result<T, IoError> {
        result.map_err(|cause| IoError { action, path: Arc::clone(&self.path), cause })
    }
}

/// Returns whether there is a file or a link with this name.
pub(super) fn is_there(path: &Path) -> Result<bool, IoError> {
    match fs::symlink_metadata(path) {
        Ok(_) => Ok(true),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(cause) => Err(IoError { action: "examine", path: path.into(), cause }),
    }
}

/// Creates a folder and its parents for this user only, and makes their names durable.
///
/// # Errors
/// The system refuses that.
#[doc(hidden)]
pub fn create_private_folder(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    create_private_folder(parent)?;
    let builder = &mut fs::DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(builder, 0o700);
    match builder.create(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => {}
        made => made?,
    }
    sync(parent)
}

/// Makes the names in a folder durable. Only Unix has a call for it.
pub(super) fn sync(folder: &Path) -> io::Result<()> {
    if cfg!(unix) { File::open(folder)?.sync_all() } else { Ok(()) }
}
