//! Sessions (Raft section 8): a command of a session takes effect once, and every response to it is
//! the same. A simple model of the session table applies the committed entries. It determines which
//! commands the application may get, and when a session expires.

// C11

use std::collections::{HashMap, HashSet};

use quoring::client::{ClientId, RequestId, SessionId};
use quoring_ring::Kind;

use super::{CheckResult, CommitChecker};

/// A model of the session table, and the effects of all session commands.
#[derive(Default)]
pub(crate) struct SessionChecker {
    /// For each committed entry, whether the application gets it.
    for_application: Vec<bool>,
    open: HashMap<ClientId, OpenSession>,
    /// The index at which each command took effect.
    effects: HashMap<(SessionId, u32), u64>,
    ids: HashSet<ClientId>,
    /// For each node and incarnation in a client id, the start of the node.
    incarnations: HashMap<(usize, u32), u64>,
}

struct OpenSession {
    /// The low half of the index at which it was opened.
    opened: u32,
    /// The index at which it was last used.
    used: u64,
    /// The number of its last command.
    last: u32,
}

impl SessionChecker {
    /// Applies newly committed entries.
    pub(super) fn follow(&mut self, commit: &CommitChecker) {
        for index in self.for_application.len() as u64 + 1..=commit.last() {
            let is_for_application = commit.get(index).is_some_and(|entry| match entry.request {
                Some(request) => self.apply(index, request),
                None => matches!(entry.kind, Kind::Command | Kind::Stream),
            });
            self.for_application.push(is_for_application);
        }
    }

    /// Whether the application may get this entry. That is assumed until it is committed.
    pub(super) fn is_for_application(&self, index: u64) -> bool {
        self.for_application.get(index.wrapping_sub(1) as usize) != Some(&false)
    }

    /// Updates the table. Returns whether the application gets the request.
    fn apply(&mut self, index: u64, RequestId { client, sequence, session }: RequestId) -> bool {
        if sequence == 0 && session > 0 {
            // This request opens a session, and specifies how many sessions the cluster keeps.
            self.open.entry(client).or_insert(OpenSession { opened: index as u32, used: 0, last: 0 }).used = index;
            while self.open.len() > session as usize {
                let oldest = self.open.values().map(|open| open.used).min();
                self.open.retain(|_, open| Some(open.used) != oldest);
            }
        }
        let open = self.open.get_mut(&client).filter(|open| open.opened == session && sequence > open.last);
        open.map(|open| (open.used, open.last) = (index, sequence)).is_some()
    }

    /// An application is the first to get this request.
    pub(super) fn check_apply(&mut self, index: u64, request: &RequestId) -> CheckResult {
        let (session, number) = (SessionId { client: request.client, opened: request.session }, request.sequence);
        let first = self.effects.insert((session, number), index).unwrap_or(index);
        let what = format_args!("command {number} of session {session}");
        require!(first == index, "{what} took effect at entry {first} and again at entry {index}")
    }

    /// Checks a response to a command. `claimed` is the index in the response.
    pub(super) fn check_response(&self, session: SessionId, number: u32, claimed: Option<u64>) -> CheckResult {
        let what = format_args!("answered command {number} of session {session}");
        let index = *self.effects.get(&(session, number)).ok_or_else(|| format!("{what}, which never took effect"))?;
        let claimed = claimed.unwrap_or(index);
        require!(claimed == index, "{what} with the response to entry {claimed}; it took effect at entry {index}")
    }

    pub(crate) fn check_expired(&self, session: SessionId) -> CheckResult {
        require!(self.get(session).is_none(), "told a client that session {session} has expired, but it is open")
    }

