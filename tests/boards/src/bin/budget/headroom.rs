//! Programs that must link for their chip, and the flash that they leave.
//!
//! A program of the last release is linked as its users have it, with only Quoring replaced: the
//! log on their boards cannot move.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use quoring_boards::c::{self, Features};
use quoring_boards::{Firmware, Image, SmallBoard, chips, setup};
use quoring_results::{number, row};

use crate::Extent;
use crate::release::{self, LAST_VERSION, extract};

const KIB: u64 = 1024;

/// The flash below a log of five pages in a chip with 128 KiB, such as the STM32G0B1.
const BELOW_SMALL_LOG: u64 = 118 * KIB;

/// The flash below the log of a controller, in a chip with 256 KiB.
const BELOW_CONTROLLER_LOG: u64 = 232 * KIB;

/// The flash below the log of `tests/firmware/small`.
const SMALL_BOARD: u64 = SmallBoard::FLASH - SmallBoard::STORE;

const C_EXAMPLES: &str = "drivers/c/examples";

struct Program {
    name: &'static str,
    /// The bytes of flash below its log.
    space: u64,
    /// Links the program, and returns its bytes of flash.
    link: fn() -> Result<u64>,
    /// The least extent in which it is linked.
    extent: Extent,
}

const PROGRAMS: &[Program] = &[
    Program {
        name: "`battery` of 0.1.6, STM32G0B1, with `-flto`",
        space: BELOW_SMALL_LOG,
        link: || link_battery(&released_example("battery")?, "battery/released"),
        extent: Extent::Shared,
    },
    Program {
        name: "`pump` of 0.1.6, STM32G0B1",
        space: BELOW_CONTROLLER_LOG,
        link: || link_pump(&released_example("pump")?, "pump/released"),
        extent: Extent::Shared,
    },
    // It builds the drivers of its chip once more, and is far from its limit.
    Program {
        name: "Rust tutorial of 0.1.6, STM32G0B1",
        space: BELOW_CONTROLLER_LOG,
        link: released_tutorial,
        extent: Extent::All,
    },
    Program {
        name: "`battery`, STM32G0B1",
        space: BELOW_SMALL_LOG,
        link: || link_battery(&setup::source(C_EXAMPLES).join("battery"), "battery/small"),
        extent: Extent::Shared,
    },
    Program { name: "`pump`, STM32G0B1", space: BELOW_CONTROLLER_LOG, link: current_pump, extent: Extent::Shared },
    Program {
        name: "Rust node on CAN, Cortex-M0",
        space: SMALL_BOARD,
        link: || flash(&Firmware::SMALL.build()?),
        extent: Extent::Shared,
    },
    Program {
        name: "C node on CAN with a key and time, Cortex-M3",
        space: BELOW_SMALL_LOG,
        link: || flash(&c::build("SEALED_CAN-TIME", Features::Small)?),
        extent: Extent::Shared,
    },
];

/// Links the programs and publishes their sizes. It fails only if one does not fit its chip.
pub(crate) fn measure(extent: Extent) -> Result<()> {
    let released = release::last_report()?;
    let change = format!("change since {LAST_VERSION}");
    let mut rows = vec![row("program", ["space below the log", "left", "flash", &change])];
    let mut faults = Vec::new();
    for program in PROGRAMS.iter().filter(|program| program.extent <= extent) {
        match (program.link)().and_then(|flash| program.row(flash, &released)) {
            Ok(row) => rows.push(row),
            Err(fault) => faults.push(format!("{}: {fault:#}", program.name)),
        }
    }
    let advice = "Keep the fix. CONTRIBUTING.md says what to do if a program outgrows its chip.";
    ensure!(faults.is_empty(), "{}\n{advice}", faults.join("\n"));
    quoring_results::publish("budget headroom", &rows)
}

impl Program {
    /// Returns its row, given the report of the last release. Fails if the program does not fit.
    fn row(&self, flash: u64, released: &str) -> Result<Vec<String>> {
        let left = self.space.checked_sub(flash).with_context(|| format!("{} bytes too large", flash - self.space))?;
        let change = self.flash_in(released).map(|before| format!("{:+}", flash as f64 - before));
        Ok(row(self.name, [self.space.to_string(), left.to_string(), flash.to_string(), change.unwrap_or_default()]))
    }

