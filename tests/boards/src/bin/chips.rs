//! Links the example programs of `drivers/examples/chips`, and measures their flash and RAM.
//!
//! ```text
//! chips            prints the table of the README there
//! chips --check    fails if a number is more than 2 % above that table
//! chips --write    puts the numbers into that table
//! ```

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Instant;

use anyhow::{Context as _, Result, bail, ensure};
use object::{Object, ObjectSection, SectionFlags, SectionKind, elf};
use quoring_boards::setup::{self, Core};

/// The examples: folder, target, board and link.
const EXAMPLES: [[&str; 4]; 7] = [
    ["pico", "thumbv6m-none-eabi", "Raspberry Pi Pico", "a serial line to each other board"],
    ["pico2", "thumbv8m.main-none-eabihf", "Raspberry Pi Pico 2", "a serial line to each other board"],
    ["nrf52840", "thumbv7em-none-eabihf", "nRF52840 DK", "IEEE 802.15.4 radio"],
    ["stm32g474", "thumbv7em-none-eabihf", "Nucleo-G474RE", "CAN FD"],
    ["stm32h743", "thumbv7em-none-eabihf", "Nucleo-H743ZI", "Ethernet"],
    ["esp32-c6", "riscv32imac-unknown-none-elf", "ESP32-C6 DevKit", "RS-485"],
    ["esp32-c6-can", "riscv32imac-unknown-none-elf", "ESP32-C6 DevKit", "classic CAN"],
];

const BEGIN: &str = "<!-- sizes -->\n";
const END: &str = "<!-- /sizes -->";

/// The sizes of an image in bytes.
struct Footprint {
    flash: u64,
    /// Static variables, and code that runs in RAM. The stack is not included.
    ram: u64,
}

fn main() -> ExitCode {
    match chips() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("chips: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn chips() -> Result<()> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../drivers/examples/chips");
    let mut table = String::from("| folder | board | link | flash | RAM |\n|---|---|---|--:|--:|\n");
    for [package, target, board, link] in EXAMPLES {
        let (folder, started) = (folder.join(package), Instant::now());
        let Footprint { flash, ram } =
            footprint(&build(&folder, package, target).with_context(|| package.to_string())?)?;
        println!("{package}: {flash} bytes of flash, {ram} of RAM, linked in {:.0?}", started.elapsed());
        table += &format!("| [`{package}`]({package}/src/main.rs) | {board} | {link} | {flash} | {ram} |\n");
    }
    let readme = folder.join("README.md");
    let page = fs::read_to_string(&readme)?;
    let (before, rest) = page.split_once(BEGIN).context("no `<!-- sizes -->` in the README")?;
    let (old, after) = rest.split_once(END).context("no `<!-- /sizes -->` in the README")?;
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => print!("{table}"),
        ["--write"] => fs::write(readme, format!("{before}{BEGIN}{table}{END}{after}"))?,
        ["--check"] => check(&table, old)?,
        _ => bail!("usage: chips [--check | --write]"),
    }
    Ok(())
}

/// Links an example and returns the path of its image.
fn build(folder: &Path, package: &str, target: &str) -> Result<PathBuf> {
    let core = setup::target_is_there(target)?;
    let images = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/chips");
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.current_dir(folder).args(["build", "--quiet", "--release", "--target", target]);
    if core == Core::FromSource {
        cargo.arg("-Zbuild-std=core,alloc").env("RUSTC_BOOTSTRAP", "1");
    }
    // These flags are meant for the code of the host.
    cargo.env_remove("RUSTFLAGS").env_remove("CARGO_ENCODED_RUSTFLAGS").env_remove("CARGO_BUILD_TARGET");
    ensure!(cargo.env("CARGO_TARGET_DIR", &images).status()?.success(), "it does not build");
    Ok(images.join(target).join("release").join(package))
}

fn footprint(image: &Path) -> Result<Footprint> {
    let bytes = fs::read(image).with_context(|| image.display().to_string())?;
    let mut footprint = Footprint { flash: 0, ram: 0 };
    for section in object::File::parse(&*bytes)?.sections() {
        let is_loaded =
            matches!(section.flags(), SectionFlags::Elf { sh_flags, .. } if sh_flags.contains(elf::SHF_ALLOC));
        if !is_loaded || section.name() == Ok(".stack") {
            continue;
        }
        let (size, is_in_flash) = (section.size(), section.kind() != SectionKind::UninitializedData);
        footprint.flash += if is_in_flash { size } else { 0 };
        // All these chips have their RAM here, and nothing else.
        footprint.ram += if (0x2000_0000..0x4200_0000).contains(&section.address()) { size } else { 0 };
    }
    Ok(footprint)
}

/// Compares the measured table with that of the page.
fn check(measured: &str, expected: &str) -> Result<()> {
    let numbers = |row: &str| -> Vec<u64> { row.split('|').filter_map(|cell| cell.trim().parse().ok()).collect() };
    for row in measured.lines().skip(2) {
        let name = row.split(']').next().unwrap_or_default();
        let old = expected.lines().find(|old| old.starts_with(name)).with_context(|| format!("{name}] is new"))?;
        let grows = numbers(row).iter().zip(numbers(old)).any(|(new, old)| new * 100 > old * 102);
        ensure!(!grows, "more than 2 % above the README:\n{old}\n{row}\nUpdate it with `chips --write`.");
    }
    Ok(())
}
