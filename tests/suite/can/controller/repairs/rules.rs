//! The rules for each repair, for the active board, and for each acknowledged command. The machine
//! itself checks for split brain, and compares the states of the present lineage.

use quoring::controller::Button;
use quoring::{Duration, Instant};
use quoring_kit::ms;

use super::lineage::{Lineages, Slot};
use super::product::{Commands, Submission};

pub(super) const SECOND_CLUSTER: &str = "a second cluster drives";

/// An erase or a rescue follows its button within this time.
const REPAIR_DELAY: Duration = ms(1000);
const COMMISSION_DELAY: Duration = ms(16_000);
/// Two boards that have been sound for this long have heard each other.
const HEARING: Duration = ms(3000);

impl Lineages {
    pub(super) fn check_commission(&self, board: usize, now: Instant) {
        self.check_request(board, Button::Begin, now.saturating_sub(COMMISSION_DELAY));
        assert!(!self.has_other_log(board), "board {board} starts a cluster, but another board has a log");
    }

    pub(super) fn check_rescue(&self, board: usize, now: Instant) {
        self.check_request(board, Button::Begin, now.saturating_sub(REPAIR_DELAY));
        assert!(!self.has_other_log(board), "board {board} is rescued, but another board has a log");
    }

    pub(super) fn check_erase(&self, board: usize, now: Instant) {
        self.check_request(board, Button::Erase, now.saturating_sub(REPAIR_DELAY));
        let is_sound = |slot: &Slot| slot.program.sound_since.is_some_and(|since| now >= since + HEARING);
        let own = &self.slots[board];
        let hears_others = is_sound(own) && self.other_slots(board).any(is_sound);
        assert!(!hears_others || own.program.running().is_none(), "board {board} is erased beside other boards");
    }

    pub(super) fn check_active(&self, board: usize) {
        assert!(self.slots[board].log.lineage == self.present, "{SECOND_CLUSTER}, on board {board}");
    }

    /// The state in which a command succeeds contains all that were acknowledged before it.
    pub(super) fn acknowledge(&mut self, board: usize, submission: &Submission, state: &Commands) {
        // Used boards apply commands to their own log, even while they do not drive.
        if self.has_had_used_majority && self.slots[board].log.lineage != self.present {
            return;
        }
        let is_kept = submission.lineage != self.present || state.contains_all(&submission.earlier);
        assert!(is_kept, "an acknowledged command is lost");
        self.acknowledged.insert(submission.number);
        self.counts.commands += 1;
    }

    fn check_request(&self, board: usize, button: Button, since: Instant) {
        let is_requested = self.slots[board].requests.iter().any(|(held, time)| *held == button && *time >= since);
        assert!(is_requested, "nobody has held {button:?} for this repair of board {board}");
    }

    /// A board that has been on the shelf may be outdated, so its log does not count.
    fn has_other_log(&self, board: usize) -> bool {
        self.other_slots(board).any(|slot| slot.log.lineage.is_some() && !slot.log.is_used)
    }

    /// Returns the slots of all other boards, without the witness.
    fn other_slots(&self, board: usize) -> impl Iterator<Item = &Slot> {
        let others = (0..self.slots.len()).filter(move |other| *other != board && !self.equipment.is_witness(*other));
        others.map(|other| &self.slots[other])
    }
}
