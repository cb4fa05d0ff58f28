//! A node's current fault and its last one. The program owns this memory, so diagnostics cost
//! nothing unless they are used.

use quoring_core::{Cause, Duration, Instant, NodeSet, Trouble};
use quoring_ports::LinkReport;

use super::bus_errors::BusErrors;
use super::health::{NORMAL, waits_for};
use super::{Common, Core, Halt};

/// For how many election timeouts a fault is not replaced by its secondary faults.
const SECONDARY_FAULT_TIMEOUTS: u32 = 10;

/// The faults that are visible only as counters, in the order of [`Symptoms::counts`].
const COUNTED: [Cause; 6] =
    [Cause::STRANGER, Cause::WAS_BUS_OFF, Cause::LOST_MESSAGES, Cause::WORN_PAGES, Cause::LOST_LEASE, Cause::ELECTIONS];

/// A node's current fault, and its last one.
///
/// Create one when the node starts, and pass it to `diagnose` or `health` about once per election
/// timeout. [Diagnostics](crate::guide::diagnosis) lists the causes and their fixes.
#[derive(Clone, Copy, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[repr(C)] // It begins `quoring_diagnosis_t`, so any bytes must be a valid value.
pub struct Diagnosis {
    present: Trouble,
    last: Trouble,
    count: u16,
    /// 1 if the present fault has lasted longer than is normal.
    lasts: u8,
    /// The term of the first leader that the node has known; 0 before that.
    first_term: u32,
    /// When the present cause was first seen.
    since: Instant,
    /// When the last fault was last seen.
    last_at: Instant,
    /// The low bits of each count at the last update.
    counts: [u16; COUNTED.len()],
    bus_errors: BusErrors,
}

/// The inputs of a diagnosis.
#[allow(missing_debug_implementations)] // Only the C library names it.
pub struct Symptoms<'s, 'a> {
    pub(crate) common: &'s Common<'a>,
    pub(crate) raft: &'s Core<'a>,
    pub(crate) halt: Option<Halt>,
    pub(crate) link: LinkReport,
    pub(crate) now: Instant,
}

impl Diagnosis {
    /// Returns the diagnosis of a node that has just started.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            present: Trouble::NONE,
            last: Trouble::NONE,
            count: 0,
            lasts: 0,
            first_term: 0,
            since: Instant(0),
            last_at: Instant(0),
            counts: [0; _],
            bus_errors: BusErrors::NONE,
        }
    }

    /// Returns the current fault. Most causes are normal for a moment: see [`lasts`](Self::lasts).
    pub const fn present(&self) -> Trouble {
        self.present
    }

    /// Returns whether the current cause has persisted for three election timeouts.
    pub const fn lasts(&self) -> bool {
        self.lasts != 0
    }

    /// Returns the last fault that persisted or was counted. It stays set after the fault clears.
    pub const fn last(&self) -> Trouble {
        self.last
    }

    /// Returns how often the last fault has occurred, at most 65,535. For a fault that the node
    /// counts, such as a bus-off, this is the total since startup. For others, it is the number in
    /// a row.
    pub const fn count(&self) -> u16 {
        self.count
    }

    /// Tracks the current fault, and records it once it persists.
    fn follow(&mut self, present: Trouble, now: Instant, timeout: Duration) {
        if present.cause != self.present.cause {
            (self.since, self.lasts) = (now, 0);
        }
        self.present = present;
        if present.is_none() || self.lasts() || now - self.since < timeout.times(NORMAL) {
            return;
        }
        self.lasts = 1;
        // On a busy cluster, each update may find some follower an entry behind. A new cluster
        // waits for its last board, and for its commissioning.
        let is_normal =
            matches!(present.cause, Cause::CATCHING_UP | Cause::EMPTY_LOG | Cause::COMMISSION | Cause::NEW_CLUSTER);
        // These causes help to locate the source of bus errors.
        let has_detail = matches!(self.last.cause, Cause::WAS_BUS_OFF | Cause::LOST_MESSAGES);
        if !(is_normal || present.cause == Cause::BUS_ERRORS && has_detail) {
            let before = if present.cause == self.last.cause { self.count } else { 0 };
            self.remember(present, u32::from(before) + 1, now, timeout);
        }
    }

    /// Records this as the last fault, unless it may be a consequence of the previous one.
    fn remember(&mut self, trouble: Trouble, count: u32, now: Instant, timeout: Duration) {
        let may_follow =
            trouble.cause > self.last.cause && now - self.last_at < timeout.times(SECONDARY_FAULT_TIMEOUTS);
        if self.last.is_none() || !may_follow {
            (self.last, self.count, self.last_at) = (trouble, count.min(u16::MAX.into()) as u16, now);
        }
    }
}

