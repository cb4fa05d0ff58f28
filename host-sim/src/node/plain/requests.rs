//! The service of a plain node for clients: submissions, reads and the operator's requests.

use std::task::Poll;

use quoring::plain::{self, RequestError};
use quoring::{Lost, Refused, Response, Role, Status};

use super::SimPlainNode;
use crate::client::REQUEST_TIMEOUT;
use crate::faults::NEW;
use crate::node::{CLIENTS, Command, NodeSpec, QueueKind, Request, RequestBody, RequestOutcome, SubmitMode, id_of};
use crate::world::{Micros, uncounted};
use crate::{Action, Checker};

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
            match self.begin(node, &request.body) {
                Ok(handle) => self.open.push(OpenRequest { request, handle, began_at: world.now() }),
                Err(outcome) => world.respond(id, request.key, outcome),
            }
        }
    }

    fn begin(&self, node: &mut SimPlainNode<'_, '_>, body: &RequestBody) -> Result<plain::Request, RequestOutcome> {
        let begun = match body {
            RequestBody::Apply(SubmitMode::Submission(ticket), command) => self.submit(node, *ticket, command),
            RequestBody::Read(..) => node.read(),
            RequestBody::Transfer(to) => node.transfer(to.map(id_of)),
            RequestBody::SetMembers(members) => node.set_members(*members),
            _ => return Err(RequestOutcome::OtherFrontEnd),
        };
        begun.map_err(|refused| refuse(self.spec, body, refused))
    }

    fn submit(&self, node: &mut SimPlainNode<'_, '_>, ticket: u32, command: &[u8]) -> Result<plain::Request, Refused> {
        let (world, id) = (&self.spec.world, self.spec.node);
        if self.keeps_order {
            world.observe(id, |checkers| checkers.submissions.on_queued(ticket, (id, self.spec.start_count)));
        }
        let new_form = (node.command_version() >= NEW).then(|| uncounted(|| Command::in_new_form(command)));
        let handle = node.submit(new_form.as_deref().unwrap_or(command))?;
        world.check_accepted_size(id, command.len());
        Ok(handle)
    }

    /// Answers the requests that have a result, and forgets those whose clients give up.
    pub(super) fn answer(&mut self, node: &mut SimPlainNode<'_, '_>, status: &Status) {
        let (world, id) = (&self.spec.world, self.spec.node);
        self.open.retain(|open| {
            let outcome = match node.result(open.handle) {
                Poll::Ready(result) => outcome(self.spec, &open.request, status, result),
                Poll::Pending if open.is_given_up(world.now(), status) => {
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

    /// Returns when the next client cancels its request.
    pub(super) fn next_timeout(&self) -> Micros {
        self.open.iter().map(OpenRequest::timeout).min().unwrap_or(Micros::MAX)
    }
}

impl OpenRequest {
    fn timeout(&self) -> Micros {
        self.request.cancel_after.map_or(Micros::MAX, |span| self.began_at + span)
    }

    /// Returns whether the client gives up. A removed node hears no leader, so a read on a node
    /// without a leader has a timeout. All other reads must end by themselves.
    fn is_given_up(&self, now: Micros, status: &Status) -> bool {
        let lacks_leader = matches!(self.request.body, RequestBody::Read(..)) && status.leader.is_none();
        now >= self.timeout() || lacks_leader && now >= self.began_at + REQUEST_TIMEOUT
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
    if let RequestBody::Apply(SubmitMode::Submission(ticket), _) = *body {
        spec.world.check(Checker::Sessions, spec.node, |checkers| checkers.check_refusal(ticket, refused));
    }
    match refused {
        // A removed node keeps its requests until it is added again, so try another one.
        Refused::TooManyPending => RequestOutcome::NotLeader(None),
        _ => spec.world.refuse(spec.node, refused),
    }
}
