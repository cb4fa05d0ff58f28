//! Builds the C images of `tests/boards/c` with CMake, and runs those that measure something.

use crate::*;

/// The address at which an image finds what [`load`] has put there.
const LOADED: u32 = 0x2010_0000;

/// The optional features of the library.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Features {
    All,
    /// Neither authenticated links nor changes of the members.
    NoKeysOrMembers,
    /// No time, digests or witness.
    OnlyKeysAndMembers,
    /// The small library.
    Small,
    /// The small library for the Cortex-M0, which also runs on the Cortex-M3 of the images.
    SmallForM0,
}

impl Features {
    const fn options(self) -> &'static [&'static str] {
        match self {
            Self::All => &[],
            Self::NoKeysOrMembers => &["-DQUORING_KEY=OFF", "-DQUORING_MEMBERS=OFF"],
            Self::OnlyKeysAndMembers => &["-DQUORING_TIME=OFF", "-DQUORING_DIGESTS=OFF", "-DQUORING_WITNESS=OFF"],
            Self::Small => &["-DQUORING_SMALL=ON"],
            Self::SmallForM0 => &["-DQUORING_TARGET=thumbv6m-none-eabi-small"],
        }
    }
}

/// Builds an image for a test. Fails at once if a tool is missing.
pub fn for_test(name: &str) -> Result<PathBuf> {
    setup::require(&[QEMU_ARM, "cmake", "arm-none-eabi-gcc"])?;
    build(name, Features::All)
}

/// Builds the image of this name, and returns its path.
pub fn build(name: &str, features: Features) -> Result<PathBuf> {
    let folder = setup::built(&format!("c-boards/{features:?}").to_lowercase());
    // The packages for C have the same libraries, so they are built once.
    let is_packaged = matches!(features, Features::All | Features::Small | Features::SmallForM0);
    let cargo_folder = if is_packaged { setup::built("c") } else { folder.join("cargo") };
    let mut options = vec![
        format!("-DCMAKE_TOOLCHAIN_FILE={}", setup::source("tests/boards/c/cortex-m3.cmake").display()),
        format!("-DQUORING_CARGO_DIR={}", cargo_folder.display()),
    ];
    options.extend(features.options().iter().map(ToString::to_string));
    build_project(&setup::source("tests/boards/c"), &folder, &options, name)
}

/// Builds the image of this name from a CMake project in `folder`, and returns its path.
pub fn build_project(project: &Path, folder: &Path, options: &[String], name: &str) -> Result<PathBuf> {
    fs::create_dir_all(folder)?;
    let lock = File::create(folder.join("images.lock"))?;
    lock.lock()?;
    setup::run(Command::new("cmake").arg("-S").arg(project).arg("-B").arg(folder).args(options))?;
    setup::run(Command::new("cmake").arg("--build").arg(folder).args(["--target", name]))?;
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
