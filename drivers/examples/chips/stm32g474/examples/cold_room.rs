//! The cold room on three Nucleo-G474RE. Its product code is in the crate `cold-room`.
#![no_std]
#![no_main]

use cold_room::{Door, Room};
use embassy_stm32::gpio::{Input, Pull};
use embassy_stm32::rcc::{Pll, PllMul, PllPreDiv, PllRDiv, PllSource, Sysclk};
use quoring::controller::{Controller, Handle, Memory};
use {defmt_rtt as _, panic_probe as _};

static ROOM: Handle<Room> = Handle::new();

#[embassy_executor::main]
async fn main(spawner: embassy_executor::Spawner) {
    let mut config = quoring::stm32_config!(crystal: 24 MHz);
    let (prediv, mul, divr) = (PllPreDiv::DIV3, PllMul::MUL36, Some(PllRDiv::DIV2)); // 144 MHz
    config.rcc.pll =
        Some(Pll { source: PllSource::HSE, prediv, mul, divp: None, divq: None, divr });
    config.rcc.sys = Sysclk::PLL1_R;
    let p = embassy_stm32::init(config);
    let board = quoring::stm32_board!(p, {
        family: G4,
        can: FDCAN1 { rx: PA11, tx: PA12 },
        outputs: [PA1, PA7], // the compressor and the heater, each with a pull-down resistor
        id_pins: [PB4, PB5], // ground PB4 on board 1, and PB5 on board 2
        begin: PA0,          // both buttons connect to ground
        erase: PA6,
        log: 0x0807_0000..0x0808_0000, // in the second bank
        separate_bank: true,           // memory.x keeps the program in the first
        watchdog: 1000 ms,
    });
    let switch = Input::new(p.PA8, Pull::Up); // the closed door connects it to ground
    let door = || if switch.is_low() { Door::Closed } else { Door::Open };
    spawner.spawn(defmt::unwrap!(display()));

    let mut memory: Memory<_> = Memory::new();
    match &mut Controller::new(cold_room::SETTINGS, board, &mut memory) {
        Ok(controller) => {
            let [timeout, gap] =
                [controller.election_timeout(), controller.longest_gap()].map(|time| time.0);
            defmt::info!("election timeout {=u64} us, longest gap {=u64} us", timeout, gap);
            controller.run_with(&ROOM, |cycle| cold_room::control(cycle, door())).await
        }
        Err(error) => defmt::panic!("{}", error),
    }
}

/// Logs each change, where a product would update its display.
#[embassy_executor::task]
async fn display() {
    let mut shown = None;
    loop {
        let view = ROOM.view().await; // waits for the next cycle
        let line = (view.is_active, view.state.is_defrosting(), view.state.set_point);
        if shown.replace(line) != Some(line) {
            defmt::info!(
                "active: {=bool}, defrosting: {=bool}, set point: {}",
                line.0,
                line.1,
                line.2
            );
        }
    }
}
