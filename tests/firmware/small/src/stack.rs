//! A pattern on the stack, from which the host reads how deep the stack has been.

use cortex_m::register::msp;

pub(crate) const PATTERN: u32 = 0xCCCC_CCCC;

/// Fills the RAM between the statics and the stack pointer.
pub(crate) fn paint() {
    let mut word = cortex_m_rt::heap_start();
    while word.addr() < msp::read() as usize {
        // SAFETY: there is no heap and no interrupt handler, so nothing uses this memory.
        unsafe { word.write_volatile(PATTERN) };
        word = word.wrapping_add(1);
    }
}
