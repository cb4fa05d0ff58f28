//! The firmware of a board: a controller whose state and cycles call the C product, or a witness.

use quoring::controller::{
    CanConfig, CommandInput, Controller, Cycle, Input, KeyMemory, Memory, Output, SecondBusMemory, Settings,
    SetupError, WitnessController, WitnessMemory,
};
use quoring::plain::Request;
use quoring::status::Diagnosis;
use quoring::{Duration, Instant, NodeId, Role};

use crate::board::SimulatedBoard;
use crate::ffi::{self, BoardConfig, BoardView, BusConfig, FrameConfig, ProductCycle, ProductState, SimulatedStatus};
use crate::state::{SharedCommand, SharedState};

const PEERS: usize = 4;
const FRAME: usize = 128;
const PAGES: usize = 30;
const BYTES: usize = size_of::<ProductState>();

/// `QUORING_NO_NODE`
const NO_NODE: u8 = 255;
/// `QUORING_E_HALTED`
const HALTED: i32 = -17;

/// What the firmware borrows until the next start.
#[derive(Default)]
pub struct BoardMemory {
    controller: Memory<'static, SimulatedBoard, PEERS, FRAME, PAGES>,
    witness: WitnessMemory<'static, SimulatedBoard, PEERS, FRAME>,
    key: KeyMemory<'static, SimulatedBoard, PEERS>,
    second_bus: SecondBusMemory<'static, SimulatedBoard, PEERS, FRAME>,
    input: Option<Input>,
    output: Option<Output>,
    command: Option<CommandInput<SharedCommand>>,
}

