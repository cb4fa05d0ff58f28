//! `quoring_derive_timeouts`

use quoring::parts::controller::{BoardTiming, HIGHEST_BUS_LOAD};
use quoring::parts::timing::FlashTiming;
use quoring::transport::can::CanConfig;
use quoring::{ClusterId, Config, Duration, NodeId, NodeSet};

use crate::code::{Code, require};
use crate::config::{AddedLink, RawConfig};
use crate::ffi::config::Extensible;
use crate::ffi::{In, Out};
use crate::limits::{DEFAULT_MESSAGE, MAX_NODES};

/// `quoring_flash_timing_t`
#[repr(C)]
pub struct RawFlashTiming {
    pub write_us: u32,
    pub erase_us: u32,
    pub erases_in_background: u8,
}

pub fn derive(
    config: Extensible,
    flash: In<RawFlashTiming>,
    bus_load: u8,
    release: u32,
    gap: Out<u32>,
) -> Result<(), Code> {
    let longest_gap = set_derived(config, flash.aligned()?, bus_load, release)?;
    if gap.is_null() { Ok(()) } else { gap.write(longest_gap) }
}

/// Sets the shortest timeouts, and returns the longest output gap.
pub fn set_derived(config: Extensible, flash: &RawFlashTiming, bus_load: u8, release: u32) -> Result<u32, Code> {
    let raw = config.read()?;
    require(bus_load <= HIGHEST_BUS_LOAD, Code::E_ARGUMENT)?;
    require(raw.additions.failed == 0, Code::E_ADDITION)?;
    let mut node = cluster_of(&raw)?;
    let on = |bus: CanConfig| BoardTiming {
        flash: FlashTiming {
            write: Duration(flash.write_us.into()),
            erase: Duration(flash.erase_us.into()),
            erases_in_background: flash.erases_in_background != 0,
        },
        // The controller may still take one for the machine id.
        log_pages: raw.flash.log_pages.saturating_sub(1),
        snapshot_pages: raw.flash.snapshot_pages,
        bus,
        bus_load,
        message_size: if raw.frame == 0 { DEFAULT_MESSAGE } else { raw.frame },
        has_key: !raw.key.is_null(),
        release: Duration(release.into()),
    };
    let timing = match &raw.additions.link {
        AddedLink::Two(links) => {
            let [first, second] = links.get();
            on(bus_of(&first.link)?).with_second_bus(bus_of(&second.link)?, &node)
        }
        link => on(bus_of(link)?),
    };
    // Without short tags, each heartbeat takes dozens of frames.
    require(!timing.has_key || raw.additions.link_code.is_some_and(|code| code.uses_key), Code::E_KEY)?;
    timing.derive_timeouts(&mut node).map_err(|_| Code::E_TIMEOUTS)?;
    let micros = |time: Duration| u32::try_from(time.0).map_err(|_| Code::E_TIMEOUTS);
    let longest_gap = micros(timing.node_timing(&node).longest_gap(&node))?;
    config.set_timeouts(micros(node.election_timeout)?, micros(node.heartbeat_interval)?)?;
    config.set_bus_load(bus_load);
    Ok(longest_gap)
}

/// Returns the part of a node's configuration on which the timeouts depend. Sharing the code of the
/// start would make that larger in all programs.
fn cluster_of(raw: &RawConfig) -> Result<Config, Code> {
    require((1..=MAX_NODES).contains(&raw.nodes.into()), Code::E_NODES)?;
    Ok(Config {
        // Without a lease, the timeout could be too short for the link's share of the bus.
        lease_drift: Some(raw.lease_drift_ppm),
        #[cfg(feature = "witness")]
        witness: raw.additions.witness_code.and(NodeId::new(raw.additions.witness_id)),
        ..Config::new(NodeId::default(), ClusterId(0), NodeSet::first(raw.nodes.into()))
    })
}

fn bus_of(link: &AddedLink) -> Result<CanConfig, Code> {
    if let AddedLink::Can(can) = link { can.bus() } else { Err(Code::E_BUS) }
}
