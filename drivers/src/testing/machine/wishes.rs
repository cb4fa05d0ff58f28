//! The check that no standby relies on `Cycle::submit`, which has no effect there.

use std::collections::BTreeMap;

use crate::{Duration, Instant};

/// A debounce or a filter may differ between the boards for a moment.
const PATIENCE: Duration = Duration::from_millis(500);

/// A call of the control function.
#[derive(Clone, Copy)]
pub(super) struct Wish {
    pub(super) time: Instant,
    pub(super) is_active: bool,
    /// A hash of what the cycle has shown to the product.
    pub(super) situation: u64,
    pub(super) has_submitted: bool,
}

#[derive(Default)]
pub(super) struct Wishes {
    /// The last cycle of the active board.
    active: Option<Wish>,
    /// The last cycle of each standby that keeps submitting, and for how long it has been alone.
    standbys: BTreeMap<usize, (Instant, Duration)>,
}

impl Wishes {
    /// Fails if a standby keeps submitting, but the active board does not in the same situation.
    pub(super) fn check(&mut self, board: usize, wish: Wish) {
        if wish.is_active {
            self.active = Some(wish);
        }
        let active = self.active.filter(|active| !active.has_submitted && wish.time - active.time < PATIENCE);
        let Some(active) = active.filter(|_| wish.has_submitted) else {
            self.standbys.remove(&board);
            return;
        };
        let (last, alone) = self.standbys.entry(board).or_insert((wish.time, Duration::ZERO));
        if active.situation == wish.situation {
            *alone = *alone + (wish.time - *last).min(crate::parts::controller::CYCLE);
        }
        *last = wish.time;
        assert!(
            *alone < PATIENCE,
            "board {board} keeps calling `submit` as a standby, where that has no effect. The active board has the same \
             state and inputs, and submits nothing. For what only one board knows, such as its own button or fault, \
             call `cycle.submit_local`"
        );
    }
}
