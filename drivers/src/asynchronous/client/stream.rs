//! Streams: commands from any node to the leader, in order, for as long as the same node leads.

use core::fmt;
use core::pin::Pin;
use core::sync::atomic::Ordering;
use core::task::{Context, Poll};

use quoring_core::{ClientId, CloseReason, Duration, Lost, Refused, Response};

use crate::asynchronous::client::Waiter;
use crate::asynchronous::shared::Shared;
use crate::asynchronous::shared::stream::status::{read_status, status_word};
use crate::asynchronous::shared::stream::{Route, SendFailure};
use crate::{Clock, Platform};

/// An open stream of commands to the leader. A node has at most one; drop it to open another.
///
/// ```
/// # use quoring::state::ByteState;
/// # use quoring::testing::Cluster;
/// # let cluster = Cluster::<3>::new(ByteState::new([0], |_, _| b"done".into()));
/// # let node = cluster.node((cluster.leader() + 1) % 3);
/// # cluster.run(async {
/// let mut stream = node.stream().await?; // on the leader or a follower
/// let first = stream.send(b"open").await?;
/// let second = stream.send(b"close").await?; // does not wait for the first response
/// assert_eq!(*first.await?, *b"done");
/// assert_eq!(*second.await?, *b"done");
///
/// // If you need no responses:
/// let sent = stream.push(&[b"open", b"close"]).await?;
/// stream.until_applied(sent).await?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
///
/// Commands take effect in the order in which they were sent, each at most once. A stream closes
/// when the leader changes or refuses a command. The commands that took effect are then a prefix of
/// those that were sent. A closed stream stays closed: open another one.
pub struct Stream<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    number: u16,
    route: Route,
    /// The client id of its commands in the log: the forwarder's, or one of its own.
    client: ClientId,
    /// The number of the next command, which is also how many were sent.
    next: u32,
    pipelines: bool,
}

/// A handle that shows whether a stream is closed. Other tasks and interrupts can use it.
pub struct StreamWatch<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    number: u16,
}

/// A command that was sent in a [`Stream`]. Await it for the application's response.
///
/// Cancel-safe: dropping it frees its slot. The command is not withdrawn.
#[must_use = "the outcome is known only when this is awaited"]
pub struct Sent<'a, P: Platform> {
    waiter: Waiter<'a, P>,
}

/// The reason why a stream did not accept a command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum SendError {
    /// The log, the buffer for forwarded commands, or the table of waiting clients is full. Try
    /// again later, or use [`Stream::send`], which waits.
    NotReady,
    /// The stream is closed, and the command was not stored. Open another stream.
    Closed(CloseReason),
}

/// # Everyday methods
impl<'a, P: Platform> Stream<'a, P> {
    /// Sends a command as soon as there is space for it. Await the returned [`Sent`] for the
    /// application's response.
    ///
    /// Each [`Sent`] occupies a slot in the table of waiting clients until it is awaited or
    /// dropped. If you keep them all, `send` waits forever.
    ///
    /// Cancel-safe: if the future is dropped before it is ready, nothing was sent.
    ///
    /// # Errors
    /// The stream is closed.
    pub async fn send(&mut self, command: &[u8]) -> Result<Sent<'a, P>, CloseReason> {
        self.send_batch([command]).await.map(|[sent]| sent)
    }

    /// Sends commands as soon as there is space for them; see [`try_push`](Self::try_push).
    ///
    /// Cancel-safe: if the future is dropped before it is ready, nothing was sent.
    ///
    /// # Errors
    /// The stream is closed.
    pub async fn push(&mut self, commands: &[&[u8]]) -> Result<u32, CloseReason> {
        self.until_ready(|stream| stream.try_push(commands)).await
    }

    /// Waits until `count` commands of this stream have been applied on this node.
    ///
    /// # Errors
    /// The stream is closed. [`applied`](Self::applied) tells how many commands are known to have
    /// taken effect; later ones may have taken effect too.
    pub async fn until_applied(&mut self, count: u32) -> Result<(), CloseReason> {
        let is_applied = || {
            let is_applied = self.shared.with(|state| {
                state.stream.wanted = count.max(1);
                state.stream.applied.wrapping_sub(count).cast_signed() >= 0
            });
            if is_applied { Some(Ok(())) } else { self.closed().map(Err) }
        };
        self.shared.wakers.stream.until(is_applied).await
    }

    /// Returns how many commands of this stream have been applied on this node. They are the first
    /// ones that were sent.
    pub fn applied(&self) -> u32 {
        self.shared.with(|state| state.stream.applied)
    }

    /// Returns the reason why the stream is closed; `None` while it is open.
    pub fn closed(&self) -> Option<CloseReason> {
        self.watch().closed()
    }

    /// Closes the stream. Commands that were sent may still take effect.
    pub fn close(&mut self) {
        self.close_with(CloseReason::ByClient);
    }
}

