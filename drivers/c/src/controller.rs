//! `quoring_binding.h`: the controller's binding for C. It reads the declarations in the product's
//! structures, lends their slots to the cycle, and copies the results back.

pub mod command_inputs;
pub mod commands;
mod cycle;
mod declarations;
pub mod maintenance;
pub mod setup;
pub mod text;
pub mod timers;

use core::cell::Cell;
use core::sync::atomic::AtomicU32;
use core::sync::atomic::Ordering::Acquire;

use quoring::Instant;
use quoring::parts::Late;
use quoring::parts::controller::{
    self as shared, Binding, BoardReason, ControllerState, CycleWarning, ErrorCode, PinState, ReceivedFrame,
};

use self::command_inputs::QueueCode;
use self::commands::CommandState;
use self::declarations::{address, address_of, input, receiver};
use self::maintenance::MaintenanceCode;
use self::setup::Refusal;
use self::timers::{TimerCode, TimerState};
use crate::code::{Code, require};
use crate::ffi::binding::{Callback, ControlFunction, RawBinding, RawBoard, RawTables, Shared, StartFunction};
use crate::ffi::config::Extensible;
use crate::ffi::slots::RawPin;
use crate::ffi::{In, Kept, RawCanFrame, RawClock};
use crate::handle::NodeHandle;
use crate::node::STOPPED;
use crate::timeouts::RawFlashTiming;

/// The size of `memory` in `quoring_program_t`.
const MEMORY: usize = 712;

/// `quoring_tables_t`
pub type Tables = RawTables<Parts, TimerState, CommandState>;

/// A pointer to `quoring_binding_t`.
pub type BindingPointer = Kept<RawBinding<Tables, RawProgram>>;

/// The code of the optional parts. Only the function that adds a part names its code.
#[repr(C)]
pub struct Parts {
    queue: Cell<Option<&'static QueueCode>>,
    timers: Cell<Option<&'static TimerCode>>,
    maintenance: Cell<Option<&'static MaintenanceCode>>,
    /// The way from the node back to the program.
    binding: Cell<BindingPointer>,
}

/// `quoring_reason_t`
#[repr(C)]
#[derive(Default)]
pub struct RawReason {
    pub id: u32,
    pub error: i32,
    pub kind: u8,
    pub bus: u8,
    pub cause: u8,
}

/// `quoring_program_t`
#[repr(C)]
pub struct RawProgram {
    pub start: StartFunction<NodeHandle, Extensible>,
    pub control: ControlFunction,
    pub board: Option<&'static RawBoard>,
    pub config: Extensible,
    pub margin_us: Callback<u32>,
    pub port_margin_us: Callback<u32>,
    pub flash_timing: Callback<Option<&'static RawFlashTiming>>,
    pub tend_bus: Callback,
    pub withdrawals: [Option<&'static AtomicU32>; 2],
    pub node: NodeHandle,
    pub reason: RawReason,
    pub warning: CycleWarning,
    pub pressed: u8,
    pub stop: u8,
    pub memory: Private,
    unused: [u8; MEMORY - size_of::<Private>()],
}

/// The part of a program that only the library uses. It is valid as zeros.
#[repr(C, align(8))]
pub struct Private {
    refusal: Late<Refusal>,
    clock: RawClock,
    /// That of the board's own pin.
    pin: PinState,
    state: Late<ControllerState>,
}

/// The controller of a C program, during one call.
pub struct CBinding {
    pointer: BindingPointer,
    tables: &'static Tables,
    program: Shared<RawProgram>,
}

impl CBinding {
    fn new(raw: BindingPointer) -> Result<Self, Code> {
        Ok(Self { pointer: raw, tables: raw.tables()?, program: raw.program()? })
    }

    const fn raw(&mut self) -> &mut RawProgram {
        self.program.get()
    }

    const fn board(&mut self) -> Option<&'static RawBoard> {
        self.raw().board
    }

