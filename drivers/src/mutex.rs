//! The mutexes for [`Platform::Mutex`](crate::Platform::Mutex).
//!
//! They are those of `embassy-sync`. If you take them from here, your program can use any version
//! of that crate for itself, or none.

#[doc(no_inline)]
pub use embassy_sync::blocking_mutex::raw::*;
