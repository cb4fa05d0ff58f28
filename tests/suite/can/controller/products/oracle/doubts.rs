//! No false stop: a frame is lost, and the stop applied, only for a cause that the guarantee names.

use quoring::controller::Report;
use quoring::{Instant, Role};

use super::ledger::{Boards, Fate};
use super::{CYCLE, Oracle};

/// How many different commands in a row can wait for a leader.
const QUEUE: usize = 56;

/// Why a board may owe the stop.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(in super::super) enum Doubt {
    /// A leader has missed a frame that this board has heard.
    MissedFrame,
    /// More frames have arrived than the guide allows.
    Flood,
    /// More than one fault has overlapped with a frame.
    SeveralFaults,
    UnansweredCall,
    Rescue,
}

impl Oracle {
    pub(super) fn leaders(&self) -> impl Iterator<Item = usize> {
        (0..self.product.boards).filter(|board| self.status(*board).is_some_and(|it| it.role == Role::Leader))
    }

    /// Returns whether no board has had a reason for a stop since this time.
    pub(in super::super) fn is_sure_since(&self, time: Instant) -> bool {
        self.last_doubt.is_none_or(|(_, last)| last < time)
    }

    pub(in super::super) fn doubt(&mut self, doubt: Doubt, boards: impl Iterator<Item = usize>) {
        for board in boards {
            let first = self.boards[board].doubt.map(|(first, _)| first);
            if first.is_none() {
                self.log(format_args!("board {board} may owe a stop: {doubt:?}"));
            }
            self.boards[board].doubt = Some((first.unwrap_or(doubt), self.now));
            self.last_doubt = Some((first.unwrap_or(doubt), self.now));
        }
    }

    /// Notes the doubts that a new frame raises.
    pub(super) fn doubt_frame(&mut self, at: usize) {
        let keepers = self.ledger.frames[at].keepers;
        if self.leaders().any(|board| !keepers.contains(board)) {
            self.doubt(Doubt::MissedFrame, keepers.iter());
        }
        let oldest = self.ledger.open.iter().find(|at| self.ledger.frames[**at].fate == Fate::Pending);
        let waiting = &self.ledger.frames[oldest.copied().unwrap_or(at)..];
        if waiting.chunk_by(|first, second| first.command == second.command).nth(QUEUE).is_some() {
            self.doubt(Doubt::Flood, keepers.iter());
        }
    }

    /// Notes the waiting frames that a new leader has missed.
    pub(super) fn note_election(&mut self, leader: usize) {
        let missed = self.ledger.open_frames().filter(|it| it.fate == Fate::Pending && !it.keepers.contains(leader));
        let keepers = Boards::from_iter(missed.flat_map(|frame| frame.keepers.iter()));
        self.doubt(Doubt::MissedFrame, keepers.iter());
    }

    /// Counts the faults. Each one lasts until an expiry after its board is up to date again.
    fn count_faults(&mut self) -> usize {
        let (now, expiry) = (self.now, self.times.expiry);
        let (most, time) = self.past_shared_faults;
        if self.shared_faults >= most || now > time + expiry + self.times.longest_gap {
            self.past_shared_faults = (self.shared_faults, now);
        }
        for (board, place) in self.places.iter_mut().enumerate().take(self.product.nodes()) {
            let record = &self.boards[board];
            let is_member = record.node.as_ref().is_some_and(|node| !node.status.is_recovering);
            let is_back = is_member && record.following_since.is_some() && record.cycled_at > place.disturbed_at;
            if !place.has_fault && (is_back || board == self.product.boards) {
                place.recovered_at.get_or_insert(now);
            }
        }
        let places = self.places[..self.product.nodes()].iter();
        self.past_shared_faults.0 + places.filter(|it| it.recovered_at.is_none_or(|time| now < time + expiry)).count()
    }

    /// Notes that the machine has more than the one fault that the guarantee covers. That matters
    /// only to a board with a recent or unsettled frame.
    fn note_several_faults(&mut self) {
        let is_concerned = |board: &usize| {
            let frame = self.boards[*board].last_frame.and_then(|at| self.ledger.frames.get(at));
            let is_recent = frame.is_some_and(|frame| self.now < frame.time + self.times.expiry);
            is_recent || self.ledger.open_frames().any(|frame| frame.keepers.contains(*board))
        };
        let boards = Boards::from_iter((0..self.product.boards).filter(is_concerned));
        self.doubt(Doubt::SeveralFaults, boards.iter());
    }

    /// Ends the doubts of the boards that have had the time to stop, and checks for lost frames.
    pub(super) fn update_doubts(&mut self) {
        if self.count_faults() > 1 || !self.can_commit {
            self.note_several_faults();
        }
        if self.ledger.rescue.is_some() {
            self.doubt(Doubt::Rescue, 0..self.product.boards);
        }
        for board in 0..self.product.boards {
            let Some((doubt, time)) = self.boards[board].doubt else { continue };
            self.last_doubt = Some((doubt, self.now));
            let since = self.quorum_since(board).filter(|_| self.can_commit);
            if since.is_some_and(|since| self.now > since.max(time) + self.times.verdict()) {
                self.boards[board].doubt = None;
            }
        }
        let end = self.now.saturating_sub(self.times.expiry + CYCLE);
        while let Some(&frame) = self.ledger.frames.get(self.ledger.judged).filter(|frame| frame.time < end) {
            self.ledger.judged += 1;
            if matches!(frame.fate, Fate::Obeyed(_) | Fate::Repeat(_)) || frame.keepers.is_empty() {
                continue;
            }
            self.tally.add("totals", "frames lost or late", 1);
            if self.is_sure_since(frame.time) {
                self.fail("lost frame", format_args!("one fault or none has cost {frame:?}"));
            }
        }
    }

    /// Counts the causes that the boards report. A board repeats a cause without a change.
    pub(super) fn follow_report(&mut self, board: usize, report: &Report) {
        if let Some(cause) =
            report.stop.filter(|cause| self.boards[board].reported_stop.replace(*cause) != Some(*cause))
        {
            self.boards[board].reported_at = Some(self.now);
            self.log(format_args!("board {board} reports a stop: {cause:?}"));
            self.tally.add("new causes in the reports", &format!("{cause:?}"), 1);
        }
    }

    /// Checks a stop that was appended at this time. Its board may have lost power just before.
    pub(super) fn check_stop_cause(&mut self, appended_at: Instant) {
        match self.last_doubt.filter(|(_, time)| appended_at < *time + self.times.timeout) {
            Some((doubt, _)) => self.tally.add("stops by cause", &format!("{doubt:?}"), 1),
            None => self.fail("false stop", format_args!("no board had a reason for the stop")),
        }
    }
}
