//! The clients of the cluster.
//!
//! A client submits its commands as proposals, in a session or in a stream, and retries each until
//! it is applied. Between commands it reads. `workload` defines the commands, and `history` records
//! what each client did and saw. The `operator` changes the members of the cluster. `submission`
//! defines a client's behavior at a polled node.

mod history;
mod operator;
mod session;
mod stream;
mod submission;
mod workload;

use std::cell::{Cell, RefCell};
use std::collections::{HashMap, VecDeque};
use std::rc::Rc;

use quoring_core::{NodeSet, RequestId, Term};

pub(crate) use self::history::HistoryWriter;
use self::history::Process;
pub(crate) use self::operator::{OPERATOR, Operator};
use self::session::ClientSession;
use self::stream::ClientStream;
pub use self::workload::Workload;
pub(crate) use self::workload::line_limit;
use self::workload::start_time;
use crate::sim::faults::StormSchedule;
use crate::sim::node::{Command, Effect, ITEM_SIZE, Op, Proviso, Query, REGISTERS, Reply, Route, TICKET_SIZE, id_of};
use crate::sim::node::{Request, RequestBody, RequestKey, RequestKind, RequestOutcome, Response, SubmitMode};
use crate::sim::prng::Prng;
use crate::sim::world::{Micros, SimEvent, Source, World};
use crate::{Checker, Options};

/// A client with timeouts retries a request at another node after this time.
pub(crate) const REQUEST_TIMEOUT: Micros = 1_500_000;
/// After a command was applied out of order this often, its client repeats it only when the earlier
/// ones are complete. Otherwise, useless repetitions could take all of a nearly full log.
const MAX_OUT_OF_ORDER: u32 = 16;
/// The maximum overhead in bytes of a message with one command.
const COMMAND_OVERHEAD: usize = 128;

pub(crate) struct Clients {
    pub(crate) each: Vec<Client>,
    shared: Rc<ClientContext>,
}

/// What all clients share.
struct ClientContext {
    workload: Workload,
    /// The schedule over which commands are spread, and the number of them that begin together.
    pace: (StormSchedule, u64),
    /// The number of clients.
    count: u64,
    /// The number of commands that a client may have in flight.
    window: usize,
    /// The nodes that clients send requests to.
    serving: Cell<NodeSet>,
    /// The number of completed commands.
    done: Cell<u64>,
    /// The number of streams so far.
    streams: Cell<u32>,
    history: RefCell<HistoryWriter>,
}

pub(crate) struct Client {
    world: Rc<World>,
    shared: Rc<ClientContext>,
    id: u8,
    kind: ClientKind,
    /// Its kind at asynchronous nodes.
    usual_kind: ClientKind,
    /// Whether it has no timeout for its calls, even while there are faults.
    is_patient: bool,
    session: ClientSession,
    /// The number of `Session` objects that it has had.
    handle: u32,
    /// The term of the node that has responded last.
    term: Term,
    stream: Option<ClientStream>,
    /// The number of its next command.
    next: u32,
    /// The commands that are not complete, in order.
    window: VecDeque<PendingCommand>,
    /// The node that it believes to be the leader, or that serves its session or stream.
    node: usize,
    /// The reads that are not complete, by their numbers, and their processes in the history.
    reads: HashMap<u32, Option<Process>>,
    reads_begun: u32,
    /// The last value that it wrote to or read from each register.
    known_registers: [u64; REGISTERS],
    /// The number of requests whose response it ignores.
    unawaited: u32,
    /// The time of its next timer event.
    wake_at: Micros,
    prng: Prng,
}

/// The way in which a client submits its commands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ClientKind {
    /// As proposals to the leader, which it has to find.
    Proposer,
    /// In a session through any node, one command at a time.
    Session,
    /// In a stream through any node.
    Stream,
    /// As submissions to any polled node.
    Submitter,
}

