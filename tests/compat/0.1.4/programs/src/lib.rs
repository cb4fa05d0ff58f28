//! A typed state in two versions of a firmware, the release's driver for the core alone, and the new paths.
#![no_std]

// `check` takes this file from the history.
#[path = "../../../../0.1.4/sources/core/doc/driver.rs"]
pub mod driver;

pub use quoring::client::{CloseReason, Lost, Proposal, SessionId};
pub use quoring::members::{Capabilities, Generations, Members, TransferError};
pub use quoring::repair::{LogTag, Repair, begin_log, continue_log, format_log};
pub use quoring::state::{Application, CommandContext, Restore, RestoreError, Timestamp};
pub use quoring::status::{Cause, Diagnosis, Event, Health, LogIndex, Watermarks};
pub use quoring::store::{Crc32c, WrongCrc, checked_crc32c};
pub use quoring::tasks::{LogWriter, Receiver, Replicator, Tasks, Ticker};

/// The API check lacks these paths, because no release shows them in its documentation.
pub mod short_paths {
    pub use quoring::{WrongCrc, checked_crc32c};
}

use quoring::typed::TypedState;
use quoring::{Duration, Platform, Runner};
use serde::{Deserialize, Serialize};

#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
pub struct Tank {
    pub litres: u32,
    pub trim: (i16, f32),
    pub open_until: Option<u64>,
    pub closings: u8,
}

#[derive(Serialize, Deserialize)]
pub enum Command {
    Add(u32),
    Trim { offset: i16, gain: f32 },
    Open { seconds: u8 },
}

impl TypedState for Tank {
    type Command = Command;
    type Reply = Result<u32, ()>;

    fn apply(&mut self, command: Command) -> Result<u32, ()> {
        match command {
            Command::Add(litres) => self.litres = self.litres.checked_add(litres).ok_or(())?,
            Command::Trim { offset, gain } => self.trim = (offset, gain),
            Command::Open { .. } => {}
        }
        Ok(self.litres)
    }

    fn apply_with_context(&mut self, command: Command, context: CommandContext) -> Result<u32, ()> {
        if let Command::Open { seconds } = command {
            self.open_until = context.time().ok().map(|time| (time + Duration::from_secs(seconds.into())).0);
        }
        self.apply(command)
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.open_until.map(Timestamp)
    }

    fn handle_deadline(&mut self, _now: Timestamp) {
        (self.open_until, self.closings) = (None, self.closings + 1);
    }
}

/// Version 1 has another field and another variant.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
pub struct LaterTank {
    pub tank: Tank,
    pub drains: u32,
}

#[derive(Serialize, Deserialize)]
pub enum LaterCommand {
    Add(u32),
    Trim { offset: i16, gain: f32 },
    Open { seconds: u8 },
    Drain,
}

impl TypedState for LaterTank {
    type Command = LaterCommand;
    type Reply = Result<u32, ()>;

    fn apply(&mut self, command: LaterCommand) -> Result<u32, ()> {
        self.apply_with_context(command, CommandContext::new(LogIndex(0)))
    }

    fn apply_with_context(&mut self, command: LaterCommand, context: CommandContext) -> Result<u32, ()> {
        let command = match command {
            LaterCommand::Add(litres) => Command::Add(litres),
            LaterCommand::Trim { offset, gain } => Command::Trim { offset, gain },
            LaterCommand::Open { seconds } => Command::Open { seconds },
            LaterCommand::Drain => {
                (self.tank.litres, self.drains) = (0, self.drains + 1);
                return Ok(0);
            }
        };
        self.tank.apply_with_context(command, context)
    }

    fn version_of(command: &LaterCommand) -> u8 {
        matches!(command, LaterCommand::Drain).into()
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.tank.next_deadline()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        self.tank.handle_deadline(now);
    }
}

/// Stands for a CRC unit.
pub fn bitwise(sum: u32, bytes: &[u8]) -> u32 {
    let shift = |state: u32, _| (state >> 1) ^ (0x82F6_3B78 * (state & 1));
    !bytes.iter().fold(!sum, |state, byte| (0..8).fold(state ^ u32::from(*byte), shift))
}

/// Without a number of peers, these types have two.
pub fn for_three_nodes<'a, P: Platform>(both: (Runner<'a, P>, Tasks<'a, P>)) -> (Runner<'a, P, 2>, Tasks<'a, P, 2>) {
    both
}
