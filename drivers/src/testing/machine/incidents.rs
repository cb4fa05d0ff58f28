//! Halts and serious warnings, which fail a test that has not looked at them.

use std::collections::BTreeMap;
use std::format;
use std::string::String;
use std::vec::Vec;

use crate::controller::{Reason, Report, Warning};
use crate::store::paged::Error as LogError;
use crate::{Duration, Halt, Instant, RestoreError, SaveError, StartError, UpdateError};

/// A test may send a burst of commands. Only a rate that lasts this long is the product's.
const WEAR_TIME: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct Incidents {
    /// Since when each board has been warning of its command rate.
    wearing: BTreeMap<usize, Instant>,
    /// The first incident of each board with each cause.
    unseen: Vec<Incident>,
    /// The causes that the test has seen on any board.
    seen: Vec<IncidentCause>,
    /// The boards whose flash the test has accessed.
    tampered: Vec<usize>,
    has_moved_jumper: bool,
}

#[derive(Clone, Copy)]
struct Incident {
    board: usize,
    time: Instant,
    cause: IncidentCause,
    /// Whether the test has switched the board off since then.
    has_lost_power: bool,
    /// Whether it has then corrected a kept deadline.
    is_corrected: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum IncidentCause {
    /// The node has halted, or has not started.
    Stop(Reason),
    /// The control function does not match the settings, perhaps only while a timer runs.
    Misuse(Reason),
    State(UpdateError),
    /// The command rate wears out the flash.
    Wear,
}

impl IncidentCause {
    fn all_of(report: &Report) -> impl Iterator<Item = Self> {
        let reason = report.reason.and_then(|reason| match reason {
            Reason::Flash | Reason::Setup(_) | Reason::Start(_) | Reason::Halted(_) | Reason::Witness(_) => {
                Some(Self::Stop(reason))
            }
            Reason::UnlistedPin(_)
            | Reason::NoRelease
            | Reason::UnlistedTimer
            | Reason::OutputKind(_)
            | Reason::OversizedCommand(_) => Some(Self::Misuse(reason)),
            _ => None,
        });
        let warning = match report.warning {
            // A newer snapshot is no mistake.
            Some(Warning::State(
                UpdateError::Save(SaveError::Superseded) | UpdateError::Restore(RestoreError::Superseded),
            )) => None,
            Some(Warning::State(error)) => Some(Self::State(error)),
            Some(Warning::CommandRate(_)) => Some(Self::Wear),
            _ => None,
        };
        reason.into_iter().chain(warning)
    }

    /// Returns whether only the firmware can be the cause, whatever happens to the flash.
    const fn is_in_firmware(self) -> bool {
        matches!(
            self,
            Self::Misuse(_)
                | Self::State(_)
                | Self::Wear
                | Self::Stop(
                    Reason::Setup(_)
                        | Reason::Halted(
                            Halt::Firmware { .. }
                                | Halt::StateRefused
                                | Halt::UnknownCommand(_)
                                | Halt::StateTypeChanged
                                | Halt::CommandTypeChanged
                        )
                )
        )
    }

    const fn is_wrong_id(self) -> bool {
        matches!(
            self,
            Self::Stop(Reason::Halted(Halt::DuplicateId) | Reason::Start(StartError::Store(LogError::WrongOwner(_))))
        )
    }
}

impl Incidents {
    /// Notes the report of a cycle.
    pub(super) fn note(&mut self, board: usize, time: Instant, report: &Report) {
        // Another warning may hide that of the command rate.
        if report.warning.is_none() {
            self.wearing.remove(&board);
        }
        for cause in IncidentCause::all_of(report) {
            if cause == IncidentCause::Wear && time < *self.wearing.entry(board).or_insert(time) + WEAR_TIME {
                continue;
            }
            let is_injected = self.tampered.contains(&board) && !cause.is_in_firmware()
                || self.has_moved_jumper && cause.is_wrong_id();
            let is_known = self.unseen.iter().any(|known| (known.board, known.cause) == (board, cause));
            if !is_injected && !is_known && !self.seen.contains(&cause) {
                self.unseen.push(Incident { board, time, cause, has_lost_power: false, is_corrected: false });
            }
        }
    }

    /// Notes whether a board that is up to date keeps a deadline. The warning outlasts the
    /// correction, and a restart replays it.
    #[cfg(feature = "time")]
    pub(super) fn note_deadline(&mut self, board: usize, is_kept: bool) {
        let cause = IncidentCause::State(UpdateError::DeadlineKept);
        for incident in self.unseen.iter_mut().filter(|it| (it.board, it.cause) == (board, cause)) {
            incident.is_corrected = incident.has_lost_power && !is_kept;
        }
    }

    pub(super) fn note_power_loss(&mut self, board: usize) {
        self.unseen.iter_mut().filter(|it| it.board == board).for_each(|it| it.has_lost_power = true);
    }

    pub(super) fn note_flash_access(&mut self, board: usize) {
        if !self.tampered.contains(&board) {
            self.tampered.push(board);
        }
    }

    pub(super) fn note_blank(&mut self, board: usize) {
        self.tampered.retain(|other| *other != board);
    }

    pub(super) const fn note_jumper(&mut self) {
        self.has_moved_jumper = true;
    }

    /// Notes that the test has seen a report.
    pub(super) fn acknowledge(&mut self, report: &Report) {
        IncidentCause::all_of(report).for_each(|cause| self.acknowledge_cause(cause));
    }

    /// Notes that the test has seen a frame that says that a board has stopped.
    pub(super) fn acknowledge_stop(&mut self, board: usize) {
        while let Some(stop) =
            self.unseen.iter().find(|it| it.board == board && matches!(it.cause, IncidentCause::Stop(_)))
        {
            self.acknowledge_cause(stop.cause);
        }
    }

    /// Returns a line for each incident that the test has not seen, and counts it as seen.
    pub(super) fn take_unseen(&mut self) -> String {
        let unseen = std::mem::take(&mut self.unseen);
        unseen.iter().for_each(|incident| self.acknowledge_cause(incident.cause));
        String::from_iter(unseen.iter().map(|Incident { board, time, cause, .. }| {
            let seconds = time.0 as f64 / 1e6;
            match cause {
                IncidentCause::Stop(reason) => format!("board {board} halted at {seconds:.3} s: {reason}\n"),
                IncidentCause::Misuse(reason) => format!("board {board} was unhealthy at {seconds:.3} s: {reason}\n"),
                IncidentCause::State(error) => format!("board {board} warned at {seconds:.3} s: {error}\n"),
                IncidentCause::Wear => format!(
                    "board {board} warned at {seconds:.3} s: for ten minutes, commands or timers have been wearing out \
                     the flash: submit only changes, and use `with_repeat_filter` for a keypad\n"
                ),
            }
        }))
    }

    /// Fails the test if it has neither seen nor corrected an incident.
    pub(super) fn check(&mut self) {
        assert!(
            self.unseen.iter().all(|incident| incident.is_corrected),
            "the test has not looked at a halt or a warning:\n{}Fix the cause. If the test expects it, check \
             `machine.report(board)` while that shows it, or print the machine",
            self.take_unseen()
        );
    }

    fn acknowledge_cause(&mut self, cause: IncidentCause) {
        self.unseen.retain(|incident| incident.cause != cause);
        if !self.seen.contains(&cause) {
            self.seen.push(cause);
        }
    }
}