struct PendingCommand {
    sequence: u32,
    command: Rc<[u8]>,
    process: Process,
    attempts: u32,
    /// How often it was applied without effect, because an earlier command was missing.
    out_of_order: u32,
    /// The number of terms with a leader when the command began.
    elections: u64,
    state: CommandState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CommandState {
    /// To be sent at this time or later.
    Waiting(Micros),
    /// Sent. The client repeats it at this time, which may be `Micros::MAX`.
    Sent(Micros),
    Done,
}

/// What a response means for a command.
enum Verdict {
    /// It took effect, with this reply if that is known.
    Done(Option<Reply>),
    /// It must be sent again after this time.
    Again(Micros),
}

impl Clients {
    pub(crate) fn new(
        world: &Rc<World>,
        options: &Options,
        pace: (StormSchedule, u64),
        history: HistoryWriter,
    ) -> Self {
        let Options { seed, nodes, ref workload, .. } = *options;
        let (count, window) = workload.clients(&mut Prng::new(seed, "clients"));
        let (workload, history, (serving, done, streams)) = (workload.clone(), history.into(), Default::default());
        let shared = ClientContext { workload, pace, count, window, serving, done, streams, history };
        let (shared, mut kinds) = (Rc::new(shared), Prng::new(seed, "ways"));
        let client = |id: u64| {
            let mut prng = Prng::new(seed ^ id << 56, "client");
            let drawn = [ClientKind::Proposer, ClientKind::Session, ClientKind::Stream][kinds.below(3) as usize];
            let kind = if let Workload::Lines(_) = shared.workload { ClientKind::Proposer } else { drawn };
            Client {
                world: Rc::clone(world),
                shared: Rc::clone(&shared),
                id: id as u8,
                kind,
                usual_kind: kind,
                is_patient: prng.below(2) == 0,
                session: ClientSession::default(),
                handle: 0,
                term: Term::ZERO,
                stream: None,
                next: 0,
                window: VecDeque::new(),
                node: if kind == ClientKind::Proposer { 0 } else { prng.below(nodes as u64) as usize },
                reads: HashMap::new(),
                reads_begun: 0,
                known_registers: [0; REGISTERS],
                unawaited: 0,
                wake_at: 0,
                prng,
            }
        };
        Self { each: (0..count).map(client).collect(), shared }
    }

    /// Whether all commands and reads are complete.
    pub(crate) fn are_done(&self) -> bool {
        self.done() == self.shared.workload.entries() && self.each.iter().all(|client| client.reads.is_empty())
    }

    /// Returns the number of completed commands.
    pub(crate) fn done(&self) -> u64 {
        self.shared.done.get()
    }

    pub(crate) fn use_nodes(&self, nodes: NodeSet) {
        self.shared.serving.set(nodes);
    }

    pub(crate) fn receive(&mut self, response: &Response) {
        let client = &mut self.each[response.key.client];
        match response.key.kind {
            RequestKind::Command => client.receive(response),
            RequestKind::Read => _ = client.end_read(response.key.sequence, response.outcome),
            RequestKind::Unawaited => return,
        }
        client.act();
    }

    /// Ends the history. The outcome of all open operations is unknown.
    pub(crate) fn finish(&self, now: Micros) {
        self.shared.history.borrow_mut().finish(now);
    }
}

impl Client {
    /// Begins, sends and repeats what is due now, and sets the timer.
    pub(crate) fn act(&mut self) {
        let (now, next_start) = (self.world.now(), self.begin());
        if self.window.is_empty() && next_start.is_none_or(|start| start > now + REQUEST_TIMEOUT) {
            // A node serves one stream at a time, and other clients wait for it.
            self.close_stream();
        }
        if self.repeat_sent(now) {
            self.close_stream();
            self.node = self.any_node();
        }
        // A command that has to wait blocks all after it.
        let mut waiting = None;
        for position in 0..self.window.len() {
            match (self.window[position].state, self.kind) {
                (CommandState::Sent(_) | CommandState::Done, _) => {}
                (CommandState::Waiting(from), _) if from > now => {
                    waiting = (!self.is_opening()).then_some(from);
                    break;
                }
                _ if position > 0 && self.window[position].out_of_order >= MAX_OUT_OF_ORDER => break,
                (_, ClientKind::Proposer) => self.propose(position),
                (_, ClientKind::Session) => self.send_in_session(position),
                (_, ClientKind::Stream) if self.send_in_stream(position) => {}
                (_, ClientKind::Submitter) if self.may_submit(position) => self.submit(position),
                (_, ClientKind::Stream | ClientKind::Submitter) => break,
            }
        }
        let expiries = self.window.iter().filter_map(PendingCommand::expiry).filter(|&time| time < Micros::MAX);
        let due = expiries.chain(waiting).chain(next_start).min();
        if let Some(due) = due.filter(|&due| self.wake_at <= now || due < self.wake_at) {
            self.wake_at = due;
            self.world.schedule(due, SimEvent::ClientTimer(self.id.into()));
        }
    }

