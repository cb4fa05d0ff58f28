//! A command that is bound to the term of its leader.

use quoring_core::{EntryId, Instant, Refused, Term};

use crate::engine::Core;

/// Appends `command` if this node still leads in `term`. It is never forwarded or repeated.
pub(crate) fn propose_in_term(
    raft: &mut Core<'_>,
    now: Instant,
    term: Term,
    command: &[u8],
) -> Result<EntryId, Refused> {
    match raft.leads() {
        Some(current) if current != term => Err(Refused::TermEnded),
        _ => raft.propose(now, command),
    }
}
