//! The invariant checkers. They observe all nodes from outside after every step, as black boxes.
//! [`Checkers`] receives all events. Each submodule checks one property, and cites its section of
//! the Raft paper.

mod boards;
mod catch_up;
mod commit;
mod election;
mod health;
mod linearizability;
mod liveness;
mod log_matching;
mod marginal;
mod messages;
mod output;
mod recovery;
mod rescue;
mod session;
mod snapshot;
mod state_machine;
mod status;
mod stream;
mod submission;
#[cfg(test)]
mod tests;
mod witness;

use std::fmt;

use quoring_core::wire::{Append, Frame, Message};
use quoring_core::{EntryId, Members, RequestId, Role, Snapshot, Status};
use quoring_ring::{Kind, Records};

pub(crate) use self::boards::RemovedBoard;
use self::catch_up::CatchUpChecker;
use self::commit::CommitChecker;
use self::election::ElectionChecker;
pub(crate) use self::health::{Erases, Health};
use self::linearizability::LinearizabilityChecker;
pub(crate) use self::liveness::{Guarantee, Wait};
pub(crate) use self::log_matching::{DurableLog, DurableLogs, EntryDigest, VOTER, vote_for};
pub(crate) use self::marginal::MarginalBoards;
pub(crate) use self::messages::check_sender;
use self::output::OutputChecker;
pub(crate) use self::recovery::Corruption;
use self::session::SessionChecker;
use self::state_machine::StateMachineChecker;
use self::status::CompletenessChecker;
use self::stream::StreamChecker;
use self::submission::SubmissionChecker;
use self::witness::WitnessChecker;
use crate::sim::node::id_of;
use crate::sim::node::{Command, DurableRecord, PendingWrite, ReplayResult, ReplayedState, Reply, Route, SubmitMode};

/// The result of a check, with a description of the violation.
pub(crate) type CheckResult = Result<(), String>;

named_enum! {
    /// A checked property.
    #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
    pub enum Checker {
        /// A term has at most one leader, which a quorum has elected. A node votes once in a term.
        ElectionSafety = "election safety",
        /// Logs that share an entry are equal up to it, on media and in messages.
        LogMatching = "log matching",
        /// A new leader has every committed entry.
        LeaderCompleteness = "leader completeness",
        /// A committed entry is durable on a quorum and is never replaced.
        Commit = "commit",
        /// A node uses the newest configuration in its log.
        Membership = "membership",
        /// All nodes apply the same committed commands in the same order.
        StateMachineSafety = "state machine safety",
        /// A command that is reported as applied is committed.
        AcknowledgedIsDurable = "acknowledged is durable",
        /// A node claims in a message only what is durable on its own medium.
        SentIsDurable = "sent is durable",
        /// Term, commit index and the other watermarks of a node never decrease, and stay in order.
        Watermarks = "watermarks",
        /// A snapshot covers only committed entries, and only covered entries are purged.
        Snapshots = "snapshots",
        /// No leader is elected while an earlier one has a lease, no two outputs are on (split
        /// brain), and the fencing token increases.
        Leases = "leases",
        /// The clients' commands and reads are linearizable.
        Linearizability = "linearizability",
        /// A command of a session takes effect once, and all responses to it are equal. No
        /// command takes effect if it is refused, after its deadline, or outside its term.
        Sessions = "sessions",
        /// The items of a stream that take effect are a prefix, and each has its own response.
        Streams = "streams",
        /// A started node never allocates.
        ConstantMemory = "constant memory",
        /// At startup, a node finds everything that was durable, and nothing else.
        Recovery = "recovery",
        /// A node follows the contract of its store, and the store the rules of its chip. A node
        /// accepts no command above its limit, and stops only for a reason.
        Contracts = "contracts",
        /// On authenticated links, a node receives only what another node has sent since the
        /// receiver's last start, and nothing twice. No attacker can end an association.
        Seals = "seals",
        /// A healthy majority keeps its output and answers its clients, whatever the minority does.
        /// After the last fault, all work completes in time.
        Liveness = "liveness",
        /// No code panics.
        NoPanic = "no panic",
    }
    pub const ALL: [Self; 20];
}

/// A violation of a checked property.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation {
    /// The property.
    pub checker: Checker,
    /// The virtual time in microseconds.
    pub micros: u64,
    /// The node, if it concerns one node.
    pub node: Option<usize>,
    /// A description of what happened.
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, micros) = (self.micros / 1_000_000, self.micros % 1_000_000);
        let node = self.node.map_or(String::new(), |node| format!(" on node {node}"));
        write!(f, "{} at {seconds}.{micros:06} s{node}: {}", self.checker.name(), self.what)
    }
}

