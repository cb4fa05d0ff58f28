//! The queues of client requests at a node.
//!
//! Each request gets exactly one response. If the node loses power, that is
//! [`RequestOutcome::Disconnected`].

use std::collections::VecDeque;
use std::rc::Rc;
use std::task::{Poll, Waker};

use quoring::Members;
use quoring::client::SessionId;
use quoring::status::Term;

use super::{Command, Op, Query, Reply, Route};
use crate::sim::client::REQUEST_TIMEOUT;
use crate::sim::world::{Micros, SimEvent, World, uncounted};

/// The time that a request or a response takes between a client and a node.
const CLIENT_LATENCY: Micros = 100;

/// Identifies one attempt of a client, so that the client can match the response to it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RequestKey {
    pub(crate) client: usize,
    pub(crate) kind: RequestKind,
    /// The number of the command or read, counted by the client.
    pub(crate) sequence: u32,
    pub(crate) attempt: u32,
}

/// The part of a client that waits for the response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RequestKind {
    /// A command, or the session or stream that it is to be sent in.
    Command,
    Read,
    /// None: the client ignores the response.
    Unawaited,
}

#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) key: RequestKey,
    pub(crate) node: usize,
    pub(crate) body: RequestBody,
    /// The client cancels the request after this time.
    pub(crate) cancel_after: Option<Micros>,
    pub(crate) proviso: Option<Proviso>,
}

/// A condition under which a command must not take effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Proviso {
    /// It expires after this time.
    Within(Micros),
    /// The client withdraws it after this time, unless it has left the node.
    WithdrawAfter(Micros),
    /// Only the leader of this term may accept it.
    InTerm(Term),
}

impl Request {
    pub(crate) const fn new(key: RequestKey, node: usize, body: RequestBody, cancel_after: Option<Micros>) -> Self {
        Self { key, node, body, cancel_after, proviso: None }
    }

    /// Returns a request for a command without effect, which each node with a log accepts.
    pub(crate) fn greeting(client: usize, node: usize, ticket: u32) -> Self {
        let command = Command::with_route(&Command::proposal(0, u32::MAX, Op::Greeting), Route::Ticket(ticket));
        let key = RequestKey { client, kind: RequestKind::Unawaited, sequence: ticket, attempt: 0 };
        Self::new(key, node, RequestBody::Apply(SubmitMode::AtStart, command.into()), Some(REQUEST_TIMEOUT))
    }
}

#[derive(Clone, Debug)]
pub(crate) enum RequestBody {
    Apply(SubmitMode, Rc<[u8]>),
    /// Open a session, and keep it under this handle.
    OpenSession(u32),
    OpenStream(u32),
    CloseStream(u32),
    /// Answer a query. The number identifies the read for the checkers.
    Read(Query, u32),
    /// Transfer leadership to this node, or to any.
    Transfer(Option<usize>),
    SetMembers(Members),
}

impl RequestBody {
    pub(crate) fn ticket(&self) -> Option<u32> {
        if let Self::Apply(_, command) = self { Command::ticket(command) } else { None }
    }
}

