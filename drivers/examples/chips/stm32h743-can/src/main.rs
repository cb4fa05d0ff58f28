//! Three Nucleo-H743ZI boards on CAN FD. A button on any board switches the lamps of all boards.
//!
//! PD0 and PD1 connect to a CAN FD transceiver. Connect PE2 to ground on board 1, PE4 on board 2.
#![no_std]
#![no_main]

use defmt::unwrap;
use embassy_executor::Spawner;
use embassy_futures::join::{join, join4};
use embassy_stm32::can::{CanConfigurator, IT0InterruptHandler, IT1InterruptHandler};
use embassy_stm32::gpio::{Input, Level, Output, Pull, Speed};
use embassy_stm32::peripherals::{FDCAN1, RNG};
use embassy_stm32::rcc::{Hse, HseMode, Pll, PllDiv, PllMul, PllPreDiv, PllSource, mux::Fdcansel};
use embassy_stm32::{exti, flash::Blocking, flash::Flash, interrupt::typelevel::EXTI15_10, rng, time::mhz, uid::uid};
use embassy_time::Timer;
use mutex::raw_impls::single_core_thread_mode::ThreadModeRawMutex as Mutex;
use quoring::clock::{OnBoard, embassy::EmbassyClock};
use quoring::state::{ByteState, Response};
use quoring::store::nor::{Guarded, NorLog, Partition};
use quoring::transport::can::{Can, CanBuffers, CanConfig, SealedCan};
use quoring::transport::sealed::SipMac;
use quoring::{ClusterId, Config, Duration, NodeId, NodeSet, Platform, Resources, UpdateError, resources};
use static_cell::StaticCell;
use {defmt_rtt as _, panic_probe as _};

const NODES: usize = 3;
const FRAME: usize = 256; // maximum message size in bytes
const KEY: [u8; 16] = *include_bytes!("../cluster.key"); // `build.rs` has created it
const CLUSTER: ClusterId = ClusterId::derive(include_bytes!("../cluster.id"));
const BUS: CanConfig = CanConfig::standard(0x680, 500_000).with_fd();

quoring::transport::can::fdcan_port!(fdcan, withdraws from FDCAN1);
struct Board;
impl Platform for Board {
    type Mutex = Mutex;
    // The second bank: 4 pages for the log, 4 for snapshots. They last 1.3 years at 1 command/s.
    // `Bank2Region` would erase with interrupts off, and the clock would lose that time.
    type Store = NorLog<Guarded<Partition<Flash<'static, Blocking>, 0x10_0000, 0x10_0000>>, 4, 32, FRAME>;
    type Transport = SealedCan<'static, Mutex, fdcan::Port, Self::Clock, { NODES - 1 }>;
    type Clock = OnBoard<EmbassyClock>;
}
/// Applies a command to the state that all boards share: it switches their lamps.
fn switch(lamp: &mut [u8; 1], _command: &[u8]) -> Response {
    lamp[0] ^= 1;
    (*lamp).into()
}
/// CAN gets 40 MHz. Set the ST-LINK's clock output to HSE/5: its default is an RC oscillator.
fn clocks() -> embassy_stm32::Config {
    let mut config = embassy_stm32::Config::default();
    config.rcc.hse = Some(Hse { freq: mhz(5), mode: HseMode::Bypass });
    let (prediv, mul, divq) = (PllPreDiv::DIV1, PllMul::MUL96, Some(PllDiv::DIV12));
    config.rcc.pll1 = Some(Pll { source: PllSource::HSE, prediv, mul, fracn: None, divp: None, divq, divr: None });
    config.rcc.mux.fdcansel = Fdcansel::PLL1_Q;
    config
}
quoring::store::guard_stm32_flash!(bus_fault); // for flash words torn by a power loss
embassy_stm32::bind_interrupts!(struct Irqs {
    EXTI15_10 => exti::InterruptHandler<EXTI15_10>;
    FDCAN1_IT0 => IT0InterruptHandler<FDCAN1>;
    FDCAN1_IT1 => IT1InterruptHandler<FDCAN1>;
    RNG => rng::InterruptHandler<RNG>;
});

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let p = embassy_stm32::init(clocks());
    let straps = [Input::new(p.PE2, Pull::Up), Input::new(p.PE4, Pull::Up)];
    Timer::after_millis(1).await; // until the pull-ups have raised the open pins
    let [one, two] = straps.map(|pin| u8::from(pin.is_low()));
    defmt::assert!(one + two < 2, "there is no board 3: connect at most one id pin to ground");
    let id = unwrap!(NodeId::new(one + 2 * two));
    static QUEUES: StaticCell<fdcan::Queues> = StaticCell::new();
    let can = CanConfigurator::new(p.FDCAN1, p.PD0, p.PD1, Irqs);
    let port = fdcan::Port::start(can, QUEUES.init_with(fdcan::queues), BUS, 2_000_000);
    let flash = Partition::new(Flash::new_blocking(p.FLASH));
    let clock = OnBoard::new(EmbassyClock, &uid(), rng::Rng::new(p.RNG, Irqs).next_u64());
    let store = unwrap!(NorLog::open(Guarded::new(flash, flash_guard), CLUSTER, id));
    static MEMORY: StaticCell<resources!(Board, nodes: NODES, frame: FRAME)> = StaticCell::new();
    let mut config = Config::new(id, CLUSTER, NodeSet::first(NODES as u32));
    config.election_timeout = Duration::from_millis(5000); // erasing a page takes up to 4 s
    static BUFFERS: StaticCell<CanBuffers<FRAME, { NODES - 1 }>> = StaticCell::new();
    let link = unwrap!(Can::new(port, clock, &config, BUS, BUFFERS.init_with(CanBuffers::new)));
    let link = unwrap!(SealedCan::new(link, clock, &config, SipMac, KEY));
    let started = quoring::new(config, store, link, clock, MEMORY.init_with(Resources::new)).await;
    let (node, mut committed, runner) = unwrap!(started);

    let mut button = exti::ExtiInput::new(p.PC13, p.EXTI13, Pull::Down, Irqs);
    let press = async {
        loop {
            button.wait_for_rising_edge().await;
            _ = node.wait_and_commission().await; // the first press on board 0 starts the cluster
            let Ok(mut session) = node.session().await else { continue };
            // Each command of a session takes effect once, even if the leader dies.
            while session.propose(b"switch").await.is_ok() {
                button.wait_for_rising_edge().await;
            }
        }
    };
    let (mut lamp, mut led) = (ByteState::new([0], switch), Output::new(p.PB0, Level::Low, Speed::Low));
    let apply = async {
        loop {
            match committed.update(&mut lamp).await {
                Ok(()) => led.set_level((lamp.bytes == [1]).into()),
                Err(UpdateError::Halted(halt)) => break defmt::error!("{}", halt),
                Err(error) => defmt::warn!("{}", error), // the node continues
            }
        }
    };
    join4(runner.run(), join(node.log_events(), node.log_waits()), press, apply).await;
}
