//! `quoring_service.h`

use quoring::parts::controller::{self, BOARDS, BoardFacts, ButtonAction, MachineService, ServiceFrame, ServiceReason};
use quoring::store::medium::{Geometry, Medium};
use quoring::{Duration, Instant, NodeId, NodeSet};

use crate::code::Code;
use crate::config::RawConfig;
use crate::devices::Flash;
use crate::ffi::{In, Kept, Out, RawCanFrame};
use crate::handle::NodeHandle;

/// `quoring_service_facts_t`
#[repr(C)]
pub struct RawFacts {
    pub now_us: u64,
    pub health_id: u32,
    pub cluster: u32,
    pub election_timeout_us: u32,
    pub announced: [u32; BOARDS],
    pub error: Code,
    pub reason_id: u32,
    pub reason_kind: u8,
    pub reason_bus: u8,
    pub heard: u8,
    pub id: u8,
    pub nodes: u8,
    pub buttons: u8,
    pub pressed: u8,
    pub heard_reason: u8,
    pub reason_cause: u8,
    pub reserved: [u8; 11],
}

/// `quoring_service_frame_t`
#[repr(C)]
#[derive(Default)]
pub struct RawServiceFrame {
    pub id: u32,
    pub size: u8,
    pub data: [u8; 8],
}

/// `quoring_service_orders_t`
#[repr(C)]
#[derive(Default)]
pub struct RawOrders {
    pub announcement: RawServiceFrame,
    pub reason: RawServiceFrame,
    pub join: u32,
    pub commission: bool,
    pub add_spares: bool,
    pub action: u8,
    pub reserved: [u8; 9],
}

pub const fn action_number(action: ButtonAction) -> u8 {
    match action {
        ButtonAction::CreateMachine => 1,
        ButtonAction::Rescue => 2,
        ButtonAction::Erase => 3,
    }
}

pub fn step(
    mut service: Kept<MachineService>,
    node: NodeHandle,
    facts: In<RawFacts>,
    out: Out<RawOrders>,
) -> Result<(), Code> {
    let (service, facts) = (service.get()?, facts.aligned()?);
    let mut started = None;
    if let Ok(handle) = node.get() {
        handle.inspect(|node| {
            started = Some(node.service_facts());
            Ok(())
        })?;
    }
    let board = BoardFacts {
        now: Instant(facts.now_us),
        id: NodeId::new(facts.id).ok_or(Code::E_NODES)?,
        boards: NodeSet::first(facts.nodes.into()),
        election_timeout: Duration(facts.election_timeout_us.into()),
        machine: facts.cluster,
        buttons: facts.buttons,
        pressed: facts.pressed,
        has_error: facts.error != Code::OK,
        is_firmware_too_old: facts.error == Code::E_FIRMWARE,
        node: started,
    };
    for (other, &machine) in facts.announced.iter().enumerate().filter(|(other, _)| facts.heard >> other & 1 == 1) {
        service.hear(board.now, other, machine);
    }
    if facts.heard_reason != 0 {
        service.hear_reason(board.now);
    }
    let orders = service.step(&board);
    let mut raw = RawOrders {
        join: orders.join.unwrap_or(0),
        commission: orders.commission,
        add_spares: orders.add_spares,
        action: orders.action.map_or(0, action_number),
        ..RawOrders::default()
    };
    if let Some(machine) = orders.announce {
        let (id, [a, b, c, d]) = ServiceFrame::encode_announcement(facts.health_id, board.id, machine);
        raw.announcement = RawServiceFrame { id, size: 4, data: [a, b, c, d, 0, 0, 0, 0] };
    }
    if facts.reason_kind != 0 {
        let detail = if board.has_error { facts.error.0.unsigned_abs() as u8 } else { facts.reason_cause };
        let reason = ServiceReason::new(facts.reason_kind, facts.reason_bus, detail, facts.reason_id);
        let (id, data) = ServiceFrame::encode_reason(facts.health_id, board.id, reason);
        raw.reason = RawServiceFrame { id, size: 8, data };
    }
    out.write(raw)
}

pub fn hear(health_id: u32, frame: In<RawCanFrame>, announced: Out<u32>) -> Code {
    let heard = frame.aligned().and_then(|frame| {
        if ServiceFrame::is_reason(health_id, frame.id) {
            return Ok(Code(BOARDS as i32));
        }
        let data = frame.data.get(..frame.size.into()).unwrap_or_default();
        let (board, machine) = ServiceFrame::decode_announcement(health_id, frame.id, data).ok_or(Code::E_ARGUMENT)?;
        announced.write(machine).map(|()| Code(board.get().into()))
    });
    heard.unwrap_or_else(|error| error)
}

pub fn load_id(config: In<RawConfig>, id: Out<u32>) -> Result<(), Code> {
    let config = config.check()?.get();
    let mut flash = Flash::new(&config.flash, &config.clock, config.additions.hooks);
    let Geometry { pages, page, .. } = flash.geometry();
    let loaded = controller::load_machine_id(pages, page, &mut |offset, bytes| flash.read(offset, bytes).is_ok());
    id.write(loaded.map_err(|_| Code::E_FLASH)?)
}

pub fn id_page(id: u32, bytes: Out<[u8; 8]>) -> Result<(), Code> {
    bytes.write(controller::id_page(id))
}
