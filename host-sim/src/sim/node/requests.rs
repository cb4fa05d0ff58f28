//! The tasks of a node that serve client requests, except those about streams.
//!
//! A dispatcher takes requests from the inbox in order. It hands each to one of a fixed number of
//! workers, which waits for the result.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use embassy_futures::select::{Either, select};
use quoring::client::{Lost, Proposal};
use quoring::status::EntryId;
use quoring::{Halt, NodeId, ProposeError, Refused, Response, Role};

use super::inbox::{Proviso, QueueKind, Request, RequestBody, RequestOutcome, SubmitMode};
use super::sessions::{KeptSessions, send_in_new_session};
use super::{Command, NodeSpec, Query, Reply, Sim, SimNode, WaitingTask};
use crate::sim::client::REQUEST_TIMEOUT;
use crate::sim::faults::NEW;
use crate::sim::world::{Micros, World, uncounted};
use crate::{Action, Checker, Fault, PlantedFault};

/// The number of requests that a node works on at a time. It is larger than the number of proposals
/// that fit into the node's memory, so that the node must refuse some.
pub(crate) const WORKERS: usize = 16;

#[derive(Default)]
pub(crate) struct Workers<'a> {
    each: [Worker<'a>; WORKERS],
    dispatcher: WaitingTask,
    sessions: KeptSessions<'a>,
}

#[derive(Default)]
struct Worker<'a> {
    job: RefCell<Option<(Request, Option<Proposal<'a, Sim<'a>>>)>>,
    /// Whether the worker has a job, finished or not yet begun.
    is_busy: Cell<bool>,
    waker: WaitingTask,
}

/// Takes requests from the inbox in order and assigns each to a free worker.
pub(crate) async fn dispatch_requests<'a>(spec: &NodeSpec, node: SimNode<'a>, workers: &Workers<'a>) -> Halt {
    let (world, id) = (&spec.world, spec.node);
    loop {
        let worker = workers.dispatcher.wait_for(|| workers.each.iter().find(|worker| !worker.is_busy.get())).await;
        let request = world.next_request(id, QueueKind::Others).await;
        // A request that can be canceled waits for space in the node; any other is refused at once,
        // and so is one that is bound to a term.
        let is_at_once = request.cancel_after.is_none() || request.proviso.is_some();
        let pending = match &request.body {
            RequestBody::Apply(SubmitMode::Proposal, command) if is_at_once => {
                world.on_submit(spec, &request);
                let proposal = match request.proviso {
                    Some(Proviso::InTerm(term)) => node.try_propose_in_term(term, &in_newest_form(node, command)),
                    _ => node.try_propose(&in_newest_form(node, command)),
                };
                if proposal.is_ok() {
                    world.check_accepted_size(id, command.len());
                }
                proposal.map(Some)
            }
            _ => Ok(None),
        };
        match pending {
            Ok(pending) => {
                worker.is_busy.set(true);
                worker.job.replace(Some((request, pending)));
                worker.waker.wake();
            }
            Err(error) => world.respond(id, request.key, world.refuse_command(id, &request.body, error)),
        }
    }
}

fn in_newest_form<'c>(node: SimNode<'_>, command: &'c [u8]) -> Cow<'c, [u8]> {
    if node.command_version() >= NEW { uncounted(|| Command::in_new_form(command)).into() } else { command.into() }
}

pub(crate) async fn run_worker<'a>(spec: &NodeSpec, node: SimNode<'a>, workers: &Workers<'a>, number: usize) -> Halt {
    let (world, id, worker) = (&spec.world, spec.node, &workers.each[number]);
    loop {
        let (request, pending) = worker.waker.wait_for(|| worker.job.take()).await;
        let outcome = match pending {
            Some(pending) => Some(await_response(spec, &request.body, pending).await),
            None => world.unless_cancelled(&request, execute(spec, node, &workers.sessions, &request)).await,
        };
        world.respond(id, request.key, outcome.unwrap_or(RequestOutcome::Unknown));
        worker.is_busy.set(false);
        workers.dispatcher.wake();
    }
}

/// Waits until an accepted proposal is applied or lost.
async fn await_response(spec: &NodeSpec, body: &RequestBody, pending: Proposal<'_, Sim<'_>>) -> RequestOutcome {
    let place = Some(EntryId { index: pending.index(), term: pending.term() });
    let acknowledge = |response| spec.world.acknowledge(spec.node, body, place, response);
    if spec.world.has_planted(PlantedFault::EarlyAcknowledgement) {
        acknowledge(Response::EMPTY);
    }
    pending.await.map_or(RequestOutcome::Unknown, acknowledge)
}

