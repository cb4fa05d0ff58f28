//! A witness: a voter without a log, for a board that is too small for one. Two nodes and a witness
//! survive the loss of any one of the three.

use quoring_core::{Config, WitnessVote};

use crate::engine::witness::{BUFFER, Reply, Voter, WitnessError, WitnessEvent, incarnation};
use crate::store::medium::Medium;
use crate::transport::Transport;

/// A witness: a voter that stores its last vote and nothing else.
/// [Two nodes and a witness](crate::guide::witness) explains when to use one.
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

impl<T: Transport, M: Medium> Witness<T, M> {
    /// Starts a witness with the last vote on `medium`. `config` is that of the other nodes, with
    /// the witness's own id. Only its ids, its checksum function and its seed are used. The
    /// [`seed`](Config::seed) must be a new random number at each start: without it, a
    /// witness with an empty medium could accept a late message that was meant for its predecessor.
    ///
    /// # Errors
    /// See [`WitnessError`].
    pub async fn new(config: &Config, transport: T, medium: M) -> Result<Self, WitnessError<M::Error>> {
        crate::engine::start::check_key::<T>(config).map_err(WitnessError::Config)?;
        let voter = Voter::start(config, medium).await?;
        transport.set_incarnation(incarnation(config));
        Ok(Self { voter, transport })
    }

    /// Waits for the next message and handles it. Not cancel-safe while it stores a vote, for which
    /// it erases both pages.
    ///
    /// # Errors
    /// The medium failed, or [`WitnessError::DuplicateId`]. Do not call it again.
    pub async fn step(&mut self) -> Result<WitnessEvent, WitnessError<M::Error>> {
        let (mut buffer, mut response) = ([0; BUFFER], [0; BUFFER]);
        let Ok(len) = self.transport.receive(&mut buffer).await else { return Ok(WitnessEvent::Ignored(None)) };
        let (event, reply) = self.voter.handle_message(buffer.get(..len).unwrap_or_default(), &mut response).await?;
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