    /// Updates the reason and the warning that the program reads.
    fn publish(&mut self) {
        let state = self.state();
        let (kind, bus, cause, id) = state.reason().map(BoardReason::fields).unwrap_or_default();
        let reason = match state.error() {
            Some(ErrorCode(error)) => RawReason { error, kind, ..RawReason::default() },
            None => RawReason { id, error: 0, kind, bus, cause },
        };
        self.raw().warning = self.state().checks.warning();
        self.raw().reason = reason;
        self.raw().stop = self.state().last_stop().map_or(0, |cause| cause as u8);
    }
}

/// Runs in the receive interrupt, so it uses only the tables.
pub fn hear(raw: BindingPointer, bus: u8, frame: In<RawCanFrame>, flags: u8) -> Result<(), Code> {
    let (tables, frame) = (raw.tables()?, frame.aligned()?);
    require(tables.is_open.load(Acquire), Code::BUSY)?;
    let data = frame.data.get(..frame.size.into()).unwrap_or(&frame.data);
    let address = address(frame.id, flags, bus);
    let is_output = &|| tables.outputs().any(|output| address_of(output.frame) == address);
    let frame = ReceivedFrame { address, data, is_output };
    for input in tables.inputs() {
        receiver(&input).hear(&frame);
    }
    if let Some(queue) = tables.parts.queue.get() {
        (queue.hear)(tables, &frame);
    }
    if let Some(maintenance) = tables.parts.maintenance.get() {
        (maintenance.hear)(tables, &frame);
    }
    Ok(())
}

pub fn step(raw: BindingPointer) -> u64 {
    let Ok(mut binding) = CBinding::new(raw) else { return STOPPED };
    if binding.board().is_none() {
        return STOPPED;
    }
    // A program may change the configuration until its node has started.
    if binding.raw().node.get().is_err()
        && let Ok(settings) = setup::cycle_settings(&mut binding)
    {
        binding.state().checks.settings = settings;
    }
    let next = shared::step(&mut binding);
    binding.publish();
    next.0
}

pub fn drives(raw: BindingPointer) -> bool {
    let Ok(mut binding) = CBinding::new(raw) else { return false };
    let Some(lease) = binding.lease() else { return false };
    let now = binding.now();
    binding.state().is_active(lease, now)
}

pub fn unfit(raw: BindingPointer) -> Result<(), Code> {
    let mut binding = CBinding::new(raw)?;
    shared::report_failure(&mut binding);
    binding.publish();
    Ok(())
}

pub fn drive_pin(raw: BindingPointer, pin: Option<&RawPin>, until: u64) -> Result<(), Code> {
    let Some(pin) = pin else {
        return CBinding::new(raw).map(|mut binding| binding.raw().memory.pin.request(Instant(until)));
    };
    let mut state = pin.own.state.get();
    state.request(Instant(until));
    pin.own.state.set(state);
    Ok(())
}

pub fn is_on(raw: BindingPointer, pin: Option<&RawPin>) -> bool {
    let (Ok(mut binding), Some(pin)) = (CBinding::new(raw), pin) else { return false };
    pin.own.state.get().is_on(binding.now())
}

pub fn send(raw: BindingPointer, bus: u8, frame: In<RawCanFrame>, flags: u8, end: u64) -> Result<(), Code> {
    let (mut binding, frame) = (CBinding::new(raw)?, frame.aligned()?);
    let (tables, address) = (binding.tables, address(frame.id, flags, bus));
    let is_received = tables.inputs().chain(tables.command_inputs()).any(|raw| input(&raw).accepts(address));
    require(!is_received && !binding.state().checks.settings.reserved.contains(address), Code::E_ARGUMENT)?;
    binding.state().withdrawals.note_end(Instant(end));
    binding.board().ok_or(Code::E_CALLBACK)?.send_until(bus, frame, flags, end).check()
}
