//! The requests that are not commands, as one type with one kind of error: reads, and changes of
//! the leader and of the members.

#[cfg(feature = "versions")]
use quoring_core::Capabilities;
use quoring_core::{Changes, Instant, Members, MembersError, Refused, TransferError, Wait};

use super::error::lost;
use super::{ChangeOfMembers, Read, RequestError, Transfer, is_final};
use crate::engine::Core;

/// A request with the function that advances it. Only its constructor names that function, so a
/// program links the kinds of requests that it makes.
pub(crate) enum Operation {
    Read(Read, Advance<Read>),
    Transfer(Transfer, Advance<Transfer>),
    Members(WatchedChange, Advance<WatchedChange>),
    #[cfg(feature = "versions")]
    Firmware(FirmwareCheck, Advance<FirmwareCheck>),
}

/// A read, after which firmware with these capabilities is checked.
#[cfg(feature = "versions")]
pub(crate) struct FirmwareCheck(Read, Capabilities);

pub(crate) struct WatchedChange {
    change: ChangeOfMembers,
    /// Whether it waits for a new voter that is silent. Only a later change can end that.
    is_stuck: bool,
}

type Advance<T> = fn(&mut T, &mut Core<'_>, Instant) -> Progress;

pub(crate) enum Progress {
    Pending,
    /// It was refused, and shall be polled again after a pause.
    TryAgain,
    Done(Result<(), RequestError>),
}

impl Operation {
    /// The changes after which a read, a transfer or a membership change may get further.
    pub(crate) const WAKES_ON: u16 = Changes::CLIENTS;

    pub(crate) const fn read() -> Self {
        Self::Read(Read::Begin, advance_read)
    }

    pub(crate) const fn transfer(transfer: Transfer) -> Self {
        Self::Transfer(transfer, advance_transfer)
    }

    pub(crate) const fn set_members(members: Members) -> Self {
        Self::Members(WatchedChange { change: ChangeOfMembers::new(members), is_stuck: false }, advance_members)
    }

    #[cfg(feature = "versions")]
    pub(crate) const fn check_firmware(firmware: Capabilities) -> Self {
        Self::Firmware(FirmwareCheck(Read::Begin, firmware), advance_firmware)
    }

    pub(crate) fn poll(&mut self, raft: &mut Core<'_>, now: Instant) -> Progress {
        match self {
            Self::Read(read, advance) => advance(read, raft, now),
            Self::Transfer(transfer, advance) => advance(transfer, raft, now),
            Self::Members(change, advance) => advance(change, raft, now),
            #[cfg(feature = "versions")]
            Self::Firmware(check, advance) => advance(check, raft, now),
        }
    }

    /// Returns whether it is serialized with other leader and membership changes.
    pub(crate) const fn is_in_line(&self) -> bool {
        match self {
            Self::Transfer(transfer, _) => !transfer.is_at_once(),
            Self::Members(watched, _) => !watched.is_stuck,
            _ => false,
        }
    }

    /// Returns the error for the case that this node gives it up. Other nodes may complete a change
    /// that has started.
    pub(crate) const fn error_for(&self, reason: Refused) -> RequestError {
        let has_begun = match self {
            Self::Transfer(transfer, _) => transfer.has_begun(),
            Self::Members(watched, _) => watched.change.has_begun(),
            _ => false,
        };
        if has_begun { RequestError::Lost(lost(reason)) } else { RequestError::Refused(reason) }
    }
}

fn advance_read(read: &mut Read, raft: &mut Core<'_>, now: Instant) -> Progress {
    match read.poll(raft, now) {
        None => Progress::Pending,
        Some(Ok(_)) => Progress::Done(Ok(())),
        Some(Err(refused)) if is_final(refused) || raft.is_outside() => refusal(raft, refused),
        Some(Err(_)) => {
            *read = Read::Begin;
            Progress::TryAgain
        }
    }
}

#[cfg(feature = "versions")]
fn advance_firmware(FirmwareCheck(read, firmware): &mut FirmwareCheck, raft: &mut Core<'_>, now: Instant) -> Progress {
    match advance_read(read, raft, now) {
        Progress::Done(Ok(())) => {
            Progress::Done(super::compare_firmware(raft, *firmware).map_err(RequestError::Firmware))
        }
        progress => progress,
    }
}

fn advance_transfer(transfer: &mut Transfer, raft: &mut Core<'_>, now: Instant) -> Progress {
    match transfer.poll(raft, now) {
        None => Progress::Pending,
        Some(Err(TransferError::Refused(refused))) => refusal(raft, refused),
        Some(result) => Progress::Done(result.map(drop).map_err(RequestError::Transfer)),
    }
}

fn advance_members(watched: &mut WatchedChange, raft: &mut Core<'_>, now: Instant) -> Progress {
    if !cfg!(feature = "membership") {
        return Progress::Done(Err(RequestError::Refused(Refused::Unsupported)));
    }
    let WatchedChange { change, is_stuck } = watched;
    match change.poll(raft, now) {
        None => {
            *is_stuck = change.has_begun() && matches!(raft.waits_for(now), Some(Wait::NewVoters { .. }));
            Progress::Pending
        }
        // The next leader may complete a change that this one has begun.
        Some(Err(MembersError::Refused(refused))) if change.has_begun() && raft.leads().is_none() => {
            Progress::Done(Err(RequestError::Lost(lost(refused))))
        }
        Some(Err(MembersError::Refused(refused))) if !change.has_begun() => refusal(raft, refused),
        Some(result) => Progress::Done(result.map_err(RequestError::Members)),
    }
}

/// Ends a request. A node that is not a member reports that, even if it has not been added yet.
fn refusal(raft: &Core<'_>, refused: Refused) -> Progress {
    let refused = if raft.is_outside() { Refused::NotMember } else { refused };
    Progress::Done(Err(RequestError::Refused(refused)))
}
