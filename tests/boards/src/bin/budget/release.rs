//! The files of the last release, from the history of the repository.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use quoring_boards::figures::FOOTPRINT;
use quoring_boards::setup;

/// The version and the commit of the last release. Today's figures are compared with its own.
pub(crate) const LAST_VERSION: &str = "0.1.6";
const LAST_RELEASE: &str = "f99f7d2636dfc3f25fecf1af307c34a42d472dab";

/// Returns the footprint report of the last release.
pub(crate) fn last_report() -> Result<String> {
    Ok(fs::read_to_string(extract(FOOTPRINT)?)?)
}

/// Copies a file or a folder of the last release, and returns the path of the copy. The files in a
/// folder get the upgrade steps.
pub(crate) fn extract(path: &str) -> Result<PathBuf> {
    let release = setup::built("released").join(LAST_RELEASE);
    let archive = release.join("files.tar");
    fs::create_dir_all(&release)?;
    let mut git = Command::new("git");
    git.current_dir(setup::source("")).args(["archive", "--output"]).arg(&archive).args([LAST_RELEASE, path]);
    setup::run(&mut git).context("a shallow clone needs `git fetch --unshallow`")?;
    setup::run(Command::new("tar").current_dir(&release).arg("-xf").arg(&archive))?;
    let steps = fs::read_dir(setup::source(&format!("tests/compat/{LAST_VERSION}/upgrade")))?;
    let mut steps = steps.map(|step| Ok(step?.path())).collect::<Result<Vec<_>>>()?;
    steps.sort();
    // Inside a repository, git would take the paths from its root.
    let mut git = Command::new("git");
    git.current_dir(&release).env("GIT_CEILING_DIRECTORIES", setup::built("released"));
    setup::run(git.args(["apply", &format!("--include={path}/*")]).args(steps))?;
    Ok(release.join(path))
}
