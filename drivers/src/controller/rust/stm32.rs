//! The parts of [`stm32_board!`](crate::stm32_board). They are public only for that macro.

mod arguments;
mod banks;
mod board;
mod can;
mod chip;
mod clocks;
mod faults;
mod flash;
mod frequency;
mod pins;
mod rng;
#[cfg(test)]
mod tests;
mod tim;
mod timer;

use core::ops::Range;

use quoring_flash_log::nor::{Background, Guarded, Nor, ReadGuard};

pub use self::can::assign_fifos;
pub use self::chip::{Stm32Chip, Stm32Family};
pub use self::clocks::{ExternalClock, probe_external_clock};
pub use self::flash::Stm32Flash;
pub use self::frequency::check_frequency;
pub use self::pins::Tim3;
pub use self::timer::{Tim2, Tim2State};

/// Sets up an STM32 with `embassy-stm32` 0.6, and returns its [`Board`](crate::controller::Board).
///
/// ```ignore
/// let p = embassy_stm32::init(quoring::stm32_config!(crystal: 16 MHz));
/// let board = quoring::stm32_board!(p, {
///     family: G0,
///     can: FDCAN1 { rx: PA11, tx: PA12 },
///     output: PA1,
///     id_pins: [PA4, PA5],
///     begin: PA0,
///     erase: PA6,
///     log: 0x0807_0000..0x0808_0000,
///     separate_bank: true,
///     watchdog: 1000 ms,
/// });
/// ```
///
/// The arguments come in this order:
///
/// - `family`: `G0` (STM32G0B1, G0C1), `G4`, or `H7` (single-core STM32H74x and H75x with 2 MiB of
///   flash). The second core of a dual-core H7 boots from the bank that the log needs.
/// - `can`: the FDCAN controller and its pins.
/// - `second_can`, optional: another FDCAN controller, such as `FDCAN2 { rx: PB0, tx: PB1 }`, for
///   settings with a second bus.
/// - `output`, optional: the output pin, on channel 2 of TIM2, so PA1 or PB3. It is active high,
///   and needs a pull-down resistor.
/// - `outputs`, instead of `output`: up to five such pins, as in `outputs: [PA1, PA7]`. Their
///   positions are the numbers of the [`Pin`](crate::controller::Pin)s. The first is on channel 2
///   of TIM2, and each further one on [its own channel of TIM3](#further-output-pins).
/// - `id_pins`: the straps for the board's id, lowest bit first. A pin on ground is a 1. Or write
///   `id` with a `u8`.
/// - `begin`, `erase`: the two buttons, which connect their pins to ground.
/// - `log`: the addresses of six or more whole flash pages, which have 2 KiB on a G0 or G4, and
///   128 KiB on an H7. End `FLASH` in `memory.x` before them.
/// - `separate_bank`, optional: `true` if the log is in a flash bank without code. Erases then do
///   not stall the program, so the controller derives a much shorter election timeout. An H7
///   always needs such a bank. Neither your code nor DMA may read that bank, and the program must
///   not write or erase any flash itself. If the banks can be swapped, read the chip id, the
///   calibration values and the OTP area before the controller starts.
/// - `watchdog`: its timeout, from 250 to 30,000 ms. It starts with the controller.
/// - `seed`, optional: a new random `u64` at each start, for a G0. On a G4 or H7, the board reads
///   the chip's RNG, which needs the HSI48 clock, as in Embassy's default configuration.
/// - `on_fault`, optional: a `fn()` that runs before the reset after a hard fault or a stray NMI.
///
/// | features of `embassy-stm32` | `log`, for example | `separate_bank` | `FLASH` |
/// |---|---|---|---|
/// | `stm32g0b1cc`, `dual-bank` | `0x0803_A000..0x0804_0000` | `false` | 232K |
/// | `stm32g0b1re` | `0x0807_0000..0x0808_0000` | `true` | 256K |
/// | `stm32g474re`, `dual-bank` | `0x0807_0000..0x0808_0000` | `true` | 256K |
/// | `stm32h743zi` | `0x0810_0000..0x0820_0000` | always | 1024K |
///
/// The target is `thumbv6m-none-eabi` for a G0, and `thumbv7em-none-eabihf` for the others.
///
/// The board takes `TIM2`, `FLASH`, the watchdog and the named peripherals from `p`. The others
/// remain yours. It defines the handlers of FDCAN, TIM2, the NMI and the hard fault. On a G0, TIM16
/// and TIM17 share the interrupts of FDCAN, and so cannot have their own.
///
/// TIM2 is the controller's clock, so the board needs no time driver of Embassy, and its instants
/// are not those of `embassy-time`. A hardware compare switches the output pin off, and the timer's
/// interrupt withdraws late frames, also while the tasks hang. An output frame that is still queued
/// is withdrawn 4 ms before the lease ends with a separate bank. Without one, an erase can stall
/// that interrupt, so it is 46 ms on a G0 and 31 ms on a G4. If the crystal stops, the clock
/// security system resets the chip.
///
/// The command inputs have their own receive FIFO. It keeps the newest two frames while an erase
/// stalls the chip, and the board warns if more arrive.
///
/// `Controller::new(..).unwrap()` fits 32 KiB of RAM with the doser, but only a panic handler that
/// formats shows its error. The tutorial's `match` logs the error, and needs 2 KiB less stack.
/// `defmt::unwrap!` moves the controller twice, and needs 4.5 KiB more than that `match`.
///
/// # Further output pins
/// With two or more `outputs`, the board also takes `TIM3`, but not its interrupt. Embassy's
/// `time-driver-any` selects another timer. The pins can come in any order:
///
/// | channel of TIM3 | pins, if the package has them | further pin on a G4 |
/// |---|---|---|
/// | 1 | PA6, PB4, PC6 | |
/// | 2 | PA7, PB5, PC7 | PA4 |
/// | 3 | PB0, PC8 | |
/// | 4 | PB1, PC9 | PB7 |
///
/// The compiler refuses two pins on one channel. For a pin without a channel, it reports a missing
/// `TimerPin<TIM3, _>`. Avoid PB4 on a G4 or H7: as a JTAG pin, it has a pull-up during a reset.
///
/// TIM3 ends a pin up to 1 ms early, and at most 6 s after the last cycle. So if the election
/// timeout is longer than that, keep `watchdog` below 6 s, or a stall could end a pin unnoticed.
///
/// # Requirements
/// - The program depends on `cortex-m`, `cortex-m-rt`, and `embassy-stm32` with its feature
///   `unstable-pac`. An older version than 0.6, or Embassy's main branch, stops the build with a
///   message.
/// - **The panic handler must reset the chip**, which also empties the CAN controller. If it spins
///   with interrupts off, a waiting frame can leave late, until the watchdog fires. `panic-reset`
///   is suitable, and so is `panic-probe`, which ends in a hard fault.
/// - You must enable the brown-out reset in the option bytes.
/// - No other interrupt or critical section delays the TIM2 interrupt for more than 1 ms, and the
///   chip does not enter Stop mode.
///
/// # Panics
/// With a message that names the fix. The feature `defmt` also logs it, so the panic handler need
/// not format anything. It panics if:
/// - the system clock does not come from a crystal: see [`stm32_config!`](crate::stm32_config);
/// - the clock of TIM2 is not a whole number of megahertz;
/// - the external clock is more than 6 % off its stated frequency. The board borrows LPTIM1 for
///   3 ms to compare it with the internal oscillator. It skips that if LPTIM1 is in use, or if an
///   H7 divides its HSI or takes `per_ck` from another source;
/// - the log overlaps the program, or does not fit the chip's flash banks;
/// - the log needs a separate bank, but the option bytes select a single bank, or the log is in
///   both banks, or a part of the program is in the log's bank.
#[macro_export]
macro_rules! stm32_board {
    ($p:ident, {
        family: $family:ident,
        can: $can:ident { rx: $rx:ident, tx: $tx:ident $(,)? },
        $(second_can: $second_can:ident { rx: $second_rx:ident, tx: $second_tx:ident $(,)? },)?
        $(output: $output:ident,)?
        $(outputs: [$first:ident $(, $further:ident)* $(,)?],)?
        $(id_pins: [$($strap:ident),+ $(,)?],)?
        $(id: $id:expr,)?
        begin: $begin:ident,
        erase: $erase:ident,
        log: $log:expr,
        $(separate_bank: $separate_bank:literal,)?
        watchdog: $watchdog:literal ms
        $(, seed: $seed:expr)?
        $(, on_fault: $on_fault:path)?
        $(,)?
    }) => { $crate::__stm32_if_supported!($family $can $($second_can)? => {
        // These come first, where the names that the macro defines cannot hide the program's.
        let log: ::core::ops::Range<u32> = const {
            assert!($watchdog >= 250 && $watchdog <= 30_000, "`watchdog` must be from 250 to 30000 ms");
            $crate::controller::stm32::whole_pages($crate::controller::stm32::Stm32Family::$family, $log)
        };
        let seed: u64 = 0 $(| $seed)?;
        let id = (
            $(::core::convert::identity::<u8>($id),)?
            $([$(::embassy_stm32::gpio::Input::new($p.$strap, ::embassy_stm32::gpio::Pull::Up)),+],)?
        );
        {
            use ::embassy_stm32::can::CanConfigurator;
            use ::embassy_stm32::gpio::{Input, Pull};
            use ::embassy_stm32::interrupt::InterruptExt as _;
            use ::embassy_stm32::{peripherals::TIM2, rcc};

            $crate::__refuse_embassy_stm32!(newer);
            $crate::__stm32_faults!($family $(, $on_fault)?);
            $crate::__stm32_can!($family, $can $(, $second_can)?);
            $crate::__stm32_board_type!($family, false $(| $separate_bank)?, [$($($further)*)?] $(, $second_can)?);

            if !$crate::__stm32_has_crystal!($family) {
                $crate::controller::stm32::refuse(
                    "the lease needs a crystal: pass `stm32_config!` to `embassy_stm32::init`",
                );
            }
            $crate::__stm32_monitor_crystal!($family);
            let _owned = ($p.TIM2, $p.FLASH);
            rcc::enable_and_reset::<TIM2>();
            TIMER.start(rcc::frequency::<TIM2>().0);
            $crate::controller::stm32::check_frequency(Chip, TIMER);
            // SAFETY: the handler shares its state only through critical sections.
            unsafe { ::embassy_stm32::interrupt::TIM2.enable() };
            $crate::__stm32_start_pins!($p, [$($output)?] [$($first $($further)*)?]);
            let (begin, erase) = (Input::new($p.$begin, Pull::Up), Input::new($p.$erase, Pull::Up));
            // The pull-ups need time to raise the open pins, and the RNG to make its numbers.
            let seed = seed ^ $crate::__stm32_random!($family, TIMER.wait($crate::Duration::from_millis(1)));
            let program = $crate::__stm32_program!();
            Stm32Board {
                id: $crate::__stm32_id!(id $(, id: $id)? $(, id_pins: $($strap)+)?),
                clock: $crate::clock::OnBoard::new(TIMER, &::embassy_stm32::uid::uid(), seed),
                flash: $crate::controller::stm32::open_flash(Chip, log, &program, flash_guard, TIMER),
                cans: [
                    Some(CanConfigurator::new($p.$can, $p.$rx, $p.$tx, Irqs)),
                    $(Some(CanConfigurator::new($p.$second_can, $p.$second_rx, $p.$second_tx, Irqs)),)?
                ],
                watchdog: ::embassy_stm32::wdg::IndependentWatchdog::new(
                    $crate::__stm32_watchdog!($family, $p),
                    $watchdog * 1000,
                ),
                begin,
                erase,
            }
        }
    })};
    ($p:ident, { $($arguments:tt)* }) => {
        $crate::__stm32_explain!([] $($arguments)*,)
    };
    ($($other:tt)*) => {
        $crate::__stm32_explain!(@usage)
    };
}

