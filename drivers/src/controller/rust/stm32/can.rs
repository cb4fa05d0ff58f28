//! FDCAN setup: bit rates, filters and interrupts.

use crate::controller::IdMask;
use crate::transport::can::raw_id;

/// Calls `set(slot, is_extended, id, mask, fifo)` for the hardware filters that put `commands` into
/// FIFO 0, and `others` into FIFO 1. The first slot that matches wins.
///
/// They are masks, because `embassy-stm32` 0.6 swaps the ends of a range filter. The cluster has
/// slot 0. If there are too many commands, the last but one slot gets a mask that covers the rest.
/// If there are too many other filters, the last slot accepts all identifiers.
pub fn assign_fifos(
    commands: &mut dyn Iterator<Item = IdMask>,
    others: &mut dyn Iterator<Item = IdMask>,
    mut set: impl FnMut(u8, bool, u32, u32, u8),
) {
    // For each format, the last slot in use with its identifier and mask.
    let (mut standard, mut extended) = ((0, 0, 0), (0, 0, 0));
    for (fifo, filters) in [(0, commands as &mut dyn Iterator<Item = IdMask>), (1, others)] {
        for filter in filters {
            let ((first, is_extended), own_mask) = (raw_id(filter.id), filter.mask);
            let ((slot, id, mask), slots) = if is_extended { (&mut extended, 8) } else { (&mut standard, 28) };
            if *slot < slots - 2 + fifo {
                (*slot, *id, *mask) = (*slot + 1, first, own_mask);
            } else if fifo == 0 {
                *mask &= own_mask & !(*id ^ first);
            } else {
                (*id, *mask) = (0, 0);
            }
            set(*slot, is_extended, *id, *mask, fifo);
        }
    }
}

/// Defines `Irqs` and the handlers of the FDCAN controllers.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_can_interrupts {
    // The controllers of a G0 share two vectors. A handler may run without a cause.
    (G0: $($can:ident)+) => {
        ::embassy_stm32::bind_interrupts!(struct Irqs {
            TIM16_FDCAN_IT0 => $(CanInterrupt<::embassy_stm32::peripherals::$can>),+;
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
            $first => CanInterrupt<::embassy_stm32::peripherals::$can>;
            $second => ::embassy_stm32::can::IT1InterruptHandler<::embassy_stm32::peripherals::$can>;
        )+});
    };
}

/// Lets FIFO 0 of an FDCAN controller overwrite its oldest frame. The driver keeps that bit.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_can_overwrite {
    (H7, $registers:expr) => {
        $registers.rxfc(0).modify(|fifo| fifo.set_fom(true))
    };
    ($family:ident, $registers:expr) => {
        $registers.rxgfc().modify(|filtering| filtering.set_f0om(true))
    };
}

/// Defines `CanInterrupt`, which runs the driver's handler under the rules of a `CommandFifo`.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_can_receiver {
    ($($controller:ident: $can:ident),+) => {
        struct CanInterrupt<T>(::core::marker::PhantomData<T>);

        $(const _: () = {
            use ::embassy_stm32::can::{IT0InterruptHandler, Instance};
            use ::embassy_stm32::interrupt::typelevel::{Binding, Handler};
            use ::embassy_stm32::peripherals::$can;

            type Line = <$can as Instance>::IT0Interrupt;

            impl Handler<Line> for CanInterrupt<$can> {
                unsafe fn on_interrupt() {
                    // SAFETY: this is the interrupt of that handler.
                    serve_can(fdcan::Controller::$controller, || unsafe { IT0InterruptHandler::<$can>::on_interrupt() });
                }
            }

            // SAFETY: `Irqs` binds `CanInterrupt` to this line, which calls the driver's handler.
            unsafe impl Binding<Line, IT0InterruptHandler<$can>> for Irqs {}
        };)+

        fn can_registers(controller: fdcan::Controller) -> ::embassy_stm32::pac::can::Fdcan {
            match controller {
                $(fdcan::Controller::$controller => ::embassy_stm32::pac::$can,)+
            }
        }

        fn with_command_fifo<R>(
            controller: fdcan::Controller,
            access: impl FnOnce(&mut $crate::transport::can::CommandFifo) -> R,
        ) -> R {
            use $crate::dependencies::embassy_sync::blocking_mutex::CriticalSectionMutex;
            use $crate::transport::can::CommandFifo;

            static FIFOS: CriticalSectionMutex<[CommandFifo; BUSES]> =
                CriticalSectionMutex::new([CommandFifo::EMPTY; BUSES]);
            FIFOS.lock(|fifos| access(&mut fifos[controller as usize]))
        }

        fn serve_can(controller: fdcan::Controller, driver: fn()) {
            const DEPTH: u8 = $crate::transport::can::CommandFifo::DEPTH;
            let can = can_registers(controller);
            with_command_fifo(controller, |fifo| {
                let before = [can.rxfs(0).read(), can.rxfs(1).read()];
                let discarded = fifo.admit([before[0].ffl(), before[1].ffl()]);
                for number in 0..2 {
                    for _ in 0..discarded[number] {
                        can.rxfa(number).write(|oldest| oldest.set_fai(can.rxfs(number).read().fgi()));
                    }
                }
                // This clears the last bus error, which the driver would queue like a frame.
                _ = can.psr().read();
                driver();
                let late = |number: usize| (can.rxfs(number).read().fgi() + DEPTH - before[number].fpi()) % DEPTH;
                fifo.count_late([late(0), late(1)]);
            });
        }

        // The port's module cannot name a function of this block, but it can call a method.
        impl fdcan::Controller {
            /// Reads the driver's queue. An interrupt before the note would falsify the count.
            fn note_read<T>(self, read: impl FnOnce() -> ::core::task::Poll<T>) -> ::core::task::Poll<T> {
                with_command_fifo(self, |fifo| {
                    let frame = read();
                    if frame.is_ready() { fifo.note_read() } else { fifo.note_empty() }
                    frame
                })
            }
        }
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
        $crate::__stm32_can_receiver!(First: $can $(, $second: $second)?);
        $crate::__fdcan_port!(fdcan, withdraws from $can $(or $second)?, @through serve_can note_read);

        const BUSES: usize = [stringify!($can) $(, stringify!($second))?].len();

        #[inline(never)] // The queues pass through the stack only during this call.
        fn start_fdcan(
            can: ::embassy_stm32::can::CanConfigurator<'static>,
            controller: fdcan::Controller,
            bus: $crate::transport::can::CanConfig,
            commands: &mut dyn Iterator<Item = $crate::controller::IdMask>,
            others: &mut dyn Iterator<Item = $crate::controller::IdMask>,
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
            $crate::__stm32_can_overwrite!($family, can_registers(controller));
            $crate::controller::stm32::assign_fifos(commands, others, |slot, is_extended, id, mask, fifo| {
                let action = if fifo == 0 { Action::StoreInFifo0 } else { Action::StoreInFifo1 };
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
