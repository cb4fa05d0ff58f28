//! The files of releases, from the history of the repository.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use quoring_boards::figures::FOOTPRINT;
use quoring_boards::setup;

/// The commits of the releases.
pub(crate) const RELEASE_0_1_1: &str = "9045e4d4fdfdc5b4649ae8526bde4acb6a07bfe0";
pub(crate) const RELEASE_0_1_2: &str = "00cd33ff61aa593ac5b246fc12b77b7dfb217e4f";
pub(crate) const RELEASE_0_1_3: &str = "65b29887866b32c3f8ca46cafe229905ac5b959e";
pub(crate) const RELEASE_0_1_4: &str = "599600a8419a75a7e350a09705bd8ebb83eafa27";
pub(crate) const RELEASE_0_1_5: &str = "72095647a98fdbe6e07874fd523c713e610d94e5";

/// The version and the commit of the last release. Today's figures are compared with its own.
pub(crate) const LAST_VERSION: &str = "0.1.5";
const LAST_RELEASE: &str = RELEASE_0_1_5;

/// Returns the footprint report of the last release.
pub(crate) fn last_report() -> Result<String> {
    Ok(fs::read_to_string(extract(LAST_RELEASE, FOOTPRINT)?)?)
}

/// Copies a file or a folder of a release, and returns the path of the copy.
pub(crate) fn extract(commit: &str, path: &str) -> Result<PathBuf> {
    let release = setup::built("released").join(commit);
    let archive = release.join("files.tar");
    fs::create_dir_all(&release)?;
    let mut git = Command::new("git");
    git.current_dir(setup::source("")).args(["archive", "--output"]).arg(&archive).args([commit, path]);
    setup::run(&mut git).context("a shallow clone needs `git fetch --unshallow`")?;
    setup::run(Command::new("tar").current_dir(&release).arg("-xf").arg(&archive))?;
    Ok(release.join(path))
}
