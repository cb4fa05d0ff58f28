//! The FFI boundary. `rust_board.c` has the other side of each structure and function.

use core::mem::ManuallyDrop;

use quoring::status::Diagnosis;

use crate::firmware::{BoardFirmware, BoardMemory, WitnessFirmware};

/// `QUORING_OK`
pub const OK: i32 = 0;
/// `QUORING_BUSY`
pub const BUSY: i32 = 1;

/// `RUST_STATE_BYTES` bytes, of which the product uses the first `rust_board_state_size()`.
pub type ProductState = [[u8; 32]; 2];
/// `RUST_COMMAND_BYTES` bytes, of which the product uses the first `rust_board_command_size()`.
pub type ProductCommand = [u8; 8];

/// `rust_bus_t`
#[repr(C)]
#[derive(Clone, Copy)]
pub struct BusConfig {
    pub first_id: u32,
    pub bit_rate: u32,
    pub data_bit_rate: u32,
    pub is_fd: bool,
}

/// `rust_frame_t`
#[repr(C)]
#[derive(Clone, Copy)]
pub struct FrameConfig {
    pub id: u32,
    pub time_us: u32,
    pub size: u8,
    pub bus: u8,
}

/// `rust_config_t`
#[repr(C)]
pub struct BoardConfig {
    pub random: u64,
    pub chip_id: u32,
    pub page_size: u32,
    pub word_size: u32,
    pub pages: u32,
    pub write_us: u32,
    pub erase_us: u32,
    pub buses: [BusConfig; 2],
    pub input: FrameConfig,
    pub output: FrameConfig,
    pub command: FrameConfig,
    pub health_id: u32,
    pub fixed_machine_id: u32,
    pub election_timeout_us: u32,
    pub heartbeat_us: u32,
    pub lease_drift_ppm: u32,
    pub snapshot_after: u32,
    pub snapshot_pages: u16,
    pub key: [u8; 16],
    pub id: u8,
    pub nodes: u8,
    pub overwrites: bool,
    pub erases_in_background: bool,
    pub has_key: bool,
    pub has_time: bool,
}

/// `rust_status_t`
#[repr(C)]
#[derive(Default)]
pub struct SimulatedStatus {
    pub last: u64,
    pub committed: u64,
    pub applied: u64,
    pub snapshot: u64,
    pub term: u32,
    pub voters: u32,
    pub learners: u32,
    pub halt: i32,
    pub role: u8,
    pub leader: u8,
    pub is_recovering: bool,
    pub is_restoring: bool,
    pub tolerates_failure: bool,
}

/// `rust_view_t`
#[repr(C)]
#[derive(Default)]
pub struct BoardView {
    pub status: SimulatedStatus,
    pub next_us: u64,
    pub drive_end_us: u64,
    pub state: ProductState,
    pub has_node: bool,
}

/// `rust_cycle_t`
#[repr(C)]
#[derive(Default)]
pub struct ProductCycle {
    pub now_us: u64,
    pub state: ProductState,
    pub input: [u8; 8],
    pub is_active: bool,
    pub is_slot_busy: bool,
    pub has_ended: bool,
    pub has_succeeded: bool,
    pub is_unfit: bool,
    pub has_command: bool,
    pub command: ProductCommand,
    pub output: [u8; 8],
    pub pin_until_us: u64,
}

/// `quoring_can_frame_t`
#[repr(C)]
pub struct SimulatedFrame {
    pub id: u32,
    pub size: u8,
    pub data: [u8; 64],
}

// SAFETY: `rust_board.c` defines these functions with these types. They keep no pointer, act on the
// board that the simulator has entered, and do not call the controller.
unsafe extern "C" {
    pub safe fn rust_board_config() -> BoardConfig;
    fn rust_board_read(offset: u32, bytes: *mut u8, size: usize) -> i32;
    fn rust_board_write(offset: u32, bytes: *const u8, size: usize) -> i32;
    pub safe fn rust_board_erase(offset: u32) -> i32;
    pub safe fn rust_board_accept(bus: u8, first_id: u32, count: u8);
    pub safe fn rust_board_send(bus: u8, frame: &SimulatedFrame) -> i32;
    pub safe fn rust_board_receive(bus: u8, frame: &mut SimulatedFrame) -> i32;
    pub safe fn rust_board_bus_state(bus: u8) -> i32;
    pub safe fn rust_board_send_until(bus: u8, frame: &SimulatedFrame, end_us: u64) -> i32;
    pub safe fn rust_board_now() -> u64;
    pub safe fn rust_board_drive_until(end_us: u64);
    pub safe fn rust_board_feed_watchdog();
    pub safe fn rust_board_buttons() -> u8;
    pub safe fn rust_board_reset();
    pub safe fn rust_board_state_size() -> usize;
    pub safe fn rust_board_command_size() -> usize;
    pub safe fn rust_board_apply(index: u64, command: &ProductCommand, state: &mut ProductState);
    pub safe fn rust_board_control(cycle: &mut ProductCycle);
}

