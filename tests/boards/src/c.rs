//! Builds the C images of `tests/boards/c` with CMake, and runs those that measure something.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::firmware::{Firmware, target_folder};
use crate::qemu::Qemu;
use crate::setup::{self, QEMU_ARM};

/// The address at which an image finds what [`load`] has put there.
const LOADED: u32 = 0x2010_0000;

/// The optional features of the library: authenticated links, and changes of the members.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Features {
    /// Both, as by default.
    Both,
    /// Neither.
    Neither,
}

/// Like [`setup::ready`], and also checks for CMake and the C compiler.
///
/// # Errors
/// Something is missing, and the environment variable `CI` is set.
pub fn ready() -> Result<bool> {
    for program in [QEMU_ARM, "cmake", "arm-none-eabi-gcc"] {
        if !setup::ready(program, Firmware::MPS2.target)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Builds the image of this name, and returns its path.
///
/// # Errors
/// The build failed. The error contains its messages.
pub fn build(name: &str, features: Features) -> Result<PathBuf> {
    let folder = target_folder().join(format!("c-boards/{features:?}").to_lowercase());
    fs::create_dir_all(&folder)?;
    let lock = File::create(folder.join("images.lock"))?;
    lock.lock().context("cannot wait for another build")?;

    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("c");
    let toolchain = source.join("../../../drivers/c/examples/relays/cortex-m3.cmake");
    let is_on = features == Features::Both;
    let options = [
        format!("-DCMAKE_TOOLCHAIN_FILE={}", toolchain.display()),
        format!("-DQUORING_KEY={is_on}"),
        format!("-DQUORING_MEMBERS={is_on}"),
    ];
    cmake(Command::new("cmake").arg("-S").arg(source).arg("-B").arg(&folder).args(options))?;
    cmake(Command::new("cmake").arg("--build").arg(&folder).args(["--target", name]))?;
    Ok(folder.join(name).with_extension("elf"))
}

fn cmake(command: &mut Command) -> Result<()> {
    // These flags are meant for the code of the host.
    for flags in ["RUSTFLAGS", "CARGO_ENCODED_RUSTFLAGS", "CFLAGS", "LDFLAGS"] {
        command.env_remove(flags);
    }
    let output = command.output().context("cmake cannot be started: run .ci/setup")?;
    let messages = [output.stdout, output.stderr].concat();
    ensure!(output.status.success(), "cmake failed:\n{}", String::from_utf8_lossy(&messages));
    Ok(())
}

/// Returns the arguments that let QEMU put these words into the memory of a board.
#[must_use]
pub fn load(words: &[u64]) -> Vec<OsString> {
    let loader = |(address, word)| ["-device".into(), format!("loader,addr={address},data={word},data-len=8").into()];
    (LOADED..).step_by(8).zip(words).flat_map(loader).collect()
}

/// Runs an image that uses `console.h` to its end. Returns the largest number for each name that it
/// printed.
///
/// # Errors
/// A check in the image failed, or it did not end. The error contains its output.
pub fn measure(image: &Path, extra: &[OsString]) -> Result<BTreeMap<String, u64>> {
    let folder = tempfile::tempdir()?;
    let console = folder.path().join("console");
    let serial = format!("file:{}", console.display());
    let fixed = ["-M", "mps2-an385", "-no-reboot", "-serial", &serial, "-kernel"].map(OsString::from);
    let mut qemu = Qemu::start(QEMU_ARM, folder.path(), [&fixed[..], &[image.into()], extra].concat())?;
    let ended = qemu.wait(Duration::from_secs(300));
    let output = fs::read_to_string(console).unwrap_or_default();
    let lines = output.strip_suffix("done\n").with_context(|| format!("{ended:?}, after this output:\n{output}"))?;
    let mut values = BTreeMap::new();
    for line in lines.lines() {
        let (name, value) = line.split_once(' ').with_context(|| format!("`{line}` has no number"))?;
        let largest: &mut u64 = values.entry(name.to_owned()).or_default();
        *largest = value.parse::<u64>()?.max(*largest);
    }
    Ok(values)
}
