//! A polled node in its main loop.
//!
//! The loop polls the node only when the node has asked for it, a message has arrived, or the test
//! has made a request. So a node that asks too late lets time pass, as a lost wake-up does.

use std::cell::{RefCell, RefMut};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};

use embassy_futures::select::select;
use embassy_futures::yield_now;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::signal::Signal;
use quoring::client::Lost;
use quoring::clock::OnBoard;
use quoring::members::Admit;
use quoring::plain::{self, PlainEntry, PlainNode, PlainResources, Request, RequestError};
use quoring::plain::{SnapshotContext, StateMachine, StateRefused};
use quoring::state::DigestWriter;
use quoring::status::EntryId;
use quoring::{Clock, Config, Instant, ProposeError, Refused, Response};
use quoring::{SaveError, Timestamp, UpdateError};

use crate::member::PEERS;
use crate::{BoardClock, NotStarted, Processor, Store, leak};

/// The polled node of a [`Member`](crate::Member).
pub type Plain = PlainNode<'static, Store, dyn plain::Link, OnBoard<BoardClock>>;

/// The body of a main loop. It calls [`MainLoop::poll`], and returns the time of its next call.
pub type Round = Box<dyn FnMut() -> Result<Instant, UpdateError>>;

/// A function that starts a polled node in new memory of certain sizes.
pub(crate) type PlainMemory =
    fn(&Config, Store, &'static mut dyn plain::Link, OnBoard<BoardClock>) -> Result<Plain, NotStarted>;

/// Returns the usual memory with these parameters of [`PlainResources`].
pub(crate) fn plain_sized<const REQUESTS: usize, const SESSIONS: usize>() -> PlainMemory {
    |config, store, link, clock| {
        let memory = leak(PlainResources::<256, 64, PEERS, 256, REQUESTS, SESSIONS>::new());
        Plain::start(config, leak(store), link, clock, memory)
    }
}

type RequestResult = Result<Response, RequestError>;
type ResultSignal = Signal<NoopRawMutex, RequestResult>;

/// A polled node, and the clients that wait for it.
pub struct MainLoop {
    node: RefCell<Plain>,
    processor: &'static Processor,
    /// The requests whose results the loop fetches after each poll.
    requests: RefCell<Vec<(Request, Rc<ResultSignal>)>>,
    /// The entries that [`propose`](Self::propose) waits for, with their responses.
    proposals: RefCell<Vec<(EntryId, Option<Response>)>>,
    /// The tasks that wait for the next poll.
    watchers: RefCell<Vec<Waker>>,
}

impl MainLoop {
    pub(crate) fn new(node: Plain, processor: &'static Processor) -> &'static Self {
        let (requests, proposals, watchers) = Default::default();
        leak(Self { node: node.into(), processor, requests, proposals, watchers })
    }

    /// Calls `round` whenever the node has work, until it halts. Panics at any other error.
    pub(crate) async fn run(&self, mut round: Round, clock: OnBoard<BoardClock>) {
        loop {
            self.processor.begin_poll().await;
            let polled = round();
            self.look().assert_invariants();
            self.fetch_results();
            self.watchers.take().into_iter().for_each(Waker::wake);
            let next = match polled {
                Ok(next) => next,
                Err(UpdateError::Halted(_)) => return,
                Err(error) => panic!("the application has failed: {error}"),
            };
            self.processor.catch_up().await;
            select(self.processor.wait_for_interrupt(), clock.sleep_until(next)).await;
            yield_now().await;
        }
    }

    /// Polls the node. All applications share one compiled node this way.
    pub fn poll(&self, state: &mut dyn StateMachine) -> Result<Instant, UpdateError> {
        self.look().poll(&mut Observed { state, proposals: &self.proposals })
    }

    /// Returns the node for a request. The loop polls it afterwards.
    pub fn node(&self) -> RefMut<'_, Plain> {
        self.processor.interrupt().wake();
        self.look()
    }

    /// Returns the node for a call that needs no poll.
    pub fn look(&self) -> RefMut<'_, Plain> {
        self.node.borrow_mut()
    }

    /// Makes a request, and waits for its result.
    pub async fn request(&self, make: impl FnOnce(&mut Plain) -> Result<Request, Refused>) -> RequestResult {
        let request = make(&mut self.node()).map_err(RequestError::Refused)?;
        self.result(request).await
    }

    /// Waits for the result of a request. If the future is dropped, so is the result.
    pub async fn result(&self, request: Request) -> RequestResult {
        let signal = Rc::new(Signal::new());
        self.requests.borrow_mut().push((request, Rc::clone(&signal)));
        self.fetch_results();
        signal.wait().await
    }

    /// Takes back a request, and stops waiting for its result.
    pub(crate) fn cancel(&self, request: Request) -> Result<(), RequestError> {
        self.node().cancel(request)?;
        self.requests.borrow_mut().retain(|(other, _)| *other != request);
        Ok(())
    }

    /// Appends a command in the current term.
    pub(crate) fn try_propose(&self, command: &[u8]) -> Result<EntryId, Refused> {
        let term = self.look().status().term;
        let entry = self.look().try_propose_in_term(term, command)?;
        self.processor.interrupt().wake();
        Ok(entry)
    }

    /// Appends a command as soon as there is space, and waits until the application has responded.
    /// A polled node has no such request, but with it the logs of both front ends are the same.
    pub(crate) async fn propose(&self, command: &[u8]) -> Result<Response, ProposeError> {
        let try_propose = || Some(self.try_propose(command)).filter(|result| *result != Err(Refused::Busy));
        let entry = self.watch(try_propose).await?;
        self.proposals.borrow_mut().push((entry, None));
        self.watch(|| {
            let (mut proposals, node) = (self.proposals.borrow_mut(), self.look());
            let place = proposals.iter().position(|(other, _)| *other == entry).expect("it is in the list");
            let outcome = match proposals[place].1 {
                Some(response) => Ok(response),
                None if node.halted().is_some() => Err(Lost::Halted.into()),
                None if node.watermarks().leading() != Some(entry.term) => Err(Lost::LeadershipLost.into()),
                None => return None,
            };
            proposals.remove(place);
            Some(outcome)
        })
        .await
    }

    /// Looks for something now and after each poll, until it is found.
    pub async fn watch<V>(&self, mut find: impl FnMut() -> Option<V>) -> V {
        poll_fn(|cx| {
            find().map(Poll::Ready).unwrap_or_else(|| {
                self.watchers.borrow_mut().push(cx.waker().clone());
                Poll::Pending
            })
        })
        .await
    }

    fn fetch_results(&self) {
        let mut requests = self.requests.borrow_mut();
        requests.retain(|(request, signal)| self.look().result(*request).map(|it| signal.signal(it)).is_pending());
    }
}

