//! How a polled node serves its clients: submissions, reads and the operator's requests.

use std::task::Poll;

use quoring::client::Lost;
use quoring::plain::{self, RequestError};
use quoring::{Duration, Refused, Response, Role, Status};

use super::SimPlainNode;
use crate::Action;
use crate::sim::client::REQUEST_TIMEOUT;
use crate::sim::faults::NEW;
use crate::sim::node::{CLIENTS, Command, NodeSpec, Proviso, QueueKind, id_of};
use crate::sim::node::{Request, RequestBody, RequestOutcome, SubmitMode};
use crate::sim::world::{Micros, uncounted};

/// The requests of clients that wait for their results.
pub(super) struct Requests<'s> {
    spec: &'s NodeSpec,
    /// Whether the node promises that its commands take effect in order.
    keeps_order: bool,
    open: Vec<OpenRequest>,
}

struct OpenRequest {
    request: Request,
    handle: plain::Request,
    began_at: Micros,
    /// When its client tries to withdraw it; `Micros::MAX` for never.
    withdraw_at: Micros,
}

impl<'s> Requests<'s> {
    pub(super) fn new(spec: &'s NodeSpec, parallel: usize) -> Self {
        Self { spec, keeps_order: parallel == 1, open: Vec::with_capacity(CLIENTS) }
    }

    /// Hands the node all requests in the inbox.
    pub(super) fn begin_new(&mut self, node: &mut SimPlainNode<'_, '_>) {
        let (world, id) = (&self.spec.world, self.spec.node);
        let take = |kind| world.take_if(id, kind, |_| true);
        while let Some(request) = take(QueueKind::Others).or_else(|| take(QueueKind::Streams)) {
            let (began_at, withdraw_at) = match request.proviso {
                Some(Proviso::WithdrawAfter(span)) => (world.now(), world.now() + span),
                _ => (world.now(), Micros::MAX),
            };
            match self.begin(node, &request) {
                Ok(handle) => self.open.push(OpenRequest { request, handle, began_at, withdraw_at }),
                Err(outcome) => world.respond(id, request.key, outcome),
            }
        }
    }

    /// Withdraws the commands whose clients want that now, if they have not left the node.
    pub(super) fn withdraw(&mut self, node: &mut SimPlainNode<'_, '_>) {
        let (world, id) = (&self.spec.world, self.spec.node);
        self.open.retain_mut(|open| {
            if world.now() < open.withdraw_at {
                return true;
            }
            open.withdraw_at = Micros::MAX;
            match node.cancel(open.handle) {
                Ok(()) => world.respond(id, open.request.key, refuse(self.spec, &open.request.body, Refused::Canceled)),
                Err(RequestError::TooLate) => return true,
                Err(error) => world.report_failure(id, error),
            }
            false
        });
    }

    fn begin(&self, node: &mut SimPlainNode<'_, '_>, request: &Request) -> Result<plain::Request, RequestOutcome> {
        let begun = match &request.body {
            RequestBody::Apply(SubmitMode::Submission | SubmitMode::AtStart, command) => {
                // A command that is bound to a term has no result.
                self.submit(node, request, command).transpose().ok_or(RequestOutcome::Unknown)?
            }
            RequestBody::Read(..) => node.read(),
            RequestBody::Transfer(to) => node.transfer(to.map(id_of)),
            RequestBody::SetMembers(members) => node.set_members(*members),
            _ => return Err(RequestOutcome::OtherFrontEnd),
        };
        begun.map_err(|refused| refuse(self.spec, &request.body, refused))
    }

    fn submit(
        &self,
        node: &mut SimPlainNode<'_, '_>,
        request: &Request,
        command: &[u8],
    ) -> Result<Option<plain::Request>, Refused> {
        let (world, id) = (&self.spec.world, self.spec.node);
        world.on_submit(self.spec, request);
        let new_form = (node.command_version() >= NEW).then(|| uncounted(|| Command::in_new_form(command)));
        let command = new_form.as_deref().unwrap_or(command);
        let handle = match request.proviso {
            Some(Proviso::InTerm(term)) => node.try_propose_in_term(term, command).map(|_| None)?,
            Some(Proviso::Within(span)) => Some(node.submit_within(command, Duration(span))?),
            Some(Proviso::WithdrawAfter(_)) | None => Some(node.submit(command)?),
        };
        world.check_accepted_size(id, command.len());
        if let Some(ticket) = handle.and(request.body.ticket()) {
            let sender = (id, self.spec.start_count);
            world.observe(id, |checkers| checkers.submissions.on_queued(ticket, sender, self.keeps_order));
        }
        Ok(handle)
    }

