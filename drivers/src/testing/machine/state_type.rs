//! What a machine knows about the state type of a firmware, and the mistakes that it finds there.

use std::any::{TypeId, type_name};
use std::format;

use quoring_core::NodeId;

use super::largest::largest_encoding;
use crate::controller::{FlashTiming, LARGEST_FRAME, Settings};
use crate::plain::memory::Sizes;
use crate::typed::{TypedState, meaning_hash};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StateType {
    pub(super) id: TypeId,
    /// The hash of the initial state with its field names, and the version of the migration. If
    /// two types agree in both, their states must encode equally.
    pub(super) layout: (Option<u32>, Option<u8>),
}

impl StateType {
    pub(super) fn of<S: TypedState + Default + 'static>() -> Self {
        let migration = S::MIGRATION.map(|migration| migration.version());
        Self { id: TypeId::of::<S>(), layout: (meaning_hash(&S::default()), migration) }
    }
}

/// Refuses firmware that works on the bench, but in the field stops saving its state, or cannot
/// send a command.
#[track_caller]
pub(super) fn check<S: TypedState, const BYTES: usize, const FRAME: usize>(settings: &Settings<S, BYTES, FRAME>) {
    let name = type_name::<S>();
    if let Some(largest) = largest_encoding::<S>() {
        assert!(
            largest <= BYTES,
            "the state `{name}` can take {largest} bytes, but BYTES is {BYTES}. A longer state is not saved, and the \
             log fills up. Write `Settings<_, {largest}>`, or use smaller types"
        );
    }
    check_command(settings);
    // A board refuses an invalid configuration by itself.
    if let Some(needed) = S::MIGRATION.map(|migration| migration.version())
        && let Ok((config, _)) = settings.config(NodeId::default(), FlashTiming::STM32G0, 0)
    {
        assert!(
            needed <= config.command_version,
            "the MIGRATION of `{name}` names version {needed}, but `command_version` is {}, so the migration never \
             ends. Call `with_config(|config| config.command_version = {needed})`",
            config.command_version
        );
    }
}

#[track_caller]
fn check_command<S: TypedState, const BYTES: usize, const FRAME: usize>(settings: &Settings<S, BYTES, FRAME>) {
    let Some(largest) = largest_encoding::<S::Command>() else { return };
    let limit = |frame: usize| Sizes::command_limit_of(frame, settings.trailer());
    if largest <= BYTES.min(limit(FRAME)) {
        return;
    }
    let fix = match (FRAME..=LARGEST_FRAME).step_by(16).find(|&frame| largest <= limit(frame)) {
        Some(frame) => format!("Write `Settings<_, {}, {frame}>`, or use smaller types", BYTES.max(largest)),
        None => format!("No FRAME allows more than {}, so use smaller types", limit(LARGEST_FRAME)),
    };
    panic!(
        "the command `{}` can take {largest} bytes, but the settings allow {}. A longer command is never sent. {fix}",
        type_name::<S::Command>(),
        BYTES.min(limit(FRAME))
    );
}
