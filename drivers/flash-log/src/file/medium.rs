//! The file of a log as a medium.

use std::io;
use std::path::Path;
use std::vec::Vec;

use super::doubt::{Doubt, Rewritten};
use super::error::Error;
use super::header::{FileHeader, RESERVED};
use super::named::{IoError, NamedFile};
use super::sync_thread::SyncThread;
use quoring_ports::{Geometry, Medium};

/// The size of a word: the alignment of records.
pub(super) const WORD: u32 = 16;

/// Size in bytes of the adjacent writes that are joined into one system call.
const JOINED: usize = 16 * 1024;

/// The pages of a log file, as a [`Medium`] without erase.
///
/// Written data stays in memory until [`sync`](Medium::sync). Until then, a power loss or the end
/// of the process may discard any part of it.
#[derive(Debug)]
pub struct FileMedium {
    pub(super) file: NamedFile,
    geometry: Geometry,
    /// The last writes, which the file does not have yet, and their place in it. It never grows
    /// beyond its first capacity.
    pending: Vec<u8>,
    pending_at: u64,
    pub(super) thread: Option<SyncThread>,
    /// Gets each error of the system.
    pub(super) report: fn(&IoError),
}

impl FileMedium {
    /// Opens the file of a log for reading only. The log may be in use, but its content then
    /// changes meanwhile.
    ///
    /// # Errors
    /// The file cannot be read, or is not a log.
    pub fn open_read_only(path: impl AsRef<Path>) -> Result<Self, Error> {
        let file = NamedFile::open_read_only(path.as_ref())?;
        let header = FileHeader::read(&file)?;
        Ok(Self { pending: Vec::new(), ..Self::new(file, &header) })
    }

    /// Returns the pages after this header.
    pub(super) fn new(file: NamedFile, header: &FileHeader) -> Self {
        let size = header.size;
        let geometry = Geometry { word: WORD, page: size.page, pages: size.pages(), erased: None, ordered: false };
        Self { file, geometry, pending: Vec::with_capacity(JOINED), pending_at: 0, thread: None, report: |_| {} }
    }

    /// Starts a thread, which performs the syncs for which `is_wanted` returns `true`.
    pub(super) fn start_sync_thread(&mut self, is_wanted: fn() -> bool) -> Result<(), IoError> {
        // The system tells each open file of an error once. With a clone, a sync that nobody waits
        // for could take the error away from the next one.
        let again = self.file.open_again()?;
        let started = SyncThread::start(move || again.file.sync_data(), is_wanted);
        self.thread = Some(self.file.with_path("start a thread for", started)?);
        Ok(())
    }

    /// Makes the places in doubt durable. It blocks, also with a sync thread.
    pub(super) fn settle(&mut self, doubt: Doubt) -> Result<(), IoError> {
        #[cfg(target_os = "linux")]
        self.file.fill_holes();
        if doubt.rewrite(self)? == Rewritten::Changed {
            let cause = io::Error::other("it has changed during the start; check its disk, and start again");
            return self.file.with_path("read", Err(cause));
        }
        self.flush()?;
        self.file.sync_data().inspect_err(self.report)
    }

    /// Converts an offset in the pages into one in the file. The file never grows.
    fn place(&self, action: &'static str, offset: u32, bytes: usize) -> Result<u64, IoError> {
        let end = u64::from(self.geometry.page) * u64::from(self.geometry.pages);
        let within = u64::from(offset).saturating_add(bytes as u64) <= end;
        self.file.with_path(action, if within { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) })?;
        Ok(u64::from(RESERVED) + u64::from(offset))
    }

    /// Passes the pending writes to the file. After an error they are still pending, so that no
    /// sync succeeds without them.
    fn flush(&mut self) -> Result<(), IoError> {
        self.file.write_at(self.pending_at, &self.pending).inspect_err(self.report)?;
        self.pending.clear();
        Ok(())
    }
}

impl Medium for FileMedium {
    type Error = IoError;

    /// A read would only show the cache of the operating system.
    fn wears_out(&self) -> bool {
        false
    }

    fn geometry(&self) -> Geometry {
        self.geometry
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), IoError> {
        self.flush()?;
        self.file.read_at(self.place("read", offset, bytes.len())?, bytes).inspect_err(self.report)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), IoError> {
        let (at, len) = (self.place("write", offset, bytes.len())?, self.pending.len());
        if at != self.pending_at + len as u64 || len + bytes.len() > self.pending.capacity() {
            self.flush()?;
        }
        if bytes.len() > self.pending.capacity() {
            return self.file.write_at(at, bytes).inspect_err(self.report);
        }
        self.pending_at = at - self.pending.len() as u64;
        self.pending.extend_from_slice(bytes);
        Ok(())
    }

    async fn erase(&mut self, _: u32) -> Result<(), IoError> {
        Ok(())
    }

    async fn sync(&mut self) -> Result<(), IoError> {
        self.flush()?;
        let synced = match &self.thread {
            Some(thread) if (thread.is_wanted)() => self.file.with_path("sync", thread.sync().await),
            _ => self.file.sync_data(),
        };
        synced.inspect_err(self.report)
    }
}
