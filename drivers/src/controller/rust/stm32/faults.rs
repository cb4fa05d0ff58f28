//! The handlers of processor faults.

/// Defines `flash_guard`, and handlers that reset the chip after a hard fault or an unexpected NMI.
/// The default handlers spin, and the interrupt that withdraws frames cannot preempt them.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_faults {
    (@guard G0) => { $crate::store::guard_stm32_flash!(g0, otherwise = handle_fault); };
    (@guard G4) => { $crate::store::guard_stm32_flash!(interrupt, otherwise = handle_fault); };
    (@guard H7) => {
        $crate::store::guard_stm32_flash!(bus_fault);

        #[::cortex_m_rt::exception]
        unsafe fn NonMaskableInt() {
            handle_fault();
        }
    };
    ($family:ident $(, $on_fault:path)?) => {
        $crate::__stm32_faults!(@guard $family);

        fn handle_fault() -> ! {
            $($on_fault();)?
            ::cortex_m::peripheral::SCB::sys_reset()
        }

        #[::cortex_m_rt::exception(trampoline = false)]
        unsafe fn HardFault() -> ! {
            handle_fault()
        }
    };
}
