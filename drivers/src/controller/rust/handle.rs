//! The interface of a controller for other tasks.

mod mailbox;

use core::fmt;
use core::task::Poll;

use quoring_core::{Instant, Lost, Refused, Response};
use quoring_ports::Clock;

use self::mailbox::{CallMailbox, CallStart};
use super::{Board, Controller, Report};
use crate::parts::controller::EncodedCommand;
use crate::plain::RequestError;
use crate::typed::{Error, Replica, TypedState};

/// Lets other tasks, such as a display or a Modbus server, use the controller of their board. Pass
/// it to [`Controller::run_with`].
///
/// ```
/// # use quoring::controller::Handle;
/// # #[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
/// # struct Room { set_point: i16 }
/// # impl quoring::typed::TypedState for Room {
/// #     type Command = i16;
/// #     type Reply = ();
/// #     fn apply(&mut self, set_point: i16) { self.set_point = set_point }
/// # }
/// static ROOM: Handle<Room> = Handle::new();
///
/// async fn raise_set_point() -> Result<(), quoring::typed::Error> {
///     let view = ROOM.view().await;
///     ROOM.submit(view.state.set_point + 1).await
/// }
/// ```
///
/// The controller takes each call in its next cycle, within 20 ms. Nothing is cached, so a call
/// waits while the controller does not run. Calls of the same method take turns.
pub struct Handle<S: TypedState> {
    /// The request is `S::clone`, so that only this method needs `Clone`.
    view: CallMailbox<fn(&S) -> S, View<S>>,
    command: CallMailbox<S::Command, Result<Response, Error>>,
    handover: CallMailbox<(), Result<(), RequestError>>,
}

/// A board at the end of one cycle.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct View<S> {
    /// Its copy of the state, which may be stale on a standby.
    pub state: S,
    /// What is wrong with it.
    pub report: Report,
    /// Whether it was the active board. Never drive a load from this: no timer would switch it off.
    pub is_active: bool,
}

impl<S: TypedState> Handle<S> {
    /// Creates a handle for one controller.
    #[must_use]
    pub const fn new() -> Self {
        Self { view: CallMailbox::new(), command: CallMailbox::new(), handover: CallMailbox::new() }
    }

    /// Returns the state and the report, also while the board is blank or has halted. Cancel-safe.
    pub async fn view(&self) -> View<S>
    where
        S: Clone,
    {
        self.view.call(S::clone).await
    }

    /// Submits a command, on any board, and returns its reply. It takes effect at most once. Like
    /// the frame of a [`CommandInput`](super::CommandInput::within), it expires unless a leader
    /// accepts it in time. That time starts with the call, and the call returns soon after it.
    ///
    /// A command without a reply may have been a STOP. So the board then applies the
    /// [stop command](super::Settings::with_stop_command), unless it finds that another board has
    /// kept the machine running. If you cancel the call, the command goes on.
    ///
    /// # Errors
    /// Each variant says whether the command has taken effect.
    pub async fn submit(&self, command: S::Command) -> Result<S::Reply, Error> {
        Replica::<S, 0>::decode_reply(&self.command.call(command).await?)
    }

    /// Hands the outputs over to the best standby, as before maintenance. The gap is much shorter
    /// than that of a failover, but a pin still waits for
    /// [its minimum off time](super::Pin::with_min_off). If you cancel the call, the handover may
    /// still happen.
    ///
    /// # Errors
    /// This board is not the leader, or no standby is ready. A handover that has not begun expires
    /// like a command.
    pub async fn hand_over(&self) -> Result<(), RequestError> {
        self.handover.call(()).await
    }
}

impl<S: TypedState, B: Board, const BYTES: usize, const FRAME: usize, const PAGES: usize>
    Controller<'_, S, B, BYTES, FRAME, PAGES>
{
    /// Answers the calls of a handle. Returns whether the node has a new request.
    pub(crate) fn serve(&mut self, handle: &Handle<S>) -> bool {
        let view = |clone: fn(&S) -> S, _| {
            let holds_lease = self.node.as_ref().is_some_and(|node| node.output_lease().holds(self.clock.now()));
            let report = self.report();
            let is_active = holds_lease && report.reason.is_none();
            CallStart::Done(View { state: clone(self.state()), report, is_active })
        };
        handle.view.start(view);

        let now = self.clock.now();
        handle.command.set_time(now);
        handle.handover.set_time(now);
        let stopped = if self.shared.error().is_some() { Refused::Halted } else { Refused::NoLeader };
        let Some(node) = &mut self.node else {
            handle.command.start(|_, _| CallStart::Done(Err(stopped.into())));
            handle.handover.start(|(), _| CallStart::Done(Err(RequestError::Refused(stopped))));
            return false;
        };
        let expiry = self.shared.checks.command_expiry();
        handle.handover.finish(|request, begin| match node.result(request) {
            Poll::Pending if now >= begin + expiry && node.cancel(request).is_ok() => {
                Poll::Ready(Err(RequestError::Refused(Refused::Expired)))
            }
            result => result.map_ok(drop),
        });
        let has_request = handle.handover.start(|(), begin| {
            let request = if now < begin + expiry { node.transfer(None) } else { Err(Refused::Expired) };
            request.map_err(RequestError::Refused).into()
        });
        has_request | self.serve_command(handle, now)
    }

    /// Returns whether the node has a new command.
    fn serve_command(&mut self, handle: &Handle<S>, now: Instant) -> bool {
        let Self { node: Some(node), shared, abandoned, .. } = self else { return false };
        let expiry = shared.checks.command_expiry();
        abandoned.take_if(|request| shared.forwarded_result(node, *request).is_ready());
        handle.command.finish(|request, begin| match shared.forwarded_result(node, request) {
            // Without a quorum, the node cannot learn the fate of a command that has left it.
            Poll::Pending if now >= begin + expiry + shared.checks.commit_time() => {
                *abandoned = Some(request);
                shared.note_unanswered();
                Poll::Ready(Err(Error::Lost(Lost::LeadershipLost)))
            }
            result => result.map_err(Error::of_request),
        });
        let is_ready = abandoned.is_none() && shared.may_request(node);
        if !is_ready && handle.command.asked_at().is_none_or(|begin| now < begin + expiry) {
            return false;
        }
        handle.command.start(|command, begin| {
            if !is_ready || now >= begin + expiry {
                shared.note_unanswered();
                return CallStart::Done(Err(Refused::Expired.into()));
            }
            let mut buffer = EncodedCommand::EMPTY;
            let bytes = Replica::<S, BYTES>::encode_for(node.raft(), &command, &mut buffer.bytes);
            bytes.and_then(|bytes| Ok(shared.forward(node, bytes, begin + expiry - now)?)).into()
        })
    }
}

impl<S: TypedState> Default for Handle<S> {
    fn default() -> Self {
        Self::new()
    }
}

impl<S: TypedState> fmt::Debug for Handle<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handle").finish_non_exhaustive()
    }
}
