//! An output that at most one board of the cluster drives at any instant.

use cortex_m::Peripherals;
use cortex_m::peripheral::syst::SystClkSource;
use embassy_sync::once_lock::OnceLock;
use quoring::clock::embassy::EmbassyClock;
use quoring::{Clock, Duration, OutputLease};
use quoring_mps2::pulse;

/// Processor cycles between two interrupts: 10 ms.
const PERIOD: u32 = 250_000;

/// How much earlier than the lease the output ends. Its timer counts down, so it is late if this
/// program is held up before it writes it. After one period, the next interrupt corrects that.
const MARGIN: Duration = Duration::from_millis(10);

static LEASE: OnceLock<OutputLease<'static>> = OnceLock::new();

/// Starts the interrupt that drives the output. Call it once.
pub(crate) fn start(lease: OutputLease<'static>) {
    let _ = LEASE.init(lease);
    let mut timer = Peripherals::take().expect("no other module takes them").SYST;
    timer.set_clock_source(SystClkSource::Core);
    timer.set_reload(PERIOD - 1);
    timer.clear_current();
    timer.enable_counter();
    timer.enable_interrupt();
}

/// Drives the output until the lease ends. If this interrupt does not run again, because the
/// program hangs, the timer of the output ends it at that time.
#[cortex_m_rt::exception]
fn SysTick() {
    let Some(lease) = LEASE.try_get() else { return };
    // Read the end once, and before the clock: it may change at any time. Nothing is left if this
    // node holds no lease.
    let left = lease.end() - (EmbassyClock.now() + MARGIN);
    pulse::drive(left.0 as u32);
}
