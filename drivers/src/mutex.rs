//! The mutexes for [`Platform::Mutex`](crate::Platform::Mutex).
//!
//! They are those of `embassy-sync`. If you take them from here, your program can use any version
//! of that crate for itself, or none. No mutex is reentrant.
//!
//! Any other `ScopedRawMutex` works too. On a single-core Cortex-M, `ThreadModeRawMutex` of the
//! `mutex` crate allows a `static` without masking interrupts. It needs that crate's feature
//! `impl-unsafe-cortex-m-single-core`.

#[doc(no_inline)]
pub use embassy_sync::blocking_mutex::raw::*;
