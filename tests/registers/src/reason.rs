//! Short reasons for errors: a word and a number. The full error texts would need another 8 kB of
//! flash.

use quoring::client::{Lost, Rejection};
use quoring::store::paged;
use quoring::{Halt, Refused, StartError};

/// The name of an error, and the number that it carries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Reason(pub &'static str, pub Option<u64>);

impl From<Refused> for Reason {
    fn from(refused: Refused) -> Self {
        let word = match refused {
            Refused::NotLeader { leader } => return Self("not-leader", Some(leader.get().into())),
            Refused::TooLarge { limit } => return Self("too-large", Some(limit as u64)),
            Refused::Rejected(Rejection(code)) => return Self("rejected", Some(code.into())),
            Refused::NoLeader => "no-leader",
            Refused::NoResponse => "no-response",
            Refused::Unsupported => "unsupported",
            Refused::Busy => "busy",
            Refused::TooManyPending => "too-many-pending",
            Refused::InUse => "in-use",
            Refused::Recovering => "recovering",
            Refused::Halted => "halted",
            Refused::NotMember => "not-member",
            _ => "refused",
        };
        Self(word, None)
    }
}

impl From<Lost> for Reason {
    fn from(lost: Lost) -> Self {
        let word = match lost {
            Lost::LeadershipLost => "leadership-lost",
            Lost::Halted => "halted",
            Lost::SessionExpired => "session-expired",
            Lost::NotStored => "not-stored",
            Lost::Superseded => "superseded",
        };
        Self(word, None)
    }
}

impl From<Halt> for Reason {
    fn from(halt: Halt) -> Self {
        let word = match halt {
            Halt::Read(index) => return Self("read", Some(index.0)),
            Halt::SnapshotContent(index) => return Self("snapshot-content", Some(index.0)),
            Halt::Corrupt(index) => return Self("corrupt", Some(index.0)),
            Halt::CommittedConflict(index) => return Self("contradiction", Some(index.0)),
            Halt::Sessions { needed } => return Self("sessions", Some(needed.into())),
            Halt::Firmware { command_version } => return Self("firmware", Some(command_version.into())),
            Halt::Append => "append",
            Halt::Snapshot => "snapshot",
            Halt::Maintenance => "maintenance",
            Halt::DuplicateId => "duplicate-id",
            Halt::Clock => "clock",
            _ => "halted",
        };
        Self(word, None)
    }
}

impl<E> From<StartError<paged::Error<E>>> for Reason {
    fn from(error: StartError<paged::Error<E>>) -> Self {
        let word = match error {
            StartError::Config(_) => "configuration",
            StartError::Recovery(_) => "recovery",
            StartError::Store(error) => match error {
                paged::Error::Corrupt { page, .. } => return Self("corrupt", Some(page.into())),
                paged::Error::NotBlank(page) => return Self("not-blank", Some(page.into())),
                paged::Error::Version(version) => return Self("version", Some(version.into())),
                paged::Error::WrongOwner(owner) => return Self("wrong-owner", Some(owner.node.get().into())),
                paged::Error::Medium(_) => "medium",
                paged::Error::Unreliable => "unreliable",
                paged::Error::WrongGeometry => "geometry",
                _ => "store",
            },
            _ => "failed",
        };
        Self(word, None)
    }
}
