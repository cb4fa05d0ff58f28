//! The maintenance part of a cycle: it sends the status frames, and carries out what
//! `rules` decides about the machine id, commissioning and repairs.

mod buttons;
mod frames;
mod inbox;
mod machine_id;
mod rules;
mod silent_devices;

use core::mem::replace;

use quoring_core::{Duration, Instant, Members, NodeId, NodeSet, Role};
use quoring_ports::{Clock, Link, PolledStore};
use quoring_ring::{DEFAULT_CRC32C, continue_crc32c};

pub use self::buttons::{BEGIN, ERASE};
pub use self::frames::{BoardReason, MaintenanceFrame, is_valid_health_id};
pub use self::inbox::MaintenanceInbox;
use self::rules::{BoardStatus, ButtonAction, MaintenanceActions, MaintenanceRules, NodeStatus};
use self::silent_devices::LeaderReport;
use super::BUSES;
use super::binding::{Binding, MaintenanceBinding, OutgoingFrame};
use super::commands::StopCause;
use super::cycle::NodePhase;
use super::error_code::ErrorCode;
use super::identifiers::FrameAddress;
use crate::plain::{PlainNode, Request};
use crate::status::Diagnosis;

/// The maximum number of boards in a machine.
pub const BOARDS: usize = 8;

/// The period of the maintenance frames.
const PERIOD: Duration = Duration::from_millis(1000);

/// The settings of the maintenance part.
#[derive(Clone, Copy, Debug)]
pub struct MaintenanceSettings {
    /// The identifier of board 0's health frame.
    pub health: FrameAddress,
    /// This board.
    pub id: NodeId,
    /// All boards of the machine, with the witness; at most [`BOARDS`].
    pub boards: NodeSet,
    /// Whether the machine id is in the flash. Otherwise the firmware has a fixed one.
    pub has_id_page: bool,
}

/// The state of a board's maintenance part.
#[derive(Debug)]
pub struct Maintenance {
    settings: MaintenanceSettings,
    is_id_loaded: bool,
    has_noted_rescue: bool,
    /// Whether the last cycle has had a stop as its reason.
    was_stopping: bool,
    /// The request that makes the spares voters.
    adding: Option<Request>,
    /// When each [`Kind`] of frame is next due on each bus.
    due: [[Instant; BUSES]; 4],
    diagnosis: Diagnosis,
    rules: MaintenanceRules,
    leader_report: LeaderReport,
    /// The number of missing monitored inputs that this board reports as the leader, or 0.
    silent_devices: u8,
}

#[derive(Clone, Copy)]
enum Kind {
    Health,
    Reason,
    Announcement,
    SilentDevices,
}

impl Maintenance {
    /// Creates the state at the board's start.
    pub fn new(settings: MaintenanceSettings) -> Self {
        Self {
            settings,
            is_id_loaded: false,
            has_noted_rescue: false,
            was_stopping: false,
            adding: None,
            due: Default::default(),
            diagnosis: Diagnosis::new(),
            rules: MaintenanceRules::default(),
            leader_report: LeaderReport::default(),
            silent_devices: 0,
        }
    }

