//! The time of the cluster, as this node counts it.

use crate::base::types::{Duration, Instant, Timestamp};

/// The time of the cluster, as this node counts it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct ClusterClock {
    /// The time of an entry: the last one of this leader, or the last one that was applied.
    pub(super) time: Timestamp,
    /// The node's own clock at that time.
    pub(super) at: Instant,
    /// When the leader was last heard, or when this leader stamped its last entry. All entries of
    /// the log were appended before.
    pub(crate) heard_at: Instant,
    /// Whether this leader has appended an entry with the time.
    pub(super) has_stamped: bool,
    /// The stamp of the next entry.
    pub(super) next: u8,
    /// When the application wants to be called.
    pub(super) timer: Option<Timestamp>,
    /// No entry is appended for the timer before this time, because the log was full.
    pub(super) retry_at: Instant,
    /// When the node started.
    pub(crate) started_at: Instant,
}

impl ClusterClock {
    /// Returns the time of the cluster.
    pub(super) fn now(&self, now: Instant) -> Timestamp {
        self.time + (now - self.at)
    }

    /// Returns when a leader writes the time to the log while a timer waits. A loss of power takes
    /// the time back to the last entry.
    ///
    /// The pauses grow with the time since the start. So most of a short time with power counts,
    /// and a long one hardly wears the flash.
    pub(super) fn next_save(&self) -> Instant {
        const SHORTEST: Duration = Duration::from_millis(2000);
        const LONGEST: Duration = Duration::from_millis(60 * 60 * 1000);
        let uptime = self.at - self.started_at;
        self.at + Duration(uptime.0 / 4).max(SHORTEST).min(LONGEST)
    }
}
