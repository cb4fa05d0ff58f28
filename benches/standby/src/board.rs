//! The firmware of a board: its application, and the commands that it sends.

use std::cell::RefCell;

use quoring::plain::{PlainEntry, StateMachine, StateRefused};
use quoring::{Clock, Duration, Instant, Response};
use quoring_kit::{Member, Random, copy_piece};

use crate::Setup;

/// A state that begins with the last command.
pub(crate) struct State(pub(crate) Vec<u8>);

impl StateMachine for State {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        self.0.iter_mut().zip(entry.command()).for_each(|(byte, new)| *byte = *new);
        Response::EMPTY
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        copy_piece(&self.0, offset, piece)
    }

    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        self.0.get_mut(offset..offset + piece.len()).ok_or(StateRefused)?.copy_from_slice(piece);
        Ok(())
    }
}

/// Sends a command in each cycle while the node leads, and skips the cycles that it misses. Records
/// the time of each command until its response.
pub(crate) async fn send_commands(board: Member, setup: Setup, mut random: Random, latencies: &RefCell<Vec<Duration>>) {
    let clock = &board.processor;
    let cycle = Duration(1_000_000 / setup.rate);
    let mut begin = Instant(random.below(cycle.0 as usize) as u64);
    loop {
        while begin <= clock.now() {
            begin = begin + cycle;
        }
        // The jitter keeps the cycles out of step with the heartbeats.
        let due = begin + Duration(random.below(cycle.0 as usize / 10) as u64);
        clock.sleep_until(due).await;
        if board.leads() && board.offer(&random.bytes(setup.command)).await.is_ok() {
            latencies.borrow_mut().push(clock.now() - due);
        }
    }
}

/// Hands over, and again if the output comes back because the successor was too slow.
pub(crate) async fn hand_over(board: Member, pause: Duration) {
    let clock = &board.processor;
    loop {
        if board.output_lease().holds(clock.now()) {
            _ = board.request_transfer(None).await;
        }
        clock.sleep_until(clock.now() + pause).await;
    }
}
