//! The task that keeps the deadlines of the core.

use core::fmt;
use core::future::poll_fn;
use core::task::Poll;

use embassy_futures::select::select;
use quoring_core::wire::{Envelope, Message, TimeoutNow};
use quoring_core::{ClusterId, Instant, LogIndex, NodeId, Term};

use crate::clock::Clock;
use crate::engine::Halt;
use crate::node::Platform;
use crate::shared::{Shared, State};
use crate::transport::Transport;

/// The task that keeps the deadlines of the node, such as election timeouts. It sleeps until the
/// next one.
pub struct Ticker<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
}

impl<P: Platform> fmt::Debug for Ticker<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Ticker")
    }
}

impl<'a, P: Platform> Ticker<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>) -> Self {
        Self { shared }
    }

    /// Runs until the node halts, and returns the reason. Cancel-safe.
    pub fn run(self) -> impl Future<Output = Halt> {
        self.run_in::<false>()
    }

    /// Runs as a task of its own, or in the loop of all tasks, which ends when the node halts.
    pub(crate) async fn run_in<const IN_LOOP: bool>(self) -> Halt {
        let shared = self.shared;
        let mut latest = shared.clock.now();
        loop {
            if let Some(halt) = shared.halted() {
                return halt;
            }
            shared.wakers.ticker.clear();
            let deadline = shared.with(|state| {
                state.ticker_deadline = state.raft.poll_timeout();
                state.ticker_deadline
            });
            // A step that brings the deadline forward from now on sets the doorbell.
            let doorbell = &shared.wakers.ticker;
            let earlier = poll_fn(|cx| match IN_LOOP {
                true if doorbell.is_set() => Poll::Ready(()),
                true => Poll::Pending,
                false => doorbell.wake.poll_next(cx, || (doorbell.is_set() || shared.is_halted()).then_some(())),
            });
            match deadline {
                Some(deadline) => _ = select(shared.clock.sleep_until(deadline), earlier).await,
                None => earlier.await,
            }
            let now = shared.checked_now(&mut latest);
            if let Some(node) = shared.transport.take_unlisted_node() {
                shared.step(|state| report_unlisted(state, now, node));
            }
            shared.step(|state| state.raft.handle_timeout(now));
        }
    }
}

/// Lets a blank core hear a node whose frames the transport has dropped. The frame in their
/// place has the id of another cluster, so the core refuses it and only notes its sender.
#[cold]
fn report_unlisted(state: &mut State<'_>, now: Instant, node: NodeId) {
    let (config, mut frame) = (state.raft.config(), [0; 24]);
    let (cluster, message) = (ClusterId(!config.cluster.0), Message::TimeoutNow(TimeoutNow { last: LogIndex::ZERO }));
    let envelope = Envelope { cluster, bootstrap_id: 0, node, instance: 0, crc: config.crc };
    if state.raft.status().last == LogIndex::ZERO
        && envelope.encode(config.id, Term::ZERO, &message, &mut frame).is_some()
    {
        let _ = state.raft.handle_message(now, &frame);
    }
}
