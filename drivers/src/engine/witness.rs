//! A witness and its stored vote, without a link. Both front ends use it.

use core::fmt;

use quoring_core::wire::FrameError;
use quoring_core::{ClusterId, Config, ConfigError, NodeId, WitnessAction, WitnessRecord, WitnessVote};
use quoring_flash_log::paged::starts_log_page;
use quoring_ring::Crc32c;

use crate::store::medium::{Defect, Geometry, Medium};

/// Size in bytes of a buffer for a message, with the trailer for authentication.
#[cfg(feature = "sealed")]
pub(crate) const BUFFER: usize = quoring_core::Witness::FRAME + crate::transport::sealed::SEAL;
#[cfg(not(feature = "sealed"))]
pub(crate) const BUFFER: usize = quoring_core::Witness::FRAME;

/// The number of pages that store the last vote.
const PAGES: u32 = 2;

/// How many bytes of a blank page may have flipped bits. More of them count as data.
const DAMAGED_BYTES: usize = 8;

/// How often a page is read before it counts as one without a vote.
const ATTEMPTS: u32 = 8;

/// A witness that stores each vote before it responds.
#[derive(Debug)]
pub(crate) struct Voter<M> {
    witness: quoring_core::Witness,
    medium: M,
    cluster: ClusterId,
    crc: Crc32c,
}

/// The receiver and the length of a response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reply {
    pub(crate) to: NodeId,
    pub(crate) len: usize,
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
    /// It ignored a message, for this reason if it is known.
    Ignored(Option<FrameError>),
}

/// The reason why a witness stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum WitnessError<E> {
    /// The configuration does not name this node as the witness, or the link needs a key.
    Config(ConfigError),
    /// The [`seed`](Config::seed) is 0. Set it to a new random number at each start.
    NoRandomness,
    /// The medium has fewer than two pages.
    TooFewPages,
    /// The medium contains a node's log or other data. Check the board's id and the medium's
    /// address. If the data is not needed, erase it.
    NotBlank,
    /// The medium failed, so the last vote may not be stored. Start again, or replace the medium.
    Medium(E),
    /// Another witness with this id started earlier. Stop one of them.
    DuplicateId,
    /// The medium does not contain the vote that was written to it. The vote was not sent.
    Defect(Defect),
    /// The clock of a [`PlainWitness`](crate::plain::PlainWitness) went back.
    Clock,
}

/// Returns the incarnation for the link. A witness stores none, but its seed is random.
pub(crate) const fn incarnation(config: &Config) -> u32 {
    config.seed as u32 | 1
}

impl<M: Medium> Voter<M> {
    pub(crate) async fn start(config: &Config, mut medium: M) -> Result<Self, WitnessError<M::Error>> {
        let Config { id, cluster, crc, seed, witness, .. } = *config;
        if witness != Some(id) {
            return Err(WitnessError::Config(ConfigError::Witness));
        }
        if seed == 0 {
            return Err(WitnessError::NoRandomness);
        }
        if medium.geometry().pages < PAGES {
            return Err(WitnessError::TooFewPages);
        }
        let votes = match [0, 1].map(|page| read(&mut medium, page, cluster, crc)) {
            // A power loss tears one page at most, so the medium itself has failed.
            [Err(error), Err(_)] => return Err(WitnessError::Medium(error)),
            [first, second] => [first.unwrap_or(None), second.unwrap_or(None)],
        };
        let vote = votes.into_iter().flatten().max_by_key(|record| record.vote.term);
        if vote.is_none() && has_foreign_data(&mut medium) {
            return Err(WitnessError::NotBlank);
        }
        let witness = quoring_core::Witness::from_record(config, vote);
        let mut voter = Self { witness, medium, cluster, crc };
        #[cfg(feature = "planted-faults")]
        voter.witness.plant(config.planted);
        // A power loss may have separated the two writes, or one page is damaged.
        for (page, stored) in (0..).zip(votes) {
            if let Some(vote) = vote
                && stored != Some(vote)
            {
                voter.write(page, vote).await?;
            }
        }
        Ok(voter)
    }

    /// Handles a message, and writes the response.
    pub(crate) async fn handle_message(
        &mut self,
        message: &[u8],
        response: &mut [u8; BUFFER],
    ) -> Result<(WitnessEvent, Option<Reply>), WitnessError<M::Error>> {
        let (to, len, new_vote) = match self.witness.handle_message(message, response) {
            Ok(WitnessAction::Respond { to, len, vote }) => (to, len, vote),
            Ok(WitnessAction::Ignore) => return Ok((WitnessEvent::Ignored(None), None)),
            Ok(WitnessAction::Halt) => return Err(WitnessError::DuplicateId),
            Err(error) => return Ok((WitnessEvent::Ignored(Some(error)), None)),
        };
        if let Some(vote) = new_vote.and(self.witness.record()) {
            // One page after the other: so one of them is always whole, and the vote survives if a
            // page becomes unreadable later.
            for page in 0..PAGES {
                self.write(page, vote).await?;
            }
        }
        Ok((new_vote.map_or(WitnessEvent::Responded(to), WitnessEvent::Voted), Some(Reply { to, len })))
    }

