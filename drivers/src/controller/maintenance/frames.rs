//! The status frames that boards send. `LINKS.md` describes their bytes, and `quoring watch`
//! decodes them with this module.

use quoring_core::NodeId;

use super::BOARDS;
use crate::controller::commands::StopCause;
use crate::controller::identifiers::FrameAddress;
use crate::controller::warning::WarningKind;
use crate::status::Health;

/// The first identifier of each kind, from 16 below that of the health frames. A board adds its id.
const ANNOUNCEMENT: u32 = 0;
const SILENT_DEVICES: u32 = 8;
const HEALTH: u32 = 16;
const REASON: u32 = 24;

const REASON_VERSION: u8 = 1;
const SILENT_DEVICES_VERSION: u8 = 1;

/// A maintenance frame.
#[derive(Clone, Copy, Debug)]
pub enum MaintenanceFrame {
    /// A board, and the id of its machine; 0 if it has no log.
    Announcement(NodeId, u32),
    /// The health of a node.
    Health(Health),
    /// A board, and why it cannot become active.
    Reason(NodeId, BoardReason),
    /// A leader, and the number of monitored inputs that it misses.
    SilentDevices(NodeId, u8),
}

/// Why a board cannot become active.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum BoardReason {
    /// It does not receive an input.
    Input {
        /// The CAN identifier.
        id: u32,
        /// 0, or 1 for the second bus.
        bus: u8,
        /// The product misconfiguration that explains it, if any.
        cause: WarningKind,
    },
    /// It cannot send an output.
    Output {
        /// The CAN identifier.
        id: u32,
        /// 0, or 1 for the second bus.
        bus: u8,
    },
    /// A check of the product has failed.
    OwnCheck,
    /// It is blank, and waits for the id of its machine.
    NoId,
    /// Its node has not started or has halted, with this error of `quoring.h`, without its sign.
    Error(u8),
    /// It cannot get commands applied.
    Blocked,
    /// The product has had a command that can never be sent.
    OversizedCommand,
    /// It owes the stop command.
    Stopping(StopCause),
    /// It hears a board of another machine, and has not seen its own machine run.
    OtherMachine,
    /// A kind of a later version.
    Unknown(u8),
}

impl BoardReason {
    /// Returns the reason with these fields of its frame.
    pub fn new(kind: u8, bus: u8, detail: u8, id: u32) -> Self {
        match kind {
            1 => Self::Input { id, bus, cause: WarningKind(detail) },
            2 => Self::Output { id, bus },
            3 => Self::OwnCheck,
            4 => Self::NoId,
            5 => Self::Error(detail),
            6 => Self::Blocked,
            7 => Self::OversizedCommand,
            8 => StopCause::of(detail).map_or(Self::Unknown(kind), Self::Stopping),
            9 => Self::OtherMachine,
            _ => Self::Unknown(kind),
        }
    }

    /// Returns the arguments of [`new`](Self::new).
    pub const fn fields(self) -> (u8, u8, u8, u32) {
        match self {
            Self::Input { id, bus, cause } => (1, bus, cause.0, id),
            Self::Output { id, bus } => (2, bus, 0, id),
            Self::OwnCheck => (3, 0, 0, 0),
            Self::NoId => (4, 0, 0, 0),
            Self::Error(error) => (5, 0, error, 0),
            Self::Blocked => (6, 0, 0, 0),
            Self::OversizedCommand => (7, 0, 0, 0),
            Self::Stopping(cause) => (8, 0, cause as u8, 0),
            Self::OtherMachine => (9, 0, 0, 0),
            Self::Unknown(kind) => (kind, 0, 0, 0),
        }
    }

    const fn encode(self) -> [u8; 8] {
        let (kind, bus, detail, id) = self.fields();
        let [a, b, c, d] = id.to_le_bytes();
        [REASON_VERSION, kind, bus, detail, a, b, c, d]
    }
}

/// Returns whether maintenance can use the identifiers around this one of board 0's health frame.
pub const fn is_valid_health_id(health: FrameAddress) -> bool {
    health.id != 0 && health.id.is_multiple_of(HEALTH) && health.id <= health.all_bits()
}

/// Returns the board that sends a frame, if that is of this kind.
fn sender(health_id: u32, kind: u32, id: u32) -> Option<NodeId> {
    let board = id.wrapping_sub(identifier(health_id, kind, 0));
    if board < BOARDS as u32 { NodeId::new(board as u8) } else { None }
}

const fn identifier(health_id: u32, kind: u32, board: u8) -> u32 {
    health_id.wrapping_sub(HEALTH).wrapping_add(kind + board as u32)
}

impl MaintenanceFrame {
    /// Decodes the frame with the identifier `id`. `health_id` is that of board 0's health frames.
    pub fn decode(health_id: u32, id: u32, data: &[u8]) -> Option<Self> {
        if let Some(board) = sender(health_id, HEALTH, id) {
            return Health::decode(data).filter(|health| health.id == board).map(Self::Health);
        }
        if let (Some(board), &[REASON_VERSION, kind, bus, detail, a, b, c, d]) = (sender(health_id, REASON, id), data) {
            return Some(Self::Reason(board, BoardReason::new(kind, bus, detail, u32::from_le_bytes([a, b, c, d]))));
        }
        if let Some((board, count)) = Self::decode_silent_devices(health_id, id, data) {
            return Some(Self::SilentDevices(board, count));
        }
        Self::decode_announcement(health_id, id, data).map(|(board, machine)| Self::Announcement(board, machine))
    }

    /// Returns whether this identifier is that of a board's reason.
    pub(super) fn is_reason(health_id: u32, id: u32) -> bool {
        sender(health_id, REASON, id).is_some()
    }

    /// Decodes only an announcement.
    pub(super) fn decode_announcement(health_id: u32, id: u32, data: &[u8]) -> Option<(NodeId, u32)> {
        Some((sender(health_id, ANNOUNCEMENT, id)?, u32::from_le_bytes(data.try_into().ok()?)))
    }

    /// Decodes only a leader's number of missing monitored inputs.
    pub(super) fn decode_silent_devices(health_id: u32, id: u32, data: &[u8]) -> Option<(NodeId, u8)> {
        let &[SILENT_DEVICES_VERSION, count] = data else { return None };
        Some((sender(health_id, SILENT_DEVICES, id)?, count))
    }

    /// Returns the identifier and the data of that number.
    pub const fn encode_silent_devices(health_id: u32, board: NodeId, count: u8) -> (u32, [u8; 2]) {
        (identifier(health_id, SILENT_DEVICES, board.get()), [SILENT_DEVICES_VERSION, count])
    }

    /// Returns the identifier and the data of an announcement.
    pub const fn encode_announcement(health_id: u32, board: NodeId, machine: u32) -> (u32, [u8; 4]) {
        (identifier(health_id, ANNOUNCEMENT, board.get()), machine.to_le_bytes())
    }

    /// Returns the identifier and the data of a reason.
    pub const fn encode_reason(health_id: u32, board: NodeId, reason: BoardReason) -> (u32, [u8; 8]) {
        (identifier(health_id, REASON, board.get()), reason.encode())
    }
}