impl Symptoms<'_, '_> {
    /// Adds a fault if the program reports its health but has not enabled the lease. Not for C,
    /// whose controller reports its health even without an output.
    #[must_use]
    pub fn check_lease(mut self) -> Self {
        if self.raft.lacks_lease() && self.link.fault.is_none() {
            self.link.fault = Trouble { cause: Cause::NO_PROMISE, nodes: NodeSet::EMPTY.with(self.raft.config().id) };
        }
        self
    }

    /// Updates a diagnosis.
    #[inline(never)]
    pub fn update(&self, diagnosis: &mut Diagnosis) {
        let Self { raft, now, .. } = *self;
        let timeout = raft.config().election_timeout;
        if diagnosis.first_term == 0 && raft.leader().is_some() {
            diagnosis.first_term = raft.term().0;
        }
        for (position, (cause, count)) in COUNTED.into_iter().zip(self.counts(diagnosis.first_term)).enumerate() {
            if diagnosis.counts.get_mut(position).is_some_and(|seen| core::mem::replace(seen, count as u16) != *seen) {
                diagnosis.remember(Trouble::own(cause), count, now, timeout);
            }
        }
        let mut present = self.present();
        // Errors that stop the cluster are reported as that outage, and clear with it.
        let rides_through = raft.leader().is_some() && self.link.fault.is_none();
        diagnosis.bus_errors.update(self.link.bus_errors, rides_through.then_some(now), timeout);
        if matches!(present.cause, Cause::NONE | Cause::CATCHING_UP) && diagnosis.bus_errors.are_recurring(now) {
            present = Trouble::own(Cause::BUS_ERRORS);
        }
        diagnosis.follow(present, now, timeout);
    }

    /// Returns what keeps the node or its cluster from working fully. Of several faults, it is the
    /// likely root cause.
    #[inline(never)]
    pub fn obstacle(&self) -> Trouble {
        if let Some(halt) = self.halt {
            return Trouble::own(halt.cause());
        }
        if !self.link.fault.is_none() {
            return self.link.fault;
        }
        #[cfg(feature = "time")]
        if self.common.keeps_deadline.is_raised() {
            return Trouble::own(Cause::STUCK_TIMER);
        }
        let Some(wait) = waits_for(self.common, self.raft, self.now) else { return self.other_states() };
        let trouble = Trouble::from(wait);
        let misses_nodes = matches!(
            trouble.cause,
            Cause::NO_LEADER | Cause::MISSING_MEMBERS | Cause::MISSING_RESPONSES | Cause::EMPTY_LOG
        );
        let nodes = trouble.nodes.intersection(self.link.other_keys);
        if misses_nodes && !nodes.is_empty() { Trouble { cause: Cause::OTHER_KEY, nodes } } else { trouble }
    }

    /// Returns the obstacle, or else a fault that blocks nothing. That one occurs while the lease
    /// is enabled node by node.
    fn present(&self) -> Trouble {
        let obstacle = self.obstacle();
        if obstacle.is_none() { of_any(Cause::NO_PROMISE, self.raft.voters_without_promise()) } else { obstacle }
    }

    #[cfg_attr(not(feature = "digests"), expect(clippy::unused_self))]
    fn other_states(&self) -> Trouble {
        #[cfg(feature = "digests")]
        return of_any(Cause::OTHER_STATE, self.raft.different_states());
        #[cfg(not(feature = "digests"))]
        Trouble::NONE
    }

    /// Returns how often each fault of [`COUNTED`] has happened.
    fn counts(&self, first_term: u32) -> [u32; COUNTED.len()] {
        let Self { common, raft, link, now, .. } = *self;
        [
            link.foreign_frames,
            link.bus_offs,
            link.lost_messages.wrapping_add(raft.refusals().damaged),
            common.worn_pages.load(core::sync::atomic::Ordering::Relaxed).into(),
            raft.lease_drops(now),
            if first_term == 0 { 0 } else { raft.term().0.wrapping_sub(first_term) },
        ]
    }
}

/// Returns the fault if it concerns any node.
const fn of_any(cause: Cause, nodes: NodeSet) -> Trouble {
    if nodes.is_empty() { Trouble::NONE } else { Trouble { cause, nodes } }
}
