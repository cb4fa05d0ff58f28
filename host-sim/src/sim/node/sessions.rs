//! The sessions of an asynchronous node. A client keeps its `Session` from one command to the next,
//! so the `Session` counts the commands by itself.

use std::cell::RefCell;

use quoring::client::{Lost, SessionId};
use quoring::{Duration, Instant, ProposeError, Refused, Session};

use super::{MAX_CLIENTS, NodeSpec, Proviso, Request, RequestBody, RequestOutcome, Sim, SimNode};
use crate::sim::world::World;
use crate::{Action, Checker};

type SimSession<'a> = Session<'a, Sim<'a>>;

/// For each client, the `Session` that it has used last on this node, and its handle.
#[derive(Default)]
pub(super) struct KeptSessions<'a>([RefCell<Option<(u32, SimSession<'a>)>>; MAX_CLIENTS]);

impl<'a> KeptSessions<'a> {
    /// Opens a session, and keeps it under this handle.
    pub(super) async fn open(&self, spec: &NodeSpec, node: SimNode<'a>, client: usize, handle: u32) -> RequestOutcome {
        match open(spec, node).await {
            Ok(session) => {
                let id = session.id();
                self.0[client].replace(Some((handle, session)));
                RequestOutcome::SessionOpened(id)
            }
            Err(outcome) => outcome,
        }
    }

    /// Sends the command with this number. The session is resumed unless the handle is kept here.
    pub(super) async fn send(
        &self,
        spec: &NodeSpec,
        node: SimNode<'a>,
        request: &Request,
        (id, number, handle): (SessionId, u32, u32),
    ) -> RequestOutcome {
        let place = &self.0[request.key.client];
        let kept = place.take().filter(|(kept, _)| *kept == handle);
        let mut session = kept.map_or_else(|| node.resume_session(id, number), |(_, session)| session);
        let next = session.next_sequence();
        if next != number {
            let what = format_args!("session {id} continues with command {next}; its results call for {number}");
            spec.world.report(Checker::Sessions, spec.node, what);
        }
        let outcome = send(spec, &mut session, request).await;
        place.replace(Some((handle, session)));
        outcome
    }
}

/// Sends a command in a session of its own.
pub(super) async fn send_in_new_session(spec: &NodeSpec, node: SimNode<'_>, request: &Request) -> RequestOutcome {
    match open(spec, node).await {
        Ok(mut session) => send(spec, &mut session, request).await,
        Err(outcome) => outcome,
    }
}

async fn open<'a>(spec: &NodeSpec, node: SimNode<'a>) -> Result<SimSession<'a>, RequestOutcome> {
    let (world, id) = (&spec.world, spec.node);
    let session = node.session().await.map_err(|error| match error {
        ProposeError::Refused(refused @ (Refused::Unsupported | Refused::Rejected(_))) => {
            world.report_failure(id, format_args!("opens no session: {refused}"));
            RequestOutcome::Disconnected
        }
        ProposeError::Refused(refused) => world.refuse(id, refused),
        ProposeError::Lost(_) => RequestOutcome::Unknown,
    })?;
    world.count_action(Action::SessionsOpened);
    world.trace(id, "session", format_args!("{} opened", session.id()));
    world.check(Checker::Sessions, id, |all| all.sessions.check_new_id(session.id().client, id, spec.start_count));
    Ok(session)
}

/// Makes the call. The command keeps its form, because a retry must have the same bytes.
async fn send(spec: &NodeSpec, session: &mut SimSession<'_>, of: &Request) -> RequestOutcome {
    let (world, id, number) = (&spec.world, spec.node, session.next_sequence());
    let RequestBody::Apply(_, command) = &of.body else { return RequestOutcome::Unknown };
    world.on_submit(spec, of);
    let result = match of.proviso {
        Some(Proviso::Within(span)) => {
            let now = Instant(world.slots[id].clock.borrow().local_time(world.now()));
            session.propose_before(command, now + Duration(span)).await
        }
        Some(Proviso::WithdrawAfter(span)) => {
            session.propose_unless(command, world.sleep_until(world.now() + span)).await
        }
        Some(Proviso::InTerm(_)) | None => session.propose(command).await,
    };
    match result {
        Ok(response) => world.acknowledge(id, &of.body, None, response),
        // This says nothing about the calls before the session was resumed. The client tries again.
        Err(ProposeError::Refused(Refused::TooManyPending)) => RequestOutcome::Busy,
        Err(ProposeError::Refused(refused)) => {
            world.refuse_command(id, &of.body, refused);
            RequestOutcome::Refused
        }
        Err(ProposeError::Lost(lost)) => world.lose_command(id, session.id(), number, lost),
    }
}

impl World {
    /// Returns the outcome for the client of a session command that is lost.
    fn lose_command(&self, id: usize, session: SessionId, number: u32, lost: Lost) -> RequestOutcome {
        self.trace(id, "session", format_args!("{session}, command {number}: {lost:?}"));
        match lost {
            Lost::SessionExpired => {
                self.count_action(Action::SessionsExpired);
                self.check(Checker::Sessions, id, |checkers| checkers.sessions.check_expired(session));
                RequestOutcome::SessionExpired
            }
            Lost::Superseded => {
                self.check(Checker::Sessions, id, |checkers| checkers.sessions.check_superseded(session, number));
                RequestOutcome::Unknown
            }
            Lost::Halted => RequestOutcome::Disconnected,
            _ => RequestOutcome::Unknown,
        }
    }
}
