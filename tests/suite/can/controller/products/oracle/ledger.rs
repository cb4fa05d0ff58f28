//! All command frames that were on the bus, and what has become of each.
//!
//! Equal frames cannot be told apart in the log. So each question uses the match that favors the
//! controller most, and a violation holds for every possible match.

use std::collections::BTreeMap;

use quoring::status::{LogIndex, Term};
use quoring::{Duration, Instant};

use super::super::plant::Command;
use super::super::product::PLACES;
use super::origins::Origin;

/// A set of boards.
#[derive(Clone, Copy, Default)]
pub(super) struct Boards(u8);

impl Boards {
    pub(super) const fn contains(self, board: usize) -> bool {
        self.0 >> board & 1 == 1
    }

    pub(super) const fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(super) const fn remove(&mut self, board: usize) {
        self.0 &= !(1 << board);
    }

    pub(super) fn iter(self) -> impl Iterator<Item = usize> {
        (0..PLACES).filter(move |board| self.contains(*board))
    }
}

impl FromIterator<usize> for Boards {
    fn from_iter<T: IntoIterator<Item = usize>>(boards: T) -> Self {
        Self(boards.into_iter().fold(0, |bits, board| bits | 1 << board))
    }
}

impl std::fmt::Debug for Boards {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

/// What has become of a frame, with the entry from which on that holds.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Fate {
    Pending,
    Obeyed(LogIndex),
    /// The state already has the position of the key.
    Repeat(LogIndex),
    Stopped(LogIndex),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Frame {
    pub(super) time: Instant,
    pub(super) command: Command,
    /// The boards that have heard it.
    pub(super) hearers: Boards,
    /// The boards that must see to it that it is obeyed, or that the stop is.
    pub(super) keepers: Boards,
    /// The oldest leader that any of its keepers knew, or else the next one.
    pub(super) term: Term,
    pub(super) fate: Fate,
}

impl Frame {
    /// Returns whether a state with these entries reflects the frame, or a stop in its place.
    pub(super) fn is_settled_at(&self, applied: LogIndex) -> bool {
        match self.fate {
            Fate::Pending => false,
            Fate::Obeyed(index) | Fate::Repeat(index) | Fate::Stopped(index) => index <= applied,
        }
    }
}

#[derive(Default)]
pub(super) struct Ledger {
    pub(super) frames: Vec<Frame>,
    /// The frames that a keeper has yet to see settled, oldest first.
    pub(super) open: Vec<usize>,
    /// The first frame since each board's last start, and since it was last released.
    starts: [usize; PLACES],
    released: [usize; PLACES],
    /// The first frame that the next entry can stem from.
    next: usize,
    /// How many frames have been checked for a loss.
    pub(super) judged: usize,
    /// The frame of each entry.
    matches: BTreeMap<LogIndex, usize>,
    /// The entry that has last changed the position of the key.
    key_index: LogIndex,
    /// When a rescue began whose stop is not applied yet.
    pub(super) rescue: Option<Instant>,
}

impl Ledger {
    pub(super) fn add(&mut self, frame: Frame) -> usize {
        self.open.push(self.frames.len());
        self.frames.push(frame);
        self.frames.len() - 1
    }

    pub(super) fn open_frames(&self) -> impl Iterator<Item = &Frame> {
        self.open.iter().map(|at| &self.frames[*at])
    }

    /// Returns whether a board has heard a frame since its last start.
    pub(super) fn has_heard(&self, board: usize, at: usize) -> bool {
        self.frames[at].hearers.contains(board) && at >= self.starts[board]
    }

    /// Ends the duty of a board for all frames that it has heard.
    pub(super) fn release(&mut self, board: usize) {
        self.release_before(board, Instant(u64::MAX));
    }

    pub(super) fn release_before(&mut self, board: usize, time: Instant) {
        for frame in self.frames[self.released[board]..].iter_mut().take_while(|frame| frame.time < time) {
            frame.keepers.remove(board);
            self.released[board] += 1;
        }
    }

