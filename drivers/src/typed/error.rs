//! The reasons why a typed command has no reply.

use core::fmt;

use crate::client::{CloseReason, Lost};
use crate::plain::RequestError;
use crate::state::RESPONSE_LIMIT;
use crate::{ProposeError, Refused};

/// The reason why a command has no reply. Each variant documents whether the command has taken
/// effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Error {
    /// No effect. The reason says whether to try again.
    Refused(Refused),
    /// It may have taken effect. Read the state to find out.
    Lost(Lost),
    /// No effect, because the stream is closed. Open another one.
    Closed(CloseReason),
    /// No effect: the command is longer than `BYTES` of the replica, or than its `COMMAND`.
    CommandTooLong {
        /// That number of bytes.
        limit: usize,
    },
    /// No effect: the cluster does not use the version of this command yet.
    CommandTooNew {
        /// The version that the command needs.
        version: u8,
    },
    /// No effect: this node or the leader cannot decode the command.
    UnknownCommand,
    /// The command took effect, but its reply has more than 32 bytes.
    ReplyTooLong,
    /// The command took effect, but this firmware cannot decode its reply.
    UnknownReply,
    /// A polled node has no such request. Its result was fetched, or it was forgotten.
    NotFound,
    /// No effect: the bytes of the command would be decoded as another command. The usual cause is
    /// `#[serde(skip)]` on a variant that is not the last one.
    CommandAltered,
}

impl From<Refused> for Error {
    fn from(refused: Refused) -> Self {
        match refused {
            Refused::Rejected(super::command::UNKNOWN) => Self::UnknownCommand,
            _ => Self::Refused(refused),
        }
    }
}

impl From<ProposeError> for Error {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::Refused(refused) => refused.into(),
            ProposeError::Lost(lost) => Self::Lost(lost),
        }
    }
}

impl Error {
    /// Converts the error of a polled node's command, which is neither a transfer nor a change.
    pub(crate) fn of_request(error: RequestError) -> Self {
        match error {
            RequestError::Refused(refused) => refused.into(),
            RequestError::Lost(lost) => Self::Lost(lost),
            _ => Self::NotFound,
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refused) => refused.fmt(f),
            Self::Lost(lost) => lost.fmt(f),
            Self::Closed(closed) => closed.fmt(f),
            Self::CommandTooLong { limit } => write!(
                f,
                "the command was not sent, because it has more than {limit} bytes; raise BYTES of the replica, or its COMMAND"
            ),
            Self::CommandTooNew { version } => write!(
                f,
                "the command needs version {version}; send it again when all nodes run with that \
                 Config::command_version, and this one has caught up"
            ),
            Self::UnknownCommand => f.write_str(
                "the command has no effect, because this node or the leader cannot decode it; update all nodes, and use \
                 no attribute of serde that postcard lacks, such as tag, untagged or flatten, and skip only last variants",
            ),
            Self::CommandAltered => f.write_str(
                "the command was not sent, because its bytes would be decoded as another command; move variants with \
                 #[serde(skip)] to the end of their enum, and let Deserialize read each field that Serialize writes",
            ),
            Self::ReplyTooLong => {
                write!(f, "the command has taken effect, but its reply has more than {RESPONSE_LIMIT} bytes; read the state")
            }
            Self::UnknownReply => f.write_str(
                "the command has taken effect, but its reply cannot be decoded as it was meant; read the state, and \
                 check the reply type for a skipped variant or another attribute of serde that postcard lacks",
            ),
            Self::NotFound => RequestError::NotFound.fmt(f),
        }
    }
}

impl core::error::Error for Error {}
