//! The crates whose traits and types appear in this API, in the versions that Quoring uses.
//!
//! If your HAL has moved on to another version of one, implement the trait from here for a wrapper
//! around its driver.

#[cfg(feature = "embassy-net")]
pub use embassy_net;
#[cfg(feature = "ethernet")]
pub use embassy_net_driver;
pub use embassy_sync;
#[cfg(feature = "can")]
pub use embedded_can;
#[cfg(any(feature = "serial", feature = "spi"))]
pub use embedded_hal;
#[cfg(feature = "serial")]
pub use embedded_io_async;
#[cfg(feature = "event-loop")]
pub use futures_io;
pub use heapless;
#[cfg(feature = "can")]
pub use nb;
#[cfg(feature = "nor")]
#[doc(no_inline)]
pub use quoring_flash_log::embedded_storage;
