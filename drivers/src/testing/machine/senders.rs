//! The check that two boards do not send different data with one identifier.

use std::collections::BTreeMap;

use super::cable::BusId;
use crate::transport::can::{CanFrame, raw_id};

/// A board during a call of its control function.
#[derive(Clone, Copy)]
pub(super) struct ProductSender {
    /// The id from its jumpers.
    pub(super) id: u8,
    /// Whether it is the active board, or the leader that is about to be.
    pub(super) leads: bool,
}

/// The last frame of `Cycle::send` with each identifier.
#[derive(Default)]
pub(super) struct ProductSenders(BTreeMap<BusId, (ProductSender, CanFrame)>);

impl ProductSenders {
    /// Fails even if the frames do not overlap in this run: on real boards, they will some day.
    pub(super) fn check(&mut self, sender: ProductSender, bus: usize, frame: &CanFrame) {
        let Some((other, earlier)) = self.0.insert((bus, frame.id()), (sender, *frame)) else { return };
        assert!(
            other.id == sender.id || earlier == *frame || other.leads && sender.leads,
            "boards {} and {} send different data with the identifier {:#x}: {:?} and {:?}. On a real bus, such frames \
             destroy each other. Add `cycle.board()` to the identifier, send only if `cycle.is_active()`, or use an \
             `Output`",
            other.id,
            sender.id,
            raw_id(frame.id()).0,
            earlier.data(),
            frame.data()
        );
    }
}
