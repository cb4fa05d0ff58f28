//! The doser of the tutorial on three STM32G0B1. Its product code is in the crate `doser`.
#![no_std]
#![no_main]

use quoring::controller::{Controller, Memory};
use {defmt_rtt as _, panic_probe as _};

#[embassy_executor::main]
async fn main(_spawner: embassy_executor::Spawner) {
    let p = embassy_stm32::init(quoring::stm32_config!(crystal: 16 MHz));
    let board = quoring::stm32_board!(p, {
        family: G0,
        can: FDCAN1 { rx: PA11, tx: PA12 },
        output: PA1,         // to the valve, with a pull-down resistor
        id_pins: [PA4, PA5], // ground PA4 on board 1, and PA5 on board 2
        begin: PA0,          // the technician's buttons BEGIN and ERASE, active low
        erase: PA6,
        log: 0x0803_A000..0x0804_0000, // as in memory.x
        watchdog: 1000 ms,
    });
    let mut memory: Memory<_> = Memory::new();
    match &mut Controller::new(doser::SETTINGS, board, &mut memory) {
        Ok(controller) => controller.run(doser::control).await,
        Err(error) => defmt::panic!("{}", error),
    }
}
