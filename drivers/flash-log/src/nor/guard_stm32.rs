//! Guards for the flash of STM32 chips.

/// Defines `flash_guard`, the [`ReadGuard`](crate::nor::ReadGuard) for the flash of an STM32.
///
/// | chips | call |
/// |---|---|
/// | STM32G0 | `guard_stm32_flash!(g0)` |
/// | STM32G4, STM32L4, STM32WB, STM32WL | `guard_stm32_flash!(interrupt)` |
/// | STM32H7 | `guard_stm32_flash!(bus_fault)` |
///
/// The first two forms also define the handler of the non-maskable interrupt. If that has another
/// cause, such as a failed crystal, the handler resets the board. With a second argument
/// `otherwise = function`, it calls your `fn()` instead. A torn word can corrupt the ECC flags
/// (erratum 2.2.3 of ES0430), so during a read only a failed clock counts as another cause.
///
/// On an STM32G0 with more than 128 KiB, the guard switches prefetch off, because that can fetch
/// wrong instructions at a branch between the banks (erratum 2.2.10 of ES0548).
///
/// If the data cache of an STM32H7 is on, the guard cleans and invalidates it before each read.
///
/// The program needs the crates `cortex-m`, `cortex-m-rt`, and `embassy-stm32` with its feature
/// `unstable-pac`.
#[macro_export]
macro_rules! guard_stm32_flash {
    (g0) => {
        $crate::guard_stm32_flash!(g0, otherwise = ::cortex_m::peripheral::SCB::sys_reset);
    };
    (g0, otherwise = $otherwise:path) => {
        /// Reads flash, and returns whether it has rejected no word.
        fn flash_guard(read: &mut dyn FnMut()) -> bool {
            use ::core::sync::atomic::{AtomicBool, Ordering};

            use ::embassy_stm32::pac::FLASH;

            static IS_READING: AtomicBool = AtomicBool::new(false);
            static IS_REJECTED: AtomicBool = AtomicBool::new(false);

            /// Clears the ECC flags of both banks, and returns whether one has rejected a word.
            fn take_rejection() -> bool {
                const ECCD: u32 = 1 << 31;
                let mut all = 0;
                for bank in [0, 1] {
                    // SAFETY: ECC2R follows ECCR. With one bank, it is reserved and reads as 0.
                    unsafe {
                        let register = FLASH.eccr().as_ptr().cast::<u32>().add(bank);
                        let flags = register.read_volatile();
                        register.write_volatile(flags); // writing a flag back clears it
                        all |= flags;
                    }
                }
                ::cortex_m::asm::dsb();
                all & ECCD != 0
            }

            #[::cortex_m_rt::exception]
            unsafe fn NonMaskableInt() {
                const CLOCK_FAILURES: u32 = 1 << 8 | 1 << 9; // CSSF and LSECSSF
                let has_clock = ::embassy_stm32::pac::RCC.cifr().read().0 & CLOCK_FAILURES == 0;
                // Outside a read, a rejected word means that the program itself is damaged.
                if IS_READING.load(Ordering::Relaxed) && (take_rejection() || has_clock) {
                    IS_REJECTED.store(true, Ordering::Relaxed);
                } else {
                    $otherwise();
                }
            }

            // While the flag of a corrected error is set, the flash reports no other error.
            take_rejection();
            let control = FLASH.acr().read();
            FLASH.acr().modify(|w| {
                // The cache would return a rejected word without another interrupt.
                w.set_icen(false);
                w.set_prften(control.prften() && ::embassy_stm32::flash::FLASH_SIZE <= 128 << 10);
            });
            IS_READING.store(true, Ordering::Relaxed);
            ::cortex_m::asm::dsb();
            read();
            // The interrupt comes before the next line.
            ::cortex_m::asm::dsb();
            ::cortex_m::asm::isb();
            FLASH.acr().modify(|w| w.set_icrst(true));
            FLASH.acr().modify(|w| w.set_icrst(false));
            FLASH.acr().modify(|w| w.set_icen(control.icen()));
            IS_READING.store(false, Ordering::Relaxed);
            let is_rejected = IS_REJECTED.load(Ordering::Relaxed);
            IS_REJECTED.store(false, Ordering::Relaxed);
            !is_rejected
        }
    };
    (interrupt) => {
        $crate::guard_stm32_flash!(interrupt, otherwise = ::cortex_m::peripheral::SCB::sys_reset);
    };
    (interrupt, otherwise = $otherwise:path) => {
        /// Reads flash, and returns whether it has rejected no word.
        fn flash_guard(read: &mut dyn FnMut()) -> bool {
            use ::core::sync::atomic::{AtomicBool, Ordering};

            use ::embassy_stm32::pac::{FLASH, RCC};

            static IS_READING: AtomicBool = AtomicBool::new(false);
            static IS_REJECTED: AtomicBool = AtomicBool::new(false);

            /// The flash raises this interrupt for each word that its error correction rejects.
            #[::cortex_m_rt::exception]
            unsafe fn NonMaskableInt() {
                // ECCD, and ECCD2 of the chips that read two words at once.
                const DETECTED: u32 = 1 << 31 | 1 << 29;
                const CSSF: u32 = 1 << 8;
                let flags = FLASH.eccr().read();
                // A second interrupt can come for a flag that the first one has cleared.
                let is_expected = IS_READING.load(Ordering::Relaxed) || IS_REJECTED.load(Ordering::Relaxed);
                if flags.0 & DETECTED != 0 || (is_expected && RCC.cifr().read().0 & CSSF == 0) {
                    FLASH.eccr().write_value(flags); // writing a flag back clears it
                    ::cortex_m::asm::dsb();
                    IS_REJECTED.store(true, Ordering::Relaxed);
                } else {
                    $otherwise();
                }
            }

            let has_cache = FLASH.acr().read().dcen();
            // While the flag of a corrected error is set, the flash reports no other error.
            FLASH.eccr().modify(|_| ());
            IS_REJECTED.store(false, Ordering::Relaxed);
            // The data cache would return a rejected word without another interrupt.
            FLASH.acr().modify(|w| w.set_dcen(false));
            IS_READING.store(true, Ordering::Relaxed);
            ::cortex_m::asm::dsb();
            read();
            // The interrupt comes before the next line.
            ::cortex_m::asm::dsb();
            ::cortex_m::asm::isb();
            FLASH.acr().modify(|w| w.set_dcen(has_cache));
            IS_READING.store(false, Ordering::Relaxed);
            let is_rejected = IS_REJECTED.load(Ordering::Relaxed);
            IS_REJECTED.store(false, Ordering::Relaxed);
            !is_rejected
        }
    };
    (bus_fault) => {
        /// Reads flash, and returns whether it has rejected no word.
        fn flash_guard(read: &mut dyn FnMut()) -> bool {
            // BFHFNMIGN: code that runs with all faults masked continues after a bus fault.
            const IGNORE: u32 = 1 << 8;
            if ::cortex_m::peripheral::SCB::dcache_enabled() {
                // SAFETY: the handles have no bytes, and cleaning the cache changes no value.
                // Unlike `steal`, this leaves `Peripherals::take` to the program.
                let mut handles: ::cortex_m::Peripherals = unsafe { ::core::mem::zeroed() };
                // The cache would show what the flash contained before its last erase or write.
                handles.SCB.clean_invalidate_dcache(&mut handles.CPUID);
            }
            // SAFETY: the register exists on each Cortex-M7, and no interrupt changes it.
            let control = unsafe { &(*::cortex_m::peripheral::SCB::PTR).ccr };
            // SAFETY: the flash driver neither waits for an interrupt nor raises another fault.
            unsafe {
                control.modify(|value| value | IGNORE);
                ::core::arch::asm!("cpsid f", "dsb", "isb");
                read();
                ::core::arch::asm!("dsb", "cpsie f");
                control.modify(|value| value & !IGNORE);
                ::core::arch::asm!("dsb", "isb");
            }
            let mut is_right = true;
            for bank in [0, 1] {
                let bank = ::embassy_stm32::pac::FLASH.bank(bank);
                is_right &= !bank.sr().read().dbeccerr();
                // The driver would mistake these flags for a failure of its next write.
                bank.ccr().write(|w| {
                    w.set_clr_dbeccerr(true);
                    w.set_clr_sneccerr(true);
                });
            }
            is_right
        }
    };
}