    /// Returns its flash in the report of the last release, where that release's own programs have
    /// no version in their names.
    fn flash_in(&self, released: &str) -> Option<f64> {
        let start = format!("| {} |", self.name.replace(&format!(" of {LAST_VERSION}"), ""));
        released.lines().find_map(|line| line.strip_prefix(&start)?.split('|').nth(2)).map(|cell| number(cell.trim()))
    }
}

fn flash(image: &Path) -> Result<u64> {
    Ok(Image::open(image)?.sizes().flash())
}

fn released_tutorial() -> Result<u64> {
    // The product inherits its dependencies from the root manifest.
    let root = extract("Cargo.toml")?;
    extract("drivers/examples/doser")?;
    keep_member(&root, "drivers/examples/doser")?;
    let drivers = format!(r#""{}""#, setup::source("drivers").display());
    replace(&root, &format!(r#""drivers", version = "={LAST_VERSION}""#), &drivers)?;

    let examples = extract(chips::EXAMPLES)?;
    let manifest = examples.join("stm32g0b1/Cargo.toml");
    redirect(&manifest, "../../..", "drivers")?;
    // With the same version, cargo would reuse the build of today's example.
    replace(&manifest, "\nversion = \"0.1.0\"", "\nversion = \"0.1.0-released\"")?;
    keep_member(&examples.join("Cargo.toml"), "stm32g0b1")?;
    Ok(chips::link(&examples, "stm32g0b1")?.flash())
}

/// Removes all other members from a workspace, because their relative paths lead nowhere here.
fn keep_member(manifest: &Path, member: &str) -> Result<()> {
    let mut text = fs::read_to_string(manifest)?;
    for key in ["\nmembers = [", "\ndefault-members = ["] {
        let Some((before, list)) = text.split_once(key) else { continue };
        let (_, after) = list.split_once(']').context("the list of members has no end")?;
        text = format!("{before}{key}{member:?}]{after}");
    }
    Ok(fs::write(manifest, text)?)
}

fn link_battery(example: &Path, name: &str) -> Result<u64> {
    link_example(example, name, "thumbv6m-none-eabi-small", "stm32g0b1")
}

fn link_pump(example: &Path, name: &str) -> Result<u64> {
    link_example(example, name, "thumbv6m-none-eabi", "stm32g0b1")
}

pub(crate) fn current_pump() -> Result<u64> {
    link_pump(&setup::source(C_EXAMPLES).join("pump"), "pump/today")
}

/// Returns the folder of a released example in C that builds with today's Quoring.
fn released_example(name: &str) -> Result<PathBuf> {
    let example = extract(C_EXAMPLES)?.join(name);
    redirect(&example.join("CMakeLists.txt"), "${PROJECT_SOURCE_DIR}/../..", "drivers/c")?;
    redirect(&example.join("CMakeLists.txt"), "../..", "drivers/c")?;
    Ok(example)
}

/// Links a program of an example in C, in a build folder of this name, and returns its flash.
pub(crate) fn link_example(example: &Path, name: &str, library: &str, program: &str) -> Result<u64> {
    let folder = setup::built("c-boards").join(name);
    let options = [
        "-DCMAKE_TOOLCHAIN_FILE=boards/arm.cmake".to_owned(),
        format!("-DQUORING_TARGET={library}"),
        format!("-DQUORING_CARGO_DIR={}", setup::built("c").display()),
    ];
    flash(&c::build_project(example, &folder, &options, program)?)
}

/// Replaces a relative path in a file by that of a folder in this repository.
fn redirect(file: &Path, relative: &str, folder: &str) -> Result<()> {
    replace(file, relative, &setup::source(folder).display().to_string())
}

/// Replaces a text in a file, which must contain it.
fn replace(file: &Path, old: &str, new: &str) -> Result<()> {
    let text = fs::read_to_string(file)?;
    ensure!(text.contains(old), "{} does not contain {old}", file.display());
    Ok(fs::write(file, text.replace(old, new))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_may_use_all_of_its_space_and_no_more() {
        let program = Program { space: 1000, ..PROGRAMS[0] };
        assert_eq!([1, 1000, 1001].map(|flash| program.row(flash, "").is_ok()), [true, true, false]);
    }

    #[test]
    fn a_row_shows_the_flash_left_and_the_change_since_the_last_release() {
        let program = Program { name: "`pump`", space: 1000, ..PROGRAMS[0] };
        let released = format!("| {} |", program.row(900, "").unwrap().join(" | "));
        assert_eq!(program.row(940, &released).unwrap(), ["`pump`", "1000", "60", "940", "+40"]);
    }
}