    /// Notes that a board has lost its RAM.
    pub(super) fn forget(&mut self, board: usize) {
        self.release(board);
        self.starts[board] = self.frames.len();
    }

    /// Finds the frame of an entry, among those of the last `expiry`. Returns `false` if the entry
    /// repeats a frame, overtakes one, or comes too late.
    pub(super) fn obey(&mut self, index: LogIndex, command: Command, origin: Origin, expiry: Duration) -> bool {
        let first = self.frames.partition_point(|frame| frame.time + expiry < origin.time);
        let end = self.frames.partition_point(|frame| frame.time <= origin.time);
        let matches = Vec::from_iter((first.max(self.next)..end).filter(|at| self.frames[*at].command == command));
        let (Some(&oldest), Some(&newest)) = (matches.first(), matches.last()) else { return false };
        self.next = oldest + 1;

        // The entry settles a frame that its leader has heard, if one still waits.
        let rank = |frame: &Frame| {
            (frame.fate != Fate::Pending || frame.keepers.is_empty(), !frame.hearers.contains(origin.board))
        };
        let unused = matches.iter().copied().filter(|at| !matches!(self.frames[*at].fate, Fate::Obeyed(_)));
        // If all are used, an earlier entry has settled one of them in place of an older frame.
        let is_unused = |frame: &Frame| frame.command == command && !matches!(frame.fate, Fate::Obeyed(_));
        let older = || self.frames[..oldest].iter().rposition(is_unused);
        if let Some(at) = unused.min_by_key(|at| rank(&self.frames[*at])).or_else(older) {
            self.frames[at].fate = Fate::Obeyed(index);
            self.matches.insert(index, at);
        }
        // The entry may undo a stop or a key position that has settled a later frame.
        let is_key = matches!(command, Command::Key(_));
        for (at, frame) in self.frames.iter_mut().enumerate().skip(newest + 1) {
            if matches!(frame.fate, Fate::Stopped(_)) || is_key && matches!(frame.fate, Fate::Repeat(_)) {
                frame.fate = Fate::Pending;
                if let Err(place) = self.open.binary_search(&at) {
                    self.open.insert(place, at);
                }
            }
        }
        if is_key {
            self.key_index = index;
        }
        true
    }

    /// Lets a stop settle all frames that were on the bus before it was appended.
    pub(super) fn stop(&mut self, index: LogIndex, appended_at: Instant) {
        self.settle(Fate::Stopped(index), |frame| frame.time <= appended_at);
        self.rescue.take_if(|start| *start <= appended_at);
    }

    /// Settles the keypad's frames that repeat the position in the state.
    pub(super) fn settle_repeats(&mut self, key: bool) {
        self.settle(Fate::Repeat(self.key_index), |frame| frame.command == Command::Key(key));
    }

    fn settle(&mut self, fate: Fate, applies: impl Fn(&Frame) -> bool) {
        for &at in &self.open {
            if self.frames[at].fate == Fate::Pending && applies(&self.frames[at]) {
                self.frames[at].fate = fate;
            }
        }
    }

    /// Notes that a board applies an entry of this term.
    ///
    /// **Limit:** a board that has missed the entry's frame can take the entry for that of an
    /// equal, later one. It then no longer keeps that frame.
    pub(super) fn note_applied_by(&mut self, board: usize, index: LogIndex, term: Term) {
        let Some(&missed) = self.matches.get(&index).filter(|at| !self.has_heard(board, **at)) else { return };
        let command = self.frames[missed].command;
        let is_mistaken =
            |frame: &Frame| frame.command == command && frame.keepers.contains(board) && frame.term <= term;
        if let Some(&at) = self.open.iter().find(|at| **at > missed && is_mistaken(&self.frames[**at])) {
            self.frames[at].keepers.remove(board);
        }
    }
}