/// `None` if the witness has found its flash unusable.
pub struct WitnessFirmware(Option<WitnessController<'static, SimulatedBoard>>);

pub struct BoardFirmware {
    controller: Controller<'static, SharedState, SimulatedBoard, BYTES, FRAME, PAGES>,
    product: Product,
    handover: Option<Request>,
}

/// What the control function keeps between cycles.
struct Product {
    input: Option<Input>,
    output: Option<Output>,
    output_size: usize,
    is_slot_busy: bool,
}

impl BoardFirmware {
    pub fn new(memory: &'static mut BoardMemory) -> Self {
        let config = ffi::rust_board_config();
        (memory.input, memory.output) = (input_of(config.input), output_of(config.output));
        memory.command = command_of(config.command);
        let settings = settings_of(&config).with_inputs(memory.input.as_slice()).with_outputs(memory.output.as_slice());
        let settings = settings.with_commands(memory.command.as_slice());
        let lent = memory.controller.with_second_bus(&mut memory.second_bus);
        let lent = if config.has_key { lent.with_key(&mut memory.key) } else { lent };
        let controller = Controller::new(settings, SimulatedBoard::new(&config), lent);
        let product = Product {
            input: memory.input,
            output: memory.output,
            output_size: config.output.size.into(),
            is_slot_busy: false,
        };
        Self { controller: controller.expect("the settings are valid"), product, handover: None }
    }

    /// Runs one cycle.
    pub fn step(&mut self) -> BoardView {
        let next = self.controller.step(|cycle| self.product.control(cycle));
        let mut view = BoardView { next_us: next.0, state: self.controller.state().0, ..BoardView::default() };
        let Some(node) = self.controller.node() else { return view };
        let status = node.status();
        view.has_node = true;
        view.drive_end_us = node.output_lease().end().0;
        view.status = SimulatedStatus {
            last: status.last.0,
            committed: status.committed.0,
            applied: status.applied.0,
            snapshot: status.snapshot.0,
            term: status.term.0,
            voters: status.members.voters.bits(),
            learners: status.members.learners.bits(),
            halt: node.halted().map_or(0, |_| HALTED),
            role: number_of(status.role),
            leader: status.leader.filter(|_| status.role != Role::Halted).map_or(NO_NODE, NodeId::get),
            is_recovering: status.is_recovering,
            is_restoring: node.is_restoring(),
            tolerates_failure: node.tolerates_failure(),
        };
        view
    }

    pub fn prefer_leader(&mut self, id: u8) {
        self.controller.node().expect("only a node has a preference").prefer_leader(NodeId::new(id));
    }

    pub fn hand_over(&mut self) -> bool {
        self.handover = self.controller.node().and_then(|node| node.transfer(None).ok());
        self.handover.is_some()
    }

    pub fn is_handing_over(&mut self) -> bool {
        let node = self.controller.node();
        self.handover = self.handover.filter(|&request| node.is_some_and(|node| node.result(request).is_pending()));
        self.handover.is_some()
    }

    pub fn forget_handover(&mut self) -> bool {
        self.controller.node().zip(self.handover.take()).is_some_and(|(node, request)| node.forget(request).is_ok())
    }

    pub fn take_event(&mut self) -> Option<String> {
        self.controller.node()?.poll_event().map(|event| format!("{event:?}"))
    }

    pub fn diagnose(&mut self, diagnosis: &mut Diagnosis) {
        self.controller.node().expect("only a node is diagnosed").diagnose(diagnosis);
    }

    pub fn report(&self) -> String {
        self.controller.report().to_string()
    }
}

impl WitnessFirmware {
    pub fn new(memory: &'static mut BoardMemory) -> Self {
        let config = ffi::rust_board_config();
        let lent = memory.witness.with_second_bus(&mut memory.second_bus);
        let lent = if config.has_key { lent.with_key(&mut memory.key) } else { lent };
        match WitnessController::new(settings_of(&config), SimulatedBoard::new(&config), lent) {
            Err(SetupError::Witness(_)) => Self(None),
            witness => Self(Some(witness.expect("the settings are valid"))),
        }
    }

    /// Returns the time of the next step.
    pub fn step(&mut self) -> u64 {
        self.0.as_mut().map_or(u64::MAX, |witness| witness.step().0)
    }

    pub fn runs(&self) -> bool {
        self.0.as_ref().is_some_and(|witness| witness.report().reason.is_none())
    }
}

/// Returns `QUORING_FOLLOWER` or its like.
const fn number_of(role: Role) -> u8 {
    match role {
        Role::PreCandidate => 1,
        Role::Candidate => 2,
        Role::Leader => 3,
        _ => 0,
    }
}

impl Product {
    fn control(&mut self, cycle: &mut Cycle<'_, SharedState>) {
        let result = cycle.result(&SharedCommand::default());
        self.is_slot_busy &= result.is_none();
        let mut product = ProductCycle {
            now_us: cycle.now().0,
            state: cycle.state().0,
            input: self.input.map(|input| cycle.data(input)).unwrap_or_default(),
            is_active: cycle.is_active(),
            is_slot_busy: self.is_slot_busy,
            has_ended: result.is_some(),
            has_succeeded: matches!(result, Some(Ok(()))),
            ..ProductCycle::default()
        };
        ffi::rust_board_control(&mut product);
        if product.has_command {
            assert!(cycle.submit(SharedCommand(product.command)), "a slot is free once it has shown its result");
            self.is_slot_busy = true;
        }
        if product.is_unfit {
            cycle.unfit();
        }
        if let Some(output) = self.output {
            cycle.set(output, &product.output[..self.output_size]);
        }
        cycle.drive_pin_until(Instant(product.pin_until_us));
    }
}

fn settings_of(config: &BoardConfig) -> Settings<SharedState, BYTES, FRAME> {
    let [first, second] = config.buses.map(bus_of);
    let has_witness = config.fixed_machine_id != 0;
    let boards = config.nodes - u8::from(has_witness);
    let settings = Settings::new(boards, first.expect("a board has a bus"), config.health_id);
    let settings = second.map_or(settings, |bus| settings.with_second_bus(bus));
    let settings = if config.has_key { settings.with_key(config.key) } else { settings };
    let settings = if has_witness { settings.with_witness(config.fixed_machine_id) } else { settings };
    settings
        .with_election_timeout(Duration(config.election_timeout_us.into()))
        .with_drift_ppm(config.lease_drift_ppm)
        .with_snapshot_pages(config.snapshot_pages)
        .with_config(|node| {
            let config = ffi::rust_board_config();
            if config.heartbeat_us != 0 {
                node.heartbeat_interval = Duration(config.heartbeat_us.into());
            }
            node.snapshot_after = config.snapshot_after;
            node.time_stamps = config.has_time;
        })
}

fn bus_of(BusConfig { first_id, bit_rate, data_bit_rate, is_fd }: BusConfig) -> Option<CanConfig> {
    let bus = (bit_rate != 0).then(|| CanConfig::standard(first_id as u16, bit_rate))?;
    let bus = if is_fd { bus.with_fd() } else { bus };
    Some(if data_bit_rate == 0 { bus } else { bus.with_data_bit_rate(data_bit_rate) })
}

fn input_of(FrameConfig { id, time_us, size, bus }: FrameConfig) -> Option<Input> {
    let input = (size != 0).then(|| Input::required(id, size, Duration(time_us.into())))?;
    Some(if bus == 0 { input } else { input.on_second_bus() })
}

fn command_of(FrameConfig { id, size, bus, .. }: FrameConfig) -> Option<CommandInput<SharedCommand>> {
    let decode = |data: &[u8]| Some(SharedCommand(std::array::from_fn(|at| data.get(at).copied().unwrap_or(0))));
    let input = (size != 0).then(|| CommandInput::new(id, size, decode))?;
    Some(if bus == 0 { input } else { input.on_second_bus() })
}

fn output_of(FrameConfig { id, time_us, size, bus }: FrameConfig) -> Option<Output> {
    let output = (size != 0).then(|| Output::new(id, size, Duration(time_us.into())))?;
    Some(if bus == 0 { output } else { output.on_second_bus() })
}
