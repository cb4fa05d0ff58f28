//! The handle for clients of a node.

use core::fmt;
use core::future::{Future, poll_fn};
use core::sync::atomic::Ordering;

use quoring_core::{
    CommissionError, Duration, EntryId, Event, Generations, Instant, LogTag, Members, NodeId, PeerStatus, Refusals,
    Refused, Response, Role, Status, Term, Wait,
};

use crate::asynchronous::Platform;
use crate::asynchronous::client::members::MembersChange;
use crate::asynchronous::client::proposal::{Proposal, Waiter};
use crate::asynchronous::client::propose::Propose;
use crate::asynchronous::client::read::ReadBarrier;
use crate::asynchronous::client::session::Session;
use crate::asynchronous::client::stream::Stream;
use crate::asynchronous::client::transfer::LeadershipTransfer;
use crate::asynchronous::client::watch::NodeWatch;
use crate::asynchronous::shared::waiter_list::ListWaiter;
use crate::asynchronous::shared::{Shared, State};
use crate::clock::Clock;
use crate::engine::Halt;
use crate::engine::OutputLease;
use crate::engine::Watermarks;
use crate::engine::clients::{
    Awaited, NextPoll, Preference, ProposeError, Routine, SessionId, Transfer, propose_in_term,
};
use crate::engine::health::waits_for;

/// The handle for clients of a running node. It is `Copy`: give one to every task that needs it.
///
/// [`new`](crate::new) returns it. Here it comes from a [test cluster](crate::guide::node_testing):
///
/// ```
/// # use quoring::state::ByteState;
/// # use quoring::testing::Cluster;
/// # let cluster = Cluster::<3>::new(ByteState::new([0], |_, _| b"done".into()));
/// # cluster.leader();
/// let node = cluster.node(0); // the leader or a follower
/// cluster.run(async {
///     let mut session = node.auto_session();
///     let response = session.propose(b"open").await?; // takes effect once, on all nodes
///     assert_eq!(*response, *b"done");
///
///     node.read().await?; // the state of this node now has all commands so far
///     println!("node {} is a {:?}", node.status().id, node.status().role);
///     if let Some(wait) = node.waits_for() {
///         println!("{wait}"); // says what is missing, and what to do
///     }
///     Ok::<_, quoring::ProposeError>(())
/// })?;
/// # Ok::<_, quoring::ProposeError>(())
/// ```
pub struct Node<'a, P: Platform> {
    pub(crate) shared: &'a Shared<'a, P>,
}

/// # Everyday methods
impl<'a, P: Platform> Node<'a, P> {
    /// Returns a session, whose commands take effect exactly once, from any node. Give each task
    /// its own, and keep it, because opening one costs a log entry.
    ///
    /// It opens itself at its first command. If other sessions have evicted it, it opens itself
    /// again and retries the command, as a polled node does. A command fails with
    /// [`Lost::SessionExpired`](crate::client::Lost::SessionExpired) only if this node cannot tell
    /// whether it took effect, as after a snapshot from the leader. The next command works again.
    pub const fn auto_session(&self) -> Session<'a, P> {
        Session::automatic(self.shared)
    }

    /// Opens a session with a fixed id, which a client can [resume](Self::resume_session). Unlike
    /// an [`auto_session`](Self::auto_session), it cannot be used after it has expired. Waits while
    /// there is no leader, and while it would evict a protected session.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub async fn session(&self) -> Result<Session<'a, P>, ProposeError> {
        Session::open(self.shared).await
    }

    /// Starts a linearizable read on any node. Await it before you read the state of the
    /// application: it waits until everything that was committed before this call is applied here.
    /// Returns the index of the last entry that it waited for.
    ///
    /// # Errors
    /// [`Refused::NoLeader`]: no leader confirmed the read; try again. [`Refused::Halted`]: this
    /// node has stopped.
    pub const fn read(&self) -> ReadBarrier<'a, P> {
        ReadBarrier::new(self.shared)
    }

    /// Opens a stream of commands to the current leader, from any node. Waits until the leader has
    /// accepted it, and after failed streams also for a backoff time of up to an election timeout.
    ///
    /// # Errors
    /// See [`Refused`]. [`Refused::InUse`]: this node has an open stream already.
    pub async fn stream(&self) -> Result<Stream<'a, P>, Refused> {
        Stream::open(self.shared).await
    }

    /// Returns the current state of the node: its role, term, leader and indices.
    pub fn status(&self) -> Status {
        self.shared.with(|state| state.raft.status())
    }

    /// Returns a handle that shows whether this node may drive outputs. Interrupts can use it.
    pub const fn output_lease(&self) -> OutputLease<'a> {
        OutputLease::new(&self.shared.common)
    }

    /// Returns what this node is waiting for, if anything. The text describes the fix. Only the
    /// leader knows the state of other nodes.
    pub fn waits_for(&self) -> Option<Wait> {
        let now = self.shared.now();
        self.shared.with(|state| waits_for(&self.shared.common, &state.raft, now))
    }
}

