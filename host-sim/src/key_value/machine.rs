//! The machine id, which keeps a copy of the log from starting on another machine.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use quoring::clock::system::machine_id;
use quoring::host::trim_id;

use super::options::NodeOptions;
use super::start::{Refusal, StartFailure};

/// Size in bytes of the longest id.
const LIMIT: u64 = 4096;

/// Returns the id of this machine. `is_claimed` tells whether the log names a machine.
pub(super) fn read_machine_id(options: &NodeOptions, is_claimed: bool) -> Result<Vec<u8>, StartFailure> {
    let Some(path) = &options.machine_id else { return Ok(machine_id(&options.folder)) };
    let (name, mut content) = (path.display(), Vec::new());
    let read = File::open(path).and_then(|file| file.take(LIMIT).read_to_end(&mut content));
    read.map_err(|error| format!("cannot read --machine-id {name}: {error}"))?;
    if trim_id(&content).is_empty() && !is_null_device(path) {
        let advice = "write an id of this machine into it, or use /dev/null to switch the check off";
        let problem = format!("--machine-id {name} is empty, so a copy of the log would not be noticed: {advice}");
        if is_claimed {
            return Err(Refusal(problem).into());
        }
        say!("warning: {problem}");
    }
    Ok(content.trim_ascii().into())
}

fn is_null_device(path: &Path) -> bool {
    fs::canonicalize(path).is_ok_and(|path| path == Path::new("/dev/null"))
}
