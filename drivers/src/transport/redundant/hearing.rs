//! Per-link reception counts for one peer. Each message is sent on both links, so a link that
//! delivers much less than the other has a fault. A peer that is silent on both links reveals
//! nothing about them.

use quoring_core::{Duration, Instant};

use super::Side;

/// By how many messages a healthy link may be behind when they are counted.
const IN_FLIGHT: u32 = 3;

/// The times of a cluster.
#[derive(Clone, Copy)]
pub(super) struct Times {
    pub(super) heartbeat: Duration,
    pub(super) timeout: Duration,
}

/// The latest messages of one peer.
#[derive(Clone, Copy)]
pub(super) struct Hearing {
    /// One election timeout after the latest message. From then on, the peer is silent.
    end: Instant,
    /// The link of the latest message.
    latest: Side,
    /// For how long all messages had come on that link, at the latest one.
    alone_for: Duration,
    /// The messages of each link since the last count.
    counts: [u8; 2],
    next_count: Instant,
    /// The link that was poor at the last count.
    poor: Option<Side>,
}

impl Hearing {
    /// Nothing was heard.
    pub(super) const SILENCE: Self = Self {
        end: Instant(0),
        latest: Side::First,
        alone_for: Duration::ZERO,
        counts: [0; 2],
        next_count: Instant(0),
        poor: None,
    };

    pub(super) fn is_silent(&self, now: Instant) -> bool {
        now.0 >= self.end.0
    }

    /// Notes a message. The messages are counted once per election timeout.
    pub(super) fn add(&mut self, now: Instant, side: Side, times: Times) {
        if self.is_silent(now) {
            *self = Self { latest: side.other(), ..Self::SILENCE };
        }
        // `alone_for` grows by as much as `end` moves, so it never exceeds `end`.
        let (end, start) = (now + times.timeout, Instant(self.end.0 - self.alone_for.0));
        self.alone_for = if side == self.latest { end - start } else { Duration::ZERO };
        (self.end, self.latest) = (end, side);
        if now.0 >= self.next_count.0 {
            self.poor = Side::BOTH.into_iter().find(|side| self.is_poor(*side, times));
            (self.counts, self.next_count) = ([0; 2], self.end);
        }
        self.counts[side as usize] = self.counts[side as usize].saturating_add(1);
    }

    /// Returns the link that has delivered nothing while the other one did so for one and a half
    /// heartbeat intervals.
    pub(super) fn quiet_link(&self, times: Times) -> Option<Side> {
        (self.alone_for.0 >= times.heartbeat.0 + times.heartbeat.0 / 2).then_some(self.latest.other())
    }

    /// Returns the link that has delivered nothing for an election timeout, or too little.
    pub(super) fn failed_link(&self, times: Times) -> Option<Side> {
        if self.alone_for.0 >= times.timeout.0 { Some(self.latest.other()) } else { self.poor }
    }

    /// Returns whether a link has delivered less than half as much as the other one. With a message
    /// in each heartbeat interval, it is not poor: it may just be the slower one.
    fn is_poor(&self, side: Side, times: Times) -> bool {
        let [own, other] = [self.counts[side as usize], self.counts[side.other() as usize]].map(u32::from);
        2 * own + IN_FLIGHT < other && times.heartbeat.times(own) < times.timeout
    }
}
