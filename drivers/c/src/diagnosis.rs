//! `quoring_diagnosis.h`

use quoring::parts::Symptoms;
use quoring::{Cause, Diagnosis, NodeSet, Trouble};

use crate::application::Application;
use crate::border::{Handle, Kept, Out};
use crate::code::Code;
use crate::node::Node;
use crate::waits::Sentence;

pub fn diagnose(node: Handle, diagnosis: Kept<Diagnosis>) -> Result<(), Code> {
    let handle = node.get()?;
    handle.inspect(|node| diagnosis.update(|diagnosis| symptoms(node, &handle.app).update(diagnosis)))
}

pub fn health(node: Handle, diagnosis: Kept<Diagnosis>, data: Out<[u8; 8]>) -> Result<(), Code> {
    let handle = node.get()?;
    handle.inspect(|node| {
        let health = diagnosis.update(|diagnosis| symptoms(node, &handle.app).health(diagnosis))?;
        data.write(health.encode())
    })
}

pub fn trouble_text(cause: u8, nodes: u32, text: Out<u8>, size: usize) -> Result<(), Code> {
    Sentence::new(text, size)?.tell_trouble(Trouble { cause: Cause(cause), nodes: NodeSet::from_bits(nodes) })
}

/// Returns the symptoms of a node, with those that only its link and its callbacks have shown.
#[inline(never)]
#[cfg_attr(not(feature = "time"), expect(unused_variables, unused_mut))]
pub fn symptoms<'n>(node: &'n Node, app: &Application) -> Symptoms<'n, 'static> {
    let mut report = node.link().own_report();
    #[cfg(feature = "time")]
    if app.timer.is_stuck.get() {
        report.fault = Trouble::own(Cause::STUCK_TIMER);
    }
    node.symptoms(report)
}