/// The violations of a run, and the time and the node that are being checked.
#[derive(Default)]
pub(crate) struct Report {
    pub(crate) violations: Vec<Violation>,
    pub(crate) now: u64,
    pub(crate) node: Option<usize>,
}

impl Report {
    pub(crate) fn check(&mut self, checker: Checker, result: CheckResult) {
        if let Err(what) = result {
            self.violations.push(Violation { checker, micros: self.now, node: self.node, what });
        }
    }
}

#[derive(Default)]
pub(crate) struct Checkers {
    pub(crate) report: Report,
    pub(crate) logs: DurableLogs,
    pub(crate) election: ElectionChecker,
    pub(crate) commit: CommitChecker,
    pub(crate) state_machine: StateMachineChecker,
    pub(crate) linearizability: LinearizabilityChecker,
    pub(crate) sessions: SessionChecker,
    pub(crate) streams: StreamChecker,
    pub(crate) submissions: SubmissionChecker,
    pub(crate) witness: WitnessChecker,
    pub(crate) output: OutputChecker,
    pub(crate) nodes: Vec<WatchedNode>,
    /// The index of the entry that the last rescue has added, or 0.
    pub(crate) rescue_index: u64,
    pipelines: messages::Pipelines,
    pub(crate) catch_up: CatchUpChecker,
    /// The nodes that accept forbidden commands, one bit each.
    lax_nodes: u32,
}

#[derive(Clone, Default)]
pub(crate) struct WatchedNode {
    status: Option<Status>,
    /// The highest commit index that the node has sent since that status. One poll of `Runner::run`
    /// can commit an entry and send the index, and only the status after it shows the commit.
    sent_commit: u64,
    completeness: CompletenessChecker,
    /// Whether the node must not start from its medium. Its earlier acknowledgments still count:
    /// without its vote, no other leader can replace what they helped to commit.
    pub(crate) is_damaged: bool,
    /// The newest leader with its term, and the last entry that it knows to be acknowledged.
    pub(crate) acknowledged: ((usize, u32), u64),
    /// The number of boards that have got the seat of this id.
    seats: u32,
    /// The highest generation of this id that any log has had, even if only in RAM.
    newest_generation: u8,
    /// The number of seats when an old board last returned.
    returned_at: Option<u32>,
    /// The term and the last index with which the node has given up its seat, since it started.
    seat_end: Option<(u32, u64)>,
}

impl Checkers {
    /// Returns checkers for this number of nodes. `state` is the digest of the application's
    /// initial state.
    pub(crate) fn new(nodes: usize, state: u64, lax_nodes: u32, witness: Option<usize>) -> Self {
        // The last slot belongs to a second board with the id of a node.
        let slots = nodes + 1;
        let (logs, state_machine) = (DurableLogs::new(slots, nodes), StateMachineChecker::new(slots, state));
        let (witness, nodes) = (WitnessChecker::new(witness), vec![WatchedNode::default(); slots]);
        let mut checkers = Self { logs, state_machine, witness, nodes, lax_nodes, ..Self::default() };
        checkers.election.excused = checkers.witness.node.map(id_of).into_iter().collect();
        checkers.logs.excused = checkers.election.excused;
        checkers
    }

    // The node lifecycle.

    pub(crate) fn on_start(&mut self, node: usize, status: &Status) {
        self.nodes[node].status = Some(*status);
        // The node has lost the entries that were not durable.
        self.nodes[node].completeness.unchecked = None;
        self.state_machine.restart(node);
        self.nodes[node].seat_end = None;
        self.catch_up.on_start(status.id);
        self.report.check(Checker::Recovery, status::check_start(status, &self.logs[node]));
    }

    /// A task of the node was polled, and this is the node's status.
    pub(crate) fn on_status(&mut self, node: usize, status: &Status) {
        self.check_status(node, status);
        let sent = std::mem::take(&mut self.nodes[node].sent_commit);
        self.report.check(Checker::SentIsDurable, messages::check_sent_commit(sent, &self.commit));
    }

