//! Whether the log shows the bus as it was: all its frames, and no others.

use anyhow::{Result, ensure};
use quoring::transport::can::{Gist, Heard};

use super::PerNode;
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;
use crate::watch::log::{LoggedFrame, Payload};

/// A leader repeats no request within this time, but sends it on both links.
const COPY_DELAY: Micros = 8_000;

/// This many more copies than half of the other requests show a second bus.
const COPIES: u32 = 16;

/// An adapter that reports a loss after every this many frames makes nodes look silent.
const FRAMES_PER_OVERFLOW: u32 = 10;

#[derive(Default)]
pub(crate) struct Recording {
    pub(crate) overflows: u64,
    /// It rises by [`FRAMES_PER_OVERFLOW`] with each overflow, and falls by 1 with each frame.
    shortage: u32,
    /// When the last frame has come, and the one before the last time without any.
    last_frame: Micros,
    hole_start: Micros,
}

/// The requests on one interface.
#[derive(Default)]
pub(crate) struct Copies {
    last: PerNode<Option<(Micros, Heard)>>,
    excess: PerNode<u32>,
}

impl Recording {
    /// Handles any frame, before the other rules do.
    pub(crate) fn hear(&mut self, frame: &LoggedFrame, journal: &mut Journal) {
        if journal.now > self.last_frame + 3 * journal.interval() {
            self.hole_start = self.last_frame;
            journal.bus_works_since = journal.now;
        }
        if frame.is_from_bus() {
            self.last_frame = journal.now;
            self.shortage = self.shortage.saturating_sub(1);
        } else if frame.payload == Payload::Overflow {
            self.overflows += 1;
            self.shortage = (self.shortage + FRAMES_PER_OVERFLOW).min(10 * FRAMES_PER_OVERFLOW);
            if journal.now < journal.bus_works_since + journal.interval() && self.hole_start > 0 {
                journal.find(Symptom::Overflow.of_bus(), self.hole_start);
            } else if self.shortage > 5 * FRAMES_PER_OVERFLOW {
                journal.find(Symptom::Overflow.of_bus(), journal.now);
            }
        }
    }
}

impl Copies {
    /// Fails if the followers get their requests twice.
    pub(crate) fn hear(&mut self, heard: &Heard, frame: &LoggedFrame) -> Result<()> {
        let Gist::Request { round, commit } = heard.gist else { return Ok(()) };
        // On the other bus, the same round may be for other followers, and may lack the commit
        // index.
        let is_same = |last: Heard| match last.gist {
            Gist::Request { round: Some(other), commit: other_commit } => {
                round == Some(other) && commit.zip(other_commit).is_none_or(|(one, other)| one == other)
            }
            gist => gist == heard.gist && last.check == heard.check,
        };
        for node in heard.receivers.iter() {
            let last = self.last[node].replace((frame.time, *heard));
            let is_copy = last.is_some_and(|(time, last)| frame.time < time + COPY_DELAY && is_same(last));
            self.excess[node] = if is_copy { self.excess[node] + 2 } else { self.excess[node].saturating_sub(1) };
            ensure!(
                self.excess[node] < COPIES,
                "the log has the frames of the cluster twice, so it likely has two buses under the name {}, and hides \
                 a fault of one: save it in a format that keeps the channel, such as that of candump, ASC or BLF, or \
                 as \"GVRET Logs\" in SavvyCAN",
                frame.interface
            );
        }
        Ok(())
    }
}
