//! What a message says in the terms of the rules. Its signature is left out: the rules know the
//! true seat of each board, so a wrong signature shows when it is counted.

use quoring_core::wire::{Frame, Message};

use crate::{Id, InFlight};

/// Where a granted vote has the low bytes of the candidate's last entry. A decoded vote lacks them.
const LAST_INDEX_AT: usize = 16;
const LAST_TERM_AT: usize = 24;

/// `last` is the term and the index of the last entry of the node that gets the vote.
#[derive(Clone, Copy)]
pub(in crate::explore) enum Claim {
    Vote { term: u8, who: Id, last: (u8, u8) },
    Acknowledgement { term: u8, index: u8 },
}

impl Claim {
    pub(in crate::explore) fn of(sent: &InFlight) -> Option<Self> {
        let Frame { term, message, .. } = sent.decode();
        match message {
            Message::VoteResponse(vote) if vote.granted => {
                let last = (*sent.bytes.get(LAST_TERM_AT)?, *sent.bytes.get(LAST_INDEX_AT)?);
                Some(Self::Vote { term: vote.term.0 as u8, who: sent.to, last })
            }
            Message::AppendResponse(response) if response.matched.0 > 0 => {
                Some(Self::Acknowledgement { term: term.0 as u8, index: response.matched.0 as u8 })
            }
            _ => None,
        }
    }
}
