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
    /// The times without a driver between two leases.
    pub(crate) gaps: Vec<Duration>,
}

impl Output {
    /// Takes the end of a board's lease, which may have passed.
    ///
    /// # Panics
    /// Two boards drive at once.
    pub(crate) fn update(&mut self, board: usize, end: Instant) {
        if self.driver() == Some(board) {
            self.end = end.max(now());
        } else if now() < end {
            assert_eq!(self.driver(), None, "board {board} drives the output, too");
            self.gaps.push(now() - self.end);
            self.board = Some(board);
            self.begin = now();
            self.end = end;
        }
    }

    /// Returns for how long the board has driven without a gap, if it drives.
    pub(crate) fn has_driven(&self, board: usize) -> Option<Duration> {
        (self.driver() == Some(board)).then(|| now() - self.begin)
    }

    /// Returns the sum of the gaps, the present one included.
    pub(crate) fn time_without_driver(&self) -> Duration {
        Duration(self.gaps.iter().map(|gap| gap.0).sum::<u64>() + (now() - self.end).0)
    }

    pub(crate) fn driver(&self) -> Option<usize> {
        self.board.filter(|_| now() < self.end)
    }
}
