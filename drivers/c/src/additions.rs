//! The additions to a configuration, each with its structure and its functions.
//!
//! An addition that has code of its own stores a pointer to it in the configuration. Nothing else
//! refers to that code, so the linker drops it from a program that does not add it. A library
//! without the feature of an addition still has its functions, which return `QUORING_E_FEATURE`.

pub mod can;
pub mod crc;
pub mod digests;
pub mod rs485;
pub mod time;
pub mod two_links;
pub mod versions;
#[cfg_attr(not(feature = "witness"), path = "additions/without_witness.rs")]
pub mod witness;

use quoring::Config;

use crate::code::Code;
use crate::config::RawConfig;

/// The kinds of additions. A configuration has at most one of each.
#[derive(Clone, Copy)]
pub enum Kind {
    Link,
    Time,
    Versions,
    Digests,
    Witness,
    Hooks,
    SecondLink,
    Crc,
}

/// The lowest bit rate of a bus. A smaller number is in kbit/s by mistake.
const LOWEST_BIT_RATE: u32 = 1200;

/// Lets each addition change the configuration of the Raft core.
pub fn tune(raw: &RawConfig, config: &mut Config) -> Result<(), Code> {
    let RawConfig { additions, crc, .. } = raw;
    if let Some(tune) = crc.code {
        tune(&crc.function, config)?;
    }
    #[cfg(feature = "time")]
    {
        time::tune(additions, config);
        versions::tune(additions, config);
    }
    if let Some(tune) = additions.witness_code {
        tune(additions, config)?;
    }
    additions.link_code.and_then(|code| code.tune).map_or(Ok(()), |tune| tune(&additions.link, config))
}
