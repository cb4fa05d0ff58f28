//! The texts of the reasons and warnings, with the names of `quoring_controller.h`. In a template,
//! `@` stands for the frame, and `#` for the value.

use core::ffi::CStr;

use quoring::parts::Late;
use quoring::parts::controller::{Binding, BoardReason, CycleWarning, FrameAddress, Mistake, WarningKind};

use super::setup::Refusal;
use super::{BindingPointer, CBinding};
use crate::code::{Code, text};
use crate::ffi::Out;
use crate::waits::Sentence;

pub fn waits_for(raw: BindingPointer, bytes: Out<u8>, size: usize) -> Result<(), Code> {
    let (mut binding, mut sentence) = (CBinding::new(raw)?, Sentence::new(bytes, size)?);
    if let Some(reason) = binding.state().reason() {
        let (template, subject) = reason_text(&mut binding, reason);
        tell(&mut sentence, template, subject)?;
    } else if let Ok(node) = binding.raw().node.get() {
        _ = node.inspect(|node| sentence.tell_node(node));
    }
    let warning = binding.raw().warning;
    if !sentence.is_empty() && warning.kind != WarningKind::NONE {
        sentence.tell(text!(c"; "))?;
    }
    tell(&mut sentence, warning_text(warning.kind), warning)?;
    let Some(cause) = binding.state().last_stop() else { return Ok(()) };
    if !sentence.is_empty() {
        sentence.tell(text!(c"; "))?;
    }
    sentence.tell(text!(c"this board has stopped the machine because "))?;
    sentence.tell(cause.text())
}

pub fn warning(raw: BindingPointer, bytes: Out<u8>, size: usize) -> Result<(), Code> {
    let warning = CBinding::new(raw)?.raw().warning;
    tell(&mut Sentence::new(bytes, size)?, warning_text(warning.kind), warning)
}

