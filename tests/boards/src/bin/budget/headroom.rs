//! Programs that must link for their chip.
//!
//! A program of a release is linked as its users have it, with only Quoring replaced: the log on
//! their boards cannot move. It only has to fit. Some of today's programs must also leave headroom
//! for an application. Those limits are fixed, so small steps cannot add up unnoticed.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use quoring_boards::c::{self, Features};
use quoring_boards::figures::{Mode, SizeTable, Unit};
use quoring_boards::{Firmware, Image, SmallBoard, chips, setup};

use crate::Extent;
use crate::release::{RELEASE_0_1_1, RELEASE_0_1_2, RELEASE_0_1_3, RELEASE_0_1_4, extract};

const KIB: u64 = 1024;

/// The flash below the log of the example for the STM32G474.
const STM32G474: u64 = 168 * KIB;

/// The flash below a log of five pages in a chip with 128 KiB, such as the STM32G0B1.
const BELOW_SMALL_LOG: u64 = 118 * KIB;

/// The flash below the log of the example `pump`, in a chip with 256 KiB.
const BELOW_LOG_OF_PUMP: u64 = 232 * KIB;

const C_EXAMPLES: &str = "drivers/c/examples";

const TABLE: SizeTable = SizeTable { page: "benches/reports/footprint.md", unit: Unit::Bytes };

struct Program {
    name: &'static str,
    /// The bytes of flash below its log.
    space: u64,
    /// How many of them must stay free.
    headroom: u64,
    /// Links the program, and returns its bytes of flash.
    link: fn() -> Result<u64>,
    /// The least extent in which it is linked.
    extent: Extent,
}

const PROGRAMS: [Program; 11] = [
    Program {
        name: "`stm32g474` of 0.1.1",
        space: STM32G474,
        headroom: 0,
        link: || released_stm32g474(RELEASE_0_1_1),
        extent: Extent::Shared,
    },
    // It builds the drivers of its chip once more, and is far from its limit. 0.1.3 and 0.1.4 have
    // the same program.
    Program {
        name: "`stm32g474` of 0.1.2",
        space: STM32G474,
        headroom: 0,
        link: || released_stm32g474(RELEASE_0_1_2),
        extent: Extent::All,
    },
    Program {
        name: "`battery` of 0.1.2, STM32G0B1",
        space: BELOW_SMALL_LOG,
        headroom: 0,
        link: || battery(&released_example(RELEASE_0_1_2, "battery")?, RELEASE_0_1_2),
        extent: Extent::Shared,
    },
    Program {
        name: "`battery` of 0.1.3, STM32G0B1",
        space: BELOW_SMALL_LOG,
        headroom: 0,
        link: || battery(&released_example(RELEASE_0_1_3, "battery")?, RELEASE_0_1_3),
        extent: Extent::Shared,
    },
    Program {
        name: "`pump` of 0.1.3, STM32G0B1",
        space: BELOW_LOG_OF_PUMP,
        headroom: 0,
        link: || pump(&released_example(RELEASE_0_1_3, "pump")?, RELEASE_0_1_3),
        extent: Extent::Shared,
    },
    Program {
        name: "`battery` of 0.1.4, STM32G0B1",
        space: BELOW_SMALL_LOG,
        headroom: 0,
        link: || battery(&released_example(RELEASE_0_1_4, "battery")?, RELEASE_0_1_4),
        extent: Extent::Shared,
    },
    Program {
        name: "`pump` of 0.1.4, STM32G0B1",
        space: BELOW_LOG_OF_PUMP,
        headroom: 0,
        link: || pump(&released_example(RELEASE_0_1_4, "pump")?, RELEASE_0_1_4),
        extent: Extent::Shared,
    },
    Program {
        name: "`battery`, STM32G0B1",
        space: BELOW_SMALL_LOG,
        headroom: 0,
        link: || battery(&setup::source(C_EXAMPLES).join("battery"), "today"),
        extent: Extent::Shared,
    },
    // Its headroom is for a boot loader, and for what users add.
    Program {
        name: "`pump`, STM32G0B1",
        space: BELOW_LOG_OF_PUMP,
        headroom: 64_000,
        link: || pump(&setup::source(C_EXAMPLES).join("pump"), "today"),
        extent: Extent::Shared,
    },
    Program {
        name: "Rust node on CAN, Cortex-M0",
        space: SmallBoard::FLASH - SmallBoard::STORE,
        headroom: 10_000,
        link: || flash(&Firmware::SMALL.build()?),
        extent: Extent::Shared,
    },
    Program {
        name: "C node on CAN with a key and time, Cortex-M3",
        space: BELOW_SMALL_LOG,
        headroom: 8_000,
        link: || flash(&c::build("SEALED_CAN-TIME", Features::Small)?),
        extent: Extent::Shared,
    },
];

