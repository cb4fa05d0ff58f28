//! The reads that tell local timers how old the applied commands are: one in each heartbeat
//! interval.

use quoring_core::Instant;

use super::{NextPoll, Read, Routine};
use crate::engine::Core;

pub(crate) struct TimerReads {
    pub(crate) read: Read,
    /// When that read began.
    began_at: Instant,
    /// All entries that were committed before this time of the node's clock are applied.
    pub(crate) up_to_date_at: Option<Instant>,
}

impl TimerReads {
    pub(crate) const NEW: Self = Self { read: Read::Begin, began_at: Instant(0), up_to_date_at: None };
}

impl Routine for TimerReads {
    fn poll(&mut self, raft: &mut Core<'_>, now: Instant) -> NextPoll {
        if let Read::Begin = self.read {
            self.began_at = now;
        }
        let Some(result) = self.read.poll(raft, now) else { return NextPoll::AfterProgress };
        if result.is_ok() {
            self.up_to_date_at = Some(self.began_at);
        }
        self.read = Read::Begin;
        NextPoll::At(self.began_at + raft.config().heartbeat_interval)
    }
}
