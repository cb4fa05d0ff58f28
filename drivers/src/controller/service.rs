//! Passes the board's state to the engine's service logic, and carries out its actions.

use core::task::{Context, Waker};

use quoring_core::{Duration, Instant, Members};
use quoring_ports::Clock;

use super::outputs::Repeater;
use super::{Board, Controller, Reason};
use crate::Diagnosis;
use crate::engine::controller::{
    BEGIN, BoardFacts, ButtonAction, ERASE, ErrorCode, FrameAddress, ServiceActions, ServiceFrame, ServiceReason,
    WarningKind,
};
use crate::plain::{PlainNode, Request};
use crate::transport::can::CanFrame;
use crate::typed::TypedState;

/// The period of the service's frames.
const PERIOD: Duration = Duration::from_millis(1000);

/// A button for the technician. It acts when it is released after 3 to 15 seconds, and only on a
/// board that has had no leader for 10 seconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Button {
    /// On board 0 of a new machine, commissions the machine. On the only surviving board, rescues
    /// the machine, if all other slots hold blank spares.
    Begin,
    /// Erases a board, if it hears no other board or its node is not running.
    Erase,
}

/// What the service keeps besides the engine's state.
pub(super) struct ServiceState {
    /// The button that a service tool has pressed, or 0.
    pressed: u8,
    /// The request that makes the spares voters.
    adding: Option<Request>,
    diagnosis: Diagnosis,
    health: Repeater,
    reason: Repeater,
    announcement: Repeater,
}

impl ServiceState {
    pub(super) fn new() -> Self {
        let due = Repeater::default();
        Self { pressed: 0, adding: None, diagnosis: Diagnosis::new(), health: due, reason: due, announcement: due }
    }
}

impl<S: TypedState, B: Board, const BYTES: usize, const FRAME: usize, const PAGES: usize>
    Controller<'_, S, B, BYTES, FRAME, PAGES>
{
    /// Acts in the next cycle as if this button had been held, for a service tool in place of the
    /// buttons. Call it only on an operator's direct request.
    pub const fn press(&mut self, button: Button) {
        self.service.pressed = match button {
            Button::Begin => BEGIN,
            Button::Erase => ERASE,
        };
    }

    /// Runs one cycle of the service. Returns whether the next cycle has work at once.
    pub(super) fn serve(&mut self) -> bool {
        let now = self.clock.now();
        let cause =
            if let Some(ServiceReason::Input { cause, .. }) = self.unfitness { cause } else { WarningKind::NONE };
        let reason = self.reason().map(|reason| reason.for_frame(cause));
        let facts = self.facts(now, reason);
        // The poll of the node may have stalled, and left announcements in the port.
        let has_frames = self.hardware.borrow_mut().frames.receive(&mut Context::from_waker(Waker::noop()));
        let actions = self.hardware.borrow_mut().frames.step_service(&facts);
        self.send_service_frames(now, reason, actions.announce);
        if let Some(machine) = actions.join {
            self.error = self.launcher.adopt(machine).err();
        }
        let has_request = self.make_requests(&actions);
        match actions.action {
            Some(ButtonAction::CreateMachine) => {
                self.error = self.launcher.adopt(self.launcher.new_machine_id(&self.clock)).err();
            }
            Some(repair) => self.repair(repair),
            None => {}
        }
        has_request || has_frames
    }

    fn facts(&mut self, now: Instant, reason: Option<ServiceReason>) -> BoardFacts {
        let board = &mut self.hardware.borrow_mut().board;
        let config = &self.launcher.config;
        BoardFacts {
            now,
            id: config.id,
            boards: config.voters,
            election_timeout: config.election_timeout,
            machine: config.cluster.0,
            buttons: BEGIN * u8::from(board.is_begin_pressed()) + ERASE * u8::from(board.is_erase_pressed()),
            pressed: core::mem::take(&mut self.service.pressed),
            has_error: self.error.is_some(),
            is_firmware_too_old: reason == Some(ServiceReason::Error(ErrorCode::FIRMWARE.0.unsigned_abs() as u8)),
            node: self.node.as_ref().map(PlainNode::service_facts),
        }
    }

    fn send_service_frames(&mut self, now: Instant, reason: Option<ServiceReason>, announce: Option<u32>) {
        let (health_id, config, service) = (self.settings.health_id, &self.launcher.config, &mut self.service);
        // A port refuses a frame that it cannot withdraw in time. The timeout outlasts any stall.
        let end = now + config.election_timeout.max(PERIOD);
        let send = |repeater: &mut Repeater, id: u32, data: &[u8]| {
            if let Some(id) = (FrameAddress { id, ..FrameAddress::of(health_id) }).can_id() {
                repeater.send(&mut self.hardware.borrow_mut().board, &CanFrame::new(id, data), now, end, PERIOD);
            }
        };
        if let Some(node) = self.node.as_ref().filter(|_| now >= service.health.due) {
            let health = node.health(&mut service.diagnosis).encode();
            send(&mut service.health, health_id + u32::from(config.id.get()), &health);
        }
        if let Some((id, data)) = reason.map(|reason| ServiceFrame::encode_reason(health_id, config.id, reason)) {
            send(&mut service.reason, id, &data);
        }
        if let Some((id, data)) =
            announce.map(|machine| ServiceFrame::encode_announcement(health_id, config.id, machine))
        {
            send(&mut service.announcement, id, &data);
        }
    }

    /// Returns whether the node has a new request.
    fn make_requests(&mut self, actions: &ServiceActions) -> bool {
        let Some(node) = &mut self.node else { return false };
        let is_commissioned = actions.commission && node.commission().is_ok();
        // The request waits for the spares. If it fails, a later cycle repeats it.
        if let Some(request) = self.service.adding {
            self.service.adding = node.result(request).is_pending().then_some(request);
        } else if actions.add_spares {
            self.service.adding = node.set_members(Members::voters(self.launcher.config.voters)).ok();
        }
        is_commissioned
    }

    /// Stops the node, changes its log, and resets the board. Pressing the button again retries a
    /// failed repair.
    fn repair(&mut self, repair: ButtonAction) {
        let tag = self.node.as_ref().map(PlainNode::log_tag);
        self.node = None;
        self.error = Some(Reason::Restarting);
        self.hardware.borrow_mut().is_blocking = true;
        self.hardware.borrow_mut().board.drive_until(Instant(0));
        match (repair, tag) {
            (ButtonAction::Erase, _) => self.launcher.erase(),
            (_, Some(tag)) => self.launcher.rescue(tag),
            (_, None) => {}
        }
        self.hardware.borrow_mut().board.reset();
    }
}
