//! The doser of the tutorial on three Nucleo-G474RE, with a key and a second CAN bus.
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
    // Short timeouts mean frequent heartbeats, which need a faster clock than the crystal's.
    let mut config = quoring::stm32_config!(crystal: 24 MHz);
    let (prediv, mul, divr) = (PllPreDiv::DIV3, PllMul::MUL36, Some(PllRDiv::DIV2)); // 144 MHz
    config.rcc.pll =
        Some(Pll { source: PllSource::HSE, prediv, mul, divp: None, divq: None, divr });
    config.rcc.sys = Sysclk::PLL1_R;
    let p = embassy_stm32::init(config);
    let board = quoring::stm32_board!(p, {
        family: G4,
        can: FDCAN1 { rx: PA11, tx: PA12 },
        second_can: FDCAN2 { rx: PB12, tx: PB13 },
        output: PA1,         // to the valve, with a pull-down resistor
        id_pins: [PA4, PA7], // ground PA4 on board 1, and PA7 on board 2
        begin: PA0,          // the buttons BEGIN and ERASE connect to ground
        erase: PA6,
        log: 0x0807_0000..0x0808_0000, // in the second bank
        separate_bank: true,           // memory.x keeps the program in the first
        watchdog: 1000 ms,
    });
    let mut memory: Memory<_> = Memory::new();
    let mut key_memory = KeyMemory::new();
    let mut bus_memory = SecondBusMemory::new();
    let memory = memory.with_key(&mut key_memory).with_second_bus(&mut bus_memory);
    match &mut Controller::new(SETTINGS, board, memory) {
        Ok(controller) => {
            let [timeout, gap] =
                [controller.election_timeout(), controller.longest_gap()].map(|time| time.0);
            defmt::info!("election timeout {=u64} us, longest gap {=u64} us", timeout, gap);
            controller.run(doser::control).await
        }
        Err(error) => defmt::panic!("{}", error),
    }
}
