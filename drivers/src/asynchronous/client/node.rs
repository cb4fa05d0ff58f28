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
/// [`new`](crate::new) returns it. Here it comes from a [test cluster](crate::guide::testing):
///
/// ```
/// # use quoring::state::ByteState;
/// # use quoring::testing::Cluster;
/// # let cluster = Cluster::<3>::new(ByteState::new([0], |_, _| b"done".into()));
/// # cluster.leader();
/// let node = cluster.node(0); // the leader or a follower
/// cluster.run(async {
///     let mut session = node.session().await?;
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
    /// Opens a session, whose commands take effect exactly once, from any node. Waits while there
    /// is no leader, and while it would end a protected session.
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

    /// Returns what this node waits for, or `None` if there is nothing. Its text says what to do.
    /// Only the leader knows of the state of other nodes.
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

    /// Appends `command` only if this node still leads in `term`. So a decision that was made from
    /// the state in that term has no effect after another node has taken over.
    ///
    /// # Errors
    /// [`Refused::TermEnded`], and those of [`try_propose`](Self::try_propose).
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
    /// That command may have been sent before. So if it expires, is taken back or cannot be sent
    /// from this node, it ends as [`Lost`](crate::Lost). It is rejected only when the leader has
    /// confirmed that no earlier attempt takes effect. [`Refused::TooManyPending`] says nothing
    /// about earlier attempts: send the same command again.
    pub const fn resume_session(&self, id: SessionId, next: u32) -> Session<'a, P> {
        Session::resume(self.shared, id, next)
    }

    /// Transfers leadership to the peer `to`, or with `None` to the peer whose log is most up to
    /// date. Call this on a leader before you shut it down. New proposals wait meanwhile. Await it
    /// for the id of the node that takes over.
    ///
    /// With an [output lease](OutputLease), this node first leads and drives on until that has run
    /// out, for up to an election timeout. The successor then drives after a few round trips. The
    /// result follows the successor's first lease by about two heartbeat intervals, so this node
    /// can then be switched off without an output gap. If no node takes over, the transfer fails
    /// with `TimedOut` after two election timeouts without a leader.
    ///
    /// A peer that lags, or has been silent for half an election timeout, is then no successor. If
    /// the successor fails while the lease runs out, this node chooses another one, unless `to`
    /// names it. If either node lacks `Capabilities::HANDOVER`, this node hands over at once.
    ///
    /// # Errors
    /// See [`TransferError`](crate::TransferError). If this node was the leader, it stays the
    /// leader, unless the successor fails after it was told to take over.
    pub const fn transfer(&self, to: Option<NodeId>) -> LeadershipTransfer<'a, P> {
        LeadershipTransfer::new(self.shared, Transfer::planned(to))
    }

    /// Hands over as [`transfer`](Self::transfer) does, but gives up the output lease at once, for
    /// instance because the power is failing. Commands go on after a few round trips, but nobody
    /// drives the output for an election timeout.
    ///
    /// If this node cannot be sure that its successor waits that long, it first waits for the end
    /// of its lease, and takes no commands meanwhile. That is the case while the election timeouts
    /// differ, and while the lease depends on the vote of a witness.
    ///
    /// # Errors
    /// Those of [`transfer`](Self::transfer).
    pub const fn transfer_at_once(&self, to: Option<NodeId>) -> LeadershipTransfer<'a, P> {
        LeadershipTransfer::new(self.shared, Transfer::at_once(to))
    }

    /// Changes the members of the cluster to `members`. Works on the leader only. New voters first
    /// receive the log as learners.
    ///
    /// If leadership changes meanwhile, ask the new leader for the same members: the change is
    /// completed, or begins again. To remove a node that never came, ask for members without it.
    ///
    /// Replace or erase no board until the change has succeeded. Otherwise the cluster can stop:
    /// see [known limits](crate::guide::limits).
    ///
    /// # Errors
    /// See [`MembersError`](crate::MembersError).
    pub const fn set_members(&self, members: Members) -> MembersChange<'a, P> {
        MembersChange::new(self.shared, members)
    }

    /// Returns the members of the cluster, according to the log of this node.
    pub fn members(&self) -> Members {
        self.shared.with(|state| *state.raft.members())
    }

    /// Returns the highest version of commands that may be proposed: all members know it, and it
    /// never decreases. See [`Config::command_version`](crate::Config::command_version).
    #[cfg(feature = "versions")]
    pub fn command_version(&self) -> u8 {
        self.shared.with(|state| state.raft.log_state().capabilities().command_version())
    }

    /// Returns the nodes whose application has another state than most others, as far as this
    /// leader knows. See [`Committed::compare_states`](crate::Committed::compare_states).
    #[cfg(feature = "digests")]
    pub fn different_states(&self) -> crate::NodeSet {
        self.shared.with(|state| state.raft.different_states())
    }

    /// Returns the generation of each node id: how often a board has taken the place of another.
    /// Unless it is [`Generations::FIRST`], firmware with Quoring 0.1.0 or 0.1.1 no longer runs.
    pub fn generations(&self) -> Generations {
        self.shared.with(|state| *state.raft.generations())
    }

    /// Returns the tag of this node's log, for [`continue_log`](crate::continue_log) or
    /// [`format_log`](crate::format_log). It changes with each entry, so it stays the same only
    /// while the node has no leader or has stopped.
    pub fn log_tag(&self) -> LogTag {
        self.shared.with(|state| state.raft.log_tag())
    }

    /// Returns how many pages of its medium this node has given up since its start, because they no
    /// longer hold what is written to them. If it is above 0, replace the medium soon: the node
    /// stops with [`Halt::WornOut`] when too few pages are left.
    pub fn worn_pages(&self) -> u16 {
        self.shared.common.worn_pages.load(Ordering::Relaxed).into()
    }

    /// Returns what this node knows about a peer; `None` if it has no such peer.
    pub fn peer_status(&self, id: NodeId) -> Option<PeerStatus> {
        let now = self.shared.now();
        self.shared.with(|state| state.raft.peer_status(now, id))
    }

    /// Returns the transport of the node. Some transports can be changed while the node runs: UDP
    /// transports take a new address of a peer with `set_peer`.
    pub const fn transport(&self) -> &'a P::Transport {
        self.shared.transport
    }

    /// Returns a lock-free view of the node's progress. It can be read from interrupts.
    pub fn watermarks(&self) -> Watermarks<'a> {
        let status = self.status();
        Watermarks::new(self.shared.common.ring, status.committed, status.applied)
    }

    /// Lets `preferred` lead whenever it can, for instance because it is wired to the outputs. Run
    /// this in a task of its own on all nodes. Returns when this node has stopped.
    ///
    /// If this node leads and `preferred` is up to date, this node hands over to it. If that fails,
    /// it tries again after ten election timeouts, because no commands are accepted during a
    /// transfer. If `preferred` keeps losing the leadership or failing to take it, it gets it only
    /// after [a wait that doubles](crate::guide::takeover).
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

    /// Tells this node that the leader has probably failed, for instance when the link to it goes
    /// down or its reset line moves. The node then asks for votes at once, instead of after the
    /// election timeout. It wins only if enough other nodes have such a hint, too, or hear no
    /// leader any more. A wrong hint does no harm. With leases it has no effect, because a lease
    /// lasts as long as the timeout.
    pub fn suspect_leader(&self) {
        let now = self.shared.now();
        self.shared.step(|state| state.raft.suspect_leader(now));
    }

    /// Lets blank nodes begin a new cluster only when a person confirms it with
    /// [`commission`](Self::commission). They cannot tell a first start from the loss of all logs.
    ///
    /// Call it on all nodes and spares at each start, before the node's tasks run. It has no effect
    /// on a node that has a log or recovers one.
    pub fn require_commission(&self) {
        self.shared.with(|state| state.raft.require_commission());
    }

    /// Begins a new cluster with an empty state, if [`waits_for`](Self::waits_for) returns
    /// [`Wait::Commission`](crate::Wait::Commission) with the id of this node.
    ///
    /// Call it only for a button or a service command. If power fails before the first entry is
    /// stored, the nodes wait for another call.
    ///
    /// # Errors
    /// See [`CommissionError`]. The node does not remember the call.
    pub fn commission(&self) -> Result<(), CommissionError> {
        let now = self.shared.now();
        self.shared.step(|state| state.raft.commission(now))
    }

    /// Says that this node can drive the outputs until `deadline`, a time of its clock. Call it on
    /// all nodes, in each cycle of the control loop whose checks have passed. Each call replaces
    /// the last deadline, so `Instant(0)` makes the node unfit at once. It is fit until the first.
    ///
    /// The output lease never lasts beyond the deadline. After it, a leader hands over to a node
    /// that is fit. See [takeover](crate::guide::takeover).
    ///
    /// - A planned handover waits only until the deadline. If you shorten a deadline, it waits for
    ///   the end that the output's timer may still have.
    /// - An unfit node asks for votes after the others. If only it has the newest entries, it wins,
    ///   passes them on, and hands over.
    /// - A leader that is being removed drives on until one of the new voters is fit.
    /// - A leader whose deadline has run out hands over even if it is fit again, and the cluster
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

    /// Makes this node unfit while its application has had an entry to apply for longer than
    /// `timeout`, which must exceed the time to save a snapshot. Call it after each start.
    ///
    /// With an output lease, the default is ten seconds. `Duration(u64::MAX)` switches the check
    /// off, which is the default without a lease.
    ///
    /// After `timeout`, a leader hands over, and another node drives within an election timeout.
    /// `waits_for` reports `Wait::Application` after `timeout` or three election timeouts,
    /// whichever is shorter.
    pub fn set_application_timeout(&self, timeout: Duration) {
        self.shared.with(|state| state.raft.set_application_timeout(timeout));
    }

    /// Returns how often the output lease of this node has ended since its start, other than in a
    /// planned handover. If it grows without a fault, the election timeout is too short, or the
    /// deadlines of [`set_fit_until`](Self::set_fit_until) are.
    pub fn lease_drops(&self) -> u32 {
        let now = self.shared.now();
        self.shared.with(|state| state.raft.lease_drops(now))
    }

    /// Returns how many messages the node has refused, by reason.
    pub fn refusals(&self) -> Refusals {
        self.shared.with(|state| *state.raft.refusals())
    }

    /// Returns the size in bytes of the largest command that [`propose`](Self::propose) takes.
    pub fn command_limit(&self) -> usize {
        self.shared.with(|state| state.raft.command_limit())
    }

    /// Returns a handle to wait for changes of the role, the leader or the members, for the
    /// beginning and the end of recovery, and for a halt.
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

    /// Writes all events to your log, with the crates `log` or `defmt`. Spawn it as a task of its
    /// own. It ends when the node has stopped.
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