    /// Lets the cycle start the node only if the board has a machine id.
    pub fn find_machine<'a>(&mut self, binding: &mut impl MaintenanceBinding<'a>) {
        let mut loaded = Ok(());
        if self.settings.has_id_page && !self.is_id_loaded {
            self.is_id_loaded = true;
            loaded = binding.reserve_id_page().and_then(|()| load_machine_id(binding));
        }
        binding.state().phase = match loaded {
            Ok(()) if binding.machine_id() == 0 => NodePhase::Blank,
            Ok(()) => NodePhase::New,
            Err(error) => NodePhase::Failed(error),
        };
    }

    /// Runs the maintenance part of a cycle. `pressed` is the button that a maintenance tool has
    /// pressed since the last one, or 0.
    pub fn serve<'a>(&mut self, binding: &mut impl MaintenanceBinding<'a>, inbox: &MaintenanceInbox, pressed: u8) {
        if !binding.state().runs() {
            binding.tend_buses();
        }
        let board = self.board_status(binding, pressed);
        // The frames are timestamped now. With a timestamp from before a long erase, the other
        // boards would seem silent, which permits ERASE.
        self.rules.hear(&board, inbox);
        let actions = self.rules.step(&board);
        let state = binding.state();
        state.gate.neighbors = self.rules.neighbors(&board);
        // The board stays the only voter until the stop is applied, so a restart owes it again.
        if actions.is_rescued && !replace(&mut self.has_noted_rescue, true) {
            state.owe_stop(StopCause::Rescue);
        }
        self.send_frames(binding, &board, actions.announce);
        self.compare_inputs(binding, &board, inbox);
        if let Some(machine) = actions.join {
            adopt(binding, machine);
        }
        self.make_requests(binding, &actions);
        match actions.action {
            Some(ButtonAction::CreateMachine) => {
                let machine = new_machine_id(binding, board.now);
                adopt(binding, machine);
            }
            Some(ButtonAction::Rescue) => self.rescue(binding),
            Some(ButtonAction::Erase) => self.erase(binding),
            None => {}
        }
    }

    fn board_status<'a>(&self, binding: &mut impl MaintenanceBinding<'a>, pressed: u8) -> BoardStatus {
        let error = binding.state().error();
        BoardStatus {
            now: binding.now(),
            id: self.settings.id,
            boards: self.settings.boards,
            election_timeout: binding.state().checks.settings.election_timeout,
            machine: binding.machine_id(),
            buttons: binding.buttons(),
            pressed,
            has_error: error.is_some(),
            needs_other_firmware: error.is_some_and(ErrorCode::needs_other_firmware),
            node: binding.with_node(|node, _| node_status(node)),
        }
    }

    fn send_frames<'a>(
        &mut self,
        binding: &mut impl MaintenanceBinding<'a>,
        board: &BoardStatus,
        announce: Option<u32>,
    ) {
        let health_id = self.settings.health.id;
        if self.due[Kind::Health as usize].iter().any(|&due| board.now >= due)
            && let Some(health) = binding.health(&mut self.diagnosis)
        {
            self.repeat(binding, board, Kind::Health, health_id + u32::from(board.id.get()), &health.encode());
        }
        let reason = binding.state().reason();
        // A stop lasts only a moment, so its cause must not wait for the next period.
        let is_stopping = matches!(reason, Some(BoardReason::Stopping(_)));
        if !replace(&mut self.was_stopping, is_stopping) && is_stopping {
            self.due[Kind::Reason as usize] = Default::default();
        }
        if let Some(reason) = reason {
            let (id, data) = MaintenanceFrame::encode_reason(health_id, board.id, reason);
            self.repeat(binding, board, Kind::Reason, id, &data);
        }
        if let Some(machine) = announce {
            let (id, data) = MaintenanceFrame::encode_announcement(health_id, board.id, machine);
            self.repeat(binding, board, Kind::Announcement, id, &data);
        }
    }

    fn compare_inputs<'a>(&mut self, binding: &mut impl Binding<'a>, board: &BoardStatus, inbox: &MaintenanceInbox) {
        let count = self.leader_report.compare(board, inbox, &mut binding.state().checks);
        if core::mem::replace(&mut self.silent_devices, count) != count {
            self.due[Kind::SilentDevices as usize] = Default::default();
        }
        if count > 0 {
            let (id, data) = MaintenanceFrame::encode_silent_devices(self.settings.health.id, board.id, count);
            self.repeat(binding, board, Kind::SilentDevices, id, &data);
        }
    }

    /// Sends a frame on each bus on which it is due.
    fn repeat<'a>(&mut self, binding: &mut impl Binding<'a>, board: &BoardStatus, kind: Kind, id: u32, data: &[u8]) {
        // A port refuses a frame that it cannot withdraw in time. The timeout outlasts any stall.
        let end = board.now + board.election_timeout.max(PERIOD);
        for (bus, due) in (0..).zip(&mut self.due[kind as usize]) {
            let frame = OutgoingFrame { address: FrameAddress { id, bus, ..self.settings.health }, is_fd: false, data };
            if board.now >= *due && binding.send_until(&frame, end) != ErrorCode::BUSY {
                *due = board.now + PERIOD;
            }
        }
    }

    fn make_requests<'a>(&mut self, binding: &mut impl Binding<'a>, actions: &MaintenanceActions) {
        binding.with_node(|node, state| {
            state.has_work |= actions.commission && node.commission().is_ok();
            // The request waits for the spares. If it fails, a later cycle repeats it.
            if let Some(request) = self.adding {
                self.adding = node.result(request).is_pending().then_some(request);
            } else if actions.is_rescued && node.raft().leads().is_some() && !state.stop.is_owed() {
                self.adding = node.set_members(Members::voters(self.settings.boards)).ok();
                state.has_work |= self.adding.is_some();
            }
        });
    }

    /// Makes this board the only voter of its log. The next start shows whether a repair has
    /// worked, and the button repeats it.
    fn rescue<'a>(&self, binding: &mut impl MaintenanceBinding<'a>) {
        let Some(tag) = binding.with_node(|node, _| node.log_tag()) else { return };
        stop(binding);
        binding.continue_log(tag, NodeSet::EMPTY.with(self.settings.id));
        binding.reset();
    }

    /// Makes the board blank. The id is erased last, so that a log never exists without it.
    fn erase<'a>(&self, binding: &mut impl MaintenanceBinding<'a>) {
        stop(binding);
        if binding.format_log() && self.settings.has_id_page {
            _ = store_machine_id(binding, 0);
        }
        binding.reset();
    }
}

