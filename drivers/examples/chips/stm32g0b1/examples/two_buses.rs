//! The doser of the tutorial on three STM32G0B1, with an authentication key and a second CAN bus.
#![no_std]
#![no_main]

use embassy_stm32::rcc::{Pll, PllMul, PllPreDiv, PllRDiv, PllSource, Sysclk};
use quoring::controller::{CanConfig, Controller, KeyMemory, Memory, SecondBusMemory, Settings};
use {defmt_rtt as _, panic_probe as _};

const SETTINGS: Settings<doser::Doser> = doser::SETTINGS
    .with_key(*include_bytes!("../cluster.key")) // 16 random bytes for each machine
    .with_second_bus(CanConfig::standard(0x680, 500_000));

#[embassy_executor::main]
async fn main(_spawner: embassy_executor::Spawner) {
    // At the crystal's 16 MHz, a key and two buses overload the processor, and outputs are late.
    let mut config = quoring::stm32_config!(crystal: 16 MHz);
    let (prediv, mul, divr) = (PllPreDiv::DIV2, PllMul::MUL16, Some(PllRDiv::DIV2)); // 64 MHz
    config.rcc.pll = Some(Pll { source: PllSource::HSE, prediv, mul, divp: None, divq: None, divr });
    config.rcc.sys = Sysclk::PLL1_R;
    let p = embassy_stm32::init(config);
    let board = quoring::stm32_board!(p, {
        family: G0,
        can: FDCAN1 { rx: PA11, tx: PA12 },
        second_can: FDCAN2 { rx: PB0, tx: PB1 },
        output: PA1,         // to the valve, with a pull-down resistor
        id_pins: [PA4, PA5], // ground PA4 on board 1, and PA5 on board 2
        begin: PA0,          // the technician's buttons BEGIN and ERASE, active low
        erase: PA6,
        log: 0x0803_A000..0x0804_0000, // as in memory.x
        watchdog: 1000 ms,
    });
    let mut memory: Memory<_> = Memory::new();
    let mut key_memory = KeyMemory::new();
    let mut bus_memory = SecondBusMemory::new();
    let memory = memory.with_key(&mut key_memory).with_second_bus(&mut bus_memory);
    match &mut Controller::new(SETTINGS, board, memory) {
        Ok(controller) => controller.run(doser::control).await,
        Err(error) => defmt::panic!("{}", error),
    }
}
