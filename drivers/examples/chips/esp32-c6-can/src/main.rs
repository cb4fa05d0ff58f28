//! Three ESP32-C6 boards on classic CAN. A button on any board switches the lamps of all boards.
//!
//! | pins | connect them to |
//! |---|---|
//! | GPIO4, GPIO5 | a CAN transceiver: RXD, TXD |
//! | GPIO2 or GPIO3 | ground on board 1 or on board 2, nothing on board 0 |
//! | GPIO10 | a lamp; the button is the one labeled BOOT |
#![no_std]
#![no_main]

use embassy_executor::Spawner;
use embassy_futures::join::{join, join4};
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex as Mutex;
use embassy_time::Timer;
use esp_backtrace as _;
use esp_hal::gpio::{Input, InputConfig, Level, Output, Pull};
use esp_hal::twai::{BaudRate, TwaiConfiguration, TwaiMode, filter::SingleStandardFilter};
use esp_hal::{efuse, rng::Rng, timer::timg::TimerGroup};
use esp_storage::FlashStorage;
use quoring::clock::{OnBoard, embassy::EmbassyClock};
use quoring::state::{ByteState, Response};
use quoring::store::nor::{NorLog, Partition};
use quoring::transport::can::{Can, CanBuffers, CanConfig, SealedCan};
use quoring::transport::sealed::SipMac;
use quoring::{ClusterId, Config, NodeId, NodeSet, Platform, Resources, UpdateError, resources};
use static_cell::StaticCell;

const NODES: usize = 3;
const FRAME: usize = 256; // maximum message size in bytes
const KEY: [u8; 16] = *include_bytes!("../cluster.key"); // `build.rs` has created it
const CLUSTER: ClusterId = ClusterId::derive(include_bytes!("../cluster.id"));
const BUS: CanConfig = CanConfig::standard(0x680, 250_000);

quoring::transport::can::twai_port!(twai, withdraws from TWAI0);

struct Board;
impl Platform for Board {
    type Mutex = Mutex;
    // The last 16 of 1024 pages: 12 for the log, 4 for snapshots: 2.3 years at 1 command/s.
    type Store = NorLog<Partition<FlashStorage<'static>, 0x3F_0000, 0x1_0000>, 12, 4, FRAME>;
    type Transport = SealedCan<'static, Mutex, twai::Port, Self::Clock, { NODES - 1 }>;
    type Clock = OnBoard<EmbassyClock>;
}

/// Applies a command to the state that all boards share: it switches their lamps.
fn switch(lamp: &mut [u8; 1], _command: &[u8]) -> Response {
    lamp[0] ^= 1;
    (*lamp).into()
}

esp_bootloader_esp_idf::esp_app_desc!();

#[esp_rtos::main]
async fn main(_spawner: Spawner) {
    let p = esp_hal::init(esp_hal::Config::default());
    esp_rtos::start(TimerGroup::new(p.TIMG0).timer0, p.FROM_CPU_INTR0);
    esp_println::logger::init_logger(log::LevelFilter::Info);
    let pull_up = InputConfig::default().with_pull(Pull::Up);
    let straps = [Input::new(p.GPIO2, pull_up), Input::new(p.GPIO3, pull_up)];
    Timer::after_millis(1).await; // until the pull-ups have raised the open pins
    let [one, two] = straps.map(|pin| u8::from(pin.is_low()));
    assert!(one + two < 2, "there is no board 3: connect at most one id pin to ground");
    let id = NodeId::new(one + 2 * two).unwrap();
    let mut can = TwaiConfiguration::new(p.TWAI0, p.GPIO4, p.GPIO5, BaudRate::B250K, TwaiMode::Normal);
    // The data frames from 0x680 to 0x69F.
    can.set_filter(const { SingleStandardFilter::new(b"110100xxxxx", b"0", [b"xxxxxxxx"; 2]) });
    let port = twai::Port::start(can);
    let uid = efuse::base_mac_address();
    let clock = OnBoard::new(EmbassyClock, uid.as_bytes(), Rng::new().random().into());
    let store = NorLog::open_partition(FlashStorage::new(p.FLASH), CLUSTER, id).unwrap();
    static MEMORY: StaticCell<resources!(Board, nodes: NODES, frame: FRAME)> = StaticCell::new();
    let config = Config::new(id, CLUSTER, NodeSet::first(NODES as u32));
    static BUFFERS: StaticCell<CanBuffers<FRAME, { NODES - 1 }>> = StaticCell::new();
    let link = Can::new(port, clock, &config, BUS, BUFFERS.init_with(CanBuffers::new)).unwrap();
    let link = SealedCan::new(link, clock, &config, SipMac, KEY).unwrap();
    let started = quoring::new(config, store, link, clock, MEMORY.init_with(Resources::new)).await;
    let (node, mut committed, runner) = started.unwrap();

    let mut button = Input::new(p.GPIO9, pull_up);
    let press = async {
        loop {
            button.wait_for_falling_edge().await;
            _ = node.wait_and_commission().await; // the first press on board 0 starts the cluster
            let Ok(mut session) = node.session().await else { continue };
            // Each command of a session takes effect once, even if the leader dies.
            while session.propose(b"switch").await.is_ok() {
                button.wait_for_falling_edge().await;
            }
        }
    };
    let (mut lamp, mut led) = (ByteState::new([0], switch), Output::new(p.GPIO10, Level::Low, Default::default()));
    let apply = async {
        loop {
            match committed.update(&mut lamp).await {
                Ok(()) => led.set_level((lamp.bytes == [1]).into()),
                Err(UpdateError::Halted(halt)) => break log::error!("{halt}"),
                Err(error) => log::warn!("{error}"), // the node continues
            }
        }
    };
    join4(runner.run(), join(node.log_events(), node.log_waits()), press, apply).await;
}