/// An application whose responses also go to the proposals that wait for them.
struct Observed<'s> {
    state: &'s mut dyn StateMachine,
    proposals: &'s RefCell<Vec<(EntryId, Option<Response>)>>,
}

impl StateMachine for Observed<'_> {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        let response = self.state.apply(entry);
        let is_awaited = |id: &EntryId| id.index == entry.context().index() && id.term == entry.term();
        if let Some((_, place)) = self.proposals.borrow_mut().iter_mut().find(|(id, _)| is_awaited(id)) {
            *place = Some(response);
        }
        response
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        self.state.save(offset, piece)
    }

    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        self.state.restore(offset, piece)
    }

    fn begin_save(&mut self, snapshot: &SnapshotContext) {
        self.state.begin_save(snapshot);
    }

    fn begin_digest(&mut self, snapshot: &SnapshotContext) {
        self.state.begin_digest(snapshot);
    }

    fn check_save(&self) -> Result<(), SaveError> {
        self.state.check_save()
    }

    fn known_commands(&self) -> Option<Admit> {
        self.state.known_commands()
    }

    fn check_restore(&self) -> quoring::plain::RestoreOutcome {
        self.state.check_restore()
    }

    fn begin_restore(&mut self, snapshot: &SnapshotContext) {
        self.state.begin_restore(snapshot);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.state.next_deadline()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        self.state.handle_deadline(now);
    }

    fn handle_deadline_with_context(&mut self, context: quoring::state::CommandContext) {
        self.state.handle_deadline_with_context(context);
    }

    fn digest(&self, digest: &mut DigestWriter) {
        self.state.digest(digest);
    }
}
