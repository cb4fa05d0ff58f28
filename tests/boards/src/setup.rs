//! The tools of this machine, and the settings of a run.

use crate::*;

/// Returns whether `QUORING_LONG=1` asks for all images and all repetitions.
pub fn is_long() -> bool {
    std::env::var_os("QUORING_LONG").is_some_and(|value| value == "1")
}

/// Returns the number in an environment variable, or `usual` if it is not set.
pub fn number(variable: &str, usual: u64) -> u64 {
    std::env::var(variable).map_or(usual, |text| text.parse().unwrap_or_else(|_| panic!("{variable} is not a number")))
}

/// Fails if one of the programs is not installed.
pub fn require(programs: &[&str]) -> Result<()> {
    for program in programs {
        ensure!(Command::new(program).arg("--version").output().is_ok(), "{program} is missing: run .ci/setup");
    }
    Ok(())
}

/// Returns a path in this repository.
pub fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("the crate is tests/boards").join(path)
}

/// Returns a path in the folder in which cargo built this program.
pub fn built(path: &str) -> PathBuf {
    let program = std::env::current_exe().unwrap_or_default();
    let marked = program.ancestors().find(|folder| folder.join("CACHEDIR.TAG").exists());
    marked.map_or_else(|| source("target"), Path::to_path_buf).join(path)
}

/// Returns a cargo command for a release build of the package in `folder`. It builds `core` from
/// its source if the library for the target is not installed.
pub fn cargo(command: &str, folder: impl AsRef<Path>, target: &str, target_folder: &Path) -> Result<Command> {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.current_dir(source("").join(folder)).args([command, "--quiet", "--release", "--target", target]);
    cargo.env("CARGO_TARGET_DIR", target_folder);
    let libraries = run(Command::new("rustc").args(["--print", "target-libdir", "--target", target]))?;
    if !std::fs::read_dir(libraries.trim()).is_ok_and(|mut files| files.next().is_some()) {
        cargo.arg("-Zbuild-std=core,alloc").env("RUSTC_BOOTSTRAP", "1");
    }
    Ok(cargo)
}

/// Runs a tool, and returns its output. If it fails, the error contains its messages.
pub fn run(command: &mut Command) -> Result<String> {
    // These flags are meant for the code of the tests.
    for flags in ["RUSTFLAGS", "CARGO_ENCODED_RUSTFLAGS", "CARGO_BUILD_TARGET", "CFLAGS", "LDFLAGS"] {
        command.env_remove(flags);
    }
    let output = command.output().with_context(|| format!("cannot start {command:?}: run .ci/setup"))?;
    let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    ensure!(output.status.success(), "{command:?} failed:\n{printed}{errors}");
    Ok(printed.into())
}
