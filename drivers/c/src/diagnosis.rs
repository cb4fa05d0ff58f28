//! `quoring_diagnosis.h`

use quoring::NodeSet;
use quoring::status::{Cause, Diagnosis, Trouble};

use crate::code::Code;
use crate::ffi::{Kept, Out};
use crate::handle::NodeHandle;
use crate::waits::{Sentence, symptoms};

pub fn diagnose(node: NodeHandle, diagnosis: Kept<Diagnosis>) -> Result<(), Code> {
    let handle = node.get()?;
    handle.inspect(|node| diagnosis.update(|diagnosis| symptoms(node).update(diagnosis)))
}

pub fn health(node: NodeHandle, diagnosis: Kept<Diagnosis>, data: Out<[u8; 8]>) -> Result<(), Code> {
    let handle = node.get()?;
    handle.inspect(|node| {
        let health = diagnosis.update(|diagnosis| symptoms(node).health(diagnosis))?;
        data.write(health.encode())
    })
}

pub fn trouble_text(cause: u8, nodes: u32, text: Out<u8>, size: usize) -> Result<(), Code> {
    Sentence::new(text, size)?.tell_trouble(Trouble { cause: Cause(cause), nodes: NodeSet::from_bits(nodes) })
}