pub fn read(offset: u32, bytes: &mut [u8]) -> i32 {
    // SAFETY: the function writes at most `size` bytes.
    unsafe { rust_board_read(offset, bytes.as_mut_ptr(), bytes.len()) }
}

pub fn write(offset: u32, bytes: &[u8]) -> i32 {
    // SAFETY: the function reads at most `size` bytes.
    unsafe { rust_board_write(offset, bytes.as_ptr(), bytes.len()) }
}

/// A firmware, and the memory that it borrows until the next start.
struct Booted<F> {
    firmware: ManuallyDrop<F>,
    memory: *mut BoardMemory,
}

/// `rust_controller_t`
type BootedBoard = Booted<BoardFirmware>;
/// `rust_witness_t`
type BootedWitness = Booted<WitnessFirmware>;

impl<F> Booted<F> {
    /// Only the firmware that `start` returns may keep the memory.
    fn new(start: fn(&'static mut BoardMemory) -> F) -> Box<Self> {
        let memory = Box::into_raw(Box::default());
        // SAFETY: nothing else uses the memory, and `drop` frees it after the firmware.
        let firmware = ManuallyDrop::new(start(unsafe { &mut *memory }));
        Box::new(Self { firmware, memory })
    }
}

impl<F> Drop for Booted<F> {
    fn drop(&mut self) {
        // SAFETY: the firmware is not used again.
        unsafe { ManuallyDrop::drop(&mut self.firmware) };
        // SAFETY: the pointer is from `Box::into_raw`, and its only borrower is gone.
        drop(unsafe { Box::from_raw(self.memory) });
    }
}

// SAFETY, for each `no_mangle`: only this file defines names that begin with `rust_controller_`
// or `rust_witness_`.

#[unsafe(no_mangle)]
extern "C" fn rust_controller_new() -> Box<BootedBoard> {
    Booted::new(BoardFirmware::new)
}

#[unsafe(no_mangle)]
extern "C" fn rust_controller_free(_: Option<Box<BootedBoard>>) {}

#[unsafe(no_mangle)]
extern "C" fn rust_controller_step(board: &mut BootedBoard) -> BoardView {
    board.firmware.step()
}

#[unsafe(no_mangle)]
extern "C" fn rust_controller_prefer_leader(board: &mut BootedBoard, id: u8) {
    board.firmware.prefer_leader(id);
}

#[unsafe(no_mangle)]
extern "C" fn rust_controller_hand_over(board: &mut BootedBoard) -> bool {
    board.firmware.hand_over()
}

#[unsafe(no_mangle)]
extern "C" fn rust_controller_is_handing_over(board: &mut BootedBoard) -> bool {
    board.firmware.is_handing_over()
}

#[unsafe(no_mangle)]
extern "C" fn rust_controller_forget_handover(board: &mut BootedBoard) -> bool {
    board.firmware.forget_handover()
}

/// `quoring_diagnosis_t` is a `Diagnosis`, as in the C library.
#[unsafe(no_mangle)]
extern "C" fn rust_controller_diagnose(board: &mut BootedBoard, diagnosis: &mut Diagnosis) {
    board.firmware.diagnose(diagnosis);
}

#[unsafe(no_mangle)]
extern "C" fn rust_controller_take_event(board: &mut BootedBoard, text: &mut [u8; 256]) -> bool {
    board.firmware.take_event().map(|event| write_c_string(&event, text)).is_some()
}

#[unsafe(no_mangle)]
extern "C" fn rust_controller_report(board: &BootedBoard, text: &mut [u8; 256]) {
    write_c_string(&board.firmware.report(), text);
}

#[unsafe(no_mangle)]
extern "C" fn rust_witness_new() -> Box<BootedWitness> {
    Booted::new(WitnessFirmware::new)
}

#[unsafe(no_mangle)]
extern "C" fn rust_witness_free(_: Option<Box<BootedWitness>>) {}

#[unsafe(no_mangle)]
extern "C" fn rust_witness_step(witness: &mut BootedWitness) -> u64 {
    witness.firmware.step()
}

#[unsafe(no_mangle)]
extern "C" fn rust_witness_runs(witness: &BootedWitness) -> bool {
    witness.firmware.runs()
}

fn write_c_string(string: &str, text: &mut [u8; 256]) {
    text.fill(0);
    text[..255].iter_mut().zip(string.bytes()).for_each(|(to, from)| *to = from);
}