    /// Checks that the session has a later command than this one, as a client was told. The session
    /// may have expired since.
    pub(crate) fn check_superseded(&self, session: SessionId, number: u32) -> CheckResult {
        let is_later = |&(other, later): &(SessionId, u32)| other == session && later > number;
        let has_later = self.get(session).is_some_and(|open| open.last > number) || self.effects.keys().any(is_later);
        let what = format_args!("command {number} of session {session}");
        require!(has_later, "told a client that {what} is superseded, but there is no later command")
    }

    fn get(&self, session: SessionId) -> Option<&OpenSession> {
        self.open.get(&session.client).filter(|open| open.opened == session.opened)
    }

    /// Checks a new client id, which must be unique.
    pub(crate) fn check_new_id(&mut self, client: ClientId, node: usize, start: u64) -> CheckResult {
        require!(self.ids.insert(client), "used the id of session {client} a second time")?;
        self.check_owner(client, node, start)
    }

    /// Checks a client id that this start of a node has drawn. Its incarnation must not occur in
    /// another start, whatever the board.
    pub(super) fn check_owner(&mut self, client: ClientId, node: usize, start: u64) -> CheckResult {
        let (owner, incarnation) = (client.node().map(|id| id.get().into()), client.incarnation());
        require!(owner == Some(node), "opened session {client}, whose id belongs to another node")?;
        let first = *self.incarnations.entry((node, incarnation)).or_insert(start);
        require!(first == start, "used incarnation {incarnation} in start {start}, and also in start {first}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Applies requests from index `first` on: client, sequence and session. Returns the indices of
    /// those that take effect.
    fn apply(sessions: &mut SessionChecker, first: u64, requests: &[(u64, u32, u32)]) -> Vec<u64> {
        let effects = (first..).zip(requests).filter(|&(index, &(client, sequence, session))| {
            let request = RequestId { client: ClientId(client), sequence, session };
            sessions.apply(index, request) && sessions.check_apply(index, &request).is_ok()
        });
        effects.map(|(index, _)| index).collect()
    }

    fn id(client: u64, opened: u32) -> SessionId {
        SessionId { client: ClientId(client), opened }
    }

    #[test]
    fn a_command_is_applied_once_and_only_while_its_session_is_open() {
        let sessions = &mut SessionChecker::default();
        let requests = [(7, 1, 0), (7, 0, 2), (7, 1, 2), (7, 1, 2), (7, 3, 2), (7, 2, 2), (7, 4, 1)];
        assert_eq!(apply(sessions, 1, &requests), [3, 5]);
        assert_eq!([1, 2].map(|opened| sessions.check_expired(id(7, opened)).is_ok()), [true, false]);
        assert_eq!([2, 3].map(|number| sessions.check_superseded(id(7, 2), number).is_ok()), [true, false]);
        let answers = |(number, index)| sessions.check_response(id(7, 2), number, index).is_ok();
        assert_eq!([(1, Some(3)), (1, None), (1, Some(4)), (2, None)].map(answers), [true, true, false, false]);
        assert!(sessions.check_apply(8, &RequestId { client: ClientId(7), sequence: 1, session: 2 }).is_err());
        // Found by seed 518 of three nodes with small rings: the command was superseded, and then
        // the session expired.
        apply(sessions, 8, &[(8, 0, 1)]);
        sessions.check_expired(id(7, 2)).unwrap();
        assert_eq!([2, 3].map(|number| sessions.check_superseded(id(7, 2), number).is_ok()), [true, false]);
    }

    #[test]
    fn an_id_is_new_and_its_incarnation_belongs_to_one_start_of_its_node() {
        let mut sessions = SessionChecker::default();
        let opens = |(incarnation, number, node, start): (u64, u64, _, _)| {
            sessions.check_new_id(ClientId(3 << 56 | incarnation << 24 | number), node, start).is_ok()
        };
        let ids = [(1, 1, 3, 4), (1, 2, 3, 4), (1, 2, 3, 4), (1, 3, 3, 5), (2, 1, 2, 1)];
        assert_eq!(ids.map(opens), [true, true, false, false, false]);
    }
}
