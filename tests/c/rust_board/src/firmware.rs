//! The firmware of a board: a controller whose state and cycles call the C product.

use std::sync::OnceLock;

use quoring::controller::{CanConfig, Controller, Cycle, Input, Memory, Output, Settings};
use quoring::typed::TypedState;
use quoring::{CommandContext, Diagnosis, Duration, Instant, NodeId, Role};
use serde::{Deserialize, Serialize};

use crate::board::SimulatedBoard;
use crate::ffi::{self, BoardView, ProductCommand, ProductCycle, ProductState, SimulatedStatus};

const PEERS: usize = 4;
const FRAME: usize = 128;
const PAGES: usize = 9;

/// `QUORING_NO_NODE`
const NO_NODE: u8 = 255;
/// `QUORING_E_HALTED`
const HALTED: i32 = -17;

pub type BoardMemory = Memory<'static, SimulatedBoard, PEERS, FRAME, PAGES>;

/// Postcard encodes arrays of bytes as they are, so snapshots and commands are the same as in C.
#[derive(Default, Serialize, Deserialize)]
struct SharedState(ProductState);

impl TypedState for SharedState {
    type Command = ProductCommand;
    type Reply = ();

    fn apply_with_context(&mut self, command: ProductCommand, context: CommandContext) {
        ffi::rust_board_apply(context.index().0, &command, &mut self.0);
    }
}

pub struct BoardFirmware {
    controller: Controller<'static, SharedState, SimulatedBoard, { size_of::<ProductState>() }, FRAME, PAGES>,
    is_slot_busy: bool,
}

impl BoardFirmware {
    pub fn new(memory: &'static mut BoardMemory) -> Self {
        let config = ffi::rust_board_config();
        let bus = CanConfig::standard(config.first_id as u16, config.bit_rate);
        let bus = if config.is_fd { bus.with_fd() } else { bus };
        let bus = if config.data_bit_rate == 0 { bus } else { bus.with_data_bit_rate(config.data_bit_rate) };
        let settings = Settings::new(config.nodes, bus, config.health_id)
            .with_election_timeout(Duration(config.election_timeout_us.into()))
            .with_inputs(inputs())
            .with_outputs(outputs())
            .with_drift_ppm(config.lease_drift_ppm)
            .with_snapshot_pages(config.snapshot_pages)
            .with_config(|node| {
                let config = ffi::rust_board_config();
                if config.heartbeat_us != 0 {
                    node.heartbeat_interval = Duration(config.heartbeat_us.into());
                }
                node.snapshot_after = config.snapshot_after;
                node.time_stamps = config.has_time;
            });
        let controller = Controller::new(settings, SimulatedBoard::new(&config), memory);
        Self { controller: controller.expect("the settings are valid"), is_slot_busy: false }
    }

    /// Runs one cycle.
    pub fn step(&mut self) -> BoardView {
        let next = self.controller.step(|cycle| control(cycle, &mut self.is_slot_busy));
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

    pub fn hand_over(&mut self) -> bool {
        let Some(node) = self.controller.node() else { return false };
        node.transfer(None).is_ok_and(|request| node.forget(request).is_ok())
    }

    pub fn diagnose(&mut self, diagnosis: &mut Diagnosis) {
        self.controller.node().expect("only a node is diagnosed").diagnose(diagnosis);
    }

    pub fn report(&self) -> String {
        self.controller.report().to_string()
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

/// All boards of all runs have the same input, or none.
fn inputs() -> &'static [Input] {
    static INPUT: OnceLock<Option<Input>> = OnceLock::new();
    let input = INPUT.get_or_init(|| {
        let config = ffi::rust_board_config();
        let timeout = Duration(config.input_timeout_us.into());
        (config.input_size > 0).then(|| Input::required(config.input_id, config.input_size, timeout))
    });
    input.as_slice()
}

/// All boards of all runs have the same output.
fn outputs() -> &'static [Output; 1] {
    static OUTPUTS: OnceLock<[Output; 1]> = OnceLock::new();
    OUTPUTS.get_or_init(|| {
        let config = ffi::rust_board_config();
        [Output::new(config.output_id, config.output_size, Duration(config.output_period_us.into()))]
    })
}

fn control(cycle: &mut Cycle<'_, SharedState>, is_slot_busy: &mut bool) {
    let result = cycle.result(&ProductCommand::default());
    *is_slot_busy &= result.is_none();
    let mut product = ProductCycle {
        now_us: cycle.now().0,
        state: cycle.state().0,
        is_active: cycle.is_active(),
        is_slot_busy: *is_slot_busy,
        has_ended: result.is_some(),
        has_succeeded: matches!(result, Some(Ok(()))),
        ..ProductCycle::default()
    };
    ffi::rust_board_control(&mut product);
    if product.has_command {
        assert!(cycle.submit(product.command), "a slot is free once it has shown its result");
        *is_slot_busy = true;
    }
    cycle.set(outputs()[0], &[product.output; 8][..ffi::rust_board_config().output_size.into()]);
    cycle.drive_pin_until(Instant(product.pin_until_us));
}
