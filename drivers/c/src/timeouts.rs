//! `quoring_derive_timeouts`

use quoring::Duration;
use quoring::parts::timing::{FlashTiming, Platform};

use crate::border::config::Extensible;
use crate::border::{In, Out};
use crate::code::{Code, require};
use crate::config::AddedLink;
use crate::settings::raft_config;

/// `quoring_flash_timing_t`
#[repr(C)]
pub struct RawFlashTiming {
    pub write_us: u32,
    pub erase_us: u32,
    pub erases_in_background: u8,
}

pub fn derive(config: Extensible, flash: In<RawFlashTiming>, bus_load: u8, gap: Out<u32>) -> Result<(), Code> {
    let (mut raw, flash) = (config.read()?, flash.aligned()?);
    require(bus_load <= Platform::HIGHEST_BUS_LOAD, Code::E_ARGUMENT)?;
    let flash = FlashTiming {
        write: Duration(flash.write_us.into()),
        erase: Duration(flash.erase_us.into()),
        erases_in_background: flash.erases_in_background != 0,
    };
    (raw.election_timeout_us, raw.heartbeat_us) = (0, 0);
    let mut node = raft_config(&raw)?;
    let on = |link: &AddedLink| match link {
        AddedLink::Can(can) => Ok(Platform::on_can(&node, (flash, raw.flash.snapshot_pages), &can.bus()?, bus_load)),
        _ => Err(Code::E_BUS),
    };
    let platform = match &raw.additions.link {
        // The cluster must work with each link alone.
        AddedLink::Two(links) => {
            let [first, second] = links.get();
            core::cmp::max_by_key(on(&first.link)?, on(&second.link)?, |platform| platform.round_trip)
        }
        link => on(link)?,
    };
    platform.set_shortest_timeout(&mut node);
    let micros = |time: Duration| u32::try_from(time.0).map_err(|_| Code::E_TIMEOUTS);
    let longest_gap = micros(platform.longest_gap(&node))?;
    config.set_timeouts(micros(node.election_timeout)?, micros(node.heartbeat_interval)?)?;
    if gap.is_null() { Ok(()) } else { gap.write(longest_gap) }
}
