//! The storage of the log: the trait [`LogStore`], and stores to choose from.
//!
//! | module | feature | provides |
//! |---|---|---|
//! | [`paged`] | | `PagedLog`, a log on a [`Medium`](medium::Medium) such as NOR flash or FRAM |
//! | `nor` | `nor` | a medium for flash drivers of `embedded-storage` |
//! | `spi` | `spi` | drivers for FRAM and flash on an SPI bus of `embedded-hal` |
//! | `file` | `std` | `FileLog`, a log in a folder of a host |
//! | [`ram`] | | a medium in RAM; its content is lost with power |
//! | `mock` | `std` | a flash medium for tests, which checks how it is used |
//!
//! [`checked_crc32c`] lets the CRC unit of a chip compute the checksums. You need the other items
//! only for a store of your own.

pub use quoring_core::{Capacity, HardState, Recovered, RecoveredRecord, Recovery, RecoveryError, Snapshot};
#[cfg(feature = "spi")]
pub use quoring_flash_log::spi;
#[cfg(feature = "std")]
pub use quoring_flash_log::{file, mock};
#[cfg(feature = "nor")]
pub use quoring_flash_log::{guard_stm32_flash, nor};
pub use quoring_flash_log::{paged, ram};
pub use quoring_ports::{LogStore, ReadError, SnapshotError};
pub use quoring_ring::{Crc32c, DEFAULT_CRC32C, RecordError};

pub use crate::crc::{WrongCrc, checked_crc32c};

/// The storage device under a [`paged`] log.
pub mod medium {
    pub use quoring_ports::{Defect, Geometry, Medium, WithoutReadBack};
}
