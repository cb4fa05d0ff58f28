//! The contents of messages: a node may claim only what is durable on its own medium at that
//! moment. Otherwise a power loss would undo what others have relied on. Nor may it send a wrong
//! commit index.

// E2, E3, L4

use std::collections::HashSet;

use quoring_core::wire::{AppendResponse, Frame, Message};
use quoring_core::{NodeId, Term};

use super::{CheckResult, CommitChecker, DurableLogs, vote_for};
use crate::SentFrame;
use crate::sim::world::{CLUSTER, decode_message};

/// Decodes a message that the node with this id sends.
pub(crate) fn check_sender(id: usize, bytes: &[u8]) -> Result<Frame<'_>, String> {
    let decoded = decode_message(CLUSTER, bytes).map_err(|_| "sent an invalid frame")?;
    require!(usize::from(decoded.from.get()) == id, "sent a frame in the name of node {}", decoded.from)?;
    Ok(decoded)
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
    pub(super) fn on_send(&mut self, decoded: &Frame<'_>) {
        match decoded.message {
            Message::Append(append) => self.0.insert((decoded.term, append.pipeline)),
            Message::InstallSnapshot(chunk) => self.0.insert((decoded.term, chunk.pipeline)),
            _ => false,
        };
    }

    /// Returns whether this is an acknowledgment from a sender without a seat.
    pub(super) fn is_seatless(&self, decoded: &Frame<'_>) -> bool {
        const NO_SEAT: u32 = 0xFF << 24;
        matches!(decoded.message, Message::AppendResponse(it) if self.0.contains(&(decoded.term, it.pipeline ^ NO_SEAT)))
    }
}

/// Returns whether the message may be from before its sender had more than this term and last
/// index. A finished message can wait for its link while the node continues.
pub(super) const fn may_precede(decoded: &Frame<'_>, (term, last): (u32, u64)) -> bool {
    let claims_more = matches!(decoded.message, Message::AppendResponse(response) if response.matched.0 > last);
    decoded.term.0 <= term && !claims_more
}

/// Checks that the sender of a message, `node`, may count in a quorum if the message does.
pub(super) fn check_voter(decoded: &Frame<'_>, node: usize, logs: &DurableLogs) -> CheckResult {
    let counts_in_quorum = match decoded.message {
        Message::Vote(_) | Message::TransferVote(_) | Message::ConfirmLeadershipResponse(_) => true,
        Message::AppendResponse(response) => response.matched.0 > 0,
        _ => false,
    };
    require!(logs[node].is_voter || !counts_in_quorum, "took part in a quorum before it had recovered its lost log")
}

/// Checks the claims of a message about the durable log of its sender, `node`.
pub(super) fn check_claims(decoded: &Frame<'_>, node: usize, logs: &DurableLogs) -> CheckResult {
    let (log, durable) = (&logs[node], logs[node].term());
    let voted = |Term(term), candidate: NodeId, what: &str| {
        // If a later term is durable already, the vote came before it. The election checker has
        // seen that vote.
        let is_durable = term < durable || (term, vote_for(candidate)) == (durable, log.vote());
        require!(is_durable, "{what} for node {candidate} in term {term}, but this vote is not durable")
    };
    match decoded.message {
        Message::PreVote(_) | Message::PreVoteResponse(_) => return Ok(()),
        Message::DuplicateId(_) | Message::WitnessRequest(_) | Message::WitnessResponse(_) => return Ok(()),
        Message::Vote(_) | Message::TransferVote(_) => return voted(decoded.term, decoded.from, "asked for votes"),
        Message::VoteResponse(vote) if vote.granted => return voted(vote.term, decoded.to, "granted its vote"),
        _ => {}
    }
    require!(
        decoded.term.0 <= durable,
        "sent a frame although only term {durable} is durable ({})",
        SentFrame::of(decoded).text
    )?;
    let (end, covered) = (log.end(), log.covered());
    match decoded.message {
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
