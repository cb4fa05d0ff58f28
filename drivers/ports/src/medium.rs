//! The storage device under a paged log.

use core::fmt::Debug;
use core::pin::pin;
use core::task::{Context, Poll, Waker};

/// A storage device for a log, such as NOR flash, FRAM or a file. It consists of pages, which are
/// erased as a whole and written word by word. FRAM and files need no erasing.
///
/// Reads and writes block until they are done. [`erase`](Self::erase) and [`sync`](Self::sync) take
/// longer and are therefore asynchronous. A driver may block there, too.
///
/// Offsets are in bytes from the beginning of the first page.
#[allow(async_fn_in_trait)] // As for `LogStore`.
pub trait Medium {
    /// The error of the device.
    type Error: Debug;

    /// Returns the properties of the medium. They never change.
    fn geometry(&self) -> Geometry;

    /// Returns the alignment of reads in bytes: a power of two up to 32. Offset and length of each
    /// read are multiples of it.
    ///
    /// A medium that forwards reads to another medium must also forward this value if it is above
    /// 4.
    fn read_size(&self) -> u32 {
        4
    }

    /// Returns whether the medium may fail without an error, as worn or write-protected flash does.
    /// Everything that is written is then read back before it counts. See [`WithoutReadBack`].
    fn wears_out(&self) -> bool {
        true
    }

    /// Reads bytes from `offset` on until `bytes` is full. Returns the last written data, also if
    /// it was not synced.
    ///
    /// # Errors
    /// The medium failed, or its error correction found a torn word.
    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error>;

    /// Writes whole words. If the medium needs erasing, each word is written only once between two
    /// erases. The one exception is the mark of a blank medium, which may be written again with the
    /// same bits.
    ///
    /// # Errors
    /// The medium failed; any of these words may be torn.
    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error>;

    /// Erases the page that begins at `offset`. Does nothing if the medium needs no erasing.
    ///
    /// # Errors
    /// The medium failed; the page may contain anything.
    async fn erase(&mut self, offset: u32) -> Result<(), Self::Error>;

    /// Waits until all written data is durable. Flash returns at once, a file calls `fdatasync`.
    ///
    /// # Errors
    /// The medium failed; any data since the last sync may be torn.
    async fn sync(&mut self) -> Result<(), Self::Error>;

    /// Starts or continues an [`erase`](Self::erase) for a polled node. The log repeats the call
    /// until it is ready, and neither reads nor writes in between. The default blocks until `erase`
    /// is done.
    ///
    /// A medium that wraps another one should forward this and [`poll_sync`](Self::poll_sync).
    ///
    /// # Errors
    /// Those of `erase`.
    fn poll_erase(&mut self, offset: u32) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(block_on(self.erase(offset)))
    }

    /// Starts or continues a [`sync`](Self::sync) in the same way. The default blocks until `sync`
    /// is done.
    ///
    /// # Errors
    /// Those of `sync`.
    fn poll_sync(&mut self) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(block_on(self.sync()))
    }
}

/// Polls a future until it is done.
fn block_on<T>(future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    loop {
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return output;
        }
    }
}

/// A borrowed medium.
impl<M: Medium> Medium for &mut M {
    type Error = M::Error;

    fn geometry(&self) -> Geometry {
        (**self).geometry()
    }

    fn read_size(&self) -> u32 {
        (**self).read_size()
    }

    fn wears_out(&self) -> bool {
        (**self).wears_out()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        (**self).read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        (**self).write(offset, bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), Self::Error> {
        (**self).erase(offset).await
    }

    async fn sync(&mut self) -> Result<(), Self::Error> {
        (**self).sync().await
    }

    fn poll_erase(&mut self, offset: u32) -> Poll<Result<(), Self::Error>> {
        (**self).poll_erase(offset)
    }

    fn poll_sync(&mut self) -> Poll<Result<(), Self::Error>> {
        (**self).poll_sync()
    }
}

/// A medium whose writes are not read back. Use it only if the driver checks each write and each
/// erase itself: otherwise a node acknowledges commands that worn or write-protected flash has not
/// stored.
#[derive(Clone, Debug)]
pub struct WithoutReadBack<M>(pub M);

impl<M: Medium> Medium for WithoutReadBack<M> {
    type Error = M::Error;

    fn geometry(&self) -> Geometry {
        self.0.geometry()
    }

    fn read_size(&self) -> u32 {
        self.0.read_size()
    }

    fn wears_out(&self) -> bool {
        false
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        self.0.read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        self.0.write(offset, bytes)
    }

    fn erase(&mut self, offset: u32) -> impl Future<Output = Result<(), Self::Error>> {
        self.0.erase(offset)
    }

    fn sync(&mut self) -> impl Future<Output = Result<(), Self::Error>> {
        self.0.sync()
    }

    fn poll_erase(&mut self, offset: u32) -> Poll<Result<(), Self::Error>> {
        self.0.poll_erase(offset)
    }

    fn poll_sync(&mut self) -> Poll<Result<(), Self::Error>> {
        self.0.poll_sync()
    }
}

/// Why a medium does not contain what was written to it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Defect {
    /// A write or an erase had no effect at all.
    WriteProtected,
    /// An erase cleared more or less than one page.
    PageSize,
    /// Single bits are wrong, or single pages fail repeatedly.
    WornOut,
    /// The driver returns errors for one page after another.
    Refusing,
}

impl Defect {
    /// Returns the cause and the remedy.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::WriteProtected => "a write or an erase had no effect: remove the medium's write protection",
            Self::PageSize => "an erase cleared more or less than a page: set the page size of the data sheet",
            Self::WornOut => "the medium is worn out: start the node with a new one",
            Self::Refusing => "writes or erases keep failing: check the medium's supply and protection, or replace it",
        }
    }
}

/// The properties of a [`Medium`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Geometry {
    /// Size in bytes of a word, the smallest unit of writing: a power of two from 1 to 256.
    pub word: u32,
    /// Size in bytes of a page, the unit of erasing: a multiple of `word`.
    pub page: u32,
    /// The number of pages.
    pub pages: u32,
    /// The value of an erased byte; `None` if words can be overwritten without erasing.
    pub erased: Option<u8>,
    /// Whether words become durable in the order in which they are written.
    ///
    /// If not, a power loss can have these effects. On flash, any of the bits written to an aligned
    /// 256-byte block may be missing. On a medium without erasing, such as a file, any of the data
    /// written since the last sync may be missing.
    pub ordered: bool,
}

impl Geometry {
    /// Returns the geometry of flash that is erased to `0xFF` and writes words in order.
    #[must_use]
    pub const fn flash(word: u32, page: u32, pages: u32) -> Self {
        Self { word, page, pages, erased: Some(0xFF), ordered: true }
    }

    /// Returns the geometry of a medium that needs no erasing and writes words in order: FRAM.
    #[must_use]
    pub const fn overwritable(word: u32, page: u32, pages: u32) -> Self {
        Self { word, page, pages, erased: None, ordered: true }
    }
}
