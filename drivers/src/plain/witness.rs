//! A witness for a program without an executor.

use core::fmt;

use quoring_core::{Config, Duration, Instant, WitnessVote};
use quoring_ports::{Clock, Link, Received, Sending};

use super::block_on;
use super::node::{BUSY_INTERVAL, MAX_ROUNDS, has_wrapped};
use crate::WitnessEvent;
use crate::engine::witness::{BUFFER, Reply, Voter, incarnation};
use crate::members::WitnessError;
use crate::store::medium::Medium;

/// The longest time between two polls, so that the program can feed its watchdog.
const LONGEST_PAUSE: Duration = Duration::from_millis(100);

/// A [`Witness`](crate::Witness) that works only while you call [`poll`](Self::poll). `C` is the
/// clock of its link `L`.
pub struct PlainWitness<'a, M, L: ?Sized, C> {
    voter: Voter<M>,
    link: &'a mut L,
    clock: C,
    /// The time of the last poll.
    polled_at: Instant,
    /// The response that the link has not taken yet.
    unsent: Option<Reply>,
    response: [u8; BUFFER],
}

impl<'a, M: Medium, L: Link + ?Sized, C: Clock> PlainWitness<'a, M, L, C> {
    /// Starts a witness, as [`Witness::new`](crate::Witness::new) does.
    ///
    /// # Errors
    /// The errors of that function.
    pub fn start(config: &Config, medium: M, link: &'a mut L, clock: C) -> Result<Self, WitnessError<M::Error>> {
        let voter = block_on(Voter::start(config, medium))?;
        link.set_incarnation(incarnation(config));
        Ok(Self { voter, link, polled_at: clock.now(), clock, unsent: None, response: [0; BUFFER] })
    }

    /// Answers the messages that have arrived, and returns the time of the next call. Call it
    /// earlier when a message has arrived. It blocks while it stores a vote, for which it erases
    /// two pages.
    ///
    /// # Errors
    /// The witness has stopped. Do not call it again.
    pub fn poll(&mut self) -> Result<Instant, WitnessError<M::Error>> {
        let now = self.clock.now();
        // The link would wait for times that never come.
        if now < self.polled_at {
            return Err(WitnessError::Clock);
        }
        self.polled_at = now;
        let mut buffer = [0; BUFFER];
        for _ in 0..MAX_ROUNDS {
            self.send();
            let next = now + if self.unsent.is_some() { BUSY_INTERVAL } else { LONGEST_PAUSE };
            let len = match self.link.try_receive(&mut buffer) {
                Received::Frame(len) => len,
                Received::Nothing => return Ok(next),
                Received::NothingUntil(end) => return Ok(next.min(end)),
            };
            if let WitnessEvent::Voted(_) = self.answer(buffer.get(..len).unwrap_or_default())? {
                break;
            }
        }
        Ok(now)
    }

    /// Checks that the clock has not wrapped around, as [`super::PlainNode::check_clock`] does.
    ///
    /// # Errors
    /// [`WitnessError::Clock`].
    pub fn check_clock(&self) -> Result<(), WitnessError<M::Error>> {
        if has_wrapped(&self.clock, self.polled_at) { Err(WitnessError::Clock) } else { Ok(()) }
    }

    /// Returns the last vote; `None` on a blank witness.
    pub const fn vote(&self) -> Option<WitnessVote> {
        self.voter.vote()
    }

    /// Returns the link, for example to read its counters.
    pub const fn link(&self) -> &L {
        self.link
    }

    /// Handles a message. Its response replaces one that still waits: that node asks again.
    fn answer(&mut self, message: &[u8]) -> Result<WitnessEvent, WitnessError<M::Error>> {
        let (event, reply) = block_on(self.voter.handle_message(message, &mut self.response))?;
        if let Some(Reply { to, len }) = reply {
            self.unsent = self.link.seal(to, &mut self.response, len).map(|len| Reply { to, len });
        }
        Ok(event)
    }

    fn send(&mut self) {
        if let Some(Reply { to, len }) = self.unsent
            && self.link.try_send(to, self.response.get(..len).unwrap_or_default()) != Sending::Busy
        {
            self.unsent = None;
        }
    }
}

impl<M, L: ?Sized, C> fmt::Debug for PlainWitness<'_, M, L, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PlainWitness").finish_non_exhaustive()
    }
}
