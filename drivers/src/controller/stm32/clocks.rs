//! The clock tree: the lease and CAN both need a crystal.

/// Returns a configuration for `embassy_stm32::init` in which the processor, the timers and FDCAN
/// run directly from an external clock. See [`stm32_board!`](crate::stm32_board).
///
/// | source | call |
/// |---|---|
/// | a crystal | `stm32_config!(crystal: 16 MHz)` |
/// | an oscillator, or the clock output of an ST-LINK | `stm32_config!(oscillator: 8 MHz)` |
///
/// For more speed, add a PLL with the source `HSE` to the result.
#[macro_export]
macro_rules! stm32_config {
    (crystal: $megahertz:literal MHz) => {
        $crate::stm32_config!(@ Oscillator, $megahertz)
    };
    (oscillator: $megahertz:literal MHz) => {
        $crate::stm32_config!(@ Bypass, $megahertz)
    };
    (@ $mode:ident, $megahertz:literal) => {{
        use ::embassy_stm32::rcc;

        let mut config = ::embassy_stm32::Config::default();
        config.rcc.hse = Some(rcc::Hse { freq: ::embassy_stm32::time::mhz($megahertz), mode: rcc::HseMode::$mode });
        config.rcc.sys = rcc::Sysclk::HSE;
        config.rcc.mux.fdcansel = rcc::mux::Fdcansel::HSE;
        config
    }};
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
