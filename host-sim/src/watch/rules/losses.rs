//! Nodes that lose frames. Only a node's own hello shows that: a gap in the log may be the
//! adapter's.

use quoring::transport::can::{Gist, Heard};

use super::{Attendance, PerNode, Series};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;

/// So many complaints are more than an accident, if each follows the last within [`MEMORY`].
const COMPLAINTS: u32 = 4;

/// For how many timeouts a complaint is remembered.
const MEMORY: u64 = 30;

#[derive(Default)]
pub(crate) struct Losses {
    complaints: PerNode<Series>,
    /// When a node last came back to the bus. It has missed frames, and its peers have.
    comeback: Option<Micros>,
}

impl Losses {
    /// Takes a frame before the attendance does.
    pub(crate) fn hear(&mut self, heard: &Heard, attendance: &Attendance, journal: &mut Journal) {
        if attendance.nodes[heard.sender].is_silent || matches!(heard.gist, Gist::Join { .. }) {
            self.comeback = Some(journal.now);
        }
        let Gist::Hello { forgotten, .. } = heard.gist else { return };
        let is_unexplained = !forgotten.is_empty() && self.comeback.is_none_or(|time| journal.has_passed(1, time));
        let complaints = &mut self.complaints[heard.sender];
        if is_unexplained && complaints.add(MEMORY, journal) >= COMPLAINTS {
            journal.find(Symptom::LosesFrames.of(heard.sender), complaints.first);
        }
    }
}
