//! Comparison of the application's state on all nodes.

use quoring_core::LogIndex;
use quoring_core::wire::StateDigest;
use quoring_ring::Crc32c;

use super::{Application, Committed, SaveError, StateWriter};
use crate::clock::Clock;
use crate::engine::Halt;
use crate::node::Platform;

/// What a node does if its state differs from that of most other nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum OnDifference {
    /// It goes on. The leader reports [`Event::StateDiffers`](crate::Event::StateDiffers).
    #[default]
    Report,
    /// It halts with [`Halt::StateDiffers`]. Start it again with a blank medium: it then gets the
    /// state of the others. If it leads, it hands over first.
    ///
    /// A node halts only while the others are a quorum without it, and a leader tells this to at
    /// most three nodes in its term.
    Halt,
}

/// The settings of the comparison, and its progress.
#[derive(Debug)]
pub(super) struct Comparison {
    /// The number of entries between two digests; 0 for none.
    interval: u32,
    on_difference: OnDifference,
    /// The number of complete intervals up to the last applied command.
    intervals: u64,
    /// Whether the last command was the first one of an interval. That is the same command on all
    /// nodes.
    is_due: bool,
}

/// The destination of what must be the same on all nodes. It keeps only a checksum.
#[derive(Debug)]
pub struct DigestWriter {
    value: u32,
    crc: Crc32c,
}

impl Comparison {
    pub(super) const NONE: Self =
        Self { interval: 0, on_difference: OnDifference::Report, intervals: 0, is_due: false };

    /// Handles that a command was applied.
    pub(super) fn handle_command(&mut self, index: LogIndex) {
        let before = self.intervals;
        self.jump_to(index);
        self.is_due = self.intervals != before;
    }

    /// Handles that a snapshot up to this entry was restored.
    pub(super) fn jump_to(&mut self, index: LogIndex) {
        self.intervals = index.0.checked_div(self.interval.into()).unwrap_or_default();
    }

    /// Forgets the digest that was not computed in time.
    pub(super) const fn skip(&mut self) {
        self.is_due = false;
    }
}

impl<P: Platform> Committed<'_, P> {
    /// Compares the state of the application on all nodes after every `interval` entries; 0 turns
    /// this off again. Call it on all nodes with the same interval, before the first step.
    ///
    /// If a node differs, its application is not deterministic, or its memory was damaged. The
    /// leader then reports [`Event::StateDiffers`](crate::Event::StateDiffers).
    ///
    /// [`update`](Self::update) computes the digests with [`Application::digest`]. If you handle
    /// the steps yourself, see [`needs_digest`](Self::needs_digest).
    ///
    /// While firmware is updated, the digests of both versions must be the same.
    pub const fn compare_states(&mut self, interval: u32, on_difference: OnDifference) {
        self.comparison = Comparison { interval, on_difference, ..Comparison::NONE };
    }

    /// Returns whether to call [`report_digest`](Self::report_digest) now. Ask after each response
    /// to a command, before the next step.
    pub const fn needs_digest(&self) -> bool {
        self.comparison.is_due
    }

    /// Reports a digest of the state, for instance a checksum. Nodes with the same state must
    /// report the same digest.
    pub fn report_digest(&mut self, value: u32) {
        if core::mem::take(&mut self.comparison.is_due) {
            let digest = StateDigest { index: self.applied.index, value };
            self.shared.step(|state| state.raft.handle_digest(digest));
        }
    }

    /// Computes and reports a digest, if one is due.
    pub(super) async fn compare_state(&mut self, application: &impl Application) -> Result<(), SaveError> {
        if self.needs_digest() {
            let mut digest = DigestWriter { value: 0, crc: self.shared.crc };
            application.digest(&mut digest).await?;
            self.report_digest(digest.value);
        }
        Ok(())
    }

    /// Returns the reason to halt if the state of this node differs from that of most others. A
    /// leader hands over first.
    pub(super) fn check_difference(&self) -> Option<Halt> {
        if self.comparison.on_difference == OnDifference::Report {
            return None;
        }
        let (shared, now) = (self.shared, self.shared.clock.now());
        let index = shared.with(|state| state.raft.state_differs())?;
        if shared.with(|state| state.raft.leads()).is_some() {
            // If there is no successor, the next comparison tries again.
            let _ = shared.step(|state| state.raft.transfer(now, None));
            return None;
        }
        Some(shared.halt(Halt::StateDiffers(index)))
    }
}

impl StateWriter for DigestWriter {
    async fn write(&mut self, bytes: &[u8]) -> Result<(), SaveError> {
        self.value = (self.crc)(self.value, bytes);
        Ok(())
    }
}
