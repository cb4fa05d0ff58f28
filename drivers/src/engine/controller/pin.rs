//! The output pin. A hardware timer ends it with the lease, even if the program hangs.
//!
//! That timer can *cut* the pin between two cycles, and a late renewal of the lease would switch it
//! on again unnoticed. No product could then keep a minimum off time. So after a cut, the pin stays
//! off until `control` has run as on a standby. If the lease is back by then, it is hidden from
//! that call.

use quoring_core::{Duration, Instant};

use super::binding::Binding;
use super::checks::NEVER;
use super::outputs::{has_port_margin_grown, lease_end, note_wanted_end};

/// The pin between two cycles.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PinState {
    /// Until when the product wants the pin on.
    pub(super) wanted_end: Instant,
    /// When the timer switches it off before that, or has done so; `NEVER` if it does not.
    cut: Instant,
    /// Whether the last call of `control` was told that the board is not active, despite its lease.
    pub(super) hides_lease: bool,
}

/// Keeps the pin on until `end`, as far as the lease allows. Each call of `control` must repeat it.
pub fn request_pin<'a, B: Binding<'a>>(binding: &mut B, end: Instant) {
    let state = binding.state();
    state.pin.wanted_end =
        if B::DIALECT.ends_timed_pin_early { end.saturating_sub(state.checks.settings.release) } else { end };
    note_wanted_end(binding, end);
}

/// Prepares a call of `control`, and lets it see a cut.
pub(super) fn begin_control<'a>(binding: &mut impl Binding<'a>, now: Instant) {
    let (lease_end, limit) = (lease_end(binding), limit(binding));
    let pin = &mut binding.state().pin;
    let was_cut = now >= pin.cut;
    pin.wanted_end = Instant(0);
    pin.hides_lease = was_cut && now < limit;
    if pin.hides_lease || was_cut && now >= lease_end {
        pin.cut = NEVER;
    }
}

/// Ends the pin when the product wants that, but early enough for the load to be off at the end of
/// the lease.
pub(super) fn drive<'a>(binding: &mut impl Binding<'a>) {
    let (limit, now) = (limit(binding), binding.now());
    let PinState { wanted_end, cut, hides_lease } = binding.state().pin;
    let stays_off = hides_lease || now >= cut;
    let end = if stays_off { Instant(0) } else { wanted_end.min(limit) };
    let margin = binding.drive_until(end);
    has_port_margin_grown(binding, end, margin);
    // The timer may also have expired just before it was set.
    if stays_off || binding.now() >= cut {
        binding.state().has_work |= now < limit;
        return;
    }
    // A port that reports nothing seems to subtract all of `end`.
    let before = if margin.before.0 < end.0 { margin.before } else { Duration::ZERO };
    let off = end.saturating_sub(before).saturating_sub(margin.own);
    let is_on = now < off || cut != NEVER;
    binding.state().pin.cut = if is_on && limit < wanted_end { off } else { NEVER };
}

/// Returns the latest time at which the pin must go off.
fn limit<'a>(binding: &mut impl Binding<'a>) -> Instant {
    lease_end(binding).saturating_sub(binding.state().checks.settings.release)
}
