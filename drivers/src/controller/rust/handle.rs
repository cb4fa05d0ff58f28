//! The interface of a controller for other tasks.

mod mailbox;

use core::fmt;

use quoring_core::{Refused, Response};
use quoring_ports::Clock;

use self::mailbox::{CallMailbox, CallStart};
use super::{Board, Controller, Report};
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
    /// the frame of a [`CommandInput`](super::CommandInput), it expires unless a leader accepts it
    /// within three election timeouts, or 600 ms if that is longer.
    ///
    /// If you cancel the call, the command may still take effect.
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
    /// This board is not the leader, or no standby is ready.
    pub async fn hand_over(&self) -> Result<(), RequestError> {
        self.handover.call(()).await
    }
}

impl<S: TypedState, B: Board, const BYTES: usize, const FRAME: usize, const PAGES: usize>
    Controller<'_, S, B, BYTES, FRAME, PAGES>
{
    /// Answers the calls of a handle. Returns whether the node has a new request.
    pub(crate) fn serve(&mut self, handle: &Handle<S>) -> bool {
        let view = |clone: fn(&S) -> S| {
            let holds_lease = self.node.as_ref().is_some_and(|node| node.output_lease().holds(self.clock.now()));
            let report = self.report();
            let is_active = holds_lease && report.reason.is_none();
            CallStart::Done(View { state: clone(self.state()), report, is_active })
        };
        handle.view.start(view);

        let stopped = if self.shared.error().is_some() { Refused::Halted } else { Refused::NoLeader };
        let Some(node) = &mut self.node else {
            handle.command.start(|_| CallStart::Done(Err(stopped.into())));
            handle.handover.start(|()| CallStart::Done(Err(RequestError::Refused(stopped))));
            return false;
        };
        handle.command.finish(|request| node.result(request).map_err(Error::of_request));
        handle.handover.finish(|request| node.result(request).map_ok(drop));
        let expiry = self.shared.checks.frame_expiry(None);
        let has_submitted = handle.command.start(|command| self.replica.submit_within(node, &command, expiry).into());
        has_submitted | handle.handover.start(|()| node.transfer(None).map_err(RequestError::Refused).into())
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
