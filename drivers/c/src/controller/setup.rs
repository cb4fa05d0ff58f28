//! `quoring_controller_open`: the checks of the settings, and their defaults.

use core::sync::atomic::Ordering::Release;

use quoring::parts::controller::{
    Binding, ControllerState, CycleSettings, DEFAULT_BUS_LOAD, Declarations, FrameAddress, HIGHEST_BUS_LOAD, Mistake,
    ReservedIds, check_output_load,
};
use quoring::{ClusterId, Config, NodeId, NodeSet};

use super::declarations::{self, address, micros};
use super::{BindingPointer, CBinding, Tables, maintenance};
use crate::code::Code;
use crate::config::{AddedLink, RawConfig, Settings};
use crate::ffi::RawCan;
use crate::ffi::binding::RawBoard;
use crate::settings::set_timeouts;
use crate::timeouts::set_derived;

/// A program need not tell the timing of its flash and its link. With timeouts that suit them, a
/// failover takes about this many election timeouts at most.
const GAP_TIMEOUTS: u32 = 3;

/// Why a controller does not open.
#[derive(Clone, Copy)]
pub(super) enum Refusal {
    /// The configuration cannot be read.
    Config(Code),
    Declaration(Mistake),
    /// The board lacks a function that an output, a pin or the maintenance part needs.
    Callback,
    /// There is an output or a pin, but no lease.
    NoDrift,
    /// A pin has the release time 0, which is that of a forgotten field.
    NoRelease,
    NoStopCommand,
    /// The stop command exceeds the node's limit.
    StopSize,
    /// Two inputs have one `quoring_match_t`.
    SharedMatch,
    /// The commands of this command input exceed the node's limit.
    CommandSize(FrameAddress),
    /// The frames of this command input would expire in a failover.
    Expiry(FrameAddress),
    CommandFifo(Code),
    Timer(Code),
    /// The timeouts are not set, and cannot be derived.
    NoTimeout,
    NoMaintenance,
    /// Maintenance does not suit the nodes.
    Voters,
    /// A machine with a witness needs a fixed id.
    Witness,
}

impl Refusal {
    const fn code(self) -> Code {
        match self {
            Self::Config(code) | Self::CommandFifo(code) | Self::Timer(code) => code,
            Self::Declaration(Mistake::Frame(_)) | Self::CommandSize(_) | Self::StopSize => Code::E_TOO_LARGE,
            Self::Declaration(Mistake::Period(_) | Mistake::Timeout(_))
            | Self::Expiry(_)
            | Self::NoDrift
            | Self::NoRelease
            | Self::NoTimeout => Code::E_TIMEOUTS,
            Self::Declaration(
                Mistake::HealthId | Mistake::BitRate | Mistake::CommandBuses | Mistake::NoBus(_) | Mistake::Load(_),
            ) => Code::E_BUS,
            Self::Declaration(
                Mistake::Reserved(_) | Mistake::Page(_) | Mistake::Duplicate(_) | Mistake::OwnFrame(_),
            )
            | Self::SharedMatch
            | Self::NoStopCommand
            | Self::NoMaintenance => Code::E_ARGUMENT,
            Self::Callback => Code::E_CALLBACK,
            Self::Voters => Code::E_NODES,
            Self::Witness => Code::E_WITNESS,
        }
    }

    /// Fails with this refusal unless the condition holds.
    pub(super) const fn unless(self, condition: bool) -> Result<(), Self> {
        if condition { Ok(()) } else { Err(self) }
    }
}

pub fn open(raw: BindingPointer) -> Result<(), Code> {
    let mut binding = CBinding::new(raw)?;
    let checked = check(&mut binding);
    let settings = cycle_settings(&mut binding).unwrap_or_default();
    let now = binding.now();
    *binding.state() = ControllerState::new(settings, now);
    if let Err(refusal) = checked {
        binding.raw().memory.refusal.fill(refusal);
        binding.state().refuse(refusal.code().into());
        // With wrong settings, a repair could erase the wrong pages.
        binding.tables.parts.maintenance.set(None);
    }
    binding.publish();
    binding.tables.is_open.store(checked.is_ok(), Release);
    checked.map_err(Refusal::code)
}

fn check(binding: &mut CBinding) -> Result<(), Refusal> {
    let config = &binding.raw().config.read().map_err(Refusal::Config)?;
    let (tables, board) = (binding.tables, binding.board().ok_or(Refusal::Callback)?);
    check_board(tables, board, config)?;
    Refusal::SharedMatch.unless(tables.inputs().chain(tables.command_inputs()).all(|input| input.owns_match()))?;
    let declarations = Declarations {
        health: maintenance::health(tables),
        reserved: reserved_ids(tables, config),
        bit_rate: can_buses(config).into_iter().flatten().fold(u32::MAX, |slowest, can| can.bit_rate.min(slowest)),
        // A program need not tell the library which buses its port has.
        data_limits: [Some(tables.width()); _],
        inputs: &|row| tables.inputs().nth(row).as_ref().map(declarations::input),
        commands: &|row| tables.command_inputs().nth(row).as_ref().map(declarations::input),
        outputs: &|row| tables.outputs().nth(row).as_ref().map(declarations::output),
    };
    declarations.check().map_err(Refusal::Declaration)?;
    // An output on a third bus is a mistake in its declaration, so this check comes later.
    Refusal::Callback.unless(tables.outputs().all(|output| board.has_bus(output.frame.bus.get())))?;
    tables.parts.timers.get().map_or(Ok(()), |timers| (timers.open)(binding, config))?;
    match tables.parts.maintenance.get() {
        Some(maintenance) => (maintenance.open)(binding, config)?,
        None => Refusal::NoMaintenance.unless(tables.omits_service.get() != 0)?,
    }
    let mut bus_load = HIGHEST_BUS_LOAD.min(100_u8.saturating_sub(config.additions.free_bus));
    if config.election_timeout_us == 0 {
        derive_timeouts(binding, board, config)?;
        bus_load = DEFAULT_BUS_LOAD;
    }
    check_load(tables, config, bus_load).map_err(Refusal::Declaration)?;
    tables.parts.queue.get().map_or(Ok(()), |queue| (queue.open)(binding))?;
    match tables.stop_command() {
        Some(command) => Refusal::StopSize.unless(command.len() <= command_limit(binding)),
        None => Refusal::NoStopCommand.unless(tables.omits_stop.get() != 0),
    }
}

