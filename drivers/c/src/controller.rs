//! `quoring_binding.h`: connects the engine's controller with the structures and callbacks of a C
//! program. The other half of this binding is the C source in `ports/controller`.

mod cycle;
pub mod service;

use quoring::parts::Late;
use quoring::parts::controller::{
    self as engine, Binding, ControllerState, CycleSettings, CycleWarning, ErrorCode, FrameAddress, MissingInputUse,
    ReservedIds, ServiceReason,
};
use quoring::plain::Request;
use quoring::{ClusterId, Config, Duration, Instant, NodeId, NodeSet};

use self::service::AddedService;
use crate::code::Code;
use crate::config::{AddedLink, RawConfig};
use crate::ffi::binding::{Callback, RawBoard, RawCalls, RawFrame, RawQueue};
use crate::ffi::config::Extensible;
use crate::ffi::{CallerState, EXTENDED, In, Kept, RawCanFrame, RawClock, Shared};
use crate::functions;
use crate::handle::NodeHandle;
use crate::node::STOPPED;
use crate::settings::set_timeouts;

/// The size of `memory` in `quoring_binding_t`.
const MEMORY: usize = 432;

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

/// `quoring_binding_t`
#[repr(C)]
pub struct RawBinding {
    pub calls: Option<&'static RawCalls>,
    pub board: Option<&'static RawBoard>,
    pub config: Extensible,
    pub declared_margin_us: Callback<u32>,
    pub tend_bus: Callback,
    pub node: NodeHandle,
    pub ignored_reads: u32,
    pub port_margin_us: u32,
    pub port_end_us: u64,
    pub reason: RawReason,
    pub warning: CycleWarning,
    pub pressed: u8,
    pub hides_lease: u8,
    pub memory: Private,
    unused: [u8; MEMORY - size_of::<Private>()],
}

/// The part of a binding that only the library uses. It is valid as zeros.
#[repr(C, align(8))]
pub struct Private {
    clock: RawClock,
    service: AddedService,
    /// Only [`add_queue`] names this code.
    forward_commands: Option<fn(&mut CBinding)>,
    queue: Option<&'static RawQueue>,
    state: Late<ControllerState>,
}

impl CallerState for RawBinding {}

/// The controller of a C program, during one call.
pub struct CBinding(Shared<RawBinding>);

impl CBinding {
    fn new(raw: Kept<RawBinding>) -> Result<Self, Code> {
        raw.share().map(Self)
    }

    const fn raw(&mut self) -> &mut RawBinding {
        self.0.get()
    }

    fn board(&mut self) -> Option<&'static RawBoard> {
        self.raw().board
    }

    /// Reads the settings. A program may change them until its node has started.
    fn configure(&mut self) -> Result<(), Code> {
        let config = self.raw().config.read()?;
        let mut node = Config::new(NodeId::default(), ClusterId(0), NodeSet::EMPTY);
        set_timeouts(&mut node, config.election_timeout_us, config.heartbeat_us);
        let declared_margin_us = self.raw().declared_margin_us;
        let settings = CycleSettings {
            election_timeout: node.election_timeout,
            heartbeat_interval: node.heartbeat_interval,
            release: Duration(self.pins().fold(0, |longest, pin| pin.release_us.max(longest)).into()),
            drift_ppm: config.lease_drift_ppm,
            declared_margin: declared_margin_us.run().map(|micros| Duration(micros.into())),
            reserved: self.reserved_ids(&config),
            has_wear: config.flash.overwrites == 0,
        };
        self.state().checks.settings = settings;
        self.raw().memory.clock = config.clock;
        Ok(())
    }

    fn reserved_ids(&mut self, config: &RawConfig) -> ReservedIds {
        let mut reserved = ReservedIds::default();
        let mut add = |bus: u8, link: &AddedLink| {
            if let AddedLink::Can(can) = link {
                reserved.add_cluster(address(can.first_id, can.flags, bus));
            }
        };
        match &config.additions.link {
            AddedLink::Two(links) => (0..).zip(&links.get()).for_each(|(bus, one)| add(bus, &one.link)),
            link => add(0, link),
        }
        if let Some(health) = self.raw().memory.service.health() {
            reserved.add_service(health);
        }
        reserved
    }

    /// Updates what the program reads of the state.
    fn publish(&mut self) {
        let state = self.state();
        let (reason, warning, hides_lease) = (state.reason(), state.checks.warning(), state.hides_lease());
        let (kind, bus, cause, id) = reason.map(ServiceReason::fields).unwrap_or_default();
        let reason = match state.error() {
            Some(ErrorCode(error)) => RawReason { error, kind, ..RawReason::default() },
            None => RawReason { id, error: 0, kind, bus, cause },
        };
        self.raw().reason = reason;
        self.raw().warning = warning;
        self.raw().hides_lease = hides_lease.into();
    }
}

