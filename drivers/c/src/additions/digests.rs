//! State comparison, from `quoring_updates.h`.

#[cfg(feature = "digests")]
use quoring::state::OnDifference;

use crate::code::{Code, require};
use crate::config::Kind;
use crate::ffi::In;
use crate::ffi::config::{Addition, Extensible};

/// The entries between two comparisons, unless the caller names a number.
const DEFAULT_INTERVAL: u32 = 256;

/// `QUORING_NO_DIGESTS`
pub const NO_DIGESTS: u32 = u32::MAX;

/// `quoring_digests_t`, after its size.
#[repr(C)]
pub struct RawDigests {
    pub interval: u32,
    pub only_reports: u8,
}

pub fn add(config: Extensible, digests: In<Addition<RawDigests>>) -> Result<(), Code> {
    config.extend(Kind::Digests, |additions| {
        let digests = digests.get()?;
        require(cfg!(feature = "digests") || digests.interval == NO_DIGESTS, Code::E_FEATURE)?;
        additions.digest_interval = if digests.interval == 0 { DEFAULT_INTERVAL } else { digests.interval };
        additions.only_reports_difference = digests.only_reports;
        Ok(())
    })
}

/// Applies the addition to a node that has just started.
#[cfg(feature = "digests")]
pub const fn begin(node: &mut crate::node::Node, config: &crate::config::RawConfig) {
    let only_reports = config.additions.only_reports_difference != 0;
    let on_difference = if only_reports { OnDifference::Report } else { OnDifference::Halt };
    match config.additions.digest_interval {
        0 => {}
        NO_DIGESTS => node.compare_states(0, on_difference),
        interval => node.compare_states(interval, on_difference),
    }
}
