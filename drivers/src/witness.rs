//! A witness: a voter without a log, for a board that is too small for one. Two nodes and a witness
//! survive the loss of any one of the three.

pub(crate) mod voter;

use core::fmt;

use quoring_core::wire::FrameError;
use quoring_core::{Config, ConfigError, NodeId, WitnessVote};

use self::voter::{BUFFER, Reply, Voter, incarnation};
use crate::store::medium::{Defect, Medium};
use crate::transport::Transport;

/// A witness: a voter that stores its last vote and nothing else. [Members](crate::guide::members)
/// says when to use one.
///
/// It needs no clock, no application and no [`Resources`](crate::Resources). Its medium needs two
/// pages, which are written only when a node fails or comes back.
///
/// ```
/// # use quoring::store::medium::Medium;
/// # use quoring::{Config, Transport, Witness, WitnessEvent};
/// async fn run(config: Config, transport: impl Transport, medium: impl Medium) {
///     let mut witness = Witness::new(&config, transport, medium).await.expect("two pages");
///     while let Ok(event) = witness.step().await {
///         // Feed the watchdog.
/// #       let _: WitnessEvent = event;
///     }
/// }
/// ```
#[derive(Debug)]
pub struct Witness<T, M> {
    voter: Voter<M>,
    transport: T,
}

/// What a witness did.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum WitnessEvent {
    /// It responded to this node.
    Responded(NodeId),
    /// It stored this vote, and sent it.
    Voted(WitnessVote),
    /// It ignored a frame, for this reason if it is known.
    Ignored(Option<FrameError>),
}

/// The reason why a witness stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum WitnessError<E> {
    /// The configuration does not name this node as the witness.
    Config(ConfigError),
    /// The [`seed`](Config::seed) is 0. Set it to a new random number at each start.
    NoRandomness,
    /// The medium has fewer than two pages.
    TooFewPages,
    /// The medium failed, so the last vote may not be stored. Start again, or replace the medium.
    Medium(E),
    /// Another witness with this id started earlier. Stop one of them.
    DuplicateId,
    /// The medium does not hold the vote that was written to it. The vote was not sent.
    Defect(Defect),
    /// The clock of a [`PlainWitness`](crate::plain::PlainWitness) went back.
    Clock,
}

impl<T: Transport, M: Medium> Witness<T, M> {
    /// Starts a witness with the last vote on `medium`. `config` is that of the other nodes, with
    /// the witness's own id. Only its ids, its checksum function and its seed are used. The
    /// [`seed`](Config::seed) must be a new random number at each start: without it, a
    /// witness with an empty medium could accept a late message that was meant for its predecessor.
    ///
    /// # Errors
    /// The seed is 0, the configuration names another witness, the medium has fewer than two pages,
    /// or it failed.
    pub async fn new(config: &Config, transport: T, medium: M) -> Result<Self, WitnessError<M::Error>> {
        let voter = Voter::start(config, medium).await?;
        transport.set_incarnation(incarnation(config));
        Ok(Self { voter, transport })
    }

    /// Waits for the next frame and handles it. Not cancel-safe while it stores a vote, for which
    /// it erases both pages.
    ///
    /// # Errors
    /// The medium failed, or [`WitnessError::DuplicateId`]. Do not call it again.
    pub async fn step(&mut self) -> Result<WitnessEvent, WitnessError<M::Error>> {
        let (mut frame, mut response) = ([0; BUFFER], [0; BUFFER]);
        let Ok(len) = self.transport.receive(&mut frame).await else { return Ok(WitnessEvent::Ignored(None)) };
        let (event, reply) = self.voter.handle_frame(frame.get(..len).unwrap_or_default(), &mut response).await?;
        // If the response is lost, the node asks again.
        if let Some(Reply { to, len }) = reply
            && let Some(len) = self.transport.seal(to, &mut response, len)
        {
            let _ = self.transport.send(to, response.get(..len).unwrap_or_default()).await;
        }
        Ok(event)
    }

    /// Returns the last vote; `None` on a blank witness.
    pub const fn vote(&self) -> Option<WitnessVote> {
        self.voter.vote()
    }
}

impl<E: fmt::Debug> fmt::Display for WitnessError<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Config(error) => write!(f, "configuration: {error}"),
            Self::NoRandomness => f.write_str("the seed is 0; set it to a new random number at each start"),
            Self::TooFewPages => f.write_str("the medium needs two pages"),
            Self::Medium(error) => write!(f, "the medium failed: {error:?}"),
            Self::Defect(defect) => f.write_str(defect.text()),
            Self::Clock => f.write_str("the clock went back: extend it to 64 bits, and start again"),
            Self::DuplicateId => f.write_str("another witness with this id is running"),
        }
    }
}

impl<E: fmt::Debug> core::error::Error for WitnessError<E> {}
