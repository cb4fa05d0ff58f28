//! Linearizable reads on any node (Raft thesis, section 6.4).

use core::fmt;
use core::pin::Pin;
use core::task::{Context, Poll};

use quoring_core::{Instant, LogIndex, ReadRound, Refused};

use crate::node::Platform;
use crate::shared::waiter_list::ListWaiter;
use crate::shared::{Shared, State};

/// A linearizable read that has not been confirmed yet. It is ready when everything that was
/// committed before the first poll is applied on this node. Then read the state of the application
/// before you await anything else.
///
/// Any number of reads can wait. They share the leader's rounds of messages and take no memory of
/// the node.
///
/// Cancel-safe. Once it was polled, poll it again whenever it is woken, or drop it: each waiting
/// read wakes the next one.
#[must_use = "the read is linearizable only after this was awaited"]
pub struct ReadBarrier<'a, P: Platform> {
    waiter: ListWaiter<'a, P>,
    stage: Stage,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    /// The read was not polled yet.
    Begin,
    /// The leader confirms its leadership with a quorum.
    Round(ReadRound),
    /// The application must reach this index.
    Index(LogIndex),
}

/// The lowest index at which a waiting read can finish.
#[derive(Debug, Default)]
pub(crate) struct ReadTarget {
    index: Option<LogIndex>,
}

impl<'a, P: Platform> ReadBarrier<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>) -> Self {
        Self { waiter: ListWaiter::new(shared), stage: Stage::Begin }
    }

    /// Waits until the node has recovered, and the application has restored the newest snapshot.
    pub(crate) const fn recovered(shared: &'a Shared<'a, P>) -> Self {
        Self { waiter: ListWaiter::new(shared), stage: Stage::Index(LogIndex::ZERO) }
    }
}

impl<P: Platform> Future for ReadBarrier<'_, P> {
    type Output = Result<LogIndex, Refused>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { waiter, stage } = self.get_mut();
        waiter.poll(cx, |state, now| state.advance_read(now, stage))
    }
}

impl State<'_> {
    fn advance_read(&mut self, now: Instant, stage: &mut Stage) -> Option<Result<LogIndex, Refused>> {
        if let Stage::Begin = stage {
            match self.raft.begin_read(now) {
                Ok(round) => *stage = Stage::Round(round),
                Err(error) => return Some(Err(error)),
            }
        }
        if let Stage::Round(round) = *stage {
            match self.raft.poll_read(round)? {
                Ok(index) => *stage = Stage::Index(index),
                Err(error) => return Some(Err(error)),
            }
        }
        let Stage::Index(index) = *stage else { return None };
        // While the application restores a snapshot, its state is incomplete. Wait until it is
        // done.
        let target = self.raft.consistent_at().max(index);
        if self.raft.applied() >= target {
            return Some(Ok(index));
        }
        if self.raft.is_halted() {
            return Some(Err(Refused::Halted));
        }
        // A node that was removed gets no more entries. Nor can others tell when they will get one.
        if index > LogIndex::ZERO && self.raft.leader().is_none() {
            return Some(Err(Refused::NoLeader));
        }
        self.read_target.index = Some(self.read_target.index.map_or(target, |lowest| lowest.min(target)));
        None
    }
}

impl ReadTarget {
    /// Returns whether a read waits for an index.
    pub(crate) const fn is_set(&self) -> bool {
        self.index.is_some()
    }

    /// Returns whether the application has reached the target at `index`, and then clears the
    /// target. The reads that must wait longer set it again.
    pub(crate) fn take_reached(&mut self, index: LogIndex) -> bool {
        let is_reached = self.index.is_some_and(|target| target <= index);
        if is_reached {
            self.index = None;
        }
        is_reached
    }
}

impl<P: Platform> fmt::Debug for ReadBarrier<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ReadBarrier").field(&self.stage).finish()
    }
}