fn node_status(node: &PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>) -> NodeStatus {
    let status = node.status();
    let leader = status.leader.filter(|_| status.role != Role::Halted);
    NodeStatus {
        has_entries: status.last.0 > 0,
        is_recovering: status.is_recovering,
        leader,
        voters: status.members.voters,
        // Only a rescue needs it, and it takes time in each cycle.
        wait: if leader.is_none() { node.waits_for() } else { None },
    }
}

fn load_machine_id<'a>(binding: &mut impl MaintenanceBinding<'a>) -> Result<(), ErrorCode> {
    machine_id::load(&mut binding.flash()?).map(|machine| binding.set_machine_id(machine))
}

fn store_machine_id<'a>(binding: &mut impl MaintenanceBinding<'a>, machine: u32) -> Result<(), ErrorCode> {
    machine_id::store(&mut binding.flash()?, machine).map(|()| binding.set_machine_id(machine))
}

/// Stores a machine id, unless the board turns out to have one: the first read may have failed.
fn adopt<'a>(binding: &mut impl MaintenanceBinding<'a>, machine: u32) {
    let mut result = load_machine_id(binding);
    if result.is_ok() && binding.machine_id() == 0 {
        result = store_machine_id(binding, machine);
    }
    if let Err(error) = result {
        binding.state().phase = NodePhase::Failed(error);
    }
}

/// The time differs between machines even if the chip has no unique id and no random numbers.
fn new_machine_id<'a>(binding: &mut impl MaintenanceBinding<'a>, now: Instant) -> u32 {
    let (seed, board) = binding.seeds();
    let numbers = [seed, now.0, board.into()].map(u64::to_le_bytes);
    continue_crc32c(DEFAULT_CRC32C, 0, numbers.as_flattened()).max(1)
}

fn stop<'a>(binding: &mut impl MaintenanceBinding<'a>) {
    binding.state().phase = NodePhase::Failed(ErrorCode::HALTED);
    binding.for_each_pin(&mut |binding, pin, _| binding.drive_until(pin.number, Instant(0)));
    binding.stop_node();
}
