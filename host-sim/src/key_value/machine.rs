//! The machine id, which keeps a copy of the log from starting on another machine.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use quoring::clock::system::{MachineId, machine_id};

use super::options::NodeOptions;
use super::start::{Refusal, StartFailure};

/// Size in bytes of the longest id.
const LIMIT: u64 = 4096;

/// Returns the id of this machine for a log that the machine with the number `owner` has claimed.
pub(super) fn read_machine_id(options: &NodeOptions, owner: u32) -> Result<Vec<u8>, StartFailure> {
    let Some(path) = &options.machine_id else {
        return Ok(MachineId(&machine_id(&options.folder)).spelled_for(owner));
    };
    let (name, mut content) = (path.display(), Vec::new());
    let read = File::open(path).and_then(|file| file.take(LIMIT).read_to_end(&mut content));
    read.map_err(|error| format!("cannot read --machine-id {name}: {error}"))?;
    let id = MachineId(content.trim_ascii());
    if id.is_blank() && !id.is_of(owner) && !is_null_device(path) {
        let advice = "write an id of this machine into it, or use /dev/null to switch the check off";
        let problem = format!("--machine-id {name} is empty, so a copy of the log would not be noticed: {advice}");
        if owner != 0 {
            return Err(Refusal(problem).into());
        }
        say!("warning: {problem}");
    }
    Ok(id.spelled_for(owner))
}

fn is_null_device(path: &Path) -> bool {
    fs::canonicalize(path).is_ok_and(|path| path == Path::new("/dev/null"))
}
