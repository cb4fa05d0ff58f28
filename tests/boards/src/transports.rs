//! What each transport for CAN adds to a program on a Cortex-M3.

use anyhow::Result;

use crate::figures::{Mode, SizeTable, Unit};
use crate::{Firmware, Image};

const TABLE: SizeTable = SizeTable { page: "benches/reports/can-traffic.md", unit: Unit::Bytes };

/// The rows, with the features of their images.
const ROWS: [(&str, &str); 5] = [
    ("`Fragments`", "fragment"),
    ("`Can`", "can"),
    ("`CanWithFragments`", "can,fragment"),
    ("`Sealed` on `Fragments`", "fragment,sealed"),
    ("`SealedCan`", "can,sealed"),
];

/// Measures the table of the report, and publishes it.
pub fn publish(mode: Mode) -> Result<()> {
    let [base_flash, base_ram] = measure("")?;
    for (name, features) in ROWS {
        let [flash, ram] = measure(features)?;
        TABLE.publish(name, &[flash - base_flash, ram - base_ram], mode)?;
    }
    Ok(())
}

/// Returns the flash and the RAM of the image with these features.
fn measure(features: &'static str) -> Result<[u64; 2]> {
    let sizes = Image::open(&Firmware::CAN.with(features).build()?)?.sizes();
    Ok([sizes.flash(), sizes.data + sizes.bss])
}
