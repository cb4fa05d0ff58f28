//! The executor of thread mode. It sleeps when no task is ready.
//!
//! On a real chip, use `embassy_executor::Executor`, which sleeps with WFE. QEMU does not sleep at
//! WFE, so this executor uses WFI.

use core::sync::atomic::{AtomicBool, Ordering};

use cortex_m::{asm, interrupt};
use embassy_executor::Spawner;
use embassy_executor::raw::Executor;
use static_cell::StaticCell;

use crate::interrupt_executor;

/// Whether a task was woken since the executor last polled.
static WOKEN: AtomicBool = AtomicBool::new(false);

/// Runs the tasks that `start` spawns, forever. Call it once.
pub fn run(start: impl FnOnce(Spawner)) -> ! {
    static EXECUTOR: StaticCell<Executor> = StaticCell::new();
    let executor: &'static Executor = EXECUTOR.init(Executor::new(core::ptr::null_mut()));
    start(executor.spawner());
    loop {
        // SAFETY: this is the only place that polls the executor, and no task calls it.
        unsafe { executor.poll() };
        // Disable interrupts, so that none occurs between the check and WFI. A pending interrupt
        // still ends WFI.
        interrupt::disable();
        if !WOKEN.load(Ordering::Relaxed) {
            asm::wfi();
        }
        WOKEN.store(false, Ordering::Relaxed);
        // SAFETY: no critical section is active here.
        unsafe { interrupt::enable() };
    }
}

/// Embassy calls this function when a task is woken, in any interrupt.
#[unsafe(export_name = "__pender")]
fn pend(context: *mut ()) {
    if context.is_null() {
        WOKEN.store(true, Ordering::Relaxed);
    } else {
        interrupt_executor::pend();
    }
}
