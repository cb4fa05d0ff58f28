//! What is wrong with a node now, and what was wrong last. The program keeps the memory for that,
//! so one that never asks pays nothing.

use quoring_core::{Cause, Duration, Instant, NodeSet, Trouble};
use quoring_ports::LinkReport;

use super::bus_errors::BusErrors;
use super::health::{NORMAL, waits_for};
use super::{Common, Core, Halt};

/// For how many election timeouts the troubles that follow from one do not replace it.
const CONSEQUENCES: u32 = 10;

/// The troubles that leave only a count behind, in the order of [`Symptoms::counts`].
const COUNTED: [Cause; 6] =
    [Cause::STRANGER, Cause::WAS_BUS_OFF, Cause::LOST_MESSAGES, Cause::WORN_PAGES, Cause::LOST_LEASE, Cause::ELECTIONS];

/// The present trouble of a node, and its last one.
///
/// Begin a new one when the node starts, and pass it to `diagnose` or `health` about once in each
/// election timeout. [The guide](crate::guide::diagnosis) has the causes and their remedies.
#[derive(Clone, Copy, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[repr(C)] // It begins `quoring_diagnosis_t`, so any bytes must be a valid value.
pub struct Diagnosis {
    present: Trouble,
    last: Trouble,
    count: u16,
    /// 1 if the present trouble has lasted longer than is normal.
    lasts: u8,
    /// The term of the first leader that the node has known; 0 before that.
    first_term: u32,
    /// When the present cause was first seen.
    since: Instant,
    /// When the last trouble was last seen.
    last_at: Instant,
    /// The low bits of each count at the last look.
    counts: [u16; COUNTED.len()],
    bus_errors: BusErrors,
}

/// All that a diagnosis is made from.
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

    /// Returns what is wrong now. Most causes are normal for a moment: see [`lasts`](Self::lasts).
    pub const fn present(&self) -> Trouble {
        self.present
    }

    /// Returns whether the present cause has been there for three election timeouts.
    pub const fn lasts(&self) -> bool {
        self.lasts != 0
    }

    /// Returns the last trouble that has lasted or was counted. It stays when the trouble is over.
    pub const fn last(&self) -> Trouble {
        self.last
    }

    /// Returns how often the last trouble has happened, at most 65,535. A trouble that the node
    /// counts, such as a bus-off, is counted since the start. Others are counted in a row.
    pub const fn count(&self) -> u16 {
        self.count
    }

    /// Follows the present trouble, and remembers it when it begins to last.
    fn follow(&mut self, present: Trouble, now: Instant, timeout: Duration) {
        if present.cause != self.present.cause {
            (self.since, self.lasts) = (now, 0);
        }
        self.present = present;
        if present.is_none() || self.lasts() || now - self.since < timeout.times(NORMAL) {
            return;
        }
        self.lasts = 1;
        // On a busy cluster, each look may find some follower an entry behind. A new cluster waits
        // for its last board, and for its commissioning.
        let is_normal =
            matches!(present.cause, Cause::CATCHING_UP | Cause::EMPTY_LOG | Cause::COMMISSION | Cause::NEW_CLUSTER);
        // These causes help to find whose fault the errors on the bus are.
        let has_detail = matches!(self.last.cause, Cause::WAS_BUS_OFF | Cause::LOST_MESSAGES);
        if !(is_normal || present.cause == Cause::BUS_ERRORS && has_detail) {
            let before = if present.cause == self.last.cause { self.count } else { 0 };
            self.remember(present, u32::from(before) + 1, now, timeout);
        }
    }

    /// Makes this the last trouble, unless it may follow from the one before it.
    fn remember(&mut self, trouble: Trouble, count: u32, now: Instant, timeout: Duration) {
        let may_follow = trouble.cause > self.last.cause && now - self.last_at < timeout.times(CONSEQUENCES);
        if self.last.is_none() || !may_follow {
            (self.last, self.count, self.last_at) = (trouble, count.min(u16::MAX.into()) as u16, now);
        }
    }
}

impl Symptoms<'_, '_> {
    /// Adds the mistake of a program that reports its fitness, but has not switched the lease on.
    /// It is not for C, whose controller reports its fitness even if it has no output.
    #[must_use]
    pub fn check_lease(mut self) -> Self {
        if self.raft.lacks_lease() && self.link.fault.is_none() {
            self.link.fault = Trouble { cause: Cause::NO_PROMISE, nodes: NodeSet::EMPTY.with(self.raft.config().id) };
        }
        self
    }

    /// Brings a diagnosis up to date.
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
        // Errors that stop the cluster show as that, and are over with it.
        let rides_through = raft.leader().is_some() && self.link.fault.is_none();
        diagnosis.bus_errors.look(self.link.bus_errors, rides_through.then_some(now), timeout);
        if matches!(present.cause, Cause::NONE | Cause::CATCHING_UP) && diagnosis.bus_errors.recur(now) {
            present = Trouble::own(Cause::BUS_ERRORS);
        }
        diagnosis.follow(present, now, timeout);
    }

    /// Returns what keeps the node or its cluster from working fully. Of several troubles, it is
    /// the one from which the others may follow.
    #[inline(never)]
    pub fn obstacle(&self) -> Trouble {
        if let Some(halt) = self.halt {
            return Trouble::own(halt.cause());
        }
        if !self.link.fault.is_none() {
            return self.link.fault;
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

    /// Returns the obstacle, or a trouble that nobody must wait for. A cluster has that one while
    /// it gets the lease node by node.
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

    /// Returns how often each trouble of [`COUNTED`] has happened.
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

/// Returns the trouble if it concerns any node.
const fn of_any(cause: Cause, nodes: NodeSet) -> Trouble {
    if nodes.is_empty() { Trouble::NONE } else { Trouble { cause, nodes } }
}
