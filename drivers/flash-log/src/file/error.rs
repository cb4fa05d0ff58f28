//! The errors of a log in a folder.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use super::FileSize;
use super::named::IoError;
use crate::paged::{self, LayoutError, Owner};

/// An error of a [`FileLog`](super::FileLog). Nothing was deleted.
///
/// If a log is lost, start the node with an empty folder. It recovers from the other nodes before
/// it votes.
#[derive(Debug)]
#[non_exhaustive]
pub enum Error {
    /// The operating system reported an error.
    Io(IoError),
    /// Another process, or another log of this one, has the folder open. Stop it, or use another
    /// folder.
    Locked(Arc<Path>),
    /// The log file is missing. Mount its disk, or start with an empty folder.
    Missing(Arc<Path>),
    /// The file is not a log. Use another folder, or start with an empty folder.
    NotALog(Arc<Path>),
    /// The log has a format version that is not supported.
    Version {
        /// The log's path.
        path: Arc<Path>,
        /// Its format version.
        found: u16,
    },
    /// The log belongs to another node or cluster. Check the folder, the id of the node and that of
    /// the cluster: one of them is more likely wrong than the log.
    WrongOwner {
        /// The log's path.
        path: Arc<Path>,
        /// The owner of the log.
        owner: Owner,
    },
    /// The log was created with another size. Open it with that one.
    WrongSize {
        /// The log's path.
        path: Arc<Path>,
        /// The size of the log.
        found: FileSize,
    },
    /// The size is invalid: see [`FileSize`].
    Layout(LayoutError),
    /// The file header is damaged. Check the disk, or start with an empty folder.
    Header(Arc<Path>),
    /// All pages are zero: the disk has lost them. Check the disk, or start with an empty folder.
    Zeros(Arc<Path>),
    /// The file has a wrong length. Check the disk, or start with an empty folder.
    Length {
        /// The log's path.
        path: Arc<Path>,
        /// Its length in bytes.
        found: u64,
        /// The right length in bytes.
        expected: u64,
    },
    /// The pages of the log reported an error.
    Log {
        /// The log's path.
        path: Arc<Path>,
        /// The error.
        error: paged::Error<IoError>,
    },
    /// This file shows that the log is from another machine, or was copied. If the folder is a
    /// backup or a clone, start with an empty one. If it was moved here, delete the file.
    OtherBoard(Arc<Path>),
}

impl From<IoError> for Error {
    fn from(error: IoError) -> Self {
        Self::Io(error)
    }
}

impl From<LayoutError> for Error {
    fn from(error: LayoutError) -> Self {
        Self::Layout(error)
    }
}

/// The alternative to restoring a lost log.
const OR_EMPTY: &str = "; if the log is lost, start the node with an empty folder, never with a backup, and it recovers from the other nodes";

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => error.fmt(f),
            Self::Locked(path) => write!(f, "{} is in use by another process", path.display()),
            Self::Missing(path) => {
                write!(f, "{} is missing: check the path, and mount its disk{OR_EMPTY}", path.display())
            }
            Self::NotALog(path) => write!(f, "{} is not a log: check the path{OR_EMPTY}", path.display()),
            Self::Version { path, found } => {
                write!(f, "{} has format version {found}, which is not supported", path.display())
            }
            Self::WrongOwner { path, owner: Owner { cluster, node } } => {
                write!(f, "{} belongs to node {node} of cluster {:#010x}: ", path.display(), cluster.0)?;
                f.write_str("keep the log, and check the folder, the id of this node and that of its cluster")
            }
            Self::WrongSize { path, found } => write!(f, "{} has another size: open it with {found}", path.display()),
            Self::Layout(error) => error.fmt(f),
            Self::Header(path) => write!(f, "the header of {} is damaged: check its disk{OR_EMPTY}", path.display()),
            Self::Zeros(path) => write!(f, "{} contains only zeros: check its disk{OR_EMPTY}", path.display()),
            Self::Length { path, found, expected } => {
                write!(f, "{} has {found} bytes instead of {expected}: check its disk{OR_EMPTY}", path.display())
            }
            Self::OtherBoard(path) => {
                write!(
                    f,
                    "{} names another machine or another file: if the folder is a backup or a copy, ",
                    path.display()
                )?;
                f.write_str("start the node with an empty one; if it was moved here, delete this file")
            }
            Self::Log { path, error } => write!(f, "{}: {error}", path.display()),
        }
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Io(error) => Some(error),
            Self::Layout(error) => Some(error),
            Self::Log { error, .. } => Some(error),
            _ => None,
        }
    }
}