    /// Answers the requests that have a result, and forgets those whose clients give up.
    pub(super) fn answer(&mut self, node: &mut SimPlainNode<'_, '_>, status: &Status) {
        let (world, id) = (&self.spec.world, self.spec.node);
        self.open.retain(|open| {
            let outcome = match node.result(open.handle) {
                Poll::Ready(result) => outcome(self.spec, &open.request, status, result),
                Poll::Pending if open.is_given_up(self.spec, status) => {
                    node.forget(open.handle).unwrap_or_else(|error| world.report_failure(id, error));
                    world.count_cancellation(&open.request);
                    RequestOutcome::Unknown
                }
                Poll::Pending => return true,
            };
            world.respond(id, open.request.key, outcome);
            false
        });
    }

    /// Returns when the next client cancels its request, or withdraws it.
    pub(super) fn next_timeout(&self) -> Micros {
        self.open.iter().map(|open| open.timeout().min(open.withdraw_at)).min().unwrap_or(Micros::MAX)
    }
}

impl OpenRequest {
    fn timeout(&self) -> Micros {
        self.request.cancel_after.map_or(Micros::MAX, |span| self.began_at + span)
    }

    /// Returns whether the client gives up. A removed node hears no leader, so a read there has a
    /// timeout. All other reads must end by themselves.
    fn is_given_up(&self, spec: &NodeSpec, status: &Status) -> bool {
        let may_be_removed = status.leader.is_none() && !spec.world.is_lasting_member(spec.node);
        let has_timeout = may_be_removed && matches!(self.request.body, RequestBody::Read(..));
        let now = spec.world.now();
        now >= self.timeout() || has_timeout && now >= self.began_at + REQUEST_TIMEOUT
    }
}

/// Shows a result to the checkers, and returns the outcome for the client.
fn outcome(
    spec: &NodeSpec,
    request: &Request,
    status: &Status,
    result: Result<Response, RequestError>,
) -> RequestOutcome {
    let (world, id) = (&spec.world, spec.node);
    match request.body {
        RequestBody::Transfer(to) => world.trace(id, "transfer", format_args!("to {to:?}: {:?}", result.map(drop))),
        RequestBody::SetMembers(to) => world.trace(id, "set members", format_args!("to {to}: {:?}", result.map(drop))),
        _ => {}
    }
    match (&request.body, result) {
        (body @ RequestBody::Apply(..), Ok(response)) => world.acknowledge(id, body, None, response),
        (&RequestBody::Read(query, number), Ok(_)) => {
            world.count_action(if status.role == Role::Leader {
                Action::ReadsAtLeader
            } else {
                Action::ReadsAtFollower
            });
            world.read_state(id, query, (request.key.client as u8, number), status.applied.0)
        }
        (RequestBody::Transfer(_), Ok(_)) => {
            world.count_action(Action::Transfers);
            RequestOutcome::Done
        }
        (_, Ok(_)) => RequestOutcome::Done,
        (body, Err(RequestError::Refused(refused))) => refuse(spec, body, refused),
        (_, Err(RequestError::Lost(Lost::Halted))) => RequestOutcome::Disconnected,
        (_, Err(RequestError::Lost(_))) => RequestOutcome::Unknown,
        (_, Err(RequestError::Transfer(_) | RequestError::Members(_))) => RequestOutcome::Busy,
        (_, Err(error)) => {
            world.report_failure(id, error);
            RequestOutcome::Disconnected
        }
    }
}

fn refuse(spec: &NodeSpec, body: &RequestBody, refused: Refused) -> RequestOutcome {
    let outcome = spec.world.refuse_command(spec.node, body, refused);
    match refused {
        // A removed node keeps its requests until it is added again, so try another one.
        Refused::TooManyPending => RequestOutcome::NotLeader(None),
        _ => outcome,
    }
}