    fn check_status(&mut self, node: usize, status: &Status) {
        let Self { report, logs, election, commit, witness, .. } = self;
        let (before, log) = (self.nodes[node].status.replace(*status), &logs[node]);
        if before == Some(*status) {
            return;
        }
        report.check(Checker::Watermarks, status::check_watermarks(before, status, log));
        report.check(Checker::Snapshots, snapshot::check_status(log, status));
        let witness_vote = witness.voter_for(node, status.term.0);
        let generations = || log.generations(commit);
        report.check(Checker::ElectionSafety, election.check_status(node, status, witness_vote, generations));
        report.check(Checker::Membership, status::check_members(status, log));
        // The witness acknowledges what the leader that it voted for commits in that term. The
        // leader may have learned of a later term in the same step.
        let as_leader = [Some(*status), before].into_iter().flatten().find(|status| status.role == Role::Leader);
        let of_entry = log.get(status.committed.0).map_or(status.term.0, |entry| entry.term);
        let term = as_leader.map_or(of_entry, |status| status.term.0);
        logs.witness = election.leader(term).and_then(|leader| Some((witness.voter_for(leader, term)?, id_of(leader))));
        report.check(Checker::Commit, commit.check_status(node, status, logs));
        self.sessions.follow(commit);
        self.submissions.on_status(status, report.now);
        report.check(Checker::LeaderCompleteness, self.nodes[node].completeness.check(status, &logs[node], commit));
    }

    pub(crate) fn on_send(&mut self, node: usize, decoded: &Frame<'_>) {
        let had_seat = self.nodes[node].seat_end.is_some_and(|end| messages::may_precede(decoded, end));
        if !had_seat && !self.pipelines.is_seatless(decoded) {
            self.report.check(Checker::SentIsDurable, messages::check_voter(decoded, node, &self.logs));
        }
        self.report.check(Checker::SentIsDurable, messages::check_claims(decoded, node, &self.logs));
        self.report.check(Checker::Liveness, self.catch_up.check_message(decoded, self.report.now));
        self.pipelines.on_send(decoded);
        match decoded.message {
            Message::Recover(request) => self.election.on_recovery_request(decoded.from, request.nonce),
            // A second board with the id of a node responds in its name.
            Message::VoteResponse(vote) if vote.granted && node != usize::from(decoded.from.get()) => {
                self.election.on_seatless_response(decoded.from.get().into(), vote.term.0, decoded.to.get().into());
            }
            Message::AppendResponse(_) if node != usize::from(decoded.from.get()) => {
                self.logs.second_board = Some(decoded.from);
            }
            _ => {}
        }
        self.witness.on_send(node, decoded);
        if let Message::Append(Append { prev, prev_fingerprint, records, is_acknowledged, commit, .. }) =
            decoded.message
        {
            self.nodes[node].sent_commit = self.nodes[node].sent_commit.max(commit.0);
            self.report.check(Checker::LogMatching, self.logs.check_sent(prev.0, prev_fingerprint.term.0, records));
            let (known, leader) = (&mut self.nodes[usize::from(decoded.to.get())].acknowledged, (node, decoded.term.0));
            let before = if known.0 == leader { known.1 } else { 0 };
            *known = (leader, before.max(if is_acknowledged { prev.0 } else { 0 }));
        }
    }

    // The medium of a node.

    pub(crate) fn on_durable(&mut self, node: usize, record: DurableRecord<'_>) {
        let may_empty_log = self.may_empty_log(node);
        let Self { report, logs, election, commit, nodes, .. } = self;
        match record {
            DurableRecord::Vote { term, flags, incarnation } => {
                let (vote, ends_recovery) = (flags & !VOTER, logs.ends_recovery(node, flags));
                if ends_recovery {
                    report.check(Checker::Recovery, recovery::check_rejoin(logs, node, (term, vote), commit));
                    logs.each[node].generation = logs[node].generations(commit).of(id_of(node));
                    nodes[node].seats += 1;
                } else if logs[node].is_voter && flags & VOTER == 0 {
                    nodes[node].seat_end = Some((term, logs[node].end()));
                }
                // A node that recovers may have voted in this term before.
                if ends_recovery || flags == vote_for(id_of(node)) {
                    election.recovered_in.insert(node, term);
                }
                let voter = (node, logs[node].generation);
                if flags & VOTER == 0 {
                    election.on_seatless_vote(node, term, vote);
                }
                report.check(Checker::ElectionSafety, election.check_vote(voter, term, vote));
                logs.append_vote(node, term, flags, incarnation);
            }
            DurableRecord::Reset { index: 0, .. } if may_empty_log => {
                logs.each[node].append(record);
                commit.compared.remove(&node);
            }
            DurableRecord::Reset { index, term } => {
                report.check(Checker::Snapshots, snapshot::check_covered(&logs[node], index, "reset its log to"));
                report.check(Checker::Commit, commit.check_truncation(&logs[node], index));
                report.check(Checker::LogMatching, logs.reset(node, index, term));
            }
            DurableRecord::Entry { index, term, kind, payload } => {
                let entry = EntryDigest::new(term, kind, payload);
                if let Some(raised) = entry.generation {
                    nodes[usize::from(raised.node.get())].note_generation(raised.generation);
                }
                report.check(Checker::Commit, commit.check_write(&logs[node], index, &entry));
                report.check(Checker::LogMatching, logs.append_entry(node, index, entry));
            }
        }
    }

