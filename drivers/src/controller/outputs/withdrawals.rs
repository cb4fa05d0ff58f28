//! Finds out whether the output frames that a port has taken have reached the bus.
//!
//! A port withdraws all its frames when one of them expires, and counts that. For a custom port
//! without a counter, the controller knows only when a frame could have expired.

use core::mem::replace;

use quoring_core::Instant;

use crate::controller::BUSES;
use crate::controller::binding::Binding;

/// What has become of the last frame of an output. A later variant is more likely to have arrived.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
#[repr(u8)]
pub(super) enum FrameFate {
    /// There was none.
    #[default]
    None,
    /// The port has withdrawn frames since, or the board has not been active.
    Withdrawn,
    /// A port without a counter may have withdrawn it.
    Doubtful,
    /// It has left, or still waits.
    Queued,
}

/// What the active board knew of its ports in the last cycle.
#[derive(Clone, Copy, Debug, Default)]
pub struct Withdrawals {
    counts: [u32; BUSES],
    /// 0 if the board was not active.
    lease_end: Instant,
    /// The earliest end of the frames before the last renewal of the lease, and of those since. The
    /// first renewal after a frame can stem from an earlier round. Only the second one shows that
    /// the bus has worked since.
    ends: [Instant; 2],
}

impl Withdrawals {
    /// Notes the end of a frame that the product sends by itself.
    pub fn note_end(&mut self, end: Instant) {
        self.ends[1] = self.ends[1].min(end);
    }

    pub(super) const fn note_standby(&mut self) {
        self.lease_end = Instant(0);
    }

    /// Returns the best that can have become of the frames on each bus, since the last call.
    pub(super) fn check<'a>(binding: &mut impl Binding<'a>, lease_end: Instant) -> [FrameFate; BUSES] {
        let counts = [binding.withdrawals(0), binding.withdrawals(1)];
        let state = binding.state();
        let (expired, known) = (state.now + state.checks.lease_margin(), &mut state.withdrawals);
        let last_end = replace(&mut known.lease_end, lease_end);
        let mut fates = [FrameFate::Queued; BUSES];
        // A renewal shows that the bus works again, so a repeated frame can leave.
        if lease_end != last_end {
            let [older, newer] = known.ends;
            known.ends = [newer, lease_end];
            if older.min(newer) <= expired {
                fates = [FrameFate::Doubtful; BUSES];
            }
        }
        for ((fate, count), last) in fates.iter_mut().zip(counts).zip(&mut known.counts) {
            if let Some(count) = count {
                *fate = if replace(last, count) == count { FrameFate::Queued } else { FrameFate::Withdrawn };
            }
        }
        if last_end == Instant(0) { [FrameFate::Withdrawn; BUSES] } else { fates }
    }
}