/// Returns the board's id from a tuple with either that id or the straps.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_id {
    ($source:ident, id: $id:expr) => {
        $source.0
    };
    ($source:ident, id_pins: $($strap:ident)+) => {
        $source.0.iter().rev().fold(0, |id, strap| 2 * id + u8::from(strap.is_low()))
    };
    ($($other:tt)*) => {
        ::core::compile_error!("give either `id_pins` or `id`")
    };
}

/// The error of a board with one CAN controller.
pub const NO_SECOND_CAN: &str = "the board has no second CAN controller: add `second_can` to `stm32_board!`";

/// The error of a second `start_can` for the same bus.
pub const STARTED_TWICE: &str = "the CAN controller runs already: start it only once";

/// The flash of a board.
pub type Stm32Medium<C> = Background<Guarded<Stm32Flash<C>>, Tim2<C>>;

/// Returns `log`.
///
/// # Panics
/// At compile time, if it is not six or more whole pages.
#[must_use]
pub const fn whole_pages(family: Stm32Family, log: Range<u32>) -> Range<u32> {
    let page = family.page();
    assert!(log.start >= banks::FLASH_MEMORY, "`log` takes addresses, which begin at 0x0800_0000");
    assert!(
        log.start.is_multiple_of(page) && log.end.is_multiple_of(page),
        "`log` must be whole pages: of 2 KiB on a G0 or G4, and of 128 KiB on an H7"
    );
    assert!(log.end.saturating_sub(log.start) >= 6 * page, "`log` needs six or more pages");
    log
}

/// Returns the flash at the addresses `log`.
///
/// # Panics
/// If the log cannot be there.
pub fn open_flash<C: Stm32Chip>(
    chip: C,
    log: Range<u32>,
    program: &Range<u32>,
    guard: ReadGuard,
    clock: Tim2<C>,
) -> Stm32Medium<C> {
    let flash = Stm32Flash::new(chip, log, program).unwrap_or_else(|cause| refuse(cause));
    Background::new(Nor::new(Guarded::new(flash, guard)).with_ordered_writes(), clock)
}

/// Refuses a board's setup.
///
/// # Panics
/// Always. With `defmt`, it first logs the cause, because a small panic handler prints nothing.
pub fn refuse(cause: &'static str) -> ! {
    #[cfg(feature = "defmt")]
    defmt::error!("{=str}", cause);
    panic!("{cause}")
}
