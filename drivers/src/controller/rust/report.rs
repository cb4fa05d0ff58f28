//! A controller's status report: faults, waits and warnings.

use core::fmt;

use quoring_core::{Duration, Wait};

use super::node::LogError;
use super::{FlashFailed, SetupError, StopCause};
use crate::parts::controller::{CycleWarning, ErrorCode, WarningKind};
use crate::store::paged::Error as LogFailure;
use crate::{Halt, StartError, UpdateError};

/// What is wrong with a board. Its text names the causes and the fixes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct Report {
    /// Why the board cannot become active.
    pub reason: Option<Reason>,
    /// What its node waits for.
    pub wait: Option<Wait>,
    /// A misconfiguration or fault that does not stop the board.
    pub warning: Option<Warning>,
    /// Why the board has last applied the stop command, if it has since its start.
    pub stop: Option<StopCause>,
}

/// Why a board cannot become active. It also sends that on the bus, once a second.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Reason {
    /// It does not receive the required input with this identifier.
    MissingInput(u32),
    /// The product called [`Cycle::unfit`](super::Cycle::unfit).
    OwnCheck,
    /// The product uses the frame with this identifier, but the settings do not list it.
    Unlisted(u32),
    /// The product sets the output with this identifier to data of the wrong size.
    OutputSize(u32),
    /// The product sends a frame that its bus cannot carry, or whose identifier is reserved, or
    /// that of an output or an input.
    InvalidFrame(u32),
    /// It is blank, and waits for the id of its machine.
    NoMachineId,
    /// Its machine id cannot be read or written.
    Flash,
    /// Its node does not start with these settings.
    Setup(SetupError),
    /// Its node does not start with this log.
    Start(LogError),
    /// Its node has halted.
    Halted(Halt),
    /// It is about to reset, after an erase or a rescue.
    Restarting,
    /// It has two buses, and cannot send on that of the output with this identifier.
    BusFault(u32),
    /// It cannot get commands applied, so no command could switch its outputs off.
    Blocked,
    /// It is a witness, and has stopped.
    #[cfg(feature = "witness")]
    Witness(crate::members::WitnessError<FlashFailed>),
    /// The product uses the pin with this number, but the settings do not list it.
    UnlistedPin(u8),
    /// The product asks for the local end of a deadline that the settings do not list. Or they list
    /// several, and the product does not name one.
    UnlistedTimer,
    /// The product passes the output with this identifier to a method that does not suit it.
    OutputKind(u32),
    /// The product has had a command of more than this many bytes, which can never be sent. The
    /// board is unhealthy until its next reset.
    OversizedCommand(usize),
    /// The product drives the default pin, but the settings have no release time.
    NoRelease,
    /// The input with this identifier is missing, and the product has read it without asking.
    UncheckedInput(u32),
    /// It waits until the stop command is applied. [`Report::stop`] has the cause.
    Stopping,
    /// It hears a board of another machine, and has not seen its own machine run since its start.
    OtherMachine,
    /// It has lost the bus of the command input with this identifier.
    CommandBus(u32),
}

/// A misconfiguration or fault that does not stop a board. A `u32` is the identifier of a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Warning {
    /// The control function took this long, which is more than a cycle.
    SlowControl(Duration),
    /// An input ignores frames that have only this many bytes.
    ShortFrame(u32, u8),
    /// The frames of an input arrive at this interval, which exceeds their timeout.
    ShortTimeout(u32, Duration),
    /// A frame of a command input has not become a command. After an overrun, this is the
    /// identifier of the first command input.
    DroppedCommand(u32),
    /// A monitored input is missing.
    SilentDevice(u32),
    /// An input carries data, but its size is 0.
    NoSize(u32),
    /// The state cannot be saved or updated, and the node continues.
    State(UpdateError),
    /// The log has been getting this many entries per minute, which soon wears out its flash.
    CommandRate(u32),
    /// An output has been overdue for an election timeout, because the CAN controller is full.
    LateOutput(u32),
}

impl Reason {
    /// Returns the number of an error that has stopped the node.
    pub(super) fn code(self) -> ErrorCode {
        match self {
            Self::Setup(SetupError::Bus(crate::transport::can::CanError::Share(_))) => ErrorCode::SHARE,
            Self::Setup(SetupError::TwoBuses(_)) => ErrorCode::SHARE,
            Self::Setup(_) => ErrorCode::BUS,
            Self::Start(error) => error.into(),
            Self::Halted(halt) => halt.into(),
            _ => ErrorCode::HALTED,
        }
    }
}

