//! A gateway on three STM32G0B1. The active board copies a 64-byte frame on a CAN FD bus, and sends
//! its first 8 bytes on a classic bus.
#![no_std]
#![no_main]

use quoring::Duration;
use quoring::controller::{
    CanConfig, Controller, Cycle, Input, LongFrameMemory, Memory, Output, SecondBusMemory, Settings,
};
use {defmt_rtt as _, panic_probe as _};

const PERIOD: Duration = Duration::from_millis(50);
const SAMPLES: Input = Input::required(0x183, 64, Duration::from_millis(300)).on_second_bus();
const COPY: Output = Output::new(0x203, 64, PERIOD).on_second_bus();
const SUMMARY: Output = Output::new(0x204, 8, PERIOD);

// Any state will do, because the gateway has no commands.
const SETTINGS: Settings<doser::Doser> = Settings::new(3, CanConfig::standard(0x680, 500_000), 0x6C0)
    .with_second_bus(CanConfig::standard(0x680, 500_000).with_fd().with_data_bit_rate(2_000_000))
    .with_bus_load(10)
    .with_inputs(&[SAMPLES])
    .with_outputs(&[COPY, SUMMARY])
    .without_stop_command();

fn control(cycle: &mut Cycle<doser::Doser>) {
    cycle.set(COPY, cycle.bytes(SAMPLES));
    cycle.set(SUMMARY, &cycle.data(SAMPLES));
}

#[embassy_executor::main]
async fn main(_spawner: embassy_executor::Spawner) {
    let p = embassy_stm32::init(quoring::stm32_config!(crystal: 16 MHz));
    let board = quoring::stm32_board!(p, {
        family: G0,
        can: FDCAN1 { rx: PA11, tx: PA12 },
        second_can: FDCAN2 { rx: PB0, tx: PB1 },
        id_pins: [PA4, PA5], // ground PA4 on board 1, and PA5 on board 2
        begin: PA0,          // both buttons connect to ground
        erase: PA6,
        log: 0x0803_A000..0x0804_0000, // as in memory.x
        watchdog: 1000 ms,
    });
    let mut memory: Memory<_> = Memory::new();
    let mut bus_memory = SecondBusMemory::new();
    let mut frame_memory = LongFrameMemory::new();
    let memory = memory.with_second_bus(&mut bus_memory).with_long_frames(&mut frame_memory);
    match &mut Controller::new(SETTINGS, board, memory) {
        Ok(controller) => controller.run(control).await,
        Err(error) => defmt::panic!("{}", error),
    }
}
