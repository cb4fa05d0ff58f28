//! The costs of a polled node on CAN in a chip with 128 KiB, and of two smaller choices.

use anyhow::Result;
use quoring_boards::{Firmware, Image, Part, SmallBoard, SmallCluster};

use crate::Extent;
use crate::table::Row;

/// The most bytes of statics and stack that any board has used.
#[derive(Default)]
struct Ram {
    at_start: u64,
    later: u64,
}

pub(crate) fn rows(extent: Extent) -> Result<Vec<Row>> {
    let image = Image::open(&Firmware::SMALL.build()?)?;
    let flash = image.sizes().flash();
    let statics = image.sizes().ram;
    let own = image.code().into_iter().filter(|((part, _), _)| *part == Part::Application).map(|(_, bytes)| bytes);
    let on_m3 = Image::open(&Firmware::SMALL.for_cortex_m3().build()?)?;
    let ram = Ram::measure()?;
    let mut rows = vec![
        Row::new("all flash, on a Cortex-M0", flash),
        Row::new("of which the program's own drivers and application", own.sum()),
        Row::remainder("left of 128 KiB, beside a log of 12 KiB", SmallBoard::FLASH - SmallBoard::STORE - flash),
        Row::new("all flash, on a Cortex-M3", on_m3.sizes().flash()),
        Row::new("statics", statics),
        Row::new("deepest stack of the start", ram.at_start - statics),
        Row::new("deepest stack of the main loop", ram.later - statics),
        Row::new("all RAM, the deepest stack included", ram.at_start.max(ram.later)),
    ];
    rows.extend(smaller_choices(extent)?);
    Ok(rows)
}

/// Links the same node without CAN, and the core alone.
fn smaller_choices(extent: Extent) -> Result<Vec<Row>> {
    let sizes = |firmware: Firmware| anyhow::Ok(Image::open(&firmware.build()?)?.sizes());
    let core = sizes(Firmware::CORE_ALONE)?;
    let mut rows = vec![
        Row::new("the core alone: statics", core.ram),
        Row::new("the core alone: all flash, on a Cortex-M0", core.flash()),
    ];
    if extent == Extent::All {
        for (name, firmware) in [
            ("the core alone: all flash, on a Cortex-M3", Firmware::CORE_ALONE.for_cortex_m3()),
            ("with its own link: all flash, on a Cortex-M0", Firmware::OWN_LINK),
            ("with its own link: all flash, on a Cortex-M3", Firmware::OWN_LINK.for_cortex_m3()),
        ] {
            rows.push(Row::new(name, sizes(firmware)?.flash()));
        }
    }
    Ok(rows)
}

impl Ram {
    /// Runs a cluster through snapshots, the replacement of a board and a reset of all.
    fn measure() -> Result<Self> {
        let mut ram = Self::default();
        let mut cluster = SmallCluster::start(1)?;
        let leader = cluster.lease_holder()?;
        let follower = (leader + 1) % 3;
        cluster.submit(leader, SmallCluster::MORE_THAN_A_LOG)?;
        ram.note(&mut cluster)?;

        cluster.replace(follower)?;
        cluster.submit(follower, 5)?;
        ram.note(&mut cluster)?;

        cluster.boards.iter_mut().try_for_each(SmallBoard::reset)?;
        cluster.submit(follower, 1)?;
        ram.note(&mut cluster)?;
        Ok(ram)
    }

    fn note(&mut self, cluster: &mut SmallCluster) -> Result<()> {
        cluster.agree()?;
        for board in &mut cluster.boards {
            self.at_start = self.at_start.max(board.ram_at_start);
            self.later = self.later.max(board.ram()?);
        }
        Ok(())
    }
}
