//! A session on either front end.

use std::pin::pin;

use embassy_futures::select::{Either, select};
use quoring::plain::RequestError;
use quoring::{Clock, Instant, ProposeError, Refused, Response, Session};

use crate::front_end::Started;
use crate::{Drive, MainLoop, Member, Slot, TestPlatform};

type CommandResult = Result<Response, ProposeError>;

/// A session of a client. A polled node has one session, in which all its clients take turns.
pub enum TestSession<const T: usize = 0> {
    Asynchronous(Session<'static, TestPlatform<T>>),
    Plain(Member<T>),
}

impl<const T: usize> Slot<T> {
    /// Opens a session. A polled node does so with its first command, so it gets an empty one,
    /// which the [`TestApplication`](crate::TestApplication) ignores.
    pub async fn request_session(&'static self) -> Result<TestSession<T>, ProposeError> {
        match self.started() {
            Started::Asynchronous(node) => node.session().await.map(TestSession::Asynchronous),
            Started::Plain(_) => TestSession::Plain(self).propose(b"").await.map(|_| TestSession::Plain(self)),
        }
    }

    /// Opens a session, which must succeed.
    #[track_caller]
    pub fn begin_session(&'static self) -> TestSession<T> {
        self.request_session().wait().expect("a session")
    }
}

impl<const T: usize> TestSession<T> {
    pub async fn propose(&mut self, command: &[u8]) -> CommandResult {
        match self {
            Self::Asynchronous(session) => session.propose(command).await,
            Self::Plain(node) => as_outcome(node.main_loop().request(|node| node.submit(command)).await),
        }
    }

    pub async fn propose_before(&mut self, command: &[u8], deadline: Instant) -> CommandResult {
        match self {
            Self::Asynchronous(session) => session.propose_before(command, deadline).await,
            Self::Plain(node) => {
                let within = deadline - node.clock.borrow().now();
                as_outcome(node.main_loop().request(|node| node.submit_within(command, within)).await)
            }
        }
    }

    pub async fn propose_unless(&mut self, command: &[u8], cancel: impl Future) -> CommandResult {
        match self {
            Self::Asynchronous(session) => session.propose_unless(command, cancel).await,
            Self::Plain(node) => submit_unless(node.main_loop(), command, cancel).await,
        }
    }

    /// Returns the session of an asynchronous node, which has an id and can be resumed.
    pub const fn resumable(&self) -> Option<&Session<'static, TestPlatform<T>>> {
        match self {
            Self::Asynchronous(session) => Some(session),
            Self::Plain(_) => None,
        }
    }
}

async fn submit_unless(main_loop: &MainLoop, command: &[u8], cancel: impl Future) -> CommandResult {
    let request = main_loop.node().submit(command)?;
    let mut result = pin!(main_loop.result(request));
    as_outcome(match select(&mut result, cancel).await {
        Either::First(result) => result,
        Either::Second(_) => match main_loop.cancel(request) {
            Ok(()) => Err(RequestError::Refused(Refused::Canceled)),
            Err(RequestError::TooLate) => result.await,
            Err(error) => Err(error),
        },
    })
}

fn as_outcome(result: Result<Response, RequestError>) -> CommandResult {
    result.map_err(|error| match error {
        RequestError::Refused(refused) => refused.into(),
        RequestError::Lost(lost) => lost.into(),
        _ => panic!("no command of an asynchronous session ends with {error:?}"),
    })
}
