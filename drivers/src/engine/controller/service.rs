//! The maintenance part of a cycle: it sends the status frames, and carries out what
//! `service_rules` decides about the machine id, commissioning and repairs.

use quoring_core::{Duration, Instant, Members, NodeId, NodeSet, Role};
use quoring_ports::{Clock, Link, PolledStore};
use quoring_ring::{DEFAULT_CRC32C, continue_crc32c};

use super::binding::{Binding, OutgoingFrame, ServiceBinding};
use super::cycle::NodePhase;
use super::error_code::ErrorCode;
use super::frames::ServiceFrame;
use super::identifiers::FrameAddress;
use super::inbox::ServiceInbox;
use super::service_rules::{BoardFacts, ButtonAction, NodeFacts, ServiceActions, ServiceRules};
use super::{BUSES, machine_id, outputs};
use crate::plain::{PlainNode, Request};
use crate::status::Diagnosis;

/// The period of the maintenance frames.
const PERIOD: Duration = Duration::from_millis(1000);

/// The settings of the maintenance part.
#[derive(Clone, Copy, Debug)]
pub struct ServiceSettings {
    /// The identifier of board 0's health frame.
    pub health: FrameAddress,
    /// This board.
    pub id: NodeId,
    /// All boards of the machine, with the witness; at most [`BOARDS`](super::BOARDS).
    pub boards: NodeSet,
    /// Whether the machine id is in the flash. Otherwise the firmware has a fixed one.
    pub has_id_page: bool,
}

/// The state of a board's maintenance part.
#[derive(Debug)]
pub struct BoardService {
    settings: ServiceSettings,
    is_id_loaded: bool,
    /// The request that makes the spares voters.
    adding: Option<Request>,
    /// When each [`Kind`] of frame is next due on each bus.
    due: [[Instant; BUSES]; 3],
    diagnosis: Diagnosis,
    rules: ServiceRules,
}

#[derive(Clone, Copy)]
enum Kind {
    Health,
    Reason,
    Announcement,
}

impl BoardService {
    /// Creates the state at the board's start.
    pub fn new(settings: ServiceSettings) -> Self {
        Self {
            settings,
            is_id_loaded: false,
            adding: None,
            due: Default::default(),
            diagnosis: Diagnosis::new(),
            rules: ServiceRules::default(),
        }
    }