    pub(crate) fn on_snapshot_finish(&mut self, node: usize, snapshot: &Snapshot) {
        self.report.check(Checker::Snapshots, snapshot::check_new(&self.logs[node], snapshot, &self.commit));
    }

    pub(crate) fn on_snapshot_durable(&mut self, node: usize, snapshot: &Snapshot) {
        self.on_snapshot_finish(node, snapshot);
        self.logs.each[node].snapshot = Some(*snapshot);
    }

    /// The node's log begins after entry `start`. Returns true if this has changed.
    pub(crate) fn on_purge(&mut self, node: usize, start: u64) -> bool {
        self.check_purge(node, start);
        std::mem::replace(&mut self.logs.each[node].start, start) != start
    }

    /// The store has dropped the entries up to `start`, but their erase may have failed. Then they
    /// are back after a restart, which is harmless: a snapshot covers them.
    pub(crate) fn check_purge(&mut self, node: usize, start: u64) {
        self.report.check(Checker::Snapshots, snapshot::check_purge(&self.logs[node], start));
    }

    /// The node has lost power. `found` is what its medium contains, `pending` what was being
    /// written.
    pub(crate) fn on_power_loss(&mut self, node: usize, found: &ReplayedState, pending: &PendingWrite) -> CheckResult {
        let (durable, is_finished) = recovery::match_write(&self.logs[node], found, pending)?;
        if let Some(snapshot) = pending.snapshot.filter(|_| is_finished) {
            self.on_snapshot_durable(node, &snapshot);
        }
        for record in Records::new(&pending.batch).flatten().take(durable) {
            self.on_durable(node, DurableRecord::of(&record, self.logs[node].last()));
        }
        self.on_purge(node, found.start);
        Ok(())
    }

    /// The node has replayed its log. It must not have written meanwhile: a power loss during
    /// replay could do damage then.
    pub(crate) fn on_replay(&mut self, node: usize, found: &ReplayResult, has_written: bool) {
        let result = match (found, self.nodes[node].is_damaged) {
            (Ok(found), false) => recovery::compare(&self.logs[node], found),
            (Ok(_), true) => Err("started from a medium that has lost data".into()),
            (Err(error), false) => Err(error.clone()),
            (Err(_), true) => Ok(()),
        };
        self.report.check(Checker::Recovery, result);
        self.report.check(Checker::Contracts, require!(!has_written, "wrote to its medium during recovery"));
    }

    /// The node has another medium, which contains this log.
    pub(crate) fn on_medium_replaced(&mut self, node: usize, log: DurableLog) {
        self.nodes[node].is_damaged = false;
        self.logs.on_medium_replaced(node, log);
        self.commit.compared.remove(&node);
        self.election.on_medium_replaced(node);
        self.witness.on_medium_replaced(node);
    }

    // The application and its clients.

