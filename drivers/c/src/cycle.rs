//! `quoring_cycle.h`

use core::task::Poll;

use quoring::parts::controller::{
    CommandSlot, ControlCycle, CycleSettings, CycleWarning, FrameAddress, FrameGate, InputFacts, InputHistory,
    LeaseUse, OutputFacts, QueuedFrame, ReservedIds,
};
use quoring::transport::redundant::Side;
use quoring::{Cause, ClusterId, Config, Duration, Instant, NodeId, NodeSet};

use crate::code::{Code, require};
use crate::config::{AddedLink, RawConfig};
use crate::ffi::{EXTENDED, In, Kept, Out};
use crate::functions;
use crate::handle::NodeHandle;
use crate::settings::set_timeouts;

/// `quoring_request_t`, as the slot of a command. A refused request is its error.
pub type Slot = CommandSlot<i32>;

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

/// `quoring_frame_facts_t`
#[repr(C)]
pub struct RawFrameFacts {
    pub id: u32,
    pub timeout_us: u32,
    pub age_us: u32,
    pub size: u8,
    pub flags: u8,
    pub bus: u8,
    pub last_size: u8,
    pub has_data: u8,
    pub is_monitored: u8,
    pub free_percent: u8,
    pub reserved: [u8; 5],
}

/// `quoring_lease_use_t`
#[repr(C)]
pub struct RawLeaseUse {
    pub own_reads: u32,
    pub same_ends: u32,
    pub has_earlier_end: u8,
}

impl RawFrameFacts {
    const fn address(&self) -> FrameAddress {
        address(self.id, self.flags, self.bus)
    }
}

const fn address(id: u32, flags: u8, bus: u8) -> FrameAddress {
    FrameAddress { id, is_extended: flags & EXTENDED != 0, bus }
}

fn unless_0(micros: u32) -> Option<Duration> {
    (micros != 0).then_some(Duration(micros.into()))
}

pub fn configure(
    mut cycle: Kept<ControlCycle>,
    config: In<RawConfig>,
    timeout: u32,
    release: u32,
    margin: u32,
    health_id: u32,
    flags: u8,
) -> Result<(), Code> {
    let config = config.check()?.get();
    let mut reserved = ReservedIds::default();
    let mut add = |bus, link: &AddedLink| {
        if let AddedLink::Can(can) = link {
            reserved.add_cluster(address(can.first_id, can.flags, bus));
        }
    };
    match &config.additions.link {
        AddedLink::Two(links) => (0..).zip(&links.get()).for_each(|(bus, one)| add(bus, &one.link)),
        link => add(0, link),
    }
    if health_id != 0 {
        reserved.add_service(address(health_id, flags, 0));
    }
    let mut node = Config::new(NodeId::default(), ClusterId(0), NodeSet::EMPTY);
    set_timeouts(&mut node, timeout, config.heartbeat_us);
    cycle.get()?.settings = CycleSettings {
        election_timeout: node.election_timeout,
        heartbeat_interval: node.heartbeat_interval,
        release: Duration(release.into()),
        port_margin: Duration(margin.into()),
        reserved,
    };
    Ok(())
}

pub fn begin(mut cycle: Kept<ControlCycle>, now: u64) -> Result<(), Code> {
    cycle.get().map(|cycle| cycle.begin(Instant(now)))
}

pub fn output(mut cycle: Kept<ControlCycle>, node: NodeHandle, facts: In<RawFrameFacts>) -> Result<(), Code> {
    let facts = facts.aligned()?;
    let side = if facts.bus == 0 { Side::First } else { Side::Second };
    let fault =
        node.get().and_then(|node| node.enter(|node| Ok(node.link().two_links().map(|it| it.status(side).fault))));
    cycle.get()?.check_output(&OutputFacts {
        frame: facts.address(),
        loses_data: facts.size == 0 && facts.has_data != 0,
        has_bus_fault: matches!(fault, Ok(Some(fault)) if fault != Cause::NONE),
    });
    Ok(())
}

pub fn input(
    mut cycle: Kept<ControlCycle>,
    facts: In<RawFrameFacts>,
    mut history: Kept<InputHistory>,
    age: Out<u64>,
) -> bool {
    let (Ok(cycle), Ok(facts), Ok(history)) = (cycle.get(), facts.aligned(), history.get()) else { return true };
    let input = InputFacts {
        frame: facts.address(),
        size: facts.size,
        timeout: unless_0(facts.timeout_us),
        is_monitored: facts.is_monitored != 0,
        has_frame: facts.has_data != 0,
        last_size: facts.last_size.checked_sub(1),
    };
    let written = age.write(cycle.check_input(&input, history).map_or(u64::MAX, |age| age.0));
    history.is_missing() || written.is_err()
}

