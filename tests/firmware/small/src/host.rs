//! The messages between board and host. `tests/boards/src/small/board.rs` is the other side.
//!
//! The time passes in steps that the host begins, so its speed has no effect on what a board does.
//! Each message of the board begins with a letter. Numbers are little-endian.
//!
//! ```text
//! message           its bytes                             the host answers
//! hello             H                                     node (1), chip (8), random number (8)
//! started           S                                     any byte, when it has read the stack
//! main loop         L                                     the first step
//! frame             F frame
//! response          R length (1), bytes
//! end of the step   E state (8), applied (4), lease (1)   the next step
//! failure           X reason (1)
//!
//! step:  command or 0 (1), number of frames (1), frames
//! frame: identifier (2), length (1), up to 8 bytes
//! ```

use core::sync::atomic::{AtomicU32, Ordering::Relaxed};

use quoring::Instant;
use quoring::transport::can::{CanFrame, StandardId};

use crate::uart;

/// Microseconds of a step.
const STEP: u32 = 5000;

/// Microseconds since the start. They last for an hour, which is longer than any test.
static NOW: AtomicU32 = AtomicU32::new(0);

/// What makes this board and this start differ from others.
pub(crate) struct Identity {
    pub(crate) node: u8,
    pub(crate) chip: [u8; 8],
    pub(crate) random: u64,
}

/// The inputs of a step.
pub(crate) struct Step {
    pub(crate) command: Option<u8>,
    /// The number of frames that follow.
    pub(crate) frames: u8,
}

/// What the board shows at the end of a step.
pub(crate) struct Report {
    pub(crate) state: [u8; 8],
    pub(crate) applied: u32,
    pub(crate) has_lease: bool,
}

/// The call that has failed.
pub(crate) enum Failure {
    Start = 1,
    Submit = 2,
    Poll = 3,
    Result = 4,
    Panic = 5,
}

pub(crate) fn now() -> Instant {
    Instant(NOW.load(Relaxed).into())
}

pub(crate) fn connect() -> Identity {
    uart::start();
    uart::write(b"H");
    let [node] = receive();
    Identity { node, chip: receive(), random: u64::from_le_bytes(receive()) }
}

/// Says that the node has started, and waits until the host has measured the stack.
pub(crate) fn report_start() {
    uart::write(b"S");
    receive::<1>();
}

/// Says that the main loop begins.
pub(crate) fn report_loop() {
    uart::write(b"L");
}

/// Sleeps until the next step begins.
pub(crate) fn begin_step() -> Step {
    let [command, frames] = receive();
    NOW.store(NOW.load(Relaxed) + STEP, Relaxed);
    Step { command: (command != 0).then_some(command), frames }
}

/// Returns the next frame of this step; `None` if it is not one of classic CAN.
pub(crate) fn receive_frame() -> Option<CanFrame> {
    let [low, high, len] = receive();
    let mut buffer = [0; 8];
    let data = buffer.get_mut(..len.into())?;
    uart::read(data);
    Some(CanFrame::new(StandardId::new(u16::from_le_bytes([low, high]))?.into(), data))
}

pub(crate) fn send_frame(id: StandardId, data: &[u8]) {
    let [low, high] = id.as_raw().to_le_bytes();
    uart::write(&[b'F', low, high, data.len() as u8]);
    uart::write(data);
}

pub(crate) fn send_response(response: &[u8]) {
    uart::write(&[b'R', response.len() as u8]);
    uart::write(response);
}

pub(crate) fn end_step(report: &Report) {
    uart::write(b"E");
    uart::write(&report.state);
    uart::write(&report.applied.to_le_bytes());
    uart::write(&[report.has_lease.into()]);
}

pub(crate) fn fail(failure: Failure) -> ! {
    uart::write(&[b'X', failure as u8]);
    loop {
        cortex_m::asm::wfi();
    }
}

fn receive<const LEN: usize>() -> [u8; LEN] {
    let mut bytes = [0; LEN];
    uart::read(&mut bytes);
    bytes
}
