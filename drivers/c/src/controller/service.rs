//! The maintenance part of a C program. Only [`add`] links it.

use quoring::clock::Clock;
use quoring::parts::Late;
use quoring::parts::controller::{
    BEGIN, BOARDS, BoardService, ERASE, ErrorCode, FrameAddress, ServiceBinding, ServiceInbox, ServiceSettings,
    is_valid_health_id,
};
use quoring::repair::LogTag;
use quoring::status::{Diagnosis, Health};
use quoring::{NodeId, NodeSet};

use super::{CBinding, RawBinding, address};
use crate::code::{Code, require};
use crate::devices::{BoardClock, Flash};
use crate::ffi::{EXTENDED, In, Kept, RawCanFrame};
use crate::functions;
use crate::handle::NodeHandle;
use crate::waits::symptoms;

/// `quoring_binding_service_t`
pub type ServiceMemory = Late<BoardService>;

/// The size of `memory` in `quoring_binding_service_t`.
pub const MEMORY: usize = 320;
const _: () = assert!(size_of::<ServiceMemory>() <= MEMORY, "enlarge it in the header, too");

/// What [`add`] stores in a binding. It is all zeros without maintenance.
#[repr(C)]
pub(super) struct AddedService {
    pub(super) code: Option<&'static ServiceCode>,
    /// `None` also while the maintenance part runs.
    memory: Option<&'static mut ServiceMemory>,
    inbox: Option<&'static ServiceInbox>,
    health_id: u32,
    flags: u8,
}

impl AddedService {
    /// Returns the identifier of board 0's health frame, if there is a maintenance part.
    pub(super) fn health(&self) -> Option<FrameAddress> {
        self.code.map(|_| address(self.health_id, self.flags, 0))
    }
}

/// The functions through which a controller reaches its maintenance part.
pub(super) struct ServiceCode {
    pub(super) open: fn(&mut CBinding) -> Result<(), Code>,
    pub(super) find_machine: fn(&mut CBinding),
    pub(super) serve: fn(&mut CBinding),
}

pub fn add(
    raw: Kept<RawBinding>,
    memory: Option<&'static mut ServiceMemory>,
    inbox: Option<&'static ServiceInbox>,
    health_id: u32,
    flags: u8,
) -> Result<(), Code> {
    let code = Some(&ServiceCode { open, find_machine, serve });
    CBinding::new(raw)?.raw().memory.service = AddedService { code, memory, inbox, health_id, flags };
    Ok(())
}

pub fn hear(inbox: Option<&ServiceInbox>, health_id: u32, frame: In<RawCanFrame>) -> Result<(), Code> {
    let frame = frame.aligned()?;
    let data = frame.data.get(..frame.size.into()).unwrap_or_default();
    inbox.ok_or(Code::E_ARGUMENT).map(|inbox| inbox.hear(health_id, frame.id, data))
}

/// Checks the settings, and creates the maintenance part.
fn open(binding: &mut CBinding) -> Result<(), Code> {
    let config = binding.raw().config.read()?;
    let board = binding.board().ok_or(Code::E_ARGUMENT)?;
    let added = &mut binding.raw().memory.service;
    let health = address(added.health_id, added.flags, 0);
    require(is_valid_health_id(health) && added.flags <= EXTENDED, Code::E_BUS)?;
    require(board.has_bus(0) && board.reset.is_present(), Code::E_CALLBACK)?;
    let boards = NodeSet::first(config.nodes.into());
    let are_all_voters = config.first_voters == 0 || config.first_voters == boards.bits();
    require(usize::from(config.nodes) <= BOARDS && are_all_voters, Code::E_NODES)?;
    let id = NodeId::new(config.id).filter(|id| boards.contains(*id)).ok_or(Code::E_NODES)?;
    let has_id_page = config.cluster == 0;
    require(!has_id_page || config.additions.witness_code.is_none(), Code::E_WITNESS)?;
    let memory = added.memory.as_mut().ok_or(Code::E_ARGUMENT)?;
    memory.fill(BoardService::new(ServiceSettings { health, id, boards, has_id_page }));
    Ok(())
}

fn find_machine(binding: &mut CBinding) {
    with_service(binding, |service, binding| service.find_machine(binding));
}

fn serve(binding: &mut CBinding) {
    let raw = binding.raw();
    let pressed = core::mem::take(&mut raw.pressed);
    if let Some(inbox) = raw.memory.service.inbox {
        with_service(binding, |service, binding| service.serve(binding, inbox, pressed));
    }
}

fn with_service(binding: &mut CBinding, run: impl FnOnce(&mut BoardService, &mut CBinding)) {
    // A program may add the maintenance part after it has opened the controller.
    if matches!(binding.raw().memory.service.memory, Some(Late::Empty)) {
        _ = open(binding);
    }
    let mut memory = binding.raw().memory.service.memory.take();
    if let Some(Late::Filled(service)) = &mut memory {
        run(service, binding);
    }
    binding.raw().memory.service.memory = memory;
}

impl ServiceBinding<'static> for CBinding {
    type Flash = Flash;

    fn buttons(&mut self) -> u8 {
        let Some(board) = self.board() else { return 0 };
        let [begin, erase] = [board.is_begin_pressed, board.is_erase_pressed].map(|button| button.run() == Some(true));
        BEGIN * u8::from(begin) + ERASE * u8::from(erase)
    }

    fn health(&mut self, diagnosis: &mut Diagnosis) -> Option<Health> {
        let handle = self.raw().node.get().ok()?;
        handle.enter(|node| Ok(symptoms(node).health(diagnosis))).ok()
    }

    fn tend_buses(&mut self) {
        let tend_bus = self.raw().tend_bus;
        tend_bus.run();
    }

    fn machine_id(&mut self) -> u32 {
        self.raw().config.cluster()
    }

    fn set_machine_id(&mut self, id: u32) {
        self.raw().config.set_cluster(id);
    }

    fn seeds(&mut self) -> (u64, u32) {
        let Ok(config) = self.raw().config.read() else { return (0, 0) };
        let clock =
            BoardClock::new(config.clock, config.chip_id.bytes(config.chip_id_size).unwrap_or_default(), config.random);
        (clock.seed(), clock.board())
    }

    fn reserve_id_page(&mut self) -> Result<(), ErrorCode> {
        let config = self.raw().config;
        let flash = config.read()?.flash;
        require(flash.can_read_and_write(), Code::E_CALLBACK)?;
        config.set_log_pages(flash.log_pages.checked_sub(1).ok_or(Code::E_LOG_SPACE)?);
        Ok(())
    }

    fn flash(&mut self) -> Result<Flash, ErrorCode> {
        let config = self.raw().config.read()?;
        Ok(Flash::new(&config.flash, &config.clock, config.additions.hooks))
    }

    fn stop_node(&mut self) {
        self.raw().node = NodeHandle::NONE;
    }

    fn continue_log(&mut self, tag: LogTag, voters: NodeSet) {
        let Some((memory, size)) = self.board().map(|board| board.memory()) else { return };
        _ = functions::continue_log(memory, size, self.raw().config.as_input(), voters.bits(), tag.0);
    }

    fn format_log(&mut self) -> bool {
        let Some((memory, size)) = self.board().map(|board| board.memory()) else { return false };
        functions::format(memory, size, self.raw().config.as_input()).is_ok()
    }

    fn reset(&mut self) {
        self.publish();
        self.board().and_then(|board| board.reset.run());
    }
}