pub fn fitness(
    mut cycle: Kept<ControlCycle>,
    node: NodeHandle,
    has_passed: bool,
    reason: Out<RawReason>,
    warning: Out<CycleWarning>,
) -> Result<(), Code> {
    let cycle = cycle.get()?;
    warning.write(cycle.warning())?;
    let found = node.get()?.enter(|node| Ok(node.set_fitness(cycle, has_passed)))?;
    let (kind, bus, cause, id) = found.map(|found| found.fields()).unwrap_or_default();
    reason.write(RawReason { id, error: 0, kind, bus, cause })
}

pub fn end(mut cycle: Kept<ControlCycle>, poll: u64, control: u64) -> bool {
    cycle.get().is_ok_and(|cycle| cycle.end(Duration(poll), Duration(control)))
}

pub fn pin_end(mut cycle: Kept<ControlCycle>, node: NodeHandle, wanted: u64) -> u64 {
    let (Ok(cycle), Ok(node)) = (cycle.get(), node.get()) else { return 0 };
    cycle.pin_end(Instant(wanted), node.lease.end()).0
}

pub fn product_margin(mut cycle: Kept<ControlCycle>, node: NodeHandle, raw: In<RawLeaseUse>, now: u64) -> bool {
    let (Ok(cycle), Ok(node), Ok(raw)) = (cycle.get(), node.get(), raw.aligned()) else { return false };
    let (reads, lookahead) = node.lease_reads.take(Instant(now));
    let used = LeaseUse {
        reads: reads.saturating_sub(raw.own_reads),
        same_ends: raw.same_ends,
        has_earlier_end: raw.has_earlier_end != 0,
        lookahead,
    };
    cycle.note_lease_use(Instant(now), &used)
}

pub fn port_margin(mut cycle: Kept<ControlCycle>, margin: u64) -> bool {
    cycle.get().is_ok_and(|cycle| cycle.note_port_margin(Duration(margin)))
}

pub fn submit(
    mut cycle: Kept<ControlCycle>,
    node: NodeHandle,
    mut slot: Kept<Slot>,
    command: In<u8>,
    size: usize,
    within: u32,
) -> Result<(), Code> {
    let within = cycle.get()?.command_expiry(unless_0(within)).0 as u32;
    require(slot.get()?.start(|| Code::from(functions::submit_within(node, command, size, within)).0), Code::BUSY)
}

pub fn read(node: NodeHandle, mut slot: Kept<Slot>) -> Result<(), Code> {
    require(slot.get()?.start(|| Code::from(functions::read(node)).0), Code::BUSY)
}

pub fn result(node: NodeHandle, mut slot: Kept<Slot>, response: Out<u8>, size: Out<usize>) -> Result<(), Code> {
    let polled = slot.get()?.poll(|request| match functions::result(node, request, response, size) {
        Err(Code::BUSY) => Poll::Pending,
        result => Poll::Ready(result),
    });
    match polled.ok_or(Code::E_REQUEST)? {
        Poll::Ready(result) => result,
        Poll::Pending => Err(Code::BUSY),
    }
}

pub fn update_gate(node: NodeHandle, mut gate: Kept<FrameGate>) -> Result<(), Code> {
    node.get()?.enter(|node| gate.get().map(|gate| node.update_gate(gate)))
}

pub fn forward(
    mut cycle: Kept<ControlCycle>,
    node: NodeHandle,
    mut gate: Kept<FrameGate>,
    facts: In<RawFrameFacts>,
    command: In<u8>,
) -> Result<(), Code> {
    let (cycle, gate, facts) = (cycle.get()?, gate.get()?, facts.aligned()?);
    let bytes = command.bytes(facts.size.into())?;
    let queued = QueuedFrame {
        frame: facts.address(),
        age: Duration(facts.age_us.into()),
        expiry: unless_0(facts.timeout_us),
        free_percent: facts.free_percent,
    };
    node.get()?.enter(|node| require(node.forward(cycle, gate, &queued, bytes), Code::BUSY))
}

pub fn drop_frame(mut cycle: Kept<ControlCycle>, facts: In<RawFrameFacts>) -> Result<(), Code> {
    cycle.get()?.drop_frame(facts.aligned()?.address());
    Ok(())
}