    /// Begins as many commands as the window has space for. Returns the time at which the next one
    /// may begin, if the client has to wait for it.
    fn begin(&mut self) -> Option<Micros> {
        let (world, shared, id) = (Rc::clone(&self.world), Rc::clone(&self.shared), self.id);
        // The request id takes space in the entry, and a longer message would be lost.
        let only_proposes = self.kind == ClientKind::Proposer && !world.variant.has_plain_nodes();
        let head = if only_proposes { TICKET_SIZE } else { RequestId::SIZE + ITEM_SIZE };
        let limit = (world.size.command - head).min(world.network.borrow().longest_message - COMMAND_OVERHEAD);
        while self.window.len() < if self.usual_kind == ClientKind::Session { 1 } else { shared.window } {
            let (sequence, number) = (self.next, u64::from(self.next) * shared.count + u64::from(id));
            let entries = shared.workload.entries();
            let start = (number < entries).then(|| start_time(number, entries, shared.pace))?;
            if start > world.now() {
                return Some(start);
            }
            let command = shared.workload.command(id, sequence, &self.known_registers, limit, &mut self.prng);
            world.checkers.borrow_mut().linearizability.on_invoke(id, sequence, &command);
            world.trace(Source::Client(id), "invoke", format_args!("command {sequence}, {} bytes", command.len()));
            let op = Command::decode(&command).map(|command| command.op);
            if let Some(Op::Put { register, value } | Op::CompareAndSet { register, value, .. }) = op {
                self.known_registers[usize::from(register)] = value;
            }
            let process = shared.history.borrow_mut().invoke(world.now(), op);
            let (elections, state) = (world.checkers.borrow().election.count(), CommandState::Waiting(0));
            self.window.push_back(PendingCommand {
                sequence,
                command,
                process,
                attempts: 0,
                out_of_order: 0,
                elections,
                state,
            });
            self.next += 1;
            let rate = world.rates.read;
            (0..rate / 1_000_000 + u32::from(self.prng.chance(rate % 1_000_000))).for_each(|_| self.read());
        }
        None
    }

    /// Prepares the commands that expire by this time to be sent again. Returns whether any do.
    fn repeat_sent(&mut self, until: Micros) -> bool {
        let expired = self.window.iter_mut().filter(|pending| pending.expiry().is_some_and(|expiry| expiry <= until));
        expired.map(|pending| pending.state = CommandState::Waiting(self.world.now())).count() > 0
    }

    fn propose(&mut self, position: usize) {
        let cancel_after = self.draw_cancel();
        let node = if self.prng.chance(self.world.rates.wrong_node) { self.any_node() } else { self.node };
        if let Some(command) = self.draw_invalid_command() {
            self.send_unawaited(node, RequestBody::Apply(SubmitMode::Proposal, self.with_ticket(&command)));
        }
        let command = self.with_ticket(&self.window[position].command);
        self.send(position, node, RequestBody::Apply(SubmitMode::Proposal, command), cancel_after);
    }

    /// Returns the command with a new ticket. A line may leave no space for one.
    fn with_ticket(&self, command: &[u8]) -> Rc<[u8]> {
        match self.shared.workload {
            Workload::Lines(_) => command.into(),
            Workload::Registers(_) => Command::with_route(command, Route::Ticket(self.world.new_ticket())).into(),
        }
    }

