//! Compares how many monitored inputs the boards miss.
//!
//! A node reports only one bit to its leader, which hands over if it is degraded and a follower is
//! not. If a device is dead, all boards would be degraded. So a leader sends the number of inputs
//! that it misses, and a standby that misses fewer does not count as degraded. Each such handover
//! lowers the number, so the output cannot move back and forth.

use quoring_core::Instant;

use super::inbox::MaintenanceInbox;
use super::rules::{BoardStatus, SILENCE};
use crate::controller::health::Checks;

/// The number of monitored inputs that the leader misses, as far as this board knows.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LeaderReport {
    board: u8,
    silent_devices: u8,
    until: Instant,
}

impl LeaderReport {
    /// Takes the leader's new report, and tells the checks whether this board hears more. Returns
    /// the number that this board must report, or 0.
    pub(super) fn compare(&mut self, board: &BoardStatus, inbox: &MaintenanceInbox, checks: &mut Checks) -> u8 {
        if let Some([sender, silent_devices]) = inbox.take_silent_devices() {
            *self = Self { board: sender, silent_devices, until: board.now + SILENCE };
        }
        let leader = board.node.and_then(|node| node.leader);
        let is_valid = leader.is_some_and(|leader| leader.get() == self.board) && board.now < self.until;
        let hears_more = is_valid && checks.silent_devices < self.silent_devices;
        checks.hears_more_since = hears_more.then_some(checks.hears_more_since.unwrap_or(board.now));
        if leader == Some(board.id) { checks.silent_devices } else { 0 }
    }
}
