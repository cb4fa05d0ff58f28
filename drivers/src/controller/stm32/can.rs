//! FDCAN setup: bit rates, filters and interrupts.

use crate::controller::IdFilter;
use crate::transport::can::raw_id;

/// Calls `set(slot, is_extended, id, mask)` for the hardware filters that accept these ranges.
///
/// They are masks, because `embassy-stm32` 0.6 swaps the ends of a range filter. The cluster has
/// slot 0. If there are too many ranges, the last slot accepts all identifiers.
pub fn assign_filters(filters: &mut dyn Iterator<Item = IdFilter>, mut set: impl FnMut(u8, bool, u32, u32)) {
    let (mut standard, mut extended) = (1..28, 1..8);
    for filter in filters.filter(|filter| filter.count > 0) {
        let (first, is_extended) = raw_id(filter.first);
        let (slots, all_bits) = if is_extended { (&mut extended, (1 << 29) - 1) } else { (&mut standard, 0x7FF) };
        let differing = first ^ (first + u32::from(filter.count) - 1);
        let mask = all_bits & !((differing + 1).next_power_of_two() - 1);
        match slots.next() {
            Some(slot) => set(slot, is_extended, first, mask),
            None => set(slots.end - 1, is_extended, 0, 0),
        }
    }
}

/// Expands to the block if the controllers differ. Otherwise the block would bury the cause under
/// twenty other errors.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_if_different {
    (FDCAN1 FDCAN1 => $block:tt) => {
        $crate::__stm32_if_different!()
    };
    (FDCAN2 FDCAN2 => $block:tt) => {
        $crate::__stm32_if_different!()
    };
    (FDCAN3 FDCAN3 => $block:tt) => {
        $crate::__stm32_if_different!()
    };
    ($($can:ident)+ => $block:tt) => {
        $block
    };
    () => {
        ::core::compile_error!("`can` and `second_can` must name different FDCAN controllers")
    };
}

/// Defines `Irqs` and the handlers of the FDCAN controllers.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_can_interrupts {
    // The controllers of a G0 share two vectors. A handler may run without a cause.
    (G0: $($can:ident)+) => {
        ::embassy_stm32::bind_interrupts!(struct Irqs {
            TIM16_FDCAN_IT0 => $(::embassy_stm32::can::IT0InterruptHandler<::embassy_stm32::peripherals::$can>),+;
            TIM17_FDCAN_IT1 => $(::embassy_stm32::can::IT1InterruptHandler<::embassy_stm32::peripherals::$can>),+;
        });
    };
    ($family:ident: $($can:ident)+) => { $crate::__stm32_can_interrupts!([] $($can)+); };
    ([$($known:tt)*] FDCAN1 $($can:ident)?) => {
        $crate::__stm32_can_interrupts!([$($known)* FDCAN1 FDCAN1_IT0 FDCAN1_IT1] $($can)?);
    };
    ([$($known:tt)*] FDCAN2 $($can:ident)?) => {
        $crate::__stm32_can_interrupts!([$($known)* FDCAN2 FDCAN2_IT0 FDCAN2_IT1] $($can)?);
    };
    ([$($known:tt)*] FDCAN3 $($can:ident)?) => {
        $crate::__stm32_can_interrupts!([$($known)* FDCAN3 FDCAN3_IT0 FDCAN3_IT1] $($can)?);
    };
    ([$($can:ident $first:ident $second:ident)+]) => {
        ::embassy_stm32::bind_interrupts!(struct Irqs {$(
            $first => ::embassy_stm32::can::IT0InterruptHandler<::embassy_stm32::peripherals::$can>;
            $second => ::embassy_stm32::can::IT1InterruptHandler<::embassy_stm32::peripherals::$can>;
        )+});
    };
}

/// Defines `BUSES`, the module `fdcan`, and `start_fdcan`, which returns a port of that module.
///
/// The controllers of a chip share their clock and their reset. The driver counts the users of
/// both, so only the first `CanConfigurator` resets them, and it gives each controller its own part
/// of the message RAM.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_can {
    ($family:ident, $can:ident $(, $second:ident)?) => {
        $crate::__stm32_can_interrupts!($family: $can $($second)?);
        $crate::__fdcan_port!(fdcan, withdraws from $can $(or $second)?);

        const BUSES: usize = [stringify!($can) $(, stringify!($second))?].len();

        #[inline(never)] // The queues pass through the stack only during this call.
        fn start_fdcan(
            can: ::embassy_stm32::can::CanConfigurator<'static>,
            controller: fdcan::Controller,
            bus: $crate::transport::can::CanConfig,
            filters: &mut dyn Iterator<Item = $crate::controller::IdFilter>,
        ) -> ::core::result::Result<fdcan::Port<true>, &'static str> {
            use ::embassy_stm32::can::filter::{Action, Filter, FilterType};

            let clock = ::embassy_stm32::rcc::frequency::<::embassy_stm32::peripherals::$can>();
            // The driver rounds a rate down, and does not check the width of the prescaler.
            let is_possible = |rate: u32, largest_prescaler: u16| {
                ::embassy_stm32::can::util::calc_can_timings(clock, rate)
                    .is_ok_and(|timing| clock.0 % rate == 0 && timing.prescaler.get() <= largest_prescaler)
            };
            if !is_possible(bus.bit_rate(), 512) || (bus.is_fd() && !is_possible(bus.data_bit_rate(), 32)) {
                return Err("the FDCAN clock does not divide into this bit rate: change the rate or the clock");
            }
            $crate::controller::stm32::assign_filters(filters, |slot, is_extended, id, mask| {
                let action = Action::StoreInFifo0;
                if is_extended {
                    let filter = FilterType::BitMask { filter: id, mask };
                    can.properties().set_extended_filter(slot.into(), Filter { filter, action });
                } else {
                    let filter = FilterType::BitMask { filter: id as u16, mask: mask as u16 };
                    can.properties().set_standard_filter(slot.into(), Filter { filter, action });
                }
            });
            let queues = match controller {
                fdcan::Controller::First => ::cortex_m::singleton!(: fdcan::Queues = fdcan::queues()),
                $(fdcan::Controller::$second => ::cortex_m::singleton!(: fdcan::Queues = fdcan::queues()),)?
            };
            let queues = queues.ok_or($crate::controller::stm32::STARTED_TWICE)?;
            let mut port = fdcan::Port::start(can, queues, bus, bus.data_bit_rate()).with_classic_frames();
            port.controller = controller;
            Ok(port)
        }
    };
}
