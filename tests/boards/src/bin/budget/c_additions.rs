//! The sizes of programs in C, and what each optional call adds.

use anyhow::Result;
use quoring_boards::Image;
use quoring_boards::c::{self, Features};
use quoring_boards::figures::{FOOTPRINT, Mode, SizeTable, Unit};

use crate::Extent;

/// The rows of additions, and their names in `additions.c` and `sizes.c`.
const ADDITIONS: [(&str, &str); 14] = [
    ("`quoring_add_can`", "CAN"),
    ("`quoring_add_sealed_can`", "SEALED_CAN"),
    ("`quoring_add_second_can`, with both buses", "SECOND_CAN"),
    ("`quoring_add_second_sealed_can`, with both buses", "SECOND_SEALED_CAN"),
    ("`quoring_add_rs485`", "RS485"),
    ("`quoring_add_time` and `quoring_local_deadline`", "TIME"),
    ("`quoring_add_versions`", "VERSIONS"),
    ("`quoring_add_digests`", "DIGESTS"),
    ("`quoring_add_witness`", "WITNESS"),
    ("`quoring_add_crc`", "CRC"),
    ("`quoring_derive_timeouts`", "TIMEOUTS"),
    ("`quoring_diagnose`", "DIAGNOSIS"),
    ("`quoring_health`", "HEALTH"),
    ("`quoring_waits_for`, with all texts", "TEXTS"),
];

/// The rows of whole programs, with their images and libraries.
const PROGRAMS: [(&str, &str, Features); 10] = [
    ("a node", "least", Features::All),
    ("a node, library without time, digests and witness", "least", Features::OnlyKeysAndMembers),
    ("a node on CAN with time", "CAN-TIME", Features::All),
    ("a node on CAN with time, small library", "CAN-TIME", Features::Small),
    ("a node on CAN with time, small library for the Cortex-M0", "CAN-TIME", Features::SmallForM0),
    ("a node on CAN with time and a key", "SEALED_CAN-TIME", Features::All),
    ("a node on CAN with time and a key, small library", "SEALED_CAN-TIME", Features::Small),
    ("a node on CAN with time and a key, small library for the Cortex-M0", "SEALED_CAN-TIME", Features::SmallForM0),
    ("a witness", "NO_NODE-WITNESS", Features::All),
    ("a witness on CAN", "NO_NODE-WITNESS-CAN", Features::All),
];

const TABLES: SizeTable = SizeTable { page: FOOTPRINT, unit: Unit::Kilobytes };

/// Measures the rows, and publishes them.
pub(crate) fn measure(mode: Mode) -> Result<()> {
    rows(Extent::of(mode))?.iter().try_for_each(|(name, sizes)| TABLES.publish(name, sizes, mode))
}

/// Returns each row with its flash, and an addition also with its RAM.
fn rows(extent: Extent) -> Result<Vec<(&'static str, Vec<u64>)>> {
    let memory = c::measure(&c::build("sizes", Features::All)?, &[])?;
    let least = flash("least", Features::All)?;
    let mut rows = Vec::new();
    for (name, image) in ADDITIONS {
        rows.push((name, vec![flash(image, Features::All)? - least, memory.get(image).copied().unwrap_or(0)]));
    }
    for (name, image, features) in PROGRAMS {
        if extent == Extent::All || features != Features::OnlyKeysAndMembers {
            rows.push((name, vec![flash(image, features)?]));
        }
    }
    Ok(rows)
}

fn flash(image: &str, features: Features) -> Result<u64> {
    Ok(Image::open(&c::build(image, features)?)?.sizes().flash())
}
