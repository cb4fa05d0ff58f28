//! The doser of the tutorial on two Nucleo-G474RE, with a third one as their witness, and two CAN
//! buses. All three get this image. A witness alone would fit a much smaller chip.
#![no_std]
#![no_main]

use doser::{Command, Doser, FLOW, PUMP};
use embassy_stm32::rcc::{Pll, PllMul, PllPreDiv, PllRDiv, PllSource, Sysclk};
use quoring::Duration;
use quoring::controller::{
    Board, CanConfig, CommandInput, Controller, Memory, SecondBusMemory, Settings,
    WitnessController, WitnessMemory,
};
use {defmt_rtt as _, panic_probe as _};

const BOARDS: u8 = 2;
const BUS: CanConfig = CanConfig::standard(0x680, 500_000);

/// Each machine needs its own, such as its serial number.
const MACHINE_ID: u32 = 1;

const SETTINGS: Settings<Doser> = Settings::new(BOARDS, BUS, 0x6C0)
    .with_witness(MACHINE_ID)
    .with_second_bus(BUS)
    .with_bus_load(10)
    .with_inputs(&[FLOW])
    .with_outputs(&[PUMP])
    .with_commands(&[CommandInput::new(0x210, 1, |data| Some(Command::Dose { seconds: data[0] }))])
    .with_stop_command(&Command::Stop)
    .with_timers(&[|doser: &Doser| doser.until])
    .with_release(Duration::from_millis(5));

#[embassy_executor::main]
async fn main(_spawner: embassy_executor::Spawner) {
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
        id_pins: [PB4, PB5], // ground PB4 on board 1, and PB5 on the witness
        begin: PA0,          // both buttons connect to ground
        erase: PA6,
        log: 0x0807_0000..0x0808_0000, // in the second bank
        separate_bank: true,           // memory.x keeps the program in the first
        watchdog: 1000 ms,
    });
    let mut bus_memory = SecondBusMemory::new();
    if board.id() == BOARDS {
        let mut memory: WitnessMemory<_> = WitnessMemory::new();
        match &mut WitnessController::new(SETTINGS, board, memory.with_second_bus(&mut bus_memory))
        {
            Ok(witness) => witness.run().await,
            Err(error) => defmt::panic!("{}", error),
        }
    } else {
        let mut memory: Memory<_> = Memory::new();
        match &mut Controller::new(SETTINGS, board, memory.with_second_bus(&mut bus_memory)) {
            Ok(controller) => controller.run(doser::control).await,
            Err(error) => defmt::panic!("{}", error),
        }
    }
}
