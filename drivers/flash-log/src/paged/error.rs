//! The errors of a [`PagedLog`](super::PagedLog).

use core::fmt;

use quoring_core::RecoveryError;
use quoring_ports::Defect;

use super::format::Owner;

/// An error of a [`PagedLog`](super::PagedLog). Acknowledged records are unchanged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
#[repr(u32)] // With a one-byte tag, a microcontroller would copy the error byte by byte.
pub enum Error<E> {
    /// The medium failed.
    Medium(E),
    /// The log is full of entries that may not be removed yet. Make it larger, or take a snapshot.
    /// The first records of the batch may be durable.
    Full,
    /// The record is this many bytes long, more than the log was configured for. Nothing was
    /// written.
    TooLarge(u32),
    /// The batch does not consist of whole records that continue the log. Nothing was written. This
    /// is a bug of the caller.
    Record(RecoveryError),
    /// Acknowledged data is damaged. If the error persists after a restart, and the partition has
    /// not moved, erase the medium: the node recovers from the other nodes before it votes.
    Corrupt {
        /// The page number.
        page: u32,
        /// The offset in the page.
        offset: u32,
        /// The kind of damage.
        damage: Damage,
    },
    /// The log belongs to another node. Start that node here, or erase the medium.
    WrongOwner(Owner),
    /// No log was found, and this page contains other data. Nothing was changed. If the medium had
    /// a log, the driver may read it at wrong addresses. Otherwise give the log its own partition,
    /// or erase this one with [`PagedLog::format`](super::PagedLog::format).
    NotBlank(u32),
    /// The medium does not return what was written to it. Nothing was erased. Check its power
    /// supply, its connection and its write protection, and start again.
    Unreliable,
    /// The log has this format version, which is not supported.
    Version(u8),
    /// The log was written with another word size, page size, layout or word order
    /// (`Nor::with_ordered_writes`). Open it with the same ones.
    WrongGeometry,
    /// The log was not replayed yet. Call `recover` before it is used.
    NotRecovered,
    /// An earlier write failed or was canceled. Call `recover` before the next one.
    Halted,
    /// The log has opened 2^32 pages, and has no number for another one.
    Exhausted,
    /// Too many pages are worn out for the log to continue. Replace the medium.
    WornOut,
    /// Another board has written the log. If it is a copy, erase the medium: the node then recovers
    /// from the others. If the medium was moved here, start the node with that board's unique id or
    /// with none.
    OtherBoard,
    /// A write or an erase had no effect. Remove the write protection, and start again.
    WriteProtected,
    /// An erase cleared more or less than one page. Correct the page size, and format the medium.
    PageSize,
    /// The driver returns errors for writes or erases on one page after another. Check the medium's
    /// power supply and its write protection, and start again.
    Refusing,
}

/// The kind of damage in a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Damage {
    /// A batch header is damaged: there is data without one.
    Header,
    /// A batch has a wrong checksum though all of it was written.
    Batch,
    /// A batch has a wrong number: the one before it is missing.
    Number,
    /// The page has fewer batches than the next page records.
    Missing,
    /// The page before this one is missing, or a page exists twice.
    Order,
    /// A batch contains a record that does not continue the log.
    Record(RecoveryError),
    /// An entry is not where it was written.
    Entry,
}

/// Why a log cannot be created with this layout.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum LayoutError {
    /// The medium programs words of this many bytes. The size must be a power of two up to 256, and
    /// at most `MAX_WORD`.
    WordSize(u32),
    /// The medium has pages of this many bytes. The size must be a multiple of the word and of 16,
    /// up to 1 MiB.
    PageSize(u32),
    /// The log has this many pages, but needs at least 3.
    TooFewPages(u16),
    /// Log and snapshots need this many pages, more than the medium or `MAX_PAGES`.
    TooManyPages(u32),
    /// There are no pages for the two snapshots. The flash needs at least this many pages, of which
    /// the log uses all but two.
    NoSnapshots {
        /// The smallest number of pages.
        pages: u32,
    },
    /// The largest record needs pages of at least this many bytes.
    PageTooSmall(u32),
    /// `MAX_RECORD` is this many bytes. It must be a multiple of 16 from 64 to 131072.
    RecordSize(u32),
    /// The sector at this offset is smaller than a page, or ends outside the flash.
    Sector(u32),
}

