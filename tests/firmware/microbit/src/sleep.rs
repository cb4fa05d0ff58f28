//! Sleep while nothing is to be done.

use core::pin::pin;
use core::ptr;
use core::sync::atomic::{AtomicBool, Ordering};
use core::task::{Context, Poll, RawWaker, RawWakerVTable, Waker};

use cortex_m::{asm, interrupt};

/// Whether the future was woken.
static WOKEN: AtomicBool = AtomicBool::new(false);

const WAKER: RawWaker = RawWaker::new(ptr::null(), &TABLE);
static TABLE: RawWakerVTable = RawWakerVTable::new(|_| WAKER, |_| wake(), |_| wake(), |_| {});

/// Runs a future to its end, and sleeps until it is woken. Such a program needs no executor.
pub fn block_on<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    // SAFETY: the functions of the table use no data.
    let waker = unsafe { Waker::from_raw(WAKER) };
    loop {
        WOKEN.store(false, Ordering::SeqCst);
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
            return output;
        }
        // No interrupt may occur between the check and WFI. A pending one still ends WFI. A real
        // chip can use WFE instead, at which QEMU does not sleep.
        while interrupt::free(|_| (!WOKEN.load(Ordering::SeqCst)).then(asm::wfi)).is_some() {}
    }
}

/// Wakes the future. Any interrupt may call it.
pub(crate) fn wake() {
    WOKEN.store(true, Ordering::SeqCst);
}