    /// Sends a request for the command at this position of the window.
    fn send(&mut self, position: usize, node: usize, body: RequestBody, cancel_after: Option<Micros>) {
        let expiry = self.timeout_at(node).map_or(Micros::MAX, |timeout| self.world.now() + timeout);
        let proviso = if let RequestBody::Apply(mode, _) = body { self.draw_proviso(mode) } else { None };
        let (client, PendingCommand { sequence, attempts, state, .. }) = (self.id.into(), &mut self.window[position]);
        (*attempts, *state) = (*attempts + 1, CommandState::Sent(expiry));
        let key = RequestKey { client, kind: RequestKind::Command, sequence: *sequence, attempt: *attempts };
        self.world.send_request(Request { key, node, body, cancel_after, proviso });
    }

    fn send_unawaited(&mut self, node: usize, body: RequestBody) {
        self.unawaited += 1;
        let (client, attempt) = (self.id.into(), self.unawaited);
        let key = RequestKey { client, kind: RequestKind::Unawaited, sequence: 0, attempt };
        self.world.send_request(Request::new(key, node, body, Some(REQUEST_TIMEOUT)));
    }

    /// Returns the timeout of a call on this node. A call on a lasting member must end by itself,
    /// and after the faults all clients rely on that.
    fn timeout_at(&self, node: usize) -> Option<Micros> {
        let is_patient = self.is_patient || self.world.have_faults_ended.get();
        (!is_patient || !self.world.is_lasting_member(node)).then_some(REQUEST_TIMEOUT)
    }

    /// Decides whether the next call has a proviso, and which of those that this mode offers.
    fn draw_proviso(&mut self, mode: SubmitMode) -> Option<Proviso> {
        if !self.prng.chance(self.world.rates.proviso) {
            return None;
        }
        let span = self.prng.octaves(100, 1_000_000);
        let all = [Proviso::Within(span), Proviso::WithdrawAfter(span / 8), Proviso::InTerm(self.term)];
        let offered = match mode {
            SubmitMode::Submission => &all[..],
            SubmitMode::Session { .. } => &all[..2],
            SubmitMode::Proposal => &all[2..],
            SubmitMode::StreamItem { .. } | SubmitMode::AtStart => return None,
        };
        Some(offered[self.prng.below(offered.len() as u64) as usize])
    }

    /// Returns a random one of the nodes that serve clients.
    fn any_node(&mut self) -> usize {
        let (nodes, any) = (self.world.nodes(), self.prng.below(self.world.nodes() as u64) as usize);
        let serves = |node: &usize| self.shared.serving.get().contains(id_of(*node));
        (any..any + nodes).map(|node| node % nodes).find(serves).unwrap_or(any)
    }

    /// Decides whether to cancel the next request early, and after what time.
    fn draw_cancel(&mut self) -> Option<Micros> {
        self.prng.chance(self.world.rates.cancel).then(|| self.prng.octaves(10, 100_000))
    }

    /// Decides whether to send an invalid command, and returns it: it is too large or forbidden.
    fn draw_invalid_command(&mut self) -> Option<Rc<[u8]>> {
        self.prng.chance(self.world.rates.invalid).then(|| {
            let mut command = Command::proposal(self.id, u32::MAX, Op::Forbidden);
            if self.prng.below(2) == 0 {
                command.resize(self.world.size.command + 1, 0);
            }
            command.into()
        })
    }

    /// Handles the response to a command, unless it is to an earlier attempt.
    fn receive(&mut self, response: &Response) {
        let RequestKey { sequence, attempt, .. } = response.key;
        let is_meant =
            |sent: &PendingCommand| (sent.sequence, sent.attempts) == (sequence, attempt) && sent.expiry().is_some();
        let Some(position) = self.window.iter().position(is_meant) else { return };
        self.term = self.world.slots[response.node].status.get().map_or(self.term, |status| status.term);
        let verdict = match self.kind {
            _ if response.outcome == RequestOutcome::OtherFrontEnd => self.change_front_end(response.node),
            ClientKind::Submitter => self.receive_submission(position, response),
            ClientKind::Proposer => self.receive_proposal(position, response),
            ClientKind::Session => self.receive_in_session(position, response.outcome),
            ClientKind::Stream => self.receive_in_stream(response.outcome),
        };
        match verdict {
            Verdict::Done(reply) => self.complete(position, reply),
            Verdict::Again(pause) => self.window[position].state = CommandState::Waiting(self.world.now() + pause),
        }
    }

