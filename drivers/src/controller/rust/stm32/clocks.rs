//! The clock tree: the lease and CAN both need a crystal.

// The bits of RCC_CR, which are the same on each STM32 that `stm32_config!` compiles for.
const HSEON: u32 = 1 << 16;
const HSERDY: u32 = 1 << 17;
const HSEBYP: u32 = 1 << 18;

/// A crystal starts within milliseconds. These polls take 0.1 s or more with a chip's reset clock.
const POLLS_TO_START: u32 = 1_000_000;

/// The clock stops after six of its cycles.
const POLLS_TO_STOP: u32 = 200;

/// Returns a configuration for `embassy_stm32::init` in which the processor, the timers and FDCAN
/// run directly from an external clock. See [`stm32_board!`](crate::stm32_board).
///
/// | source | call |
/// |---|---|
/// | a crystal | `stm32_config!(crystal: 16 MHz)` |
/// | a crystal oscillator | `stm32_config!(oscillator: 16 MHz)` |
/// | the crystal of a NUCLEO-G474RE | `stm32_config!(crystal: 24 MHz)` |
/// | the STLINK-V3E of a Nucleo-H743ZI2, set to HSE/5 | `stm32_config!(oscillator: 5 MHz)` |
///
/// For more speed, add a PLL with the source `HSE` to the result.
///
/// **The default 8 MHz of an STLINK-V3E come from an RC oscillator**, whose error of 1 % is too
/// much for CAN and for the lease. No check notices that. Select HSE/5 as the clock output (MCO) in
/// ST's upgrade tool for the ST-LINK.
///
/// `embassy_stm32::init` waits forever for a missing clock. So the macro first tries to start it,
/// and logs an error if that fails. This needs the feature `defmt` or `log`, and the feature
/// `unstable-pac` of `embassy-stm32`.
#[macro_export]
macro_rules! stm32_config {
    (crystal: $megahertz:literal MHz $(,)?) => {
        $crate::stm32_config!(@ Oscillator, $megahertz)
    };
    (oscillator: $megahertz:literal MHz $(,)?) => {
        $crate::stm32_config!(@ Bypass, $megahertz)
    };
    (@ $mode:ident, $megahertz:literal) => {{
        use ::embassy_stm32::rcc;

        $crate::__refuse_embassy_stm32!(newer);
        const _: () = ::core::assert!($megahertz < 1000, "`stm32_config!` takes megahertz, as in `crystal: 24 MHz`");
        $crate::__stm32_probe_clock!($mode);
        let mut config = ::embassy_stm32::Config::default();
        config.rcc.hse = Some(rcc::Hse { freq: ::embassy_stm32::time::mhz($megahertz), mode: rcc::HseMode::$mode });
        config.rcc.sys = rcc::Sysclk::HSE;
        config.rcc.mux.fdcansel = rcc::mux::Fdcansel::HSE;
        config
    }};
    ($(crystal)? $(oscillator)?: $($frequency:tt)*) => {
        ::core::compile_error!(
            "`stm32_config!` takes one frequency: write a whole number, a space and the unit, as in `crystal: 24 MHz`"
        )
    };
    ($($other:tt)*) => {
        ::core::compile_error!(
            "`stm32_config!` needs the kind of the external clock: write `crystal: 24 MHz`, or \
             `oscillator: 24 MHz` for a clock signal"
        )
    };
}

/// Calls [`probe_external_clock`] if `embassy-stm32` exports its registers.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_probe_clock {
    ($mode:ident) => {{
        // With the feature `unstable-pac`, the import below hides this module.
        mod pac {
            pub struct RCC;

            impl RCC {
                pub fn as_ptr(&self) -> *mut () {
                    ::core::ptr::null_mut()
                }
            }
        }
        let control: *mut u32 = {
            use ::embassy_stm32::*;
            pac::RCC.as_ptr().cast()
        };
        if !control.is_null() {
            // SAFETY: CR is the first register of the RCC. The probe changes only an unused clock.
            $crate::controller::stm32::probe_external_clock(
                $crate::controller::stm32::ExternalClock::$mode,
                || unsafe { control.read_volatile() },
                |value| unsafe { control.write_volatile(value) },
            );
        }
    }};
}

/// The kinds of an external clock, under the names of Embassy's `HseMode`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum ExternalClock {
    /// A crystal on the chip's own oscillator.
    Oscillator,
    /// A clock signal.
    Bypass,
}

/// Returns whether the external clock starts, and logs an error if not. `read` and `write` access
/// `RCC_CR`.
///
/// It restores that register and never panics, because the program may still change or discard the
/// configuration.
pub fn probe_external_clock(kind: ExternalClock, read: impl Fn() -> u32, write: impl Fn(u32)) -> bool {
    let set = |mask: u32, value: u32| critical_section::with(|_| write(read() & !mask | value));
    let before = read();
    // After a boot loader or an earlier `init`, the chip may already run on that clock.
    let is_unused = before & HSEON == 0;
    if is_unused {
        set(HSEBYP, if kind == ExternalClock::Bypass { HSEBYP } else { 0 });
        set(HSEON, HSEON);
    }
    let has_started = (0..POLLS_TO_START).any(|_| read() & HSERDY != 0);
    if is_unused {
        set(HSEON, 0);
        _ = (0..POLLS_TO_STOP).any(|_| read() & HSERDY == 0);
        set(HSEBYP, before & HSEBYP);
    }
    #[cfg(any(feature = "defmt", feature = "log"))]
    if !has_started {
        const CAUSE: &str = "the external clock does not start: check the board, and `crystal` or `oscillator` in \
                             `stm32_config!`";
        #[cfg(feature = "defmt")]
        defmt::error!("{=str}", CAUSE);
        #[cfg(all(feature = "log", not(feature = "defmt")))]
        log::error!("{CAUSE}");
    }
    has_started
}

/// Returns whether the system clock comes from the external one, directly or through the PLL.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_has_crystal {
    (H7) => {
        $crate::__stm32_has_crystal!(pllckselr, PLL1_P)
    };
    ($family:ident) => {
        $crate::__stm32_has_crystal!(pllcfgr, PLL1_R)
    };
    ($register:ident, $output:ident) => {{
        use ::embassy_stm32::pac::RCC;
        use ::embassy_stm32::rcc::{PllSource, Sysclk};

        let source = RCC.cfgr().read().sws();
        source == Sysclk::HSE || (source == Sysclk::$output && RCC.$register().read().pllsrc() == PllSource::HSE)
    }};
}

/// Lets a stopped crystal raise the NMI, whose handler resets the chip. Otherwise TIM2 would stop
/// with the pin on until the watchdog fires.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_monitor_crystal {
    (H7) => {
        ::embassy_stm32::pac::RCC.cr().modify(|control| control.set_hsecsson(true))
    };
    ($family:ident) => {
        ::embassy_stm32::pac::RCC.cr().modify(|control| control.set_csson(true))
    };
}
