//! The maintenance frames that a board has received since its last cycle.

use core::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use core::sync::atomic::{AtomicBool, AtomicU16, AtomicU32};

use super::BOARDS;
use super::frames::MaintenanceFrame;
use crate::controller::identifiers::FrameAddress;
use crate::controller::inputs::ReceivedFrame;

/// An interrupt may fill it while a cycle empties it. A race can lose a frame, which its sender
/// repeats a second later. An empty inbox is all zeros.
#[derive(Debug, Default)]
#[repr(C)]
pub struct MaintenanceInbox {
    announced: [AtomicU32; BOARDS],
    is_new: [AtomicBool; BOARDS],
    has_reason: AtomicBool,
    /// A leader's id, and the number of monitored inputs that it misses.
    silent_devices: AtomicU16,
}

impl MaintenanceInbox {
    /// Keeps what the maintenance part needs of a frame. `health` is the health frame of board 0.
    pub fn hear(&self, health: FrameAddress, frame: &ReceivedFrame<'_>) {
        let (health_id, FrameAddress { id, is_extended, .. }, data) = (health.id, frame.address, frame.data);
        if is_extended != health.is_extended {
            return;
        }
        if let Some((board, machine)) = MaintenanceFrame::decode_announcement(health_id, id, data)
            && let Some((announced, is_new)) = self.announced.iter().zip(&self.is_new).nth(board.get().into())
        {
            announced.store(machine, Relaxed);
            is_new.store(true, Release);
        } else if let Some((board, count)) = MaintenanceFrame::decode_silent_devices(health_id, id, data) {
            self.silent_devices.store(u16::from_le_bytes([board.get(), count]), Relaxed);
        } else if MaintenanceFrame::is_reason(health_id, id) {
            self.has_reason.store(true, Release);
        }
    }

    /// Returns the machine id that a board has announced since the last call.
    pub(super) fn take_announcement(&self, board: usize) -> Option<u32> {
        let (announced, is_new) = self.announced.get(board).zip(self.is_new.get(board))?;
        take(is_new).then(|| announced.load(Relaxed))
    }

    /// Returns the id of a leader that has reported missing inputs since the last call, and their
    /// number.
    pub(super) fn take_silent_devices(&self) -> Option<[u8; 2]> {
        let report = Some(self.silent_devices.load(Relaxed)).filter(|&report| report != 0)?;
        self.silent_devices.store(0, Relaxed);
        Some(report.to_le_bytes())
    }

    /// Returns whether a reason frame has arrived since the last call.
    pub(super) fn take_reason(&self) -> bool {
        take(&self.has_reason)
    }
}

/// Clears a flag, and returns whether it was set. A Cortex-M0 has no atomic swap.
fn take(flag: &AtomicBool) -> bool {
    let is_set = flag.load(Acquire);
    if is_set {
        flag.store(false, Relaxed);
    }
    is_set
}
