//! Takes the place of `control.rs` on systems without Unix sockets.

use std::error::Error;
use std::path::Path;

use super::operator::Console;

pub(super) const fn listen(_: &'static Console) {}

pub(crate) fn ask(_: &Path, _: &str) -> Result<(), Box<dyn Error>> {
    Err("this system has no socket for the operator: type the command into the node's standard input".into())
}
