//! The additions to a configuration, each with the functions of its header.
//!
//! An addition that has code of its own stores a pointer to it in the configuration. Nothing else
//! refers to that code, so the linker drops it from a program that does not add it. A library
//! without the feature of an addition still has its functions, which return `QUORING_E_FEATURE`.

pub mod can;
pub mod crc;
pub mod digests;
pub mod rs485;
#[cfg_attr(not(feature = "time"), path = "additions/without_time.rs")]
pub mod time;
pub mod two_links;
pub mod versions;
#[cfg_attr(not(feature = "witness"), path = "additions/without_witness.rs")]
pub mod witness;

/// The lowest bit rate of a bus. A smaller number is in kbit/s by mistake.
const LOWEST_BIT_RATE: u32 = 1200;
