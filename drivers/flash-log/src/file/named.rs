//! A file with access at offsets, whose errors contain its path.

use std::fmt;
#[cfg(unix)]
use std::fs::Permissions;
use std::fs::{File, OpenOptions};
use std::io;
#[cfg(unix)]
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;

/// An error of the operating system.
#[derive(Debug)]
pub struct IoError {
    /// The attempted operation, as a verb.
    pub action: &'static str,
    /// The file or folder.
    pub path: Arc<Path>,
    /// The reason that the system gave.
    pub cause: io::Error,
}

#[derive(Debug)]
pub(super) struct NamedFile {
    pub(super) file: File,
    pub(super) path: Arc<Path>,
}

impl NamedFile {
    /// Opens a file for reading and writing, and creates it if it is missing.
    pub(super) fn open(path: impl Into<Arc<Path>>) -> Result<Self, IoError> {
        Self::open_as(OpenOptions::new().read(true).write(true).create(true).truncate(false), path.into())
    }

    /// Opens an existing file for reading and writing.
    pub(super) fn open_existing(path: impl Into<Arc<Path>>) -> Result<Self, IoError> {
        Self::open_as(OpenOptions::new().read(true).write(true), path.into())
    }

    /// Creates an empty file, and replaces an existing one.
    pub(super) fn begin(path: impl Into<Arc<Path>>) -> Result<Self, IoError> {
        Self::open_as(OpenOptions::new().write(true).create(true).truncate(true), path.into())
    }

    pub(super) fn open_read_only(path: impl Into<Arc<Path>>) -> Result<Self, IoError> {
        Self::open_as(OpenOptions::new().read(true), path.into())
    }

    fn open_as(options: &mut OpenOptions, path: Arc<Path>) -> Result<Self, IoError> {
        #[cfg(unix)]
        options.mode(0o600);
        match options.open(&path) {
            Ok(file) => Ok(Self { file, path }),
            Err(cause) => Err(IoError { action: "open", path, cause }),
        }
    }

    /// Opens this file a second time. Fails if its path leads to another file by now.
    pub(super) fn open_again(&self) -> Result<Self, IoError> {
        let again = Self::open_existing(Arc::clone(&self.path))?;
        #[cfg(unix)]
        if again.identity()? != self.identity()? {
            return self.with_path("open", Err(io::Error::other("another file has taken its place")));
        }
        Ok(again)
    }

    /// Returns the numbers of the device and of the inode.
    #[cfg(unix)]
    fn identity(&self) -> Result<(u64, u64), IoError> {
        self.with_path("examine", self.file.metadata()).map(|data| (data.dev(), data.ino()))
    }

    /// Removes the group and other permissions. That is best effort: some file systems have no
    /// modes, and only the owner can change them.
    #[cfg(unix)]
    pub(super) fn make_private(&self) {
        if let Ok(data) = self.file.metadata()
            && data.mode() & 0o077 != 0
        {
            let _ = self.file.set_permissions(Permissions::from_mode(data.mode() & 0o700));
        }
    }

    /// Returns the length of the file in bytes.
    pub(super) fn length(&self) -> Result<u64, IoError> {
        self.with_path("examine", self.file.metadata()).map(|data| data.len())
    }

    /// Fills `bytes` from `offset` on. It is an error if the file ends before that.
    pub(super) fn read_at(&self, offset: u64, bytes: &mut [u8]) -> Result<(), IoError> {
        self.with_path("read", self.file.read_exact_at(bytes, offset))
    }

    pub(super) fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), IoError> {
        self.with_path("write", self.file.write_all_at(bytes, offset))
    }

    /// Asks btrfs to overwrite this file in place, so that writes need no free space. The file must
    /// be empty. Other file systems refuse the request, and most do not need it.
    #[cfg(target_os = "linux")]
    pub(super) fn avoid_copy_on_write(&self) {
        use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};
        let _ = ioctl_getflags(&self.file).and_then(|flags| ioctl_setflags(&self.file, flags | IFlags::NOCOW));
    }

    /// Reserves the blocks that the file lacks, as after it was moved by a tool that skips zeros.
    /// Not all file systems can do that.
    #[cfg(target_os = "linux")]
    pub(super) fn fill_holes(&self) {
        use rustix::fs::{FallocateFlags, fallocate};
        if let Ok(data) = self.file.metadata()
            && data.blocks() * 512 < data.len()
        {
            let _ = fallocate(&self.file, FallocateFlags::empty(), 0, data.len());
        }
    }

    /// Makes the content durable.
    pub(super) fn sync_data(&self) -> Result<(), IoError> {
        self.with_path("sync", self.file.sync_data())
    }

    /// Makes the content and the length durable.
    pub(super) fn sync_all(&self) -> Result<(), IoError> {
        self.with_path("sync", self.file.sync_all())
    }

    /// Returns whether the rest of the file is all zeros.
    pub(super) fn is_zero_from(&self, start: u64) -> Result<bool, IoError> {
        const CHUNK: usize = 16 * 1024;
        let (mut chunk, end) = ([0; CHUNK], self.length()?);
        for at in (start..end).step_by(CHUNK) {
            let bytes = &mut chunk[..(end - at).min(CHUNK as u64) as usize];
            self.read_at(at, bytes)?;
            if bytes.iter().any(|&byte| byte != 0) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) fn with_path<T>(&self, action: &'static str, result: io::Result<T>) -> Result<T, IoError> {
        result.map_err(|cause| IoError { action, path: self.path.clone(), cause })
    }
}

/// The methods of files on Unix, with two system calls each.
#[cfg(not(unix))]
trait FileExt: io::Read + io::Write + io::Seek + Copy {
    fn read_exact_at(mut self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.seek(io::SeekFrom::Start(offset)).and_then(|_| self.read_exact(bytes))
    }

    fn write_all_at(mut self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.seek(io::SeekFrom::Start(offset)).and_then(|_| self.write_all(bytes))
    }
}

#[cfg(not(unix))]
impl FileExt for &File {}

impl fmt::Display for IoError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot {} {}: {}", self.action, self.path.display(), self.cause)
    }
}

impl std::error::Error for IoError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(&self.cause)
    }
}