/// # Other methods
impl<'a, P: Platform> Node<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>) -> Self {
        Self { shared }
    }

    /// Appends `command` to the log without waiting. Works on the leader only. Returns the accepted
    /// proposal; await it for the application's response.
    ///
    /// # Errors
    /// See [`Refused`]. [`Refused::Busy`]: the log is full; try again later.
    pub fn try_propose(&self, command: &[u8]) -> Result<Proposal<'a, P>, Refused> {
        self.try_append(|state, now| state.raft.propose(now, command))
    }

    /// Appends several commands to the log without waiting: all of them, or none. Works on the
    /// leader only. Returns the last proposal: when it is applied, so are the others.
    ///
    /// # Errors
    /// See [`Refused`].
    pub fn try_propose_all(&self, commands: &[&[u8]]) -> Result<Proposal<'a, P>, Refused> {
        self.try_append(|state, now| state.raft.propose_all(now, commands))
    }

    /// Appends `command` only if this node still leads in `term`. A decision based on that term's
    /// state then has no effect after a failover.
    ///
    /// # Errors
    /// [`Refused::TermEnded`], and the errors of [`try_propose`](Self::try_propose).
    pub fn try_propose_in_term(&self, term: Term, command: &[u8]) -> Result<Proposal<'a, P>, Refused> {
        self.try_append(|state, now| propose_in_term(&mut state.raft, now, term, command))
    }

    fn try_append(
        &self,
        append: impl FnOnce(&mut State<'a>, Instant) -> Result<EntryId, Refused>,
    ) -> Result<Proposal<'a, P>, Refused> {
        let now = self.shared.stamp_time();
        let (slot, entry) = self.shared.step(|state| {
            let slot = state.free_slot()?;
            let entry = append(state, now)?;
            state.waiter_table.wait_for(slot, Awaited::Entry(entry));
            Ok::<_, Refused>((slot, entry))
        })?;
        Ok(Proposal { waiter: Waiter { shared: self.shared, slot }, entry })
    }

    /// Appends `command` to the log, waits until it is committed and applied on this node, and
    /// returns the application's response. Works on the leader only. Waits first if the log is
    /// full.
    ///
    /// Dropping the future does not withdraw the command: it may still be committed.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn propose(&self, command: &[u8]) -> impl Future<Output = Result<Response, ProposeError>> {
        Propose::new(self.shared, command)
    }

    /// Resumes a session that was opened earlier or on another node. `next` is the number of its
    /// next command; the first command of a session has number 1.
    ///
    /// That command may have been sent before. So if it expires, is withdrawn or cannot be sent
    /// from this node, it ends as [`Lost`](crate::client::Lost). It is rejected only when the
    /// leader has confirmed that no earlier attempt takes effect. [`Refused::TooManyPending`] says
    /// nothing about earlier attempts: send the same command again.
    pub const fn resume_session(&self, id: SessionId, next: u32) -> Session<'a, P> {
        Session::resume(self.shared, id, next)
    }

    /// Transfers leadership to the peer `to`, or with `None` to the peer whose log is most up to
    /// date. Call this on a leader before you shut it down. New proposals wait meanwhile. Await it
    /// for the id of the node that takes over.
    ///
    /// With an [output lease](OutputLease), this node first stays leader and active until its lease
    /// expires, which takes up to an election timeout. The successor becomes active a few round
    /// trips later. The result arrives about two heartbeat intervals after the successor's first
    /// lease, so this node can then be switched off without an output gap. If no node takes over,
    /// the transfer fails with `TimedOut` after two election timeouts without a leader.
    ///
    /// A peer that lags, or has been silent for half an election timeout, is then not eligible. If
    /// the successor fails before the lease expires, this node chooses another one, unless `to`
    /// names it. If either node lacks `Capabilities::HANDOVER`, this node hands over at once.
    ///
    /// # Errors
    /// See [`TransferError`](crate::members::TransferError). If this node was the leader, it stays
    /// the leader, unless the successor fails after it was told to take over.
    pub const fn transfer(&self, to: Option<NodeId>) -> LeadershipTransfer<'a, P> {
        LeadershipTransfer::new(self.shared, Transfer::planned(to))
    }

    /// Hands over as [`transfer`](Self::transfer) does, but gives up the output lease at once, for
    /// example because the power is failing. Commands resume after a few round trips, but there is
    /// an output gap of one election timeout.
    ///
    /// If this node cannot be sure that its successor waits that long, it first waits for the end
    /// of its lease, and accepts no commands meanwhile. That is the case while the election
    /// timeouts differ, and while the lease depends on the vote of a witness.
    ///
    /// # Errors
    /// The errors of [`transfer`](Self::transfer).
    pub const fn transfer_at_once(&self, to: Option<NodeId>) -> LeadershipTransfer<'a, P> {
        LeadershipTransfer::new(self.shared, Transfer::at_once(to))
    }

    /// Changes the cluster membership to `members`. Works on the leader only. New voters first
    /// catch up as learners.
    ///
    /// If leadership changes meanwhile, ask the new leader for the same members: the change is
    /// completed, or starts again. To remove a node that never joined, request a membership without
    /// it.
    ///
    /// Do not replace or erase a board until the change has succeeded. Otherwise the cluster can
    /// stall: see [Known limits](crate::guide::limits).
    ///
    /// # Errors
    /// See [`MembersError`](crate::members::MembersError).
    pub const fn set_members(&self, members: Members) -> MembersChange<'a, P> {
        MembersChange::new(self.shared, members)
    }

    /// Returns the members of the cluster, according to the log of this node.
    pub fn members(&self) -> Members {
        self.shared.with(|state| *state.raft.members())
    }

    /// Returns the highest command version that may be proposed: all members know it, and it never
    /// decreases. See [`Config::command_version`](crate::Config::command_version).
    #[cfg(feature = "versions")]
    pub fn command_version(&self) -> u8 {
        self.shared.with(|state| state.raft.log_state().capabilities().command_version())
    }

    /// Returns the nodes whose application state differs from the majority's, as far as this leader
    /// knows. See [`Committed::compare_states`](crate::Committed::compare_states).
    #[cfg(feature = "digests")]
    pub fn different_states(&self) -> crate::NodeSet {
        self.shared.with(|state| state.raft.different_states())
    }

    /// Returns the generation of each node id: how often its board has been replaced.
    pub fn generations(&self) -> Generations {
        self.shared.with(|state| *state.raft.generations())
    }

    /// Returns the tag of this node's log, for [`continue_log`](crate::repair::continue_log) or
    /// [`format_log`](crate::repair::format_log). It changes with each entry, so it stays the same
    /// only while the node has no leader or has stopped.
    pub fn log_tag(&self) -> LogTag {
        self.shared.with(|state| state.raft.log_tag())
    }

    /// Returns how many worn pages this node has retired since it started, because they no longer
    /// retain data. If it is above 0, replace the medium soon: the node halts with
    /// [`Halt::WornOut`] when too few pages are left.
    pub fn worn_pages(&self) -> u16 {
        self.shared.common.worn_pages.load(Ordering::Relaxed).into()
    }

    /// Returns what this node knows about a peer; `None` if it has no such peer.
    pub fn peer_status(&self, id: NodeId) -> Option<PeerStatus> {
        let now = self.shared.now();
        self.shared.with(|state| state.raft.peer_status(now, id))
    }

    /// Returns the transport of the node. Some transports can be changed while the node runs: UDP
    /// transports accept a new peer address through `set_peer`.
    pub const fn transport(&self) -> &'a P::Transport {
        self.shared.transport
    }

    /// Returns a lock-free view of the node's progress. It can be read from interrupts.
    pub fn watermarks(&self) -> Watermarks<'a> {
        let status = self.status();
        Watermarks::new(self.shared.common.ring, status.committed, status.applied)
    }

    /// Lets `preferred` lead whenever it can, for example because it is wired to the outputs. Run
    /// this in its own task on all nodes. Returns when this node has stopped.
    ///
    /// If this node leads and `preferred` is up to date, this node hands over to it. If that fails,
    /// it tries again after ten election timeouts, because no commands are accepted during a
    /// transfer. If `preferred` keeps losing leadership or failing to take over, handovers to it
    /// [back off exponentially](crate::guide::takeover).
    pub async fn prefer_leader(&self, preferred: NodeId) {
        let mut preference = Preference::new(preferred);
        let mut watch = self.watch();
        while watch.changed().await.role != Role::Halted {
            while let NextPoll::At(time) = self.advance(|state, now| preference.poll(&mut state.raft, now)).await {
                self.shared.clock.sleep_until(time).await;
            }
        }
    }

    /// Polls a routine for as long as it waits for a read or a transfer.
    pub(crate) async fn advance(&self, mut poll: impl FnMut(&mut State<'a>, Instant) -> NextPoll) -> NextPoll {
        let mut waiter = ListWaiter::<P>::new(self.shared);
        let is_pause = |next: &NextPoll| *next != NextPoll::AfterProgress;
        poll_fn(|cx| waiter.poll(cx, |state, now| Some(poll(state, now)).filter(is_pause))).await
    }

    /// Tells this node that the leader has probably failed, for example when the link to it goes
    /// down or its reset line toggles. The node then asks for votes at once, instead of after the
    /// election timeout. It wins only if enough other nodes have such a hint, too, or no longer
    /// hear a leader. A wrong hint does no harm. With leases it has no effect, because a lease
    /// lasts as long as the timeout.
    pub fn suspect_leader(&self) {
        let now = self.shared.now();
        self.shared.step(|state| state.raft.suspect_leader(now));
    }

    /// Commissions a new cluster with an empty state, if [`waits_for`](Self::waits_for) returns
    /// [`Wait::Commission`](crate::Wait::Commission) with the id of this node.
    ///
    /// Blank nodes wait for this call, because they cannot tell a first start from the loss of all
    /// logs. So call it only in response to a button or a maintenance command. If power fails
    /// before the first entry is stored, the nodes wait for another call.
    ///
    /// # Errors
    /// See [`CommissionError`]. The node does not remember the call.
    pub fn commission(&self) -> Result<(), CommissionError> {
        let now = self.shared.now();
        self.shared.step(|state| state.raft.commission(now))
    }

    /// Waits until all nodes are on and blank, [commissions](Self::commission) the cluster, and
    /// waits for its first entry. If the cluster exists already, it only waits for an entry.
    ///
    /// Call it when an operator has confirmed the first start, on node 0 or on all nodes.
    ///
    /// # Errors
    /// The node has halted.
    pub async fn wait_and_commission(&self) -> Result<(), Halt> {
        const PAUSE: Duration = Duration::from_millis(10);
        while self.status().committed.0 == 0 {
            self.halted().map_or(Ok(()), Err)?;
            // It fails until all nodes have responded, and on all nodes but one.
            let _ = self.commission();
            self.shared.clock.sleep_until(self.shared.now() + PAUSE).await;
        }
        Ok(())
    }

    /// Declares this node healthy enough to drive the outputs until `deadline` on its clock. Call
    /// it on all nodes, in each control cycle whose checks pass. Each call replaces the previous
    /// deadline, so `Instant(0)` makes the node unhealthy at once. A node is healthy until the
    /// first call.
    ///
    /// The output lease never extends beyond the deadline. Once it passes, a leader hands over to a
    /// healthy node. See [Lease and handover](crate::guide::takeover).
    ///
    /// - A planned handover waits only until the deadline. If you shorten a deadline, it waits for
    ///   the later time that the output's timer may still be set to.
    /// - An unhealthy node starts an election later than the others. If only it has the newest
    ///   entries, it wins, replicates them, and hands over.
    /// - A leader that is being removed stays active until one of the new voters is healthy.
    /// - A leader whose deadline has passed hands over even if it is healthy again, and the cluster
    ///   [prefers other nodes](crate::guide::takeover) for a while.
    pub fn set_fit_until(&self, deadline: Instant) {
        let now = self.shared.now();
        self.shared.step(|state| crate::engine::set_fit_until(&mut state.raft, now, deadline));
    }

    /// See [`Raft::set_has_job`](quoring_core::Raft::set_has_job).
    #[cfg(feature = "service")]
    pub(crate) fn set_has_job(&self, has_job: bool) {
        self.shared.step(|state| state.raft.set_has_job(has_job));
    }

    /// Marks this node unhealthy while an entry has been waiting for the application for longer
    /// than `timeout`, which must exceed the time to save a snapshot. Call it after each start.
    ///
    /// With an output lease, the default is three election timeouts and at least 600 ms, or ten
    /// seconds during a snapshot. `Duration(u64::MAX)` switches the check off, which is the default
    /// without a lease.
    ///
    /// After `timeout`, a leader hands over, and another node becomes active within an election
    /// timeout. `waits_for` reports `Wait::Application` after `timeout` or three election timeouts,
    /// whichever is shorter.
    pub fn set_application_timeout(&self, timeout: Duration) {
        self.shared.with(|state| state.raft.set_application_timeout(timeout));
    }

    /// Returns how often this node has lost its output lease since it started, not counting planned
    /// handovers. If the count grows without a fault, the election timeout or the deadlines of
    /// [`set_fit_until`](Self::set_fit_until) are too short.
    pub fn lease_drops(&self) -> u32 {
        let now = self.shared.now();
        self.shared.with(|state| state.raft.lease_drops(now))
    }

    /// Returns how many messages the node has refused, by reason.
    pub fn refusals(&self) -> Refusals {
        self.shared.with(|state| *state.raft.refusals())
    }

    /// Returns the size in bytes of the largest command that [`propose`](Self::propose) accepts.
    pub fn command_limit(&self) -> usize {
        self.shared.with(|state| state.raft.command_limit())
    }

    /// Returns a handle to wait for changes of the role, the leader or the members, for the start
    /// and end of recovery, and for a halt.
    pub const fn watch(&self) -> NodeWatch<'a, P> {
        NodeWatch::new(self.shared)
    }

    /// Waits for the next event, and returns the oldest one. Write it to your log. The node keeps
    /// only the last eight events. After [`Event::Halted`] there is nothing more to wait for.
    ///
    /// Cancel-safe. If several tasks wait, each event goes to one of them. Once the future was
    /// polled, poll it again whenever it is woken, or drop it: each waiting task wakes the next.
    pub async fn next_event(&self) -> Event {
        let mut waiter = ListWaiter::<P, true>::new(self.shared);
        poll_fn(|cx| waiter.poll(cx, |state, _| state.raft.poll_event())).await
    }

    /// Writes all events to your log, with the crates `log` or `defmt`. Spawn it as its own task.
    /// It ends when the node has stopped.
    #[cfg(any(feature = "defmt", feature = "log"))]
    pub async fn log_events(self) {
        loop {
            let event = self.next_event().await;
            #[cfg(feature = "defmt")]
            defmt::info!("node {}: {}", self.status().id.get(), event);
            #[cfg(feature = "log")]
            log::info!("node {}: {event}", self.status().id.get());
            if event == Event::Halted {
                return;
            }
        }
    }

    /// Returns the next event, if there is one. Does not wait, unlike
    /// [`next_event`](Self::next_event).
    pub fn poll_event(&self) -> Option<Event> {
        self.shared.with(|state| state.raft.poll_event())
    }

    /// Returns the reason why the node has stopped; `None` while it runs.
    pub fn halted(&self) -> Option<Halt> {
        self.shared.halted()
    }

    /// Returns the end of the leader's lease by the clock of this node; `None` if it has no lease.
    /// Until then no other leader is elected. For tests and simulation.
    pub fn lease_end(&self) -> Option<Instant> {
        self.shared.with(|state| state.raft.lease_end())
    }

    /// Checks the invariants of the Raft core. For tests and simulation.
    ///
    /// # Panics
    /// An invariant does not hold, which is a bug in Quoring.
    pub fn assert_invariants(&self) {
        self.shared.with(|state| state.raft.assert_invariants());
    }
}

impl<P: Platform> Clone for Node<'_, P> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P: Platform> Copy for Node<'_, P> {}

impl<P: Platform> fmt::Debug for Node<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Node").field(&self.status()).finish()
    }
}
