//! The frames that the boards have sent.

use std::collections::{BTreeMap, VecDeque};
use std::vec::Vec;

use super::cable::BusId;
use crate::transport::can::{CanFrame, raw_id};
use crate::{Duration, Instant};

/// How many frames of one identifier, or edges of the pins, a machine keeps.
pub(super) const HISTORY: usize = 10_000;

/// A frame that a board of a [`Machine`](super::Machine) has sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SentFrame {
    /// When it arrived.
    pub time: Instant,
    /// The board that sent it.
    pub board: usize,
    /// Its bus: 0, or 1 for the second.
    pub bus: usize,
    pub(super) frame: CanFrame,
}

impl SentFrame {
    /// Returns its identifier.
    #[must_use]
    pub fn id(&self) -> u32 {
        raw_id(self.frame.id()).0
    }

    /// Returns whether its identifier has 29 bits.
    #[must_use]
    pub fn is_extended(&self) -> bool {
        raw_id(self.frame.id()).1
    }

    /// Returns its data.
    #[must_use]
    pub fn data(&self) -> &[u8] {
        self.frame.data()
    }
}

/// The last frames of each identifier, oldest first.
#[derive(Default)]
pub(super) struct FrameHistory {
    frames: BTreeMap<BusId, VecDeque<SentFrame>>,
    /// When the machine last returned to the test.
    pub(super) paused_at: Instant,
}

impl FrameHistory {
    pub(super) fn add(&mut self, mut sent: SentFrame) {
        // A test that keeps asking for the frames after its last pause must not miss one.
        sent.time = sent.time.max(self.paused_at + Duration(1));
        let frames = self.frames.entry((sent.bus, sent.frame.id())).or_default();
        if frames.len() == HISTORY {
            frames.pop_front();
        }
        frames.push_back(sent);
    }

    pub(super) fn last(&self, id: BusId) -> Option<SentFrame> {
        self.frames.get(&id)?.back().copied()
    }

    /// Returns the recent frames with an identifier, of both formats and on both buses.
    pub(super) fn list(&self, id: u32, is_recent: impl Fn(Instant) -> bool) -> Vec<SentFrame> {
        let histories = self.frames.iter().filter(|((_, other), _)| raw_id(*other).0 == id);
        let recent = histories.flat_map(|(_, frames)| frames.range(frames.partition_point(|it| !is_recent(it.time))..));
        let mut frames = Vec::from_iter(recent.copied());
        frames.sort_by_key(|frame| frame.time);
        frames
    }
}