/// Makes the call of the node's API that the request asks for.
async fn execute<'a>(spec: &NodeSpec, node: SimNode<'a>, kept: &KeptSessions<'a>, request: &Request) -> RequestOutcome {
    let (world, id, body) = (&*spec.world, spec.node, &request.body);
    match body {
        &RequestBody::Apply(SubmitMode::Session { session, number, handle }, _) => {
            kept.send(spec, node, request, (session, number, handle)).await
        }
        RequestBody::Apply(SubmitMode::AtStart, _) => send_in_new_session(spec, node, request).await,
        RequestBody::Apply(SubmitMode::Submission, _) => RequestOutcome::OtherFrontEnd,
        RequestBody::Apply(_, command) => match node.propose(&in_newest_form(node, command)).await {
            Ok(response) => world.acknowledge(id, body, None, response),
            Err(ProposeError::Lost(_)) => RequestOutcome::Unknown,
            Err(ProposeError::Refused(error)) => world.refuse_command(id, body, error),
        },
        RequestBody::OpenSession(handle) => kept.open(spec, node, request.key.client, *handle).await,
        RequestBody::Read(query, number) => read(spec, node, *query, (request.key.client as u8, *number)).await,
        RequestBody::Transfer(to) => {
            let to = to.and_then(|to| NodeId::new(to as u8));
            let result = node.transfer(to).await;
            world.trace(id, "transfer", format_args!("to {to:?}: {result:?}"));
            match result.inspect(|_| world.count_action(Action::Transfers)) {
                Ok(_) => RequestOutcome::Done,
                Err(quoring::members::TransferError::Refused(Refused::Halted)) => RequestOutcome::Disconnected,
                Err(_) => RequestOutcome::Busy,
            }
        }
        RequestBody::SetMembers(members) => {
            let result = node.set_members(*members).await;
            world.trace(id, "set members", format_args!("to {members}: {result:?}"));
            match result {
                Ok(()) => RequestOutcome::Done,
                Err(quoring::members::MembersError::Refused(error)) => world.refuse(id, error),
                Err(_) => RequestOutcome::Busy,
            }
        }
        // These requests are in the other queue.
        RequestBody::OpenStream(_) | RequestBody::CloseStream(_) => RequestOutcome::Disconnected,
    }
}

/// Reads the application's state as soon as the node allows it.
async fn read(spec: &NodeSpec, node: SimNode<'_>, query: Query, read: (u8, u32)) -> RequestOutcome {
    let (world, id) = (&spec.world, spec.node);
    let mut reading = pin!(node.read());
    let at_once = poll_fn(|cx| Poll::Ready(reading.as_mut().poll(cx))).await;
    let by_lease = at_once.is_ready() && spec.config.lease_drift.is_some() && world.nodes() > 1;
    let result = if let Poll::Ready(result) = at_once { result } else { reading.await };
    // There must be no `await` from here on: the state must be the one that the node allowed to
    // read.
    let wanted = match result {
        Ok(wanted) => wanted.0,
        Err(Refused::NoLeader) => return RequestOutcome::NotLeader(None),
        Err(Refused::NotMember) if !node.status().is_recovering => return RequestOutcome::NotLeader(None),
        Err(_) => return RequestOutcome::Disconnected,
    };
    let is_leader = node.status().role == Role::Leader;
    world.count_action(if is_leader { Action::ReadsAtLeader } else { Action::ReadsAtFollower });
    if by_lease && is_leader {
        world.count_action(Action::LeaseReads);
    }
    world.read_state(id, query, read, wanted)
}

impl World {
    /// Does the work for a request, unless its client cancels it first.
    pub(crate) async fn unless_cancelled<T>(&self, request: &Request, work: impl Future<Output = T>) -> Option<T> {
        let cancelled = self.sleep_until(self.now().saturating_add(request.cancel_after.unwrap_or(Micros::MAX)));
        if let Either::First(result) = select(work, cancelled).await {
            return Some(result);
        }
        self.count_cancellation(request);
        None
    }

    /// Counts a request that was canceled early. The normal timeout is not an injected fault.
    pub(super) fn count_cancellation(&self, request: &Request) {
        if request.cancel_after.is_some_and(|span| span < REQUEST_TIMEOUT) {
            self.count_fault(Fault::Cancelled);
        }
    }

