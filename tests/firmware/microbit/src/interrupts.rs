//! The interrupts of the chip and their handlers.

use cortex_m::peripheral::NVIC;

use crate::{time, uart};

/// An interrupt, with its position in the vector table.
#[derive(Clone, Copy)]
#[repr(u16)]
pub(crate) enum Interrupt {
    Uart0 = 2,
    Timer1 = 9,
}

// SAFETY: the numbers are those of the chip's peripherals, and below 32.
unsafe impl cortex_m::interrupt::InterruptNumber for Interrupt {
    fn number(self) -> u16 {
        self as u16
    }
}

impl Interrupt {
    /// Enables the interrupt.
    pub(crate) fn enable(self) {
        // SAFETY: handlers share data with tasks only in critical sections, so the interrupt may
        // occur at any time.
        unsafe { NVIC::unmask(self) };
    }
}

unsafe extern "C" {
    fn DefaultHandler();
}

type Handler = unsafe extern "C" fn();

/// The interrupt vectors. The linker script of the runtime puts them after the exception vectors.
#[used]
#[unsafe(link_section = ".vector_table.interrupts")]
#[unsafe(no_mangle)]
static __INTERRUPTS: [Handler; 32] = {
    let mut handlers: [Handler; 32] = [DefaultHandler; 32];
    handlers[Interrupt::Uart0 as usize] = uart::on_byte;
    handlers[Interrupt::Timer1 as usize] = time::on_tick;
    handlers
};