const fn address(id: u32, flags: u8, bus: u8) -> FrameAddress {
    FrameAddress { id, is_extended: flags & EXTENDED != 0, bus }
}

fn unless_0(micros: u32) -> Option<Duration> {
    (micros != 0).then_some(Duration(micros.into()))
}

pub fn add_queue(raw: Kept<RawBinding>, queue: Option<&'static RawQueue>) -> Result<(), Code> {
    let mut binding = CBinding::new(raw)?;
    let memory = &mut binding.raw().memory;
    memory.queue = queue;
    memory.forward_commands = Some(engine::forward_commands);
    Ok(())
}

pub fn open(raw: Kept<RawBinding>, error: Code) -> Result<(), Code> {
    let mut binding = CBinding::new(raw)?;
    let service = binding.raw().memory.service.code;
    let checked = error.check().and_then(|()| service.map_or(Ok(()), |service| (service.open)(&mut binding)));
    if let Err(Code(error)) = checked {
        binding.state().refuse(ErrorCode(error));
        // With wrong settings, a repair could erase the wrong pages.
        binding.raw().memory.service.code = None;
    }
    checked
}

pub fn step(raw: Kept<RawBinding>) -> u64 {
    let Ok(mut binding) = CBinding::new(raw) else { return STOPPED };
    if binding.raw().node.get().is_err()
        && let Err(Code(error)) = binding.configure()
    {
        binding.state().refuse(ErrorCode(error));
    }
    let next = engine::step(&mut binding);
    binding.publish();
    next.0
}

pub fn unfit(raw: Kept<RawBinding>) -> Result<(), Code> {
    let mut binding = CBinding::new(raw)?;
    engine::report_failure(&mut binding);
    binding.publish();
    Ok(())
}

pub fn drive_pin(raw: Kept<RawBinding>, pin: u8, until: u64) -> Result<(), Code> {
    CBinding::new(raw).map(|mut binding| engine::request_pin(&mut binding, pin, Instant(until)))
}

pub fn is_pin_on(raw: Kept<RawBinding>, pin: u8) -> bool {
    let Ok(mut binding) = CBinding::new(raw) else { return false };
    let now = binding.now();
    binding.pins().nth(pin.into()).is_some_and(|mut pin| pin.state.get().is_ok_and(|state| state.is_on(now)))
}

pub fn overlaps(raw: Kept<RawBinding>, frame: In<RawFrame>, mask: u32) -> bool {
    let (Ok(mut binding), Ok(frame)) = (CBinding::new(raw), frame.aligned()) else { return false };
    let Ok(config) = binding.raw().config.read() else { return false };
    binding.reserved_ids(&config).overlaps(address(frame.id, frame.flags, frame.bus), mask)
}

pub fn send(raw: Kept<RawBinding>, bus: u8, frame: In<RawCanFrame>, flags: u8, end: u64) -> Result<(), Code> {
    let (mut binding, frame) = (CBinding::new(raw)?, frame.aligned()?);
    let end = Instant(end);
    let ErrorCode(result) = engine::send_for_product(&mut binding, end, |it| it.send_raw(bus, frame, flags, end));
    if result == Code::OK.0 { Ok(()) } else { Err(Code(result)) }
}

pub fn submit(raw: Kept<RawBinding>, command: In<u8>, size: usize, within: u32) -> Result<Request, Code> {
    let mut binding = CBinding::new(raw)?;
    // A C product reads its inputs from structures, so any command may rely on stale data.
    let used = MissingInputUse { has_read: true, has_asked: false };
    if binding.with_node(|node, state| state.submit_right(node.status().role).allows(used)) == Some(false) {
        return Err(Code::E_EXPIRED);
    }
    let within = binding.state().checks.command_expiry(unless_0(within));
    functions::submit_within(binding.raw().node, command, size, within.0 as u32)
}
