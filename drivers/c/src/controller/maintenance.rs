//! The maintenance part of a C program. Only [`link`] names this code.

use quoring::clock::Clock;
use quoring::parts::Late;
use quoring::parts::controller::{
    BEGIN, BOARDS, ERASE, ErrorCode, FrameAddress, Maintenance, MaintenanceBinding, MaintenanceSettings, Mistake,
    ReceivedFrame,
};
use quoring::repair::LogTag;
use quoring::status::{Diagnosis, Health};
use quoring::{NodeId, NodeSet};

use super::declarations::address;
use super::setup::Refusal;
use super::{BindingPointer, CBinding, Tables};
use crate::code::{Code, require};
use crate::config::RawConfig;
use crate::devices::{BoardClock, Flash};
use crate::ffi::EXTENDED;
use crate::functions;
use crate::handle::NodeHandle;
use crate::waits::symptoms;

/// The functions through which a controller reaches its maintenance part.
pub(super) struct MaintenanceCode {
    pub(super) open: fn(&mut CBinding, &RawConfig) -> Result<(), Refusal>,
    pub(super) hear: fn(&Tables, &ReceivedFrame<'_>),
    pub(super) find_machine: fn(&mut CBinding),
    pub(super) serve: fn(&mut CBinding),
}

pub fn link(raw: BindingPointer) -> Result<(), Code> {
    raw.tables().map(|tables| tables.parts.maintenance.set(Some(&MaintenanceCode { open, hear, find_machine, serve })))
}

/// Returns the identifier of board 0's health frame, if there is a maintenance part.
pub(super) fn health(tables: &Tables) -> Option<FrameAddress> {
    tables.parts.maintenance.get().map(|_| address(tables.health_id.get(), tables.service_flags.get(), 0))
}

/// Checks the settings, and creates the maintenance part.
fn open(binding: &mut CBinding, config: &RawConfig) -> Result<(), Refusal> {
    let health = health(binding.tables).filter(|_| binding.tables.service_flags.get() <= EXTENDED);
    let health = health.ok_or(Refusal::Declaration(Mistake::HealthId))?;
    Refusal::Callback.unless(binding.board().is_some_and(|board| board.has_bus(0) && board.reset.is_present()))?;
    let boards = NodeSet::first(config.nodes.into());
    let are_all_voters = config.first_voters == 0 || config.first_voters == boards.bits();
    Refusal::Voters.unless(usize::from(config.nodes) <= BOARDS && are_all_voters)?;
    let id = NodeId::new(config.id).filter(|id| boards.contains(*id)).ok_or(Refusal::Voters)?;
    let has_id_page = config.cluster == 0;
    Refusal::Witness.unless(!has_id_page || config.additions.witness_code.is_none())?;
    let settings = MaintenanceSettings { health, id, boards, has_id_page };
    binding.tables.maintenance.update(|memory| _ = memory.fill(Maintenance::new(settings)));
    Ok(())
}

fn hear(tables: &Tables, frame: &ReceivedFrame<'_>) {
    if let Some(health) = health(tables) {
        tables.inbox.hear(health, frame);
    }
}

fn find_machine(binding: &mut CBinding) {
    with_maintenance(binding, |maintenance, binding| maintenance.find_machine(binding));
}

fn serve(binding: &mut CBinding) {
    let (inbox, pressed) = (&binding.tables.inbox, core::mem::take(&mut binding.raw().pressed));
    with_maintenance(binding, |maintenance, binding| maintenance.serve(binding, inbox, pressed));
}

fn with_maintenance(binding: &mut CBinding, run: impl FnOnce(&mut Maintenance, &mut CBinding)) {
    binding.tables.maintenance.update(|memory| {
        if let Late::Filled(maintenance) = memory {
            run(maintenance, binding);
        }
    });
}

impl MaintenanceBinding<'static> for CBinding {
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
