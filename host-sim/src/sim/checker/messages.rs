//! The contents of frames: a node may claim only what is durable on its own medium at that moment.
//! Otherwise a loss of power would take back what others have relied on. Nor may it send a wrong
//! commit index.

// E2, E3, L4

use std::collections::HashSet;

use quoring_core::wire::{AppendResponse, Frame, Message};
use quoring_core::{NodeId, Term};

use super::{CheckResult, CommitChecker, DurableLogs, vote_for};
use crate::SentFrame;
use crate::sim::world::{CLUSTER, decode_frame};

/// Decodes a frame that the node with this id sends.
pub(crate) fn check_sender(id: usize, bytes: &[u8]) -> Result<Frame<'_>, String> {
    let frame = decode_frame(CLUSTER, bytes).map_err(|_| "sent an invalid frame")?;
    require!(usize::from(frame.from.get()) == id, "sent a frame in the name of node {}", frame.from)?;
    Ok(frame)
}

/// Checks the highest commit index that a node has sent during a poll.
pub(super) fn check_sent_commit(sent: u64, commit: &CommitChecker) -> CheckResult {
    let last = commit.last();
    require!(sent <= last, "sent commit index {sent}; only entries up to {last} are committed")
}

/// The pipelines that leaders have used. A response repeats the number with its sender's
/// generation.
#[derive(Default)]
pub(super) struct Pipelines(HashSet<(Term, u32)>);

impl Pipelines {
    pub(super) fn on_send(&mut self, frame: &Frame<'_>) {
        match frame.message {
            Message::Append(append) => self.0.insert((frame.term, append.pipeline)),
            Message::InstallSnapshot(chunk) => self.0.insert((frame.term, chunk.pipeline)),
            _ => false,
        };
    }

    /// Returns whether this is an acknowledgement that says that its sender has no seat.
    pub(super) fn is_seatless(&self, frame: &Frame<'_>) -> bool {
        const NO_SEAT: u32 = 0xFF << 24;
        matches!(frame.message, Message::AppendResponse(it) if self.0.contains(&(frame.term, it.pipeline ^ NO_SEAT)))
    }
}

/// Returns whether the frame may be from before its sender had more than this term and last index.
/// A finished frame can wait for its link while the node goes on.
pub(super) const fn may_precede(frame: &Frame<'_>, (term, last): (u32, u64)) -> bool {
    let claims_more = matches!(frame.message, Message::AppendResponse(response) if response.matched.0 > last);
    frame.term.0 <= term && !claims_more
}

/// Checks that the sender of a frame, `node`, may count in a quorum if the frame does.
pub(super) fn check_voter(frame: &Frame<'_>, node: usize, logs: &DurableLogs) -> CheckResult {
    let counts_in_quorum = match frame.message {
        Message::Vote(_) | Message::TransferVote(_) | Message::ConfirmLeadershipResponse(_) => true,
        // With two voters, a node may acknowledge entries while it recovers.
        Message::AppendResponse(response) => response.matched.0 > 0 && !logs.is_pair(),
        _ => false,
    };
    require!(logs[node].is_voter || !counts_in_quorum, "took part in a quorum before it had recovered its lost log")
}

/// Checks the claims of a frame about the durable log of its sender, `node`.
pub(super) fn check_claims(frame: &Frame<'_>, node: usize, logs: &DurableLogs) -> CheckResult {
    let (log, durable) = (&logs[node], logs[node].term());
    let voted = |Term(term), candidate: NodeId, what: &str| {
        // If a later term is durable already, the vote came before it. The election checker has
        // seen that vote.
        let is_durable = term < durable || (term, vote_for(candidate)) == (durable, log.vote());
        require!(is_durable, "{what} for node {candidate} in term {term}, but this vote is not durable")
    };
    match frame.message {
        Message::PreVote(_) | Message::PreVoteResponse(_) => return Ok(()),
        Message::DuplicateId(_) | Message::WitnessRequest(_) | Message::WitnessResponse(_) => return Ok(()),
        Message::Vote(_) | Message::TransferVote(_) => return voted(frame.term, frame.from, "asked for votes"),
        Message::VoteResponse(vote) if vote.granted => return voted(vote.term, frame.to, "granted its vote"),
        _ => {}
    }
    require!(
        frame.term.0 <= durable,
        "sent a frame although only term {durable} is durable ({})",
        SentFrame::of(frame).text
    )?;
    let (end, covered) = (log.end(), log.covered());
    match frame.message {
        Message::AppendResponse(AppendResponse { matched, .. }) if matched.0 > end => {
            Err(format!("acknowledged entry {matched}; only entries up to {end} are durable"))
        }
        Message::InstallSnapshot(chunk) if chunk.snapshot.last.index.0 > covered => {
            let sent = chunk.snapshot.last.index;
            Err(format!("sent a snapshot up to entry {sent}; its newest durable snapshot ends at entry {covered}"))
        }
        _ => Ok(()),
    }
}
