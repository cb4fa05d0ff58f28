//! A `Board` without `stm32_board!`, as the model for any other chip: an STM32F407 with an 8 MHz
//! crystal, bxCAN, and 32 KiB of SPI FRAM such as the FM25V02A or MB85RS256B.
//!
//! | pins | connect them to |
//! |---|---|
//! | PB8, PB9 | RX and TX of the CAN transceiver |
//! | PB12, PB13, PB14, PB15 | CS (with a pull-up resistor), SCK, SO and SI of the FRAM |
//! | PA1 | the valve, with a pull-down resistor |
//! | PA4 or PA5 | ground on board 1 or on board 2, nothing on board 0 |
//! | PA0, PA6 | the buttons BEGIN and ERASE, to ground |
//!
//! Enable the brown-out reset in the option bytes, at a level above the FRAM's minimum supply. The
//! panic handler must reset the chip, or end in a hard fault as `panic-probe` does. A new FRAM may
//! contain anything, so hold ERASE for 3 s once on each new board.
#![no_std]

mod can;
mod timer;

use cortex_m::peripheral::SCB;
use cortex_m_rt::exception;
use defmt::Display2Format;
use embassy_stm32::gpio::{Input, Level, Output, Pull, Speed};
use embassy_stm32::rcc::{APBPrescaler, Hse, HseMode, Pll, PllMul, PllPDiv, PllPreDiv, PllSource, Sysclk};
use embassy_stm32::spi::{self, Spi, mode::Master};
use embassy_stm32::{Config, Peripherals, can::Can, interrupt, mode::Blocking, pac, time::mhz, uid::uid};
use embassy_stm32::{peripherals::IWDG, wdg::IndependentWatchdog};
use embassy_sync::once_lock::OnceLock;
use embedded_hal_bus::spi::{ExclusiveDevice, NoDelay};
use quoring::controller::{Board, CanConfig, FlashTiming, IdMask};
use quoring::store::spi::Fram;
use quoring::transport::can::{CanFrame, NotSent, SharedPort};
use quoring::{Duration, Instant, clock::OnBoard, mutex::CriticalSectionRawMutex};

use self::can::BxCan;
use self::timer::{TIMER, Timer};

const FRAM_BYTES: u32 = 32 << 10;
const WATCHDOG_MICROS: u32 = 1_000_000;

type Port = SharedPort<CriticalSectionRawMutex, BxCan, Timer>;

static PORT: OnceLock<Port> = OnceLock::new();

pub struct F4Board {
    id: u8,
    fram: <Self as Board>::Flash,
    can: Option<Can<'static>>,
    watchdog: IndependentWatchdog<'static, IWDG>,
    begin: Input<'static>,
    erase: Input<'static>,
}

/// Returns the configuration for `embassy_stm32::init`. The lease and CAN both need the crystal.
pub fn config() -> Config {
    let mut config = Config::default();
    config.rcc.hse = Some(Hse { freq: mhz(8), mode: HseMode::Oscillator });
    config.rcc.pll_src = PllSource::HSE;
    let (prediv, mul, divp) = (PllPreDiv::DIV4, PllMul::MUL160, Some(PllPDiv::DIV2)); // 160 MHz
    config.rcc.pll = Some(Pll { prediv, mul, divp, divq: None, divr: None });
    config.rcc.sys = Sysclk::PLL1_P;
    config.rcc.apb1_pre = APBPrescaler::DIV4; // 40 MHz for CAN and SPI2, and 80 MHz for TIM2
    config.rcc.apb2_pre = APBPrescaler::DIV2;
    config
}