    fn receive_proposal(&mut self, position: usize, response: &Response) -> Verdict {
        Verdict::Again(match response.outcome {
            RequestOutcome::Applied(Some(reply)) if reply.took_effect() => return Verdict::Done(Some(reply)),
            RequestOutcome::NotLeader(Some(leader)) if leader != response.node => {
                self.node = leader;
                self.prng.between(100, 1_000)
            }
            RequestOutcome::NotLeader(_) | RequestOutcome::Disconnected => {
                self.node = self.any_node();
                self.prng.between(2_000, 40_000)
            }
            RequestOutcome::Busy | RequestOutcome::Refused => self.prng.between(500, 10_000),
            RequestOutcome::Applied(Some(_)) => {
                self.window[position].out_of_order += 1;
                self.prng.between(500, 2_000)
            }
            _ => self.prng.between(0, 5_000),
        })
    }

    fn complete(&mut self, position: usize, reply: Option<Reply>) {
        let (world, id, pending) = (&self.world, self.id, &mut self.window[position]);
        pending.state = CommandState::Done;
        let PendingCommand { sequence, attempts, process, .. } = *pending;
        let value = if let Some(Reply { effect: Effect::Applied(value), .. }) = reply { Some(value) } else { None };
        let op = Command::decode(&pending.command).map(|command| command.op);
        if let (Some(Op::Get { register } | Op::CompareAndSet { register, .. }), Some(value)) = (op, value) {
            self.known_registers[usize::from(register)] = value;
        }
        self.shared.done.update(|done| done + 1);
        self.shared.history.borrow_mut().complete(world.now(), process, value);
        let returned = world.checkers.borrow_mut().linearizability.check_returned(id, sequence);
        returned.unwrap_or_else(|what| world.report(Checker::Linearizability, None, what));
        world.trace(Source::Client(id), "complete", format_args!("command {sequence}, attempt {attempts}"));
        self.window.drain(..self.window.iter().take_while(|pending| pending.state == CommandState::Done).count());
    }

    /// Begins a read on a random node.
    fn read(&mut self) {
        let register = (self.prng.below(4) > 0).then(|| self.prng.below(REGISTERS as u64) as u8);
        let query = register.map_or(Query::CommandCount(self.id), Query::Register);
        let process = register.map(|register| self.shared.history.borrow_mut().invoke_read(self.world.now(), register));
        let (node, cancel_after, number) = (self.any_node(), self.draw_cancel(), self.begin_read());
        self.reads.insert(number, process);
        let key = RequestKey { client: self.id.into(), kind: RequestKind::Read, sequence: number, attempt: 0 };
        self.world.send_request(Request::new(key, node, RequestBody::Read(query, number), cancel_after));
    }

    /// Registers a read that begins now, and returns its number.
    fn begin_read(&mut self) -> u32 {
        self.reads_begun += 1;
        self.world.checkers.borrow_mut().linearizability.on_read_invoked(self.id, self.reads_begun);
        self.reads_begun
    }

    /// Completes a read. Returns its value, if it has one.
    fn end_read(&mut self, number: u32, outcome: RequestOutcome) -> Option<u64> {
        let (value, index) =
            if let RequestOutcome::Read { value, index } = outcome { (value, Some(index)) } else { (None, None) };
        self.world.checkers.borrow_mut().linearizability.on_read_returned(self.id, number, index);
        if let Some(process) = self.reads.remove(&number).flatten() {
            self.shared.history.borrow_mut().complete(self.world.now(), process, value);
        }
        value
    }
}

impl PendingCommand {
    /// Returns the time at which the command is repeated, if it is sent.
    const fn expiry(&self) -> Option<Micros> {
        if let CommandState::Sent(until) = self.state { Some(until) } else { None }
    }
}
