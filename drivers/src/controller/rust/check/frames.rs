//! Whether queued frames are withdrawn while the program hangs.
//!
//! Without another node on the bus, no frame is acknowledged, so the CAN controller stays full
//! until the frames are withdrawn. Afterwards it must take as many as before.

use core::iter;

use quoring_core::{Duration, Instant};
use quoring_ports::Clock;

use super::verdict::Verdicts;
use super::{Board, hang};
use crate::transport::can::{BusState, CanConfig, CanFrame, CanPort, NotSent};

/// For how long the controller must stay full. It is longer than a frame at 10 kbit/s.
const FULL: Duration = Duration::from_millis(20);

/// More frames than a driver queues.
const MOST_FRAMES: usize = 256;

const FRAMES_LEAVE: &str = "frames leave, so none waits: unplug the cable, and enable automatic retransmission";

pub(super) fn check(board: &mut impl Board, number: u8, bus: CanConfig, verdicts: &mut Verdicts<'_>) {
    match count_withdrawn(board, number, bus) {
        Ok(count) => verdicts.pass(
            format_args!("bus {number}"),
            format_args!("{count} queued frames were withdrawn in a hang, with a margin of {} us", board.margin().0),
        ),
        Err(cause) => verdicts.fail(format_args!("bus {number}"), format_args!("{cause}")),
    }
}

fn count_withdrawn<B: Board>(board: &mut B, number: u8, bus: CanConfig) -> Result<usize, &'static str> {
    let mut port = board.start_can(number, bus, &mut iter::empty(), &mut iter::empty())?;
    let (clock, margin) = (board.clock(), board.margin());
    if margin < board.flash_timing().erase_stall() {
        return Err("an erase delays the withdrawal by more than `margin`: add it to the port's latency");
    }
    // If the cable is plugged in, no actuator and no other node acts on this frame.
    let frame = CanFrame::new(bus.last_id(board.id()).ok_or("the board's id or the bus settings are invalid")?, &[]);
    let fill = |board: &mut B, end: Instant| {
        (0..MOST_FRAMES).take_while(|_| board.send_until(number, &frame, end).is_ok()).count()
    };
    let next_end = || clock.now() + margin + FULL.times(3);

    let end = next_end();
    let queued = fill(board, end);
    hang(board, FULL);
    if port.state() == BusState::Off {
        return Err("the controller is bus-off: check the transceiver, its supply and the terminating resistor");
    }
    if queued == 0 {
        return Err("the controller takes no frame: check its clock and its pins");
    }
    match board.send_until(number, &frame, end) {
        Ok(()) => return Err(FRAMES_LEAVE),
        Err(NotSent::Expired) => return Err("a frame expires earlier than `margin` allows"),
        Err(NotSent::Full) => hang(board, end - clock.now()),
    }
    let end = next_end();
    let withdrawn = fill(board, end);
    hang(board, end - clock.now());
    if withdrawn < queued {
        return Err("queued frames remain after their end: abort all of them from a timer interrupt");
    }
    Ok(withdrawn)
}