fn check_board(tables: &Tables, board: &RawBoard, config: &RawConfig) -> Result<(), Refusal> {
    Refusal::Callback.unless(tables.pins().all(|pin| pin.drive_until.get().is_present()))?;
    let is_declared = !board.drive_until.is_present() || board.release_us != 0;
    Refusal::NoRelease.unless(is_declared && tables.pins().all(|pin| pin.release_us.get() != 0))?;
    let drives = board.drive_until.is_present() || tables.pins().next().is_some() || tables.outputs().next().is_some();
    Refusal::NoDrift.unless(!drives || config.lease_drift_ppm != 0)
}

/// Returns the size of the largest command. The start of the node names an invalid configuration.
pub(super) fn command_limit(binding: &mut CBinding) -> usize {
    Settings::new(&binding.raw().config.as_input()).map_or(usize::MAX, |it| it.sizes.command_limit())
}

fn check_load(tables: &Tables, config: &RawConfig, bus_load: u8) -> Result<(), Mistake> {
    for (number, can) in (0..).zip(&can_buses(config)) {
        // The start of the node names an invalid bus.
        if let Some(Ok(bus)) = can.as_ref().map(RawCan::bus) {
            check_output_load(tables.outputs().map(|raw| declarations::output(&raw)), (number, bus), bus_load)?;
        }
    }
    Ok(())
}

fn derive_timeouts(binding: &mut CBinding, board: &RawBoard, config: &RawConfig) -> Result<(), Refusal> {
    // A witness runs no controller, so it would keep other timeouts.
    Refusal::NoTimeout.unless(config.heartbeat_us == 0 && config.additions.witness_code.is_none())?;
    let flash_timing = binding.raw().flash_timing;
    let flash = flash_timing.run().flatten().ok_or(Refusal::NoTimeout)?;
    let release = longest_release(binding.tables, board);
    set_derived(binding.raw().config, flash, DEFAULT_BUS_LOAD, release).map(drop).map_err(|_| Refusal::NoTimeout)
}

/// Returns the settings for the cycles, and keeps the clock of the configuration.
pub(super) fn cycle_settings(binding: &mut CBinding) -> Result<CycleSettings, Code> {
    let config = &binding.raw().config.read()?;
    let board = binding.board().ok_or(Code::E_ARGUMENT)?;
    binding.raw().memory.clock = config.clock;
    let mut node = Config::new(NodeId::default(), ClusterId(0), NodeSet::EMPTY);
    set_timeouts(&mut node, config.election_timeout_us, config.heartbeat_us);
    let (margin, port_margin) = (binding.raw().margin_us, binding.raw().port_margin_us);
    Ok(CycleSettings {
        election_timeout: node.election_timeout,
        heartbeat_interval: node.heartbeat_interval,
        longest_gap: node.election_timeout.times(GAP_TIMEOUTS),
        has_stop_command: binding.tables.stop_command().is_some(),
        release: micros(longest_release(binding.tables, board)),
        default_release: micros(board.release_us),
        drift_ppm: config.lease_drift_ppm,
        margin: micros(margin.run().unwrap_or(0)),
        port_margin: micros(port_margin.run().unwrap_or(0)),
        reserved: reserved_ids(binding.tables, config),
        has_wear: config.flash.overwrites == 0,
        has_untraced_reads: true,
    })
}

fn longest_release(tables: &Tables, board: &RawBoard) -> u32 {
    tables.pins().fold(board.release_us, |longest, pin| pin.release_us.get().max(longest))
}

/// Returns the cluster's link on each bus, if that is CAN.
fn can_buses(config: &RawConfig) -> [Option<RawCan>; 2] {
    let can = |link: AddedLink| if let AddedLink::Can(can) = link { Some(can) } else { None };
    match config.additions.link {
        AddedLink::Two(links) => links.get().map(|one| can(one.link)),
        link => [can(link), None],
    }
}

fn reserved_ids(tables: &Tables, config: &RawConfig) -> ReservedIds {
    let mut reserved = ReservedIds::default();
    for (bus, can) in (0..).zip(&can_buses(config)) {
        if let Some(can) = can {
            reserved.add_cluster(address(can.first_id, can.flags, bus));
        }
    }
    if let Some(health) = maintenance::health(tables) {
        reserved.add_maintenance(health);
    }
    reserved
}