/// A template, and the frame in it.
type Text = (&'static CStr, CycleWarning);

fn about(template: &'static CStr, id: u32, bus: u8) -> Text {
    (template, CycleWarning { id, bus, ..CycleWarning::default() })
}

fn reason_text(binding: &mut CBinding, reason: BoardReason) -> Text {
    if let Late::Filled(refusal) = binding.raw().memory.refusal {
        return refusal_text(refusal);
    }
    let (_, bus, _, id) = reason.fields();
    let template = match reason {
        BoardReason::Input { cause: WarningKind::NONE, .. } => {
            text!(c"this board does not hear the input @: check that device, and the cable to it")
        }
        BoardReason::Input { .. } => text!(c"this board does not hear the input @"),
        BoardReason::Output { .. } => {
            text!(c"this board cannot send the output @: check its plug, the cable and its transceiver")
        }
        BoardReason::OwnCheck => text!(c"a check of the product has failed on this board"),
        BoardReason::Blocked => text!(
            c"no command can be applied, because this log or most others are full: install firmware that can save \
              the state, and do not erase the boards"
        ),
        BoardReason::NoId => text!(
            c"this board is blank, and waits for the id of its machine: switch all boards on, remove one from \
              another machine, and in a new machine hold BEGIN on board 0"
        ),
        BoardReason::OversizedCommand => text!(
            c"a command was above quoring_command_limit(), so the board is unhealthy until its next reset: raise `frame` \
              on all nodes"
        ),
        BoardReason::Stopping(_) => text!(c"this board waits until the stop command is applied"),
        BoardReason::OtherMachine => {
            text!(c"boards of two machines are on the bus: unplug those from the other machine, and hold ERASE on each")
        }
        BoardReason::Error(_) | BoardReason::Unknown(_) => Code(binding.raw().reason.error).text(),
    };
    about(template, id, bus)
}

fn refusal_text(refusal: Refusal) -> Text {
    let template = match refusal {
        Refusal::Declaration(mistake) => return mistake_text(mistake),
        Refusal::Expiry(FrameAddress { id, bus, .. }) => {
            let template = text!(
                c"a failover would lose the frames @: set `within_us` to 0 or at least three election timeouts, or \
                  set `may_be_lost`"
            );
            return about(template, id, bus);
        }
        Refusal::CommandSize(FrameAddress { id, bus, .. }) => {
            let template =
                text!(c"the command input @ has commands above quoring_command_limit(): raise `frame` on all nodes");
            return about(template, id, bus);
        }
        Refusal::Callback => text!(
            c"the board needs `send_until` for the bus of each output, and for maintenance `send_until[0]` and \
              `reset`. A pin needs `drive_until`"
        ),
        Refusal::NoDrift => text!(c"an output or a pin needs `lease_drift_ppm`"),
        Refusal::NoRelease => {
            text!(c"each pin needs `release_us`: the time that its load takes to turn off, or QUORING_INSTANT_RELEASE")
        }
        Refusal::NoStopCommand => text!(
            c"call quoring_add_stop_command() with the command that makes the product safe, or \
              quoring_omit_stop_command() if the outputs follow only the inputs"
        ),
        Refusal::StopSize => text!(c"the stop command is above quoring_command_limit(): raise `frame` on all nodes"),
        Refusal::SharedMatch => text!(c"each input needs a quoring_match_t of its own"),
        Refusal::CommandFifo(Code::E_TOO_LARGE) => {
            text!(c"the port has too few filters for the command inputs: combine them with pages or an `id_mask`")
        }
        Refusal::Config(code) | Refusal::CommandFifo(code) => code.text(),
        Refusal::Timer(_) => text!(c"a timer needs its `deadline`, and quoring_add_time()"),
        Refusal::NoTimeout => text!(
            c"the timeouts cannot be derived for this flash, link, heartbeat or witness: call \
              quoring_derive_timeouts() or set `election_timeout_us`, the same on all nodes; 1000000 suits most"
        ),
        Refusal::NoMaintenance => text!(
            c"call quoring_add_service(): without it, blank boards start an empty cluster by themselves. If the \
              program handles that, call quoring_omit_commissioning_and_repair()"
        ),
        Refusal::Voters => text!(c"maintenance needs 1 to 8 `nodes` that are all voters, and an `id` below `nodes`"),
        Refusal::Witness => text!(c"beside a witness, maintenance needs a `cluster` that is not 0"),
    };
    about(template, 0, 0)
}

fn mistake_text(mistake: Mistake) -> Text {
    let none = FrameAddress::of(0);
    let (template, frame) = match mistake {
        Mistake::HealthId => (
            text!(
                c"maintenance needs a `health_id` that is a multiple of 16 above 0, no flag but \
                  QUORING_CAN_EXTENDED, and 32 identifiers that do not overlap those of the cluster"
            ),
            none,
        ),
        Mistake::BitRate => (text!(c"`bit_rate` is too low: give it in bit/s, such as 250000"), none),
        Mistake::CommandBuses => (text!(c"`bus` must be the same for all command inputs"), none),
        Mistake::NoBus(_) => (text!(c"`bus` of an input or an output must be 0 or 1"), none),
        Mistake::Frame(frame) => (
            text!(
                c"the frame @ has a `size` above QUORING_DATA_BYTES, or above 8 without QUORING_CAN_FD, or an `id` \
                  that needs QUORING_CAN_EXTENDED"
            ),
            frame,
        ),
        Mistake::Reserved(frame) => (
            text!(
                c"the frame @ matches frames of the cluster or maintenance, which use 32 identifiers from `first_id` \
                  on and 32 around `health_id`: move the frame or that range, or narrow its `id_mask`"
            ),
            frame,
        ),
        Mistake::Page(frame) => {
            (text!(c"the page of the input @ needs a `position` below `size`, and a `value` within `mask`"), frame)
        }
        Mistake::Duplicate(frame) => (
            text!(c"two inputs, two outputs or two command inputs have the frame @: merge them, or give inputs pages"),
            frame,
        ),
        Mistake::Period(frame) => (text!(c"the output @ needs `period_us`"), frame),
        Mistake::OwnFrame(frame) => (
            text!(
                c"the frame @ is both an input and an output, so the boards would take each other for the device: \
                  change one `id`, or call quoring_add_live_output()"
            ),
            frame,
        ),
        Mistake::Load(frame) => (
            text!(
                c"the outputs up to @ exceed the bus load: raise `bus_load` of quoring_derive_timeouts(), their \
                  periods or the bit rate"
            ),
            frame,
        ),
        Mistake::Timeout(frame) => (
            text!(
                c"the input @ needs `timeout_us`: set three periods, and call quoring_add_optional_input() if the \
                  outputs may run without it"
            ),
            frame,
        ),
    };
    about(template, frame.id, frame.bus)
}

const fn warning_text(kind: WarningKind) -> &'static CStr {
    match kind {
        WarningKind::SLOW_CONTROL => {
            text!(c"`control` is too slow, with # us for a cycle of 20 ms: do not wait in it, and split long work")
        }
        WarningKind::SHORT_FRAME => text!(c"the frames @ are too short, with # bytes: lower `size` of that input"),
        WarningKind::SHORT_TIMEOUT => {
            text!(c"the frames @ arrive every # us: raise `timeout_us`, in microseconds, to three periods")
        }
        WarningKind::NO_SIZE => text!(c"the data of the frame @ is ignored, because its `size` is 0: set that"),
        WarningKind::DROPPED_COMMAND => {
            text!(c"a frame @ has not become a command: repeat it")
        }
        WarningKind::SILENT_DEVICE => {
            text!(c"the monitored input @ is missing: check that device, and the cable to it")
        }
        WarningKind::COMMAND_RATE => {
            text!(c"# commands per minute soon wear out the flash: submit only changes, and filter a keypad's repeats")
        }
        WarningKind::LATE_OUTPUT => {
            text!(c"the output @ is late: send fewer frames, lower the load of its bus, or check `send_until`")
        }
        _ => text!(c""),
    }
}

fn tell(sentence: &mut Sentence, template: &CStr, subject: CycleWarning) -> Result<(), Code> {
    template.to_bytes().iter().try_for_each(|&byte| match byte {
        b'@' => {
            sentence.tell(text!(c"0x"))?;
            tell_number(sentence, subject.id, 16, if subject.id > 0xFFF { 8 } else { 3 })?;
            sentence.tell(if subject.bus == 0 { text!(c" on the first bus") } else { text!(c" on the second bus") })
        }
        b'#' => tell_number(sentence, subject.value, 10, 1),
        _ => sentence.append(&[byte]),
    })
}

/// Writes at least this many digits. `core::fmt` would take several kilobytes.
fn tell_number(sentence: &mut Sentence, number: u32, base: u32, digits: u8) -> Result<(), Code> {
    let (higher, digit) = (number.checked_div(base).unwrap_or(0), number.checked_rem(base).unwrap_or(0) as u8);
    if higher > 0 || digits > 1 {
        tell_number(sentence, higher, base, digits.saturating_sub(1))?;
    }
    sentence.append(&[if digit < 10 { b'0' + digit } else { b'A' + digit - 10 }])
}
