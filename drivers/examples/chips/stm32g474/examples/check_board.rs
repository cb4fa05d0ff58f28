//! The board check for the Nucleo-G474RE of `doser.rs`. Disconnect the valve and the CAN cable.
#![no_std]
#![no_main]

use embassy_stm32::pac::{GPIOA, RCC, gpio::vals::Idr};
use embassy_stm32::rcc::{Pll, PllMul, PllPreDiv, PllRDiv, PllSource, Sysclk};
use quoring::{Duration, controller::BoardCheck};
use {defmt_rtt as _, panic_probe as _};

#[cortex_m_rt::entry]
fn main() -> ! {
    let mut config = quoring::stm32_config!(crystal: 24 MHz);
    let (prediv, mul, divr) = (PllPreDiv::DIV3, PllMul::MUL36, Some(PllRDiv::DIV2));
    config.rcc.pll =
        Some(Pll { source: PllSource::HSE, prediv, mul, divp: None, divq: None, divr });
    config.rcc.sys = Sysclk::PLL1_R;
    let p = embassy_stm32::init(config);
    let board = quoring::stm32_board!(p, {
        family: G4,
        can: FDCAN1 { rx: PA11, tx: PA12 },
        output: PA1,
        id_pins: [PA4, PA7],
        begin: PA0,
        erase: PA6,
        log: 0x0807_0000..0x0808_0000,
        separate_bank: true,
        watchdog: 1000 ms,
    });
    let is_watchdog_reset = RCC.csr().read().iwdgrstf();
    RCC.csr().modify(|flags| flags.set_rmvf(true));
    BoardCheck::new(Duration::from_millis(22), is_watchdog_reset) // the typical erase time
        .with_pins(|_number| GPIOA.idr().read().idr(1) == Idr::HIGH)
        .run(&doser::SETTINGS, board, |line| defmt::println!("{}", defmt::Display2Format(&line)))
}