    /// The node's application gets an entry. `request` is the id of the request, for commands of
    /// sessions and of forwarded streams.
    pub(crate) fn on_apply(&mut self, node: usize, id: EntryId, request: Option<RequestId>, bytes: &[u8]) {
        let (report, index, term, command) = (&mut self.report, id.index.0, id.term.0, Command::decode(bytes));
        let route = command.map(|command| command.route);
        let entry = match request {
            Some(request) => {
                let kind = if let Some(Route::Stream { .. }) = route { Kind::Stream } else { Kind::Session };
                EntryDigest::new(term, kind, &[&request.encode(), bytes].concat())
            }
            None => EntryDigest::new(term, Kind::Command, bytes),
        };
        let seen = (&self.logs[node], &self.commit, &self.sessions);
        report.check(Checker::StateMachineSafety, self.state_machine.check_apply(node, index, &entry, seen));
        if !self.linearizability.is_new(index) {
            return;
        }
        if let Some(Route::Stream { stream, item }) = route {
            report.check(Checker::Streams, self.streams.check_apply(stream, item));
        } else if let Some(request) = request {
            report.check(Checker::Sessions, self.sessions.check_apply(index, &request));
        }
        if let Some(ticket) = route.and_then(Route::ticket) {
            report.check(Checker::Sessions, self.submissions.check_apply(ticket, id));
            if let Some((request, (node, start))) = request.zip(self.submissions.sender(ticket)) {
                report.check(Checker::Sessions, self.sessions.check_owner(request.client, node, start));
            }
        }
        let is_strict = |leader| self.lax_nodes >> leader & 1 == 0;
        if Command::is_forbidden(bytes) && self.election.leader(term).is_some_and(is_strict) {
            let what = format!("is a forbidden command that the leader of term {term} should have rejected");
            report.check(Checker::Contracts, Err(format!("entry {index} {what}")));
        }
        report.check(Checker::Linearizability, self.linearizability.check_apply(index, bytes));
    }

    /// A node tells a client that its command was applied, perhaps without a reply of the
    /// application. `id` is that of the entry, if the node knows it.
    pub(crate) fn on_response(&mut self, mode: SubmitMode, command: &[u8], id: Option<EntryId>, reply: Option<Reply>) {
        let (report, claimed) = (&mut self.report, reply.map(|reply| reply.index));
        let index = id.map(|id| id.index.0).or(claimed);
        if let Some(index) = index {
            let result = self.commit.check_acknowledged(index, id.map(|id| id.term.0));
            report.check(Checker::AcknowledgedIsDurable, result);
        }
        let (checker, result) = match mode {
            SubmitMode::Proposal => (Checker::Linearizability, Ok(())),
            SubmitMode::Session { session, number, .. } => {
                (Checker::Sessions, self.sessions.check_response(session, number, claimed))
            }
            SubmitMode::StreamItem { stream, item } => (Checker::Streams, self.streams.check_response(stream, item)),
            SubmitMode::Submission | SubmitMode::AtStart => (Checker::Sessions, Ok(())),
        };
        report.check(checker, result);
        if let Some(ticket) = Command::ticket(command) {
            report.check(checker, self.submissions.check_response(ticket, claimed));
        }
        if let Some((index, reply)) = index.zip(reply) {
            report.check(checker, self.linearizability.check_response(index, command, reply));
        }
    }

    /// Checks that a read that had to wait for entry `wanted` sees it, if the application has
    /// applied entry `applied`. Not every entry is for the application.
    pub(crate) fn check_read_index(&self, wanted: u64, applied: u64) -> CheckResult {
        let is_skipped = |&index: &u64| self.sessions.is_for_application(index);
        let Some(index) = (applied + 1..=wanted).find(is_skipped) else { return Ok(()) };
        Err(format!("answered a read that required entry {wanted} before it had applied entry {index}"))
    }

    // What the simulator must know to keep its faults within the limits of the cluster.

    /// Whether the node has everything that it ever acknowledged. A witness has its last vote.
    pub(crate) fn has_full_log(&self, node: usize) -> bool {
        let has_log = self.logs[node].is_voter && self.logs.lost_log(node).is_none() && !self.nodes[node].is_damaged;
        let has_seat = if self.witness.is(node) { self.witness.last.is_some() } else { has_log };
        has_seat && !self.is_outdated(node, self.generation(node))
    }

    /// Whether the medium of the node contains the committed entries up to this one.
    pub(crate) fn has_committed(&self, node: usize, index: u64) -> bool {
        self.logs[node].holds(index, self.commit.get(index))
    }

    /// Whether the node believes that it has a seat.
    pub(crate) fn claims_seat(&self, node: usize) -> bool {
        if self.witness.is(node) { self.witness.last.is_some() } else { self.logs[node].is_voter }
    }

    /// Whether the witness may count for the log of this node, which then may be the only one with
    /// some committed entries. After a commit in a later term, another node has them, too.
    pub(crate) fn may_have_only_log(&self, node: usize) -> bool {
        self.witness.may_count_for(node, self.commit.get(self.commit.last()).map_or(0, |entry| entry.term))
    }

    /// Returns the members in the newest configuration that is durable on this node, if it is newer
    /// than the committed one.
    pub(crate) fn newer_members(&self, node: usize) -> Option<Members> {
        let (index, members) = self.logs[node].configuration_at(u64::MAX)?;
        (index > self.commit.configuration().0).then_some(members)
    }
}