    /// Lets the cycle start the node only if the board has a machine id.
    pub fn find_machine<'a>(&mut self, binding: &mut impl ServiceBinding<'a>) {
        let mut loaded = Ok(());
        if self.settings.has_id_page && !self.is_id_loaded {
            self.is_id_loaded = true;
            loaded = binding.reserve_id_page().and_then(|()| load_machine_id(binding));
        }
        let phase = match loaded {
            Ok(()) if binding.machine_id() == 0 => NodePhase::Blank,
            Ok(()) => NodePhase::New,
            Err(error) => NodePhase::Failed(error),
        };
        let state = binding.state();
        state.phase = phase;
        state.needs_commission = true;
    }

    /// Runs the maintenance part of a cycle. `pressed` is the button that a maintenance tool has
    /// pressed since the last one, or 0.
    pub fn serve<'a>(&mut self, binding: &mut impl ServiceBinding<'a>, inbox: &ServiceInbox, pressed: u8) {
        if !binding.state().runs() {
            binding.tend_buses();
        }
        let facts = self.board_facts(binding, pressed);
        // The frames are timestamped now. With a timestamp from before a long erase, the other
        // boards would seem silent, which permits ERASE.
        self.rules.hear(&facts, inbox);
        let actions = self.rules.step(&facts);
        self.send_frames(binding, &facts, actions.announce);
        if let Some(machine) = actions.join {
            adopt(binding, machine);
        }
        self.make_requests(binding, &actions);
        match actions.action {
            Some(ButtonAction::CreateMachine) => {
                let machine = new_machine_id(binding, facts.now);
                adopt(binding, machine);
            }
            Some(ButtonAction::Rescue) => self.rescue(binding),
            Some(ButtonAction::Erase) => self.erase(binding),
            None => {}
        }
    }

    fn board_facts<'a>(&self, binding: &mut impl ServiceBinding<'a>, pressed: u8) -> BoardFacts {
        let error = binding.state().error();
        BoardFacts {
            now: binding.now(),
            id: self.settings.id,
            boards: self.settings.boards,
            election_timeout: binding.state().checks.settings.election_timeout,
            machine: binding.machine_id(),
            buttons: binding.buttons(),
            pressed,
            has_error: error.is_some(),
            needs_other_firmware: error.is_some_and(ErrorCode::needs_other_firmware),
            node: binding.with_node(|node, _| node_facts(node)),
        }
    }

    fn send_frames<'a>(&mut self, binding: &mut impl ServiceBinding<'a>, facts: &BoardFacts, announce: Option<u32>) {
        let health_id = self.settings.health.id;
        if self.due[Kind::Health as usize].iter().any(|&due| facts.now >= due)
            && let Some(health) = binding.health(&mut self.diagnosis)
        {
            self.repeat(binding, facts, Kind::Health, health_id + u32::from(facts.id.get()), &health.encode());
        }
        if let Some(reason) = binding.state().reason() {
            let (id, data) = ServiceFrame::encode_reason(health_id, facts.id, reason);
            self.repeat(binding, facts, Kind::Reason, id, &data);
        }
        if let Some(machine) = announce {
            let (id, data) = ServiceFrame::encode_announcement(health_id, facts.id, machine);
            self.repeat(binding, facts, Kind::Announcement, id, &data);
        }
    }

    /// Sends a frame on each bus on which it is due.
    fn repeat<'a>(&mut self, binding: &mut impl Binding<'a>, facts: &BoardFacts, kind: Kind, id: u32, data: &[u8]) {
        // A port refuses a frame that it cannot withdraw in time. The timeout outlasts any stall.
        let end = facts.now + facts.election_timeout.max(PERIOD);
        for (bus, due) in (0..).zip(&mut self.due[kind as usize]) {
            let frame = OutgoingFrame { address: FrameAddress { id, bus, ..self.settings.health }, is_fd: false, data };
            outputs::repeat(binding, &frame, facts.now..end, PERIOD, due);
        }
    }

    fn make_requests<'a>(&mut self, binding: &mut impl Binding<'a>, actions: &ServiceActions) {
        binding.with_node(|node, state| {
            state.has_work |= actions.commission && node.commission().is_ok();
            // The request waits for the spares. If it fails, a later cycle repeats it.
            if let Some(request) = self.adding {
                self.adding = node.result(request).is_pending().then_some(request);
            } else if actions.add_spares {
                self.adding = node.set_members(Members::voters(self.settings.boards)).ok();
                state.has_work |= self.adding.is_some();
            }
        });
    }

    /// Makes this board the only voter of its log. The next start shows whether a repair has
    /// worked, and the button repeats it.
    fn rescue<'a>(&self, binding: &mut impl ServiceBinding<'a>) {
        let Some(tag) = binding.with_node(|node, _| node.log_tag()) else { return };
        stop(binding);
        binding.continue_log(tag, NodeSet::EMPTY.with(self.settings.id));
        binding.reset();
    }

    /// Makes the board blank. The id is erased last, so that a log never exists without it.
    fn erase<'a>(&self, binding: &mut impl ServiceBinding<'a>) {
        stop(binding);
        if binding.format_log() && self.settings.has_id_page {
            _ = store_machine_id(binding, 0);
        }
        binding.reset();
    }
}

fn node_facts(node: &PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>) -> NodeFacts {
    let status = node.status();
    let leader = status.leader.filter(|_| status.role != Role::Halted);
    NodeFacts {
        has_entries: status.last.0 > 0,
        is_recovering: status.is_recovering,
        leader,
        voters: status.members.voters,
        // Only a rescue needs it, and it takes time in each cycle.
        wait: if leader.is_none() { node.waits_for() } else { None },
    }
}

fn load_machine_id<'a>(binding: &mut impl ServiceBinding<'a>) -> Result<(), ErrorCode> {
    machine_id::load(&mut binding.flash()?).map(|machine| binding.set_machine_id(machine))
}

fn store_machine_id<'a>(binding: &mut impl ServiceBinding<'a>, machine: u32) -> Result<(), ErrorCode> {
    machine_id::store(&mut binding.flash()?, machine).map(|()| binding.set_machine_id(machine))
}

/// Stores a machine id, unless the board turns out to have one: the first read may have failed.
fn adopt<'a>(binding: &mut impl ServiceBinding<'a>, machine: u32) {
    let mut result = load_machine_id(binding);
    if result.is_ok() && binding.machine_id() == 0 {
        result = store_machine_id(binding, machine);
    }
    if let Err(error) = result {
        binding.state().phase = NodePhase::Failed(error);
    }
}

/// The time differs between machines even if the chip has no unique id and no random numbers.
fn new_machine_id<'a>(binding: &mut impl ServiceBinding<'a>, now: Instant) -> u32 {
    let (seed, board) = binding.seeds();
    let numbers = [seed, now.0, board.into()].map(u64::to_le_bytes);
    continue_crc32c(DEFAULT_CRC32C, 0, numbers.as_flattened()).max(1)
}

fn stop<'a>(binding: &mut impl ServiceBinding<'a>) {
    binding.state().phase = NodePhase::Failed(ErrorCode::HALTED);
    binding.for_each_pin(|binding, pin, _| _ = binding.drive_until(pin.number, Instant(0)));
    binding.stop_node();
}
