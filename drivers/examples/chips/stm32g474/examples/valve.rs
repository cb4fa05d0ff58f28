//! Three STM32G4 on CAN share a valve. A button on any of them opens and closes it.
#![no_std]
#![no_main]

use defmt::{unwrap, warn};
use embassy_futures::join::{join, join5};
use embassy_stm32::flash::{Blocking, Flash};
use embassy_stm32::gpio::{Input, OutputType, Pull};
use embassy_stm32::peripherals::{FDCAN1, RNG, TIM2};
use embassy_stm32::timer::low_level::{self, OutputCompareMode as Mode};
use embassy_stm32::timer::{Ch2, Channel, simple_pwm::PwmPin};
use embassy_stm32::{can, rcc, rng, time::mhz, uid::uid, wdg::IndependentWatchdog};
use embassy_time::Timer;
use quoring::clock::{Clock, OnBoard, embassy::EmbassyClock};
use quoring::mutex::NoopRawMutex as Mutex;
use quoring::store::nor::{Guarded, NorLog, Partition};
use quoring::transport::can::{Can, CanBuffers, CanConfig};
use quoring::typed::{SharedReplica, TypedState};
use quoring::{ClusterId, Config, Duration, Instant, NodeId, NodeSet, Platform, Resources, Runner, resources};
use static_cell::StaticCell;
use {defmt_rtt as _, panic_probe as _};

#[derive(serde::Serialize, serde::Deserialize)]
struct Valve {
    is_open: bool,
}

impl TypedState for Valve {
    type Command = bool;
    type Reply = ();

    fn apply(&mut self, is_open: bool) {
        self.is_open = is_open;
    }
}

const FRAME: usize = 128; // bytes of the largest message: the largest command plus 80
const BUS: CanConfig = CanConfig::standard(0x680, 250_000); // the first of 32 identifiers; bit/s
const RELEASE: u64 = 5000; // microseconds that the valve takes to close

struct Board;

impl Platform for Board {
    type Mutex = Mutex;
    // The last 128 KiB: 60 sectors for the log, and 4 for snapshots. A flash word has 8 bytes.
    type Store = NorLog<Guarded<Partition<Flash<'static, Blocking>, 0x6_0000, 0x2_0000>>, 60, 8, FRAME>;
    type Transport = Can<'static, Mutex, fdcan::Port, Self::Clock>;
    type Clock = OnBoard<EmbassyClock>;
}

static MEMORY: StaticCell<resources!(Board, nodes: 3, frame: FRAME)> = StaticCell::new();
static BUFFERS: StaticCell<CanBuffers<FRAME, 2>> = StaticCell::new(); // for two other nodes
static QUEUES: StaticCell<fdcan::Queues> = StaticCell::new();

quoring::transport::can::fdcan_port!(fdcan); // defines the module `fdcan`
quoring::store::guard_stm32_flash!(interrupt); // defines `flash_guard`, which catches ECC faults
embassy_stm32::bind_interrupts!(struct Irqs {
    FDCAN1_IT0 => can::IT0InterruptHandler<FDCAN1>;
    FDCAN1_IT1 => can::IT1InterruptHandler<FDCAN1>;
    RNG => rng::InterruptHandler<RNG>;
});

/// Keeps the pin high until `end`. The timer ends that by itself, also if the program hangs.
fn drive_until(timer: &low_level::Timer<'_, TIM2>, end: u64) {
    cortex_m::interrupt::free(|_| {
        let counter = timer.regs_gp32().cnt().read();
        let left = end.saturating_sub(EmbassyClock.now().0) as u32;
        if left < 100 {
            return timer.set_output_compare_mode(Channel::Ch2, Mode::ForceInactive);
        }
        timer.regs_gp32().ccr(1).write_value(counter.wrapping_add(left - 1));
        timer.set_output_compare_mode(Channel::Ch2, Mode::ForceActive);
        timer.set_output_compare_mode(Channel::Ch2, Mode::InactiveOnMatch);
    });
}

/// Waits for a press. A button that is down at the start does not count.
async fn pressed(button: &Input<'_>) {
    for is_down in [false, true] {
        while button.is_low() != is_down {
            Timer::after_millis(20).await;
        }
    }
}