    pub(crate) const fn vote(&self) -> Option<WitnessVote> {
        self.witness.vote()
    }

    async fn write(&mut self, page: u32, vote: WitnessRecord) -> Result<(), WitnessError<M::Error>> {
        let Geometry { word, page: size, .. } = self.medium.geometry();
        // The largest word.
        let mut bytes = [0; 256];
        bytes.iter_mut().zip(vote.encode(self.cluster, self.crc)).for_each(|(to, from)| *to = from);
        let bytes = bytes.get(..WitnessVote::SIZE.max(word as usize)).unwrap_or_default();
        let had_other = self.medium.wears_out() && self.stored(1 - page).is_some();
        self.medium.erase(page * size).await.map_err(WitnessError::Medium)?;
        self.medium.write(page * size, bytes).map_err(WitnessError::Medium)?;
        self.medium.sync().await.map_err(WitnessError::Medium)?;
        if self.medium.wears_out() { self.read_back(page, vote, had_other) } else { Ok(()) }
    }

    /// Checks that `page` contains the vote, and that the other page has kept its own.
    fn read_back(&mut self, page: u32, vote: WitnessRecord, had_other: bool) -> Result<(), WitnessError<M::Error>> {
        let Geometry { page: size, erased, .. } = self.medium.geometry();
        let mut bytes = [erased.unwrap_or(0); 32];
        let len = WitnessVote::SIZE.max(self.medium.read_size() as usize);
        self.medium.read(page * size, bytes.get_mut(..len).unwrap_or_default()).map_err(WitnessError::Medium)?;
        let stored = bytes.first_chunk().and_then(|bytes| WitnessRecord::decode(bytes, self.cluster, self.crc));
        let defect = match stored {
            Some(stored) if stored != vote => Defect::WriteProtected,
            Some(_) if had_other && self.stored(1 - page).is_none() => Defect::PageSize,
            Some(_) => return Ok(()),
            None if bytes == [erased.unwrap_or(0); 32] => Defect::WriteProtected,
            None => Defect::WornOut,
        };
        Err(WitnessError::Defect(defect))
    }

    fn stored(&mut self, page: u32) -> Option<WitnessRecord> {
        read(&mut self.medium, page, self.cluster, self.crc).unwrap_or(None)
    }
}

/// Returns whether a medium without a vote contains data that no witness has written.
///
/// A power loss in the first vote can leave anything on the first page, so there only a log counts.
/// The same holds for media without erase, whose content is arbitrary when they are new.
fn has_foreign_data<M: Medium>(medium: &mut M) -> bool {
    let Geometry { word, page, pages, erased, .. } = medium.geometry();
    let step = WitnessVote::SIZE.max(medium.read_size() as usize);
    let mut buffer = [0; 32];
    let Some(bytes) = buffer.get_mut(..step) else { return false };
    if (0..pages).any(|number| medium.read(number * page, bytes).is_ok() && starts_log_page(bytes)) {
        return true;
    }
    let Some(erased) = erased else { return false };
    // A damaged vote, or one of another cluster, may be replaced.
    let (mut at, mut written) = (page + word.max(step as u32), 0);
    while at < PAGES * page {
        if medium.read(at, bytes).is_ok() {
            written += bytes.iter().filter(|&&byte| byte != erased).count();
        }
        at += step as u32;
    }
    written > DAMAGED_BYTES
}

/// Returns the vote on a page. After a power loss, error correction may report a torn one.
fn read<M: Medium>(
    medium: &mut M,
    page: u32,
    cluster: ClusterId,
    crc: Crc32c,
) -> Result<Option<WitnessRecord>, M::Error> {
    // The largest alignment of reads.
    let mut bytes = [0; 32];
    let len = WitnessVote::SIZE.max(medium.read_size() as usize);
    let mut read = Ok(());
    for _ in 0..ATTEMPTS {
        read = medium.read(page * medium.geometry().page, bytes.get_mut(..len).unwrap_or_default());
        let vote = bytes.first_chunk().and_then(|bytes| WitnessRecord::decode(bytes, cluster, crc));
        if read.is_ok() && vote.is_some() {
            return Ok(vote);
        }
    }
    read.map(|()| None)
}

impl<E: fmt::Debug> fmt::Display for WitnessError<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Config(error) => write!(f, "configuration: {error}"),
            Self::NoRandomness => f.write_str("the seed is 0; set it to a new random number at each start"),
            Self::TooFewPages => f.write_str("the medium needs two pages"),
            Self::NotBlank => f.write_str("the medium has a node's log or other data: check the id, or erase it"),
            Self::Medium(error) => write!(f, "the medium failed: {error:?}"),
            Self::Defect(defect) => f.write_str(defect.text()),
            Self::Clock => f.write_str("the clock went back: extend it to 64 bits, and start again"),
            Self::DuplicateId => f.write_str("another witness with this id is running"),
        }
    }
}

impl<E: fmt::Debug> core::error::Error for WitnessError<E> {}
