//! The program of the witness, from power-on to power loss.

use std::future::pending;
use std::rc::Rc;

use super::board::VirtualBoard;
use super::firmware::{PEERS, refuse};
use super::peripherals::Peripherals;
use crate::controller::{SecondBusMemory, Settings, WitnessController, WitnessMemory};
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
    let mut witness = WitnessController::new(settings, VirtualBoard::new(&parts), memory)
        .unwrap_or_else(|error| refuse(parts.board, error));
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
