//! The type of the board. It contains drivers of `embassy-stm32`, on which this crate does not
//! depend, so a macro defines it in the program.

/// Defines `Stm32Board`, its `Chip` and `TIMER`, and the handler of TIM2.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_board_type {
    ($family:ident, $has_separate_bank:expr, $further_pins:tt $(, $second_can:ident)?) => {
        #[derive(Clone, Copy, Debug)]
        struct Chip;

        impl $crate::controller::stm32::Stm32Chip for Chip {
            const FAMILY: $crate::controller::stm32::Stm32Family = $crate::controller::stm32::Stm32Family::$family;
            const FLASH: $crate::controller::FlashTiming = Self::FAMILY.flash_timing($has_separate_bank);

            fn get(self, address: u32) -> u32 {
                // SAFETY: only `Tim2`, `Tim3`, `Stm32Flash` and `check_frequency` get a `Chip`.
                // They read aligned registers, and the log, which `Stm32Flash::new` has found in
                // the flash.
                unsafe { (address as *const u32).read_volatile() }
            }

            fn put(self, address: u32, value: u32) {
                // SAFETY: they write only the timers and FLASH, which the board owns, an unused
                // LPTIM1 and its clock, and the log, which does not overlap the program.
                unsafe { (address as *mut u32).write_volatile(value) }
            }

            fn barrier(self) {
                ::cortex_m::asm::dsb();
                ::cortex_m::asm::isb();
            }
        }

        type BoardTimer = $crate::controller::stm32::Tim2<Chip>;
        type BoardPort =
            $crate::transport::can::SharedPort<$crate::mutex::CriticalSectionRawMutex, fdcan::Port<true>, BoardTimer>;

        static TIMER_STATE: $crate::controller::stm32::Tim2State = $crate::controller::stm32::Tim2State::new();
        static TIMER: BoardTimer = BoardTimer::new(Chip, &TIMER_STATE);
        $crate::__stm32_further_pins!(static $further_pins);
        static PORTS: [$crate::dependencies::embassy_sync::once_lock::OnceLock<BoardPort>; BUSES] =
            [const { $crate::dependencies::embassy_sync::once_lock::OnceLock::new() }; BUSES];

        #[unsafe(export_name = "TIM2")]
        extern "C" fn handle_tim2() {
            TIMER.handle_interrupt();
            for port in &PORTS {
                if let Some(port) = port.try_get() {
                    port.withdraw_if_due();
                }
            }
        }

        fn margin_of(controller: fdcan::Controller) -> $crate::Duration {
            PORTS[controller as usize].try_get().map_or(BoardTimer::LATENCY, BoardPort::margin)
        }

        fn send_on(
            controller: fdcan::Controller,
            frame: &$crate::transport::can::CanFrame,
            end: $crate::Instant,
        ) -> ::core::result::Result<(), $crate::transport::can::NotSent> {
            PORTS[controller as usize].try_get().ok_or($crate::transport::can::NotSent::Full)?.send_until(frame, end)
        }

        struct Stm32Board<W: ::embassy_stm32::wdg::Instance + 'static> {
            id: u8,
            clock: $crate::clock::OnBoard<BoardTimer>,
            flash: $crate::controller::stm32::Stm32Medium<Chip>,
            /// An unused one must stay here: on a G0, its `drop` disables the shared interrupt.
            cans: [Option<::embassy_stm32::can::CanConfigurator<'static>>; BUSES],
            watchdog: ::embassy_stm32::wdg::IndependentWatchdog<'static, W>,
            begin: ::embassy_stm32::gpio::Input<'static>,
            erase: ::embassy_stm32::gpio::Input<'static>,
        }

        impl<W: ::embassy_stm32::wdg::Instance + 'static> Stm32Board<W> {
            fn start_port(
                &mut self,
                controller: fdcan::Controller,
                bus: $crate::transport::can::CanConfig,
                commands: &mut dyn Iterator<Item = $crate::controller::IdMask>,
                others: &mut dyn Iterator<Item = $crate::controller::IdMask>,
                latency: $crate::Duration,
            ) -> ::core::result::Result<&'static BoardPort, &'static str> {
                let can = self.cans[controller as usize].take().ok_or($crate::controller::stm32::STARTED_TWICE)?;
                let port = start_fdcan(can, controller, bus, commands, others)?;
                Ok(PORTS[controller as usize].get_or_init(|| BoardPort::new(port, TIMER, bus, latency)))
            }
        }

        impl<W: ::embassy_stm32::wdg::Instance + 'static> $crate::controller::Board for Stm32Board<W> {
            type Flash = $crate::controller::stm32::Stm32Medium<Chip>;
            type Port = &'static BoardPort;
            type Clock = $crate::clock::OnBoard<BoardTimer>;

            fn id(&self) -> u8 {
                self.id
            }

            fn clock(&self) -> Self::Clock {
                self.clock
            }

            fn flash(&mut self) -> &mut Self::Flash {
                &mut self.flash
            }

            fn flash_timing(&self) -> $crate::controller::FlashTiming {
                <Chip as $crate::controller::stm32::Stm32Chip>::FLASH
            }

            #[inline(always)] // So that a program with one bus links nothing for a second.
            fn start_can(
                &mut self,
                number: u8,
                bus: $crate::transport::can::CanConfig,
                commands: &mut dyn Iterator<Item = $crate::controller::IdMask>,
                others: &mut dyn Iterator<Item = $crate::controller::IdMask>,
            ) -> ::core::result::Result<Self::Port, &'static str> {
                match number {
                    0 => self.start_port(fdcan::Controller::First, bus, commands, others, BoardTimer::LATENCY),
                    $(1 => {
                        // The interrupt serves the first bus first, and may wait for a frame there.
                        let latency = margin_of(fdcan::Controller::First);
                        self.start_port(fdcan::Controller::$second_can, bus, commands, others, latency)
                    })?
                    _ => Err($crate::controller::stm32::NO_SECOND_CAN),
                }
            }

            fn take_command_overrun(&mut self) -> bool {
                let take = |controller| with_command_fifo(controller, |fifo| fifo.take_loss());
                take(fdcan::Controller::First) $(| take(fdcan::Controller::$second_can))?
            }

            fn send_until(
                &mut self,
                number: u8,
                frame: &$crate::transport::can::CanFrame,
                end: $crate::Instant,
            ) -> ::core::result::Result<(), $crate::transport::can::NotSent> {
                match number {
                    0 => {}
                    $(1 => return send_on(fdcan::Controller::$second_can, frame, end),)?
                    _ => return Err($crate::transport::can::NotSent::Full),
                }
                // A withdrawal on the second bus can delay the next interrupt. That bus's margin
                // includes this time, so it applies here too.
                $(let end = end.saturating_sub($crate::Duration(
                    margin_of(fdcan::Controller::$second_can).0.saturating_sub(margin_of(fdcan::Controller::First).0),
                ));)?
                send_on(fdcan::Controller::First, frame, end)
            }

            fn drive_until(&mut self, number: u8, end: $crate::Instant) -> bool {
                if number > 0 {
                    return $crate::__stm32_further_pins!(drive $further_pins, number, end);
                }
                TIMER.drive_until(end);
                true
            }

            fn margin(&self) -> $crate::Duration {
                margin_of(fdcan::Controller::First)$(.max(margin_of(fdcan::Controller::$second_can)))?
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
                ::cortex_m::peripheral::SCB::sys_reset();
            }
        }
    };
}

/// Takes the independent watchdog from the peripherals.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_watchdog {
    (H7, $p:ident) => {
        $p.IWDG1
    };
    ($family:ident, $p:ident) => {
        $p.IWDG
    };
}

/// Returns the addresses of the program in flash, from the symbols of `cortex-m-rt`.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_program {
    () => {{
        // SAFETY: `link.x` defines these symbols, and only their addresses are used.
        unsafe extern "C" {
            static __vector_table: u32;
            static __sidata: u32;
            static __sdata: u32;
            static __edata: u32;
        }
        // The initial values of the variables come last.
        let data = &raw const __edata as u32 - &raw const __sdata as u32;
        &raw const __vector_table as u32..&raw const __sidata as u32 + data
    }};
}