#[embassy_executor::task]
async fn run_node(runner: Runner<'static, Board>) {
    runner.run().await;
}

#[embassy_executor::main]
async fn main(spawner: embassy_executor::Spawner) {
    let mut chip = embassy_stm32::Config::default();
    chip.rcc.hse = Some(rcc::Hse { freq: mhz(24), mode: rcc::HseMode::Oscillator });
    (chip.rcc.sys, chip.rcc.mux.fdcansel) = (rcc::Sysclk::HSE, rcc::mux::Fdcansel::HSE);
    let p = embassy_stm32::init(chip);

    let timer = low_level::Timer::new(p.TIM2);
    timer.regs_gp32().psc().write_value(24 - 1); // it counts microseconds
    timer.regs_gp32().egr().write(|event| event.set_ug(true));
    drive_until(&timer, 0);
    timer.enable_channel(Channel::Ch2, true);
    timer.start();
    let _pin = PwmPin::<TIM2, Ch2>::new(p.PA1, OutputType::PushPull); // it needs a pull-down

    let (button, begin) = (Input::new(p.PA0, Pull::Up), Input::new(p.PA6, Pull::Up));
    let straps = [Input::new(p.PA4, Pull::Up), Input::new(p.PA7, Pull::Up)];
    Timer::after_millis(1).await; // until the pull-ups have raised the open pins
    let id = unwrap!(NodeId::new(u8::from(straps[0].is_low()) + 2 * u8::from(straps[1].is_low())));

    let cluster = ClusterId::derive(b"valve 0001"); // take the serial number of the machine
    let mut config = Config::new(id, cluster, NodeSet::first(3));
    config.lease_drift = Some(200); // enables the lease, for crystals within 200 ppm
    let clock = OnBoard::new(EmbassyClock, &uid(), rng::Rng::new(p.RNG, Irqs).next_u64());
    let flash = Guarded::new(Partition::new(Flash::new_blocking(p.FLASH)), flash_guard);
    let store = unwrap!(NorLog::open(flash, cluster, id));
    let controller = can::CanConfigurator::new(p.FDCAN1, p.PA11, p.PA12, Irqs);
    let port = fdcan::Port::start(controller, QUEUES.init_with(fdcan::queues), BUS, BUS.bit_rate());
    let link = unwrap!(Can::new(port, clock, &config, BUS, BUFFERS.init_with(CanBuffers::new)));
    let memory = MEMORY.init_with(Resources::new);
    let (node, committed, runner) = unwrap!(quoring::new(config, store, link, clock, memory).await);
    node.require_commission();
    node.set_fit_until(Instant(0)); // it is unfit until its first check
    spawner.spawn(unwrap!(run_node(runner)));

    let valve = SharedReplica::<Mutex, Valve, 8>::new(Valve { is_open: false });
    let follow = valve.follow(committed, |_| {}, |error| warn!("{}", error));
    let output = async {
        let mut watchdog = IndependentWatchdog::new(p.IWDG, 1_000_000);
        watchdog.unleash();
        while node.halted().is_none() {
            node.set_fit_until(clock.now() + Duration::from_millis(200)); // if your sensors work
            let end = node.output_lease().end().0.saturating_sub(RELEASE);
            drive_until(&timer, if valve.read_local(|valve| valve.is_open) { end } else { 0 });
            watchdog.pet();
            Timer::after_millis(10).await;
        }
    };
    let operator = async {
        loop {
            pressed(&button).await;
            let wish = !valve.read_local(|valve| valve.is_open);
            let deadline = clock.now() + Duration::from_secs(3);
            let sent = async { valve.propose_before(&mut node.session().await?, &wish, deadline).await };
            sent.await.unwrap_or_else(|error| warn!("{}", error));
        }
    };
    let technician = async {
        loop {
            pressed(&begin).await;
            node.commission().unwrap_or_else(|error| warn!("{}", error));
        }
    };
    join5(follow, output, operator, technician, join(node.log_events(), node.log_waits())).await;
}
