//! The program of the witness, from power-on to power loss.

use std::future::pending;
use std::rc::Rc;

use super::board::VirtualBoard;
use super::firmware::{PEERS, refuse};
use super::peripherals::Peripherals;
use crate::Duration;
use crate::controller::{Reason, Report, SecondBusMemory, Settings, SetupError, WitnessController, WitnessMemory};
use crate::typed::TypedState;

pub(super) async fn main<S: TypedState, const BYTES: usize, const FRAME: usize>(
    parts: Rc<Peripherals>,
    settings: Settings<S, BYTES, FRAME>,
) {
    let slot = parts.slot();
    let (mut memory, mut second_bus) = (WitnessMemory::<_, PEERS, FRAME>::new(), SecondBusMemory::new());
    let memory = memory.with_second_bus(&mut second_bus);
    #[cfg(feature = "sealed")]
    let (settings, mut key) = (slot.keys.start(settings), crate::controller::KeyMemory::new());
    #[cfg(feature = "sealed")]
    let memory = if settings.key.is_some() { memory.with_key(&mut key) } else { memory };
    let mut witness = match WitnessController::new(settings, VirtualBoard::new(&parts), memory) {
        Ok(witness) => witness,
        Err(SetupError::Witness(error)) if slot.is_used.get() => return idle(&parts, Reason::Witness(error)).await,
        Err(error) => refuse(parts.board, error),
    };
    while !slot.is_hung.get() {
        #[cfg(feature = "sealed")]
        slot.keys.apply(parts.board, |key, other| witness.set_keys(key, other));
        let next = witness.step();
        if parts.chip.is_stopped.get() {
            return parts.catch_up().await;
        }
        parts.publish(witness.report());
        parts.end_cycle().await;
        witness.wait_until(next).await;
        parts.sit_out_stall().await;
    }
    pending().await
}

/// Runs a used witness whose flash belongs to another machine.
async fn idle(parts: &Peripherals, reason: Reason) {
    parts.publish(Report { reason: Some(reason), ..Report::default() });
    while !parts.slot().is_hung.get() {
        parts.feed_watchdog();
        parts.chip.time.sleep(Duration::from_millis(100)).await;
    }
    pending().await
}