/// Sets up a chip that runs with [`config`]. It panics if the FRAM is absent or has another size.
pub fn board(p: Peripherals) -> F4Board {
    // Without clock security, a failed crystal would stop TIM2 with the pin on.
    pac::RCC.cr().modify(|control| control.set_csson(true));
    timer::start(p.TIM2, p.PA1);
    let straps = [Input::new(p.PA4, Pull::Up), Input::new(p.PA5, Pull::Up)];
    let (begin, erase) = (Input::new(p.PA0, Pull::Up), Input::new(p.PA6, Pull::Up));
    let select = Output::new(p.PB12, Level::High, Speed::High);
    let mut spi = spi::Config::default();
    spi.frequency = mhz(10);
    let Ok(spi) = ExclusiveDevice::new_no_delay(Spi::new_blocking(p.SPI2, p.PB13, p.PB15, p.PB14, spi), select);
    TIMER.wait(Duration::from_millis(1)); // for the pull-ups, and the FRAM's power-up time
    let fram = Fram::new(spi, FRAM_BYTES).unwrap_or_else(|error| defmt::panic!("FRAM: {}", Display2Format(&error)));
    F4Board {
        id: u8::from(straps[0].is_low()) + 2 * u8::from(straps[1].is_low()),
        fram,
        can: Some(Can::new(p.CAN1, p.PB8, p.PB9, can::Irqs)),
        watchdog: IndependentWatchdog::new(p.IWDG, WATCHDOG_MICROS),
        begin,
        erase,
    }
}

impl Board for F4Board {
    type Flash = Fram<ExclusiveDevice<Spi<'static, Blocking, Master>, Output<'static>, NoDelay>, 1024>;
    type Port = &'static Port;
    type Clock = OnBoard<Timer>;

    fn id(&self) -> u8 {
        self.id
    }

    fn clock(&self) -> Self::Clock {
        OnBoard::new(TIMER, &uid(), 0)
    }

    fn flash(&mut self) -> &mut Self::Flash {
        &mut self.fram
    }

    fn flash_timing(&self) -> FlashTiming {
        // The log sometimes clears a whole page before a write. That takes 0.8 ms on the SPI bus,
        // and the driver pauses between the bytes.
        FlashTiming { write: Duration::from_millis(2), erase: Duration::ZERO, erases_in_background: false }
    }

    fn start_can(
        &mut self,
        number: u8,
        bus: CanConfig,
        commands: &mut dyn Iterator<Item = IdMask>,
        others: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<Self::Port, &'static str> {
        let can = self.can.take_if(|_| number == 0).ok_or("this board has only one CAN bus")?;
        let can = BxCan::start(can, bus, commands.chain(others))?;
        Ok(PORT.get_or_init(|| Port::new(can, TIMER, bus, Timer::LATENCY)))
    }

    fn send_until(&mut self, _bus: u8, frame: &CanFrame, end: Instant) -> Result<(), NotSent> {
        PORT.try_get().ok_or(NotSent::Full)?.send_until(frame, end)
    }

    fn take_command_overrun(&mut self) -> bool {
        can::take_overrun()
    }

    fn drive_until(&mut self, number: u8, end: Instant) -> bool {
        if number == 0 {
            TIMER.drive_until(end);
        }
        number == 0
    }

    fn margin(&self) -> Duration {
        PORT.try_get().map_or(Timer::LATENCY, Port::margin)
    }

    fn feed_watchdog(&mut self) {
        // It starts here, so that the program's own setup has no time limit.
        self.watchdog.unleash();
        self.watchdog.pet();
    }

    fn is_begin_pressed(&mut self) -> bool {
        self.begin.is_low()
    }

    fn is_erase_pressed(&mut self) -> bool {
        self.erase.is_low()
    }

    fn reset(&mut self) {
        SCB::sys_reset();
    }
}

/// It also runs while the tasks hang.
#[interrupt]
fn TIM2() {
    TIMER.handle_interrupt();
    if let Some(port) = PORT.try_get() {
        port.withdraw_if_due();
    }
}

// The default handlers spin, and TIM2 cannot preempt them. A reset ends the pin and the frames.
#[exception(trampoline = false)]
unsafe fn HardFault() -> ! {
    SCB::sys_reset()
}

/// The crystal has failed.
#[exception]
unsafe fn NonMaskableInt() {
    SCB::sys_reset()
}