    pub(super) fn check_accepted_size(&self, id: usize, len: usize) {
        if len > self.size.command {
            self.report(Checker::Contracts, id, format_args!("accepted a command of {len} bytes, above its limit"));
        }
    }

    /// Answers a read from the application's state, which must have reached entry `wanted`.
    pub(super) fn read_state(&self, id: usize, query: Query, read: (u8, u32), wanted: u64) -> RequestOutcome {
        let application = self.slots[id].application.borrow();
        let (value, applied) = (application.machine.query(query), application.applied);
        self.trace(
            id,
            "read",
            format_args!("{query:?} is {value:?} after entry {applied}; entry {wanted} was required"),
        );
        self.check(Checker::Linearizability, id, |checkers| {
            checkers.check_read_index(wanted, applied)?;
            checkers.linearizability.check_read(read, applied.max(wanted), query, value)
        });
        RequestOutcome::Read { value, index: applied.max(wanted) }
    }

    /// Reports an applied command to the checkers, and returns the outcome for the client.
    pub(super) fn acknowledge(
        &self,
        id: usize,
        body: &RequestBody,
        place: Option<EntryId>,
        response: Response,
    ) -> RequestOutcome {
        let RequestBody::Apply(mode, command) = body else { return RequestOutcome::Unknown };
        let reply = Reply::decode(&response);
        if reply.is_none() && !response.is_empty() {
            self.report(Checker::Linearizability, id, format_args!("answered with {response:?}, which is no reply"));
        }
        self.observe(id, |checkers| checkers.on_response(*mode, command, place, reply));
        RequestOutcome::Applied(reply)
    }

    /// Tells the checkers that this node gets a command now, and on what condition.
    pub(super) fn on_submit(&self, spec: &NodeSpec, request: &Request) {
        let Some(ticket) = request.body.ticket() else { return };
        self.observe(spec.node, |checkers| checkers.submissions.on_call(ticket, self.now(), request.proviso));
    }

    /// Reports a refused command to the checkers, and returns the outcome for the client.
    pub(super) fn refuse_command(&self, id: usize, body: &RequestBody, refused: Refused) -> RequestOutcome {
        if let Some(ticket) = body.ticket() {
            self.trace(id, "refuse", format_args!("ticket {ticket}: {refused:?}"));
            // The client of a session checks this itself: see `receive_refusal`.
            if !matches!(body, RequestBody::Apply(SubmitMode::Session { .. }, _)) {
                self.check(Checker::Sessions, id, |checkers| checkers.submissions.check_refusal(ticket));
            }
        }
        match (refused, body) {
            (Refused::Rejected(_), RequestBody::Apply(_, command)) if Command::is_forbidden(command) => {}
            (Refused::Rejected(_) | Refused::Unsupported, RequestBody::Apply(..)) => {
                self.report_failure(id, format_args!("refused a valid command: {refused}"));
            }
            (Refused::Expired, _) => self.count_fault(Fault::ExpiredCommands),
            (Refused::Canceled, _) => self.count_fault(Fault::WithdrawnCommands),
            (Refused::TermEnded, _) => self.count_fault(Fault::EndedTerms),
            _ => {}
        }
        self.refuse(id, refused)
    }

    /// Returns the outcome for the client of a refused request.
    pub(crate) fn refuse(&self, id: usize, error: Refused) -> RequestOutcome {
        match error {
            Refused::NotLeader { leader } => RequestOutcome::NotLeader(Some(leader.get().into())),
            Refused::NoLeader | Refused::NotMember => RequestOutcome::NotLeader(None),
            Refused::TooLarge { .. } => RequestOutcome::Refused,
            Refused::Rejected(_) => {
                self.count_action(Action::Rejected);
                self.trace(id, "reject", "a forbidden command");
                RequestOutcome::Refused
            }
            Refused::Halted => RequestOutcome::Disconnected,
            _ => RequestOutcome::Busy,
        }
    }

    /// Reports a lost item of a stream to the checkers, and returns the outcome for the client.
    pub(crate) fn lose_item(&self, id: usize, body: &RequestBody, lost: Lost) -> RequestOutcome {
        match (lost, body) {
            (Lost::NotStored, &RequestBody::Apply(SubmitMode::StreamItem { stream, item }, _)) => {
                self.check(Checker::Streams, id, |checkers| checkers.streams.check_not_stored(stream, item));
                RequestOutcome::NotStored
            }
            (Lost::Halted, _) => RequestOutcome::Disconnected,
            _ => RequestOutcome::Unknown,
        }
    }
}
