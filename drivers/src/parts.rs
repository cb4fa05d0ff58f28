//! What the C library, the simulator and the macros need beyond the public API. This module may
//! change in any version.

pub use quoring_core::{EntryId, Late, Raft};
pub use quoring_ring::Memory;

pub use crate::engine::diagnosis::Symptoms;
pub use crate::engine::timing;
pub use crate::plain::memory::{Parts, Sizes};
#[cfg(feature = "std")]
pub use crate::readable::Readable;
pub use crate::sizes::{checked_entries, checked_ring, peers_of, usual_entries};

/// The parts of the controller that a binding uses.
pub mod controller {
    pub use crate::controller::binding::{Binding, BoundNode, CommandBinding, MaintenanceBinding, OutgoingFrame};
    pub use crate::controller::commands::{
        CommandLedger, CommandQueue, EncodedCommand, FrameDecoder, LedgerState, NoCommand, PendingFrame, QueueCounters,
        QueuedFrame, SlotTurn, StopCause, forward_commands, is_decision_over, report_oversized_command,
    };
    pub use crate::controller::cycle::{ControllerState, report_failure, step};
    pub use crate::controller::error_code::ErrorCode;
    pub use crate::controller::health::{CYCLE, CycleSettings, EVENT_WARNING};
    pub use crate::controller::identifiers::{EXTENDED, FrameAddress, ReservedIds};
    pub use crate::controller::inputs::{
        Input, InputKind, InputMailbox, InputReceiver, InputSlot, InputState, ReceivedFrame,
    };
    pub use crate::controller::maintenance::{
        BEGIN, BOARDS, BoardReason, ERASE, Maintenance, MaintenanceFrame, MaintenanceInbox, MaintenanceSettings,
        is_valid_health_id,
    };
    pub use crate::controller::outputs::{Output, OutputSlot, OutputState, Withdrawals};
    pub use crate::controller::pins::{Pin, PinState};
    pub use crate::controller::setup::{Declarations, Mistake};
    #[cfg(feature = "can")]
    pub use crate::controller::timeouts::{BoardTiming, DEFAULT_BUS_LOAD, HIGHEST_BUS_LOAD, check_output_load};
    #[cfg(feature = "time")]
    pub use crate::controller::timers::follow_deadline;
    pub use crate::controller::warning::{CycleWarning, WarningKind};
}