/// The way in which a command is submitted to a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SubmitMode {
    /// As a proposal, which only the leader accepts.
    Proposal,
    /// As the command with this number of a session. Calls with the same `handle` use the same
    /// `Session`.
    Session {
        session: SessionId,
        number: u32,
        handle: u32,
    },
    StreamItem {
        stream: u32,
        item: u32,
    },
    /// To a polled node.
    Submission,
    /// By the firmware at its start, or by the probe. An asynchronous node opens a session for it.
    AtStart,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Response {
    pub(crate) key: RequestKey,
    pub(crate) node: usize,
    pub(crate) outcome: RequestOutcome,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RequestOutcome {
    /// The command was applied. The application may have given no reply.
    Applied(Option<Reply>),
    SessionOpened(SessionId),
    StreamOpened,
    /// The stream was closed, leadership was transferred, or the members were changed.
    Done,
    /// The result of the query in the state after entry `index`.
    Read {
        value: Option<u64>,
        index: u64,
    },
    /// The node is not the leader. It names the leader if it knows one.
    NotLeader(Option<usize>),
    /// The node or the leader has no space for the request now.
    Busy,
    /// The command may or may not be applied.
    Unknown,
    /// The command was not stored and will never be applied.
    NotStored,
    SessionExpired,
    /// The node is down, or lost power before it responded.
    Disconnected,
    /// The node has refused the command permanently.
    Refused,
    /// Only a node with the other front end serves such requests.
    OtherFrontEnd,
}

#[derive(Default)]
pub(crate) struct Inbox {
    /// Whether the node accepts requests. Otherwise they get `Disconnected` at once.
    pub(crate) is_open: bool,
    queues: [Queue; 2],
    /// Requests that the node has taken from a queue and not answered.
    in_progress: Vec<RequestKey>,
}

#[derive(Default)]
struct Queue {
    requests: VecDeque<Request>,
    waker: Option<Waker>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum QueueKind {
    /// Requests to open and close streams, and their items.
    Streams,
    Others,
}

impl Inbox {
    pub(super) fn wake_on_arrival(&mut self, waker: &Waker) {
        for queue in &mut self.queues {
            queue.waker.get_or_insert_with(|| waker.clone());
        }
    }

    /// Whether no client waits for a response.
    pub(crate) fn is_idle(&self) -> bool {
        self.in_progress.is_empty() && self.queues.iter().all(|queue| queue.requests.is_empty())
    }
}

impl World {
    pub(crate) fn send_request(&self, request: Request) {
        let is_write = !matches!(request.body, RequestBody::Read(..) | RequestBody::Transfer(_));
        let begins = if is_write { self.writes_paused_until.get() } else { 0 };
        self.schedule(self.now().max(begins) + CLIENT_LATENCY, SimEvent::RequestArrival(request));
    }

    pub(crate) fn receive_request(&self, request: Request) {
        let inbox = &mut *self.slots[request.node].inbox.borrow_mut();
        if !inbox.is_open {
            return self.send_response(request.node, request.key, RequestOutcome::Disconnected);
        }
        let kind = match request.body {
            RequestBody::Apply(SubmitMode::StreamItem { .. }, _) => QueueKind::Streams,
            RequestBody::OpenStream(_) | RequestBody::CloseStream(_) => QueueKind::Streams,
            _ => QueueKind::Others,
        };
        let queue = &mut inbox.queues[kind as usize];
        queue.requests.push_back(request);
        queue.waker.take().into_iter().for_each(Waker::wake);
    }

    /// Takes the next request from a queue. Waits if there is none.
    pub(crate) async fn next_request(&self, node: usize, kind: QueueKind) -> Request {
        std::future::poll_fn(|cx| {
            let Some(request) = self.take_if(node, kind, |_| true) else {
                self.slots[node].inbox.borrow_mut().queues[kind as usize].waker = Some(cx.waker().clone());
                return Poll::Pending;
            };
            Poll::Ready(request)
        })
        .await
    }

    /// Takes the next request from a queue if there is one and it `fits`.
    pub(crate) fn take_if(&self, node: usize, kind: QueueKind, fits: impl Fn(&Request) -> bool) -> Option<Request> {
        let Inbox { queues, in_progress, .. } = &mut *self.slots[node].inbox.borrow_mut();
        let key = queues[kind as usize].requests.front().filter(|request| fits(request))?.key;
        uncounted(|| in_progress.push(key));
        queues[kind as usize].requests.pop_front()
    }

    /// Answers a request that the node has taken.
    pub(crate) fn respond(&self, node: usize, key: RequestKey, outcome: RequestOutcome) {
        self.slots[node].inbox.borrow_mut().in_progress.retain(|other| *other != key);
        self.send_response(node, key, outcome);
    }

    /// Answers all open requests with `Disconnected`, and all later ones until the inbox is opened.
    pub(crate) fn close_inbox(&self, node: usize) {
        let Inbox { queues, in_progress, .. } = self.slots[node].inbox.take();
        let queued = queues.into_iter().flat_map(|queue| queue.requests).map(|request| request.key);
        for key in in_progress.into_iter().chain(queued) {
            self.send_response(node, key, RequestOutcome::Disconnected);
        }
    }

    fn send_response(&self, node: usize, key: RequestKey, outcome: RequestOutcome) {
        self.schedule_after(CLIENT_LATENCY, SimEvent::ResponseArrival(Response { key, node, outcome }));
    }
}