/// # Other methods
impl<'a, P: Platform> Stream<'a, P> {
    pub(crate) async fn open(shared: &'a Shared<'a, P>) -> Result<Self, Refused> {
        let now = shared.now();
        let (number, not_before) = shared.with(|state| state.claim_stream(now)).ok_or(Refused::InUse)?;
        let (route, client) = (Route::Forwarded, ClientId::NONE);
        let mut stream = Self { shared, number, route, client, next: 0, pipelines: true };
        shared.stream_status.store(status_word(number, None), Ordering::Release);
        if not_before > now {
            shared.clock.sleep_until(not_before).await;
        }
        let opened = stream.find_route().await;
        let now = shared.now();
        shared.with(|state| match opened {
            Ok(()) => {
                stream.pipelines = state.raft.forwarder().pipelines || stream.route != Route::Forwarded;
            }
            Err(_) => state.back_off(now),
        });
        opened?;
        Ok(stream)
    }

    #[cfg(feature = "typed")]
    pub(crate) const fn node(&self) -> crate::Node<'a, P> {
        crate::Node::new(self.shared)
    }

    async fn find_route(&mut self) -> Result<(), Refused> {
        let shared = self.shared;
        let now = shared.now();
        (self.route, self.client) = shared.step(|state| state.find_route(now))?;
        let Self { number, route, client, .. } = *self;
        let open = || {
            shared.step(|state| {
                let outcome = match route {
                    Route::Forwarded => state.check_forwarder(),
                    Route::Direct(term) => state.check_leadership(now, term).map(|result| result.map(|()| client)),
                };
                // In the same step, so that a later leader change closes the stream.
                if let Some(Ok(client)) = outcome {
                    state.stream.open = Some((number, Some((route, client))));
                }
                outcome
            })
        };
        self.client = shared.wakers.stream.until(open).await?;
        Ok(())
    }

    /// Returns the size in bytes of the largest command. It is the same on all nodes.
    pub fn command_limit(&self) -> usize {
        self.shared.with(|state| state.raft.request_limit())
    }

    /// Returns whether several commands can be in flight to the leader. If not, because the
    /// transport sends one message at a time, the next command waits until the last one has
    /// arrived.
    pub const fn pipelines(&self) -> bool {
        self.pipelines
    }

    /// Sends a command without waiting. Await the returned [`Sent`] for the application's response.
    ///
    /// # Errors
    /// See [`SendError`].
    pub fn try_send(&mut self, command: &[u8]) -> Result<Sent<'a, P>, SendError> {
        self.try_send_batch([command]).map(|[sent]| sent)
    }

    /// Sends several commands without waiting: all of them, or none. An empty batch does nothing.
    ///
    /// The commands, with 20 bytes more for each, must fit into `FRAME - 40` bytes. Their records
    /// must fit into half of the ring.
    ///
    /// # Errors
    /// See [`SendError`]. No command was sent.
    pub fn try_send_batch<const N: usize>(&mut self, commands: [&[u8]; N]) -> Result<[Sent<'a, P>; N], SendError> {
        let shared = self.shared;
        if let Some(closed) = self.closed() {
            return Err(SendError::Closed(closed));
        }
        let now = shared.now();
        let sent = shared.step(|state| state.send(now, self.route, self.client, self.next, &commands));
        let slots = self.finish_send(N, sent)?;
        Ok(slots.map(|slot| Sent { waiter: Waiter { shared, slot } }))
    }

    /// Sends commands without waiting: all of them, or none. They have no handles, and use no slots
    /// in the table of waiting clients. Returns how many commands of this stream were sent so far;
    /// all of them have taken effect when [`applied`](Self::applied) returns as many.
    ///
    /// There may be any number of commands, as long as they fit into one message together.
    ///
    /// # Errors
    /// See [`SendError`]. No command was sent.
    pub fn try_push(&mut self, commands: &[&[u8]]) -> Result<u32, SendError> {
        if let Some(closed) = self.closed() {
            return Err(SendError::Closed(closed));
        }
        let now = self.shared.now();
        let sent = self.shared.step(|state| {
            state.stream.wanted = state.stream.wanted.max(1);
            state.push(now, self.route, self.client, self.next, commands)
        });
        self.finish_send(commands.len(), sent)?;
        Ok(self.next)
    }

    /// Counts commands that were sent, or closes the stream if one was refused.
    fn finish_send<T>(&mut self, count: usize, sent: Result<T, SendFailure>) -> Result<T, SendError> {
        match sent {
            Ok(sent) => {
                self.next = self.next.wrapping_add(count as u32);
                Ok(sent)
            }
            Err(SendFailure::NotReady) => Err(SendError::NotReady),
            // A refused command closes the stream, because later ones must not overtake it.
            Err(SendFailure::Refused(closed)) => Err(SendError::Closed(self.close_with(closed))),
        }
    }

    /// Sends several commands as soon as there is space for them: all of them, or none. See
    /// [`try_send_batch`](Self::try_send_batch) for the largest batch.
    ///
    /// # Errors
    /// The stream is closed.
    pub async fn send_batch<const N: usize>(&mut self, commands: [&[u8]; N]) -> Result<[Sent<'a, P>; N], CloseReason> {
        self.until_ready(|stream| stream.try_send_batch(commands)).await
    }

    /// Repeats `send` until it succeeds or the stream is closed.
    async fn until_ready<T>(&mut self, send: impl Fn(&mut Self) -> Result<T, SendError>) -> Result<T, CloseReason> {
        let wake = &self.shared.wakers.stream;
        wake.until(|| match send(self) {
            Ok(sent) => Some(Ok(sent)),
            Err(SendError::Closed(closed)) => Some(Err(closed)),
            Err(SendError::NotReady) => None,
        })
        .await
    }

    /// Returns a handle that shows whether the stream is closed.
    pub const fn watch(&self) -> StreamWatch<'a, P> {
        StreamWatch { shared: self.shared, number: self.number }
    }

    /// Closes the stream for this reason, unless it is closed already. Returns the first reason.
    fn close_with(&self, closed: CloseReason) -> CloseReason {
        self.shared.close_stream(self.number, closed)
    }
}