/// Links the programs and publishes their sizes. In each mode, it fails if one lacks its headroom.
pub(crate) fn measure(mode: Mode) -> Result<()> {
    let extent = Extent::of(mode);
    let mut faults = Vec::new();
    for program in PROGRAMS.iter().filter(|program| program.extent <= extent) {
        let measured = program.measure(mode).with_context(|| program.name);
        faults.extend(measured.err().map(|fault| format!("{fault:#}")));
    }
    ensure!(faults.is_empty(), "{}", faults.join("\n"));
    Ok(())
}

impl Program {
    fn measure(&self, mode: Mode) -> Result<()> {
        let flash = (self.link)()?;
        let published = TABLE.publish(self.name, &[self.space, self.headroom, flash], mode);
        self.check_headroom(flash).and(published)
    }

    fn check_headroom(&self, flash: u64) -> Result<()> {
        let excess = (flash + self.headroom).saturating_sub(self.space);
        ensure!(excess == 0, "it must leave {} bytes free, and is {excess} bytes too large for that", self.headroom);
        Ok(())
    }
}

fn flash(image: &Path) -> Result<u64> {
    Ok(Image::open(image)?.sizes().flash())
}

fn released_stm32g474(commit: &str) -> Result<u64> {
    let examples = extract(commit, chips::EXAMPLES)?;
    let manifest = examples.join("stm32g474/Cargo.toml");
    redirect(&manifest, "../../..", "drivers")?;
    // With the same version, cargo would take what it has built of another copy for this one.
    let package = fs::read_to_string(&manifest)?;
    fs::write(&manifest, package.replacen(r#"version = "0.1.0""#, &format!(r#"version = "0.1.0-at-{commit}""#), 1))?;
    // The other examples still have their relative paths, which lead nowhere here.
    let workspace = fs::read_to_string(examples.join("Cargo.toml"))?;
    let members = workspace.lines().find(|line| line.starts_with("members")).context("no members")?;
    fs::write(examples.join("Cargo.toml"), workspace.replace(members, r#"members = ["stm32g474"]"#))?;
    Ok(chips::link(&examples, "stm32g474")?.flash())
}

/// Returns the folder of a released example in C that builds with today's Quoring.
fn released_example(commit: &str, name: &str) -> Result<PathBuf> {
    let example = extract(commit, C_EXAMPLES)?.join(name);
    redirect(&example.join("CMakeLists.txt"), "${PROJECT_SOURCE_DIR}/../..", "drivers/c")?;
    redirect(&example.join("CMakeLists.txt"), "../..", "drivers/c")?;
    Ok(example)
}

fn battery(example: &Path, version: &str) -> Result<u64> {
    stm32g0b1(example, &format!("battery/{version}"), "thumbv6m-none-eabi-small")
}

fn pump(example: &Path, version: &str) -> Result<u64> {
    stm32g0b1(example, &format!("pump/{version}"), "thumbv6m-none-eabi")
}

/// Links an example in C for the STM32G0B1, in a build folder of this name.
fn stm32g0b1(example: &Path, name: &str, library: &str) -> Result<u64> {
    let folder = setup::built("c-boards").join(name);
    let options = [
        "-DCMAKE_TOOLCHAIN_FILE=boards/arm.cmake".to_owned(),
        format!("-DQUORING_TARGET={library}"),
        format!("-DQUORING_CARGO_DIR={}", setup::built("c").display()),
    ];
    flash(&c::build_project(example, &folder, &options, "stm32g0b1")?)
}

/// Replaces a relative path in a file by that of a folder in this repository.
fn redirect(file: &Path, relative: &str, folder: &str) -> Result<()> {
    let text = fs::read_to_string(file)?;
    ensure!(text.contains(relative), "{} does not name {relative}", file.display());
    Ok(fs::write(file, text.replace(relative, &setup::source(folder).display().to_string()))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_byte_of_the_headroom_is_an_error() {
        let program = Program { space: 1000, headroom: 100, ..PROGRAMS[0] };
        assert_eq!([1, 900, 901, 2000].map(|flash| program.check_headroom(flash).is_ok()), [true, true, false, false]);
    }
}
