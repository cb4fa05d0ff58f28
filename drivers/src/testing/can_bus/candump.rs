//! The lines that `candump -L` writes.

use std::fmt::Write;
use std::string::String;

use super::Format;
use crate::Instant;
use crate::transport::can::{CanFrame, Id};

/// The seconds since 1970 at which the virtual time starts.
const EPOCH: u64 = 1_800_000_000;

/// The error frame with which Linux reports a violation of the protocol.
const BUS_ERROR: &str = "20000088#0000000000000000";

pub(super) fn write_frame(log: &mut String, now: Instant, frame: &CanFrame, format: Format) {
    write_time(log, now);
    let _ = match frame.id() {
        Id::Standard(id) => write!(log, "{:03X}", id.as_raw()),
        Id::Extended(id) => write!(log, "{:08X}", id.as_raw()),
    };
    log.push_str(if format == Format::Classic { "#" } else { "##1" });
    frame.data().iter().for_each(|byte| _ = write!(log, "{byte:02X}"));
    log.push('\n');
}

pub(super) fn write_error(log: &mut String, now: Instant) {
    write_time(log, now);
    let _ = writeln!(log, "{BUS_ERROR}");
}

fn write_time(log: &mut String, now: Instant) {
    let _ = write!(log, "({}.{:06}) can0 ", EPOCH + now.0 / 1_000_000, now.0 % 1_000_000);
}
