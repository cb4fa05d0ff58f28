//! The output that the boards share: who drives it, and when nobody did.

use quoring::{Duration, Instant};
use quoring_kit::now;

#[derive(Default)]
pub(crate) struct Output {
    /// The board that has driven it last.
    board: Option<usize>,
    /// When that board has begun to drive.
    pub(crate) begin: Instant,
    /// When its lease ends, or has ended.
    end: Instant,
    /// The output gaps between two leases.
    pub(crate) gaps: Vec<Duration>,
}

impl Output {
    /// Takes the end of a board's lease, which may have passed.
    ///
    /// # Panics
    /// Two boards drive at once.
    pub(crate) fn update(&mut self, board: usize, end: Instant) {
        if self.active() == Some(board) {
            self.end = end.max(now());
        } else if now() < end {
            assert_eq!(self.active(), None, "board {board} drives the output, too");
            self.gaps.push(now() - self.end);
            self.board = Some(board);
            self.begin = now();
            self.end = end;
        }
    }

    /// Returns the sum of the gaps, the present one included.
    pub(crate) fn downtime(&self) -> Duration {
        Duration(self.gaps.iter().map(|gap| gap.0).sum::<u64>() + (now() - self.end).0)
    }

    pub(crate) fn active(&self) -> Option<usize> {
        self.board.filter(|_| now() < self.end)
    }
}