impl<P: Platform> StreamWatch<'_, P> {
    /// Returns the reason why the stream is closed; `None` while it is open. Costs one atomic load.
    pub fn closed(&self) -> Option<CloseReason> {
        read_status(self.shared.stream_status.load(Ordering::Acquire), self.number)
    }

    /// Waits until the stream is closed, and returns the reason. Only one task can wait at a time.
    pub async fn until_closed(&self) -> CloseReason {
        self.shared.wakers.stream_closed.until(|| self.closed()).await
    }
}

impl<P: Platform> Future for Sent<'_, P> {
    type Output = Result<Response, Lost>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.waiter.register(cx);
        let outcome = self.waiter.shared.with(|state| {
            let outcome = state.waiter_table.outcome(self.waiter.slot);
            if let Some(Ok(_)) = outcome {
                // This stream works, so the next one can open without a backoff time.
                state.stream.backoff = Duration::ZERO;
            }
            outcome
        });
        outcome.map_or(Poll::Pending, Poll::Ready)
    }
}

impl<P: Platform> Drop for Stream<'_, P> {
    fn drop(&mut self) {
        self.shared.with(|state| state.stream.open = None);
        self.shared.close_stream(self.number, CloseReason::ByClient);
    }
}

impl<P: Platform> Clone for StreamWatch<'_, P> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P: Platform> Copy for StreamWatch<'_, P> {}

impl<P: Platform> fmt::Debug for Stream<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stream").field("route", &self.route).field("closed", &self.closed()).finish()
    }
}

impl<P: Platform> fmt::Debug for StreamWatch<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StreamWatch").field("closed", &self.closed()).finish()
    }
}

impl<P: Platform> fmt::Debug for Sent<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sent")
    }
}

impl fmt::Display for SendError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotReady => f.write_str("there is no space for the command now; try again"),
            Self::Closed(closed) => closed.fmt(f),
        }
    }
}

impl core::error::Error for SendError {}
