//! The repeated frames. The port withdraws them at the end of the lease, even if the program hangs.

use quoring_core::{Duration, Instant};

use super::binding::{Binding, OutgoingFrame};
use super::checks::NEVER;
use super::error_code::ErrorCode;
use super::margin::PortMargin;

/// The retry delay for an output frame when the CAN controller is full.
const RETRY: Duration = Duration::from_millis(1);

/// An output in one cycle.
#[derive(Clone, Copy, Debug)]
pub struct OutputFacts<'d> {
    /// Its frame, with the data that the product has set last.
    pub frame: OutgoingFrame<'d>,
    /// The time between two frames.
    pub period: Duration,
    /// The minimum time between two frames, if the output is sent on a change; otherwise 0.
    pub min_interval: Duration,
    /// Whether the output is sent on a change, and has one.
    pub has_changed: bool,
    /// Whether the product is known to have set the data in its last call.
    pub is_set: bool,
    /// Whether the product sets data, although the size is 0.
    pub loses_data: bool,
}

/// The last two ends of the lease with which frames were passed to the port, the older one first.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RecentEnds {
    ends: [Instant; 2],
    /// The frames before this time may have been withdrawn.
    lapse: Instant,
}

impl RecentEnds {
    /// Notes the lease's `end`. Returns whether it is new, and the port may have withdrawn frames
    /// since the last one, as it does with those that end within `margin`.
    ///
    /// The first renewal after a frame can stem from an earlier round. Only the second one shows
    /// that the bus has worked since, so the older end counts.
    fn follows_lapse(&mut self, end: Instant, now: Instant, margin: Duration) -> bool {
        let [older, newer] = self.ends;
        if end == newer {
            return false;
        }
        let has_lapsed = older.min(newer) <= now + margin;
        *self = if has_lapsed { Self { ends: [end, end], lapse: now } } else { Self { ends: [newer, end], ..*self } };
        has_lapsed
    }
}

/// Lets `send` pass a frame of the product's own to the port, which withdraws it at `end`.
pub fn send_for_product<'a, B: Binding<'a>>(
    binding: &mut B,
    end: Instant,
    send: impl FnOnce(&mut B) -> (ErrorCode, PortMargin),
) -> ErrorCode {
    note_wanted_end(binding, end);
    let sent = send(binding);
    outcome(binding, end, sent)
}

/// Passes each output to the checks.
pub(super) fn check<'a>(binding: &mut impl Binding<'a>) {
    binding.for_each_output(|binding, output, _| {
        let has_bus_fault = binding.has_bus_fault(output.frame.address.bus);
        binding.state().checks.check_output(output, has_bus_fault);
        false
    });
}

/// Sends the outputs that are due, on the active board. Returns when the next one is.
pub(super) fn send_frames<'a, B: Binding<'a>>(binding: &mut B) -> Instant {
    let Some(lease) = binding.lease().filter(|lease| lease.holds(binding.now())) else { return NEVER };
    let state = binding.state();
    // The product has set its outputs for a standby. The next cycle follows at once.
    if state.hides_lease {
        return NEVER;
    }
    let now = state.now;
    let follows_lapse = state.recent_ends.follows_lapse(lease.end(), now, state.checks.lease_margin());
    let lapse = state.recent_ends.lapse;
    let mut next = NEVER;
    binding.for_each_output(|binding, output, due| {
        // A frame that was refused or withdrawn must not cost a whole period.
        if follows_lapse && output.min_interval == Duration::ZERO {
            *due = now;
        }
        if !output.is_set && B::DIALECT.stops_unset_outputs {
            return false;
        }
        // The last frame left one period before `due`. Its repetition keeps the minimum interval.
        let is_urgent =
            output.has_changed || output.min_interval > Duration::ZERO && due.saturating_sub(output.period) < lapse;
        let mut earliest = if is_urgent { due.saturating_sub(output.period - output.min_interval) } else { *due };
        let result = repeat(binding, &output.frame, now..lease.end(), output.period, &mut earliest);
        if result != ErrorCode::BUSY {
            *due = earliest;
        }
        next = next.min(earliest);
        result == ErrorCode::OK
    });
    if next > now { next } else { now + RETRY }
}

/// Sends a frame if it is `due` at the start of `valid`. It stays due while the port is full.
/// The result is [`BUSY`](ErrorCode::BUSY) unless `due` has advanced.
pub(super) fn repeat<'a>(
    binding: &mut impl Binding<'a>,
    frame: &OutgoingFrame<'_>,
    valid: core::ops::Range<Instant>,
    period: Duration,
    due: &mut Instant,
) -> ErrorCode {
    if valid.start < *due {
        return ErrorCode::BUSY;
    }
    let sent = binding.send_until(frame, valid.end);
    let result = outcome(binding, valid.end, sent);
    if result != ErrorCode::BUSY {
        *due = valid.start + period;
    }
    result
}

/// Returns the result of a frame with this `end`. If it has expired only because the lease did not
/// allow for the port's margin yet, the next cycle can send it.
fn outcome<'a, B: Binding<'a>>(binding: &mut B, end: Instant, (result, margin): (ErrorCode, PortMargin)) -> ErrorCode {
    let needs_longer_lease =
        B::DIALECT.measures_margins && end == lease_end(binding) && has_port_margin_grown(binding, end, margin);
    if needs_longer_lease && result == ErrorCode::EXPIRED { ErrorCode::BUSY } else { result }
}

pub(super) fn lease_end<'a>(binding: &mut impl Binding<'a>) -> Instant {
    binding.lease().map_or(Instant(0), |lease| lease.end())
}

pub(super) fn note_wanted_end<'a, B: Binding<'a>>(binding: &mut B, end: Instant) {
    if B::DIALECT.measures_margins {
        let lease_end = lease_end(binding);
        binding.state().wanted_ends.note(end, lease_end);
    }
}

/// Returns whether the lease may have been too short for the last call of `control`.
pub(super) fn has_product_margin_grown<'a>(binding: &mut impl Binding<'a>) -> bool {
    let wanted = core::mem::take(&mut binding.state().wanted_ends);
    if binding.state().checks.settings.declared_margin.is_some() {
        return false;
    }
    let now = binding.now();
    let reads = binding.take_lease_reads(now);
    let checks = &mut binding.state().checks;
    checks.margin.note_product(now, reads, wanted, checks.settings.election_timeout)
}

/// Returns whether the lease may have been too short for the port. The next cycle extends it.
pub(super) fn has_port_margin_grown<'a, B: Binding<'a>>(binding: &mut B, end: Instant, margin: PortMargin) -> bool {
    if !B::DIALECT.measures_margins {
        return false;
    }
    let state = binding.state();
    let checks = &mut state.checks;
    // A declared margin includes what is subtracted before the port. An end in the past hides it.
    let is_measured = checks.settings.declared_margin.is_none() && end > state.now;
    let total = Duration(margin.own.0.saturating_add(if is_measured { margin.before.0 } else { 0 }));
    let has_grown = checks.margin.note_port(total, checks.settings.election_timeout);
    state.has_work |= has_grown;
    has_grown
}