impl<E: fmt::Display> fmt::Display for Error<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Medium(error) => error.fmt(f),
            Self::Full => f.write_str("the log is full: take a snapshot or make the log larger"),
            Self::TooLarge(size) => {
                write!(f, "the record has {size} bytes, more than the log was configured for")
            }
            Self::Record(error) => write!(f, "the batch does not continue the log: {error}"),
            Self::Corrupt { page, offset, damage } => {
                write!(
                    f,
                    "page {page} is damaged at byte {offset}: {damage}; restart, and check that the partition \
                     has not moved; if the damage stays, start the node with an empty log, and it recovers from the other nodes"
                )
            }
            Self::WrongOwner(owner) => {
                write!(f, "the log belongs to node {} of cluster {:#010x}", owner.node, owner.cluster.0)
            }
            Self::NotBlank(page) => write!(
                f,
                "no log was found, and page {page} holds other data: if there was a log, keep it, and check the \
                 partition and the driver's addresses; otherwise give the log its own partition, or format this one"
            ),
            Self::Unreliable => f.write_str(
                "the medium does not return what was written to it: \
                 check its power supply, connection and write protection",
            ),
            Self::Version(found) => write!(f, "the log has format version {found}, which is not supported"),
            Self::WrongGeometry => f.write_str(
                "the log was written with another word size, page size, layout or word order: open it with the same ones",
            ),
            Self::NotRecovered => f.write_str("the log must be recovered before it is used"),
            Self::Halted => {
                f.write_str("an earlier write failed or was cancelled: recover the log before writing to it")
            }
            Self::Exhausted => f.write_str("the log has used up its page numbers: start the node with an empty log"),
            Self::WornOut => f.write_str("too many pages are worn out: replace the medium"),
            Self::WriteProtected => f.write_str(Defect::WriteProtected.text()),
            Self::PageSize => f.write_str(Defect::PageSize.text()),
            Self::Refusing => f.write_str(Defect::Refusing.text()),
            Self::OtherBoard => f.write_str(
                "another board has written the log: if it is a copy, erase it; \
                 if it was moved here, start the node without the unique id of this chip",
            ),
        }
    }
}

impl<E: fmt::Debug + fmt::Display> core::error::Error for Error<E> {}

impl<E> Error<E> {
    pub(super) const fn defect(&self) -> Option<Defect> {
        match self {
            Self::WriteProtected => Some(Defect::WriteProtected),
            Self::PageSize => Some(Defect::PageSize),
            Self::WornOut => Some(Defect::WornOut),
            Self::Refusing => Some(Defect::Refusing),
            _ => None,
        }
    }
}

impl<E> From<E> for Error<E> {
    fn from(error: E) -> Self {
        Self::Medium(error)
    }
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Header => f.write_str("a batch header is damaged"),
            Self::Batch => f.write_str("a batch has a wrong checksum"),
            Self::Number => f.write_str("the batch before this one is missing"),
            Self::Missing => f.write_str("batches at the end of the page are missing"),
            Self::Order => f.write_str("the page before this one is missing, or a page exists twice"),
            Self::Record(error) => error.fmt(f),
            Self::Entry => f.write_str("an entry is not where it was written"),
        }
    }
}

impl fmt::Display for LayoutError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::WordSize(word) => {
                write!(f, "the medium has words of {word} bytes: use a power of two up to 256 and to the log's buffer")
            }
            Self::PageSize(page) => {
                write!(f, "the medium has pages of {page} bytes: use a multiple of the word and of 16, up to 1 MiB")
            }
            Self::TooFewPages(pages) => write!(f, "the log has {pages} pages: use 3 or more"),
            Self::TooManyPages(pages) => {
                write!(f, "log and snapshots need {pages} pages, more than the medium or the page table has")
            }
            Self::NoSnapshots { pages } => {
                write!(f, "there are no pages left for snapshots: use fewer `LOG_PAGES`, or {pages} pages of flash")
            }
            Self::PageTooSmall(least) => write!(f, "the largest record needs pages of {least} bytes or more"),
            Self::RecordSize(size) => {
                write!(f, "the largest record has {size} bytes: use a multiple of 16 from 64 to 131072")
            }
            Self::Sector(offset) => {
                write!(f, "the sector at {offset:#x} is smaller than a page, or ends outside the flash")
            }
        }
    }
}

impl core::error::Error for LayoutError {}