impl Warning {
    pub(super) fn of(CycleWarning { id, value, kind, .. }: CycleWarning) -> Option<Self> {
        Some(match kind {
            WarningKind::SLOW_CONTROL => Self::SlowControl(Duration(value.into())),
            WarningKind::SHORT_FRAME => Self::ShortFrame(id, value as u8),
            WarningKind::SHORT_TIMEOUT => Self::ShortTimeout(id, Duration(value.into())),
            WarningKind::DROPPED_COMMAND => Self::DroppedCommand(id),
            WarningKind::SILENT_DEVICE => Self::SilentDevice(id),
            WarningKind::NO_SIZE => Self::NoSize(id),
            WarningKind::COMMAND_RATE => Self::CommandRate(value),
            WarningKind::LATE_OUTPUT => Self::LateOutput(id),
            _ => return None,
        })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.reason, self.wait) {
            (Some(reason), _) => reason.fmt(f)?,
            // The node's own text names the tools for a host.
            (None, Some(Wait::LostLogs { .. })) => f.write_str(
                "too many boards have lost their logs: bring one back, or put blank spares in all other places and \
                 hold BEGIN on the surviving board; if the machine already runs again, unplug this board and hold \
                 ERASE",
            )?,
            (None, Some(wait)) => write!(f, "the board {wait}")?,
            (None, None) => f.write_str("the board is fit")?,
        }
        self.warning.map_or(Ok(()), |warning| write!(f, "; {warning}"))?;
        self.stop.map_or(Ok(()), |cause| write!(f, "; it has stopped the machine because {cause}"))
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MissingInput(id) => write!(
                f,
                "the input {id:#x} is missing: check that device and its cable; if it answers only when commanded, \
                 use `Input::monitored`, and if its identifier varies, `Input::with_mask`"
            ),
            Self::UncheckedInput(id) => write!(
                f,
                "the input {id:#x} is missing, but the product reads it: check that device, and ask `is_missing` \
                 first if the outputs may run without it"
            ),
            Self::OwnCheck => f.write_str("a check of the product has failed on this board"),
            Self::Unlisted(id) => {
                write!(f, "the product uses the frame {id:#x}: add it to `with_inputs` or `with_outputs`")
            }
            Self::OutputSize(id) => write!(f, "the data for the output {id:#x} must have the size of that `Output`"),
            Self::InvalidFrame(id) => write!(
                f,
                "`send` has refused the frame {id:#x}: it needs a bus of the settings, at most 8 bytes or 64 with CAN \
                 FD, and an identifier that is not reserved, and matches no output, input or command input; remote \
                 frames are not supported"
            ),
            Self::UnlistedPin(number) => write!(f, "the product uses pin {number}: add it to `with_pins`"),
            Self::CommandBus(id) => {
                write!(f, "the board would miss the command frames {id:#x}: check its plug and the cable of that bus")
            }
            Self::Stopping => f.write_str("the board waits until the stop command is applied"),
            Self::OtherMachine => f.write_str(
                "boards of two machines are on the bus: unplug those from the other machine, and hold ERASE on each",
            ),
            Self::NoRelease => SetupError::NoRelease(0).fmt(f),
            Self::UnlistedTimer => f.write_str(
                "list each deadline that ends an output in `with_timers`, as in `.with_timers(&[|state| state.until])`; \
                 if there are several, call `deadline_of` instead of `deadline`",
            ),
            Self::OutputKind(id) => write!(
                f,
                "the output {id:#x} does not suit the call: `set` needs `Output::new`, `last_sent` also `Output::live`, \
                 and `send_once` needs `Output::once`"
            ),
            Self::OversizedCommand(limit) => write!(
                f,
                "a command has had more than {limit} bytes, and cannot be sent: raise `BYTES` and `FRAME` of `Settings`, \
                 or use smaller types"
            ),
            Self::NoMachineId => f.write_str(
                "the board is blank, and waits for the id of its machine: switch all boards on, and disconnect any \
                 that belongs to another machine; to commission a new machine, hold BEGIN on board 0",
            ),
            Self::Flash => FlashFailed.fmt(f),
            Self::Setup(error) => error.fmt(f),
            Self::Start(StartError::Store(error @ LogFailure::WrongOwner(_))) => {
                write!(f, "{error}: check the jumpers, or hold ERASE if this board is a spare")
            }
            Self::Start(error) => error.fmt(f),
            Self::Halted(halt) => halt.fmt(f),
            Self::Restarting => f.write_str("the board restarts after a repair"),
            Self::BusFault(id) => {
                write!(f, "the board cannot send the output {id:#x}: check its plug, the cable and its transceiver")
            }
            Self::Blocked => f.write_str(
                "no command can be applied, because this log or most others are full: install firmware that can save \
                 the state, and do not erase the boards",
            ),
            #[cfg(feature = "witness")]
            Self::Witness(error) => error.fmt(f),
        }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SlowControl(time) => {
                write!(f, "the product's function has taken {} us of a 20 ms cycle: do not wait in it", time.0)
            }
            Self::ShortFrame(id, size) => {
                write!(f, "the frames {id:#x} have only {size} bytes: lower that input's size, or use `with_page`")
            }
            Self::ShortTimeout(id, period) => {
                write!(f, "the frames {id:#x} arrive every {} us: raise their timeout to three periods", period.0)
            }
            Self::DroppedCommand(id) => write!(
                f,
                "a command frame {id:#x} has expired or was refused: repeat it, unless it needs a newer command version"
            ),
            Self::SilentDevice(id) => {
                write!(f, "the monitored input {id:#x} is missing: check that device and its cable")
            }
            Self::NoSize(id) => write!(f, "the data of the frame {id:#x} is ignored, because its size is 0"),
            Self::LateOutput(id) => {
                write!(f, "the output {id:#x} is late: send fewer frames, or lower the load of its bus")
            }
            Self::State(error) => error.fmt(f),
            Self::CommandRate(rate) => write!(
                f,
                "{rate} commands or timers per minute soon wear out the flash: submit only changes, and use \
                 `with_repeat_filter` for a keypad"
            ),
        }
    }
}

/// Logs a report when it has changed. It checks once a second, so a failover logs little.
#[cfg(any(feature = "defmt", feature = "log"))]
pub(super) struct Logger {
    logged: Report,
    due: quoring_core::Instant,
}

#[cfg(any(feature = "defmt", feature = "log"))]
impl Logger {
    pub(super) fn new() -> Self {
        Self { logged: Report::default(), due: quoring_core::Instant(0) }
    }

    pub(super) fn update(&mut self, now: quoring_core::Instant, report: impl FnOnce() -> Report) {
        if now < self.due {
            return;
        }
        self.due = now + Duration::from_millis(1000);
        let report = report();
        if core::mem::replace(&mut self.logged, report) != report {
            #[cfg(feature = "defmt")]
            defmt::warn!("{}", report);
            #[cfg(feature = "log")]
            log::warn!("{report}");
        }
    }
}
