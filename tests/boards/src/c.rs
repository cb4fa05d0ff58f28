//! Builds the C images of `tests/boards/c` with CMake, and runs those that measure something.

use crate::*;

/// The address at which an image finds what [`load`] has put there.
const LOADED: u32 = 0x2010_0000;

/// The optional features of the library: authenticated links, and changes of the members.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Features {
    Both,
    Neither,
}

/// Builds an image for a test. Fails at once if a tool is missing.
pub fn for_test(name: &str) -> Result<PathBuf> {
    setup::require(&[QEMU_ARM, "cmake", "arm-none-eabi-gcc"])?;
    build(name, Features::Both)
}

/// Builds the image of this name, and returns its path.
pub fn build(name: &str, features: Features) -> Result<PathBuf> {
    let folder = setup::built(&format!("c-boards/{features:?}").to_lowercase());
    fs::create_dir_all(&folder)?;
    let lock = File::create(folder.join("images.lock"))?;
    lock.lock()?;

    let is_on = features == Features::Both;
    // The packages for C have the same library with both features, so it is built once.
    let cargo_folder = if is_on { setup::built("c") } else { folder.join("cargo") };
    let options = [
        format!("-DCMAKE_TOOLCHAIN_FILE={}", setup::source("drivers/c/examples/relays/cortex-m3.cmake").display()),
        format!("-DQUORING_CARGO_DIR={}", cargo_folder.display()),
        format!("-DQUORING_KEY={is_on}"),
        format!("-DQUORING_MEMBERS={is_on}"),
    ];
    let source = setup::source("tests/boards/c");
    setup::run(Command::new("cmake").arg("-S").arg(source).arg("-B").arg(&folder).args(options))?;
    setup::run(Command::new("cmake").arg("--build").arg(&folder).args(["--target", name]))?;
    Ok(folder.join(name).with_extension("elf"))
}

/// Returns the options that let QEMU put these words into the memory of a board.
pub fn load(words: &[u64]) -> Vec<String> {
    let loader = |(address, word)| format!("-device loader,addr={address},data={word},data-len=8");
    (LOADED..).step_by(8).zip(words).map(loader).collect()
}

/// Runs an image that uses `console.h` to its end. Returns the largest number for each name that it
/// printed, or an error if one of its checks failed.
pub fn measure(image: &Path, options: &[String]) -> Result<BTreeMap<String, u64>> {
    let output = Qemu::printing(QEMU_ARM, image, &["-M mps2-an385", "-no-reboot"], options)?.wait_for_output()?;
    let mut values = BTreeMap::new();
    for line in output.strip_suffix("done\n").with_context(|| format!("the image failed:\n{output}"))?.lines() {
        let (name, value) = line.split_once(' ').with_context(|| format!("`{line}` has no number"))?;
        let largest: &mut u64 = values.entry(name.to_owned()).or_default();
        *largest = value.parse::<u64>()?.max(*largest);
    }
    Ok(values)
}
