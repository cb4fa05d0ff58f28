//! `quoring_timer_t`. Only [`link`] names this code.

#[cfg(feature = "time")]
use quoring::parts::controller::{Binding, follow_deadline};
#[cfg(feature = "time")]
use quoring::state::LocalTimer;

use super::setup::Refusal;
use super::{BindingPointer, CBinding};
use crate::code::Code;
use crate::config::RawConfig;
#[cfg(feature = "time")]
use crate::timer::deadline_at;

/// The state of a timer. It is valid as zeros.
#[derive(Clone, Copy)]
#[repr(u8)]
pub enum TimerState {
    #[expect(dead_code, reason = "the caller's zeros are this variant")]
    New = 0,
    #[cfg(feature = "time")]
    Following(LocalTimer),
}

/// The functions through which a controller reaches its timers.
pub(super) struct TimerCode {
    pub(super) open: fn(&mut CBinding, &RawConfig) -> Result<(), Refusal>,
    pub(super) update: fn(&mut CBinding),
}

pub fn link(raw: BindingPointer) -> Result<(), Code> {
    raw.tables().map(|tables| tables.parts.timers.set(Some(&TimerCode { open, update })))
}

fn open(binding: &mut CBinding, config: &RawConfig) -> Result<(), Refusal> {
    if !binding.tables.timers().all(|timer| timer.has_deadline()) {
        return Err(Refusal::Timer(Code::E_CALLBACK));
    }
    config.additions.time_code.map(drop).ok_or(Refusal::Timer(Code::E_FEATURE))
}

#[cfg(feature = "time")]
fn update(binding: &mut CBinding) {
    let Ok(node) = binding.raw().node.get() else { return };
    for timer in binding.tables.timers() {
        let deadline = deadline_at(timer.deadline(node.app.raw.context));
        let mut local =
            if let TimerState::Following(local) = timer.own.state.get() { local } else { LocalTimer::for_one_field() };
        let end = binding.with_node(|node, _| follow_deadline(node, &mut local, deadline));
        timer.own.state.set(TimerState::Following(local));
        timer.end_us.set(end.unwrap_or_default().0);
    }
}

#[cfg(not(feature = "time"))]
const fn update(_: &mut CBinding) {}
