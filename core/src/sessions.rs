//! Client sessions (Raft thesis, section 6.3): each command of a session takes effect at most once,
//! even if the client sends it again.
//!
//! The session table is a pure function of the log, so all nodes have the same table after the same
//! entry. A retried command is recognized after a leader change, after a restart, and on any node.

mod image;
mod index;
#[cfg(test)]
mod tests;

use core::cmp::Ordering;

use quoring_ring::Expected;

use self::index::Links;
use crate::base::request::{ClientId, Inquiry, RequestId};
use crate::base::response::Response;
use crate::base::shift::shift_by_one;
use crate::base::types::LogIndex;
use crate::report::error::Lost;

#[cfg(feature = "versions")]
pub use self::image::has_log_state;
pub use self::image::{
    GENERATIONS_LIMIT, IMAGE_HEADER, SESSION_HEADER, generations_in, generations_len, has_generations, response_len,
    session_count,
};

/// A session. Its initial value is all zeros.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Session {
    /// The client.
    client: ClientId,
    /// The entry that opened the session, or its last request that was applied.
    last_used: LogIndex,
    /// The low half of the index of the entry that opened the session. It distinguishes sessions of
    /// one client; see [`RequestId`].
    opened_at: u32,
    /// The last request that was applied; 0 for none.
    sequence: u32,
    /// The application's response to that request.
    response: Response,
    links: Links,
}

/// The sessions of the cluster, in the order in which they were opened. The first `len` elements of
/// `slots` are in use.
#[derive(Debug)]
pub struct SessionTable<'a> {
    slots: &'a mut [Session],
    len: usize,
    /// The number of sessions of the last snapshot that was restored.
    #[cfg(any(test, feature = "std"))]
    expected: usize,
}

/// What to do with a committed request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RequestAction {
    /// The application applies the request. Store its response with
    /// [`record_response`](SessionTable::record_response).
    Apply,
    /// The request is not applied. This is the response to it.
    Respond(Result<Response, Lost>),
    /// The cluster keeps this many sessions, but this node has memory for fewer. The node must
    /// halt: it would expire other sessions than the rest of the cluster.
    TooManySessions(u32),
}

impl Session {
    /// An unused element.
    pub const FREE: Self = Self {
        client: ClientId::NONE,
        last_used: LogIndex::ZERO,
        opened_at: 0,
        sequence: 0,
        response: Response::EMPTY,
        links: Links::NONE,
    };

    /// Returns the response to the request that opens a session: `opened_at`, little-endian.
    fn open_response(&self) -> Response {
        Response::new(&self.opened_at.to_le_bytes()).expected().unwrap_or(Response::EMPTY)
    }
}

/// Returns whether the session of a request may have been opened after entry `index`.
const fn is_opened_after(index: LogIndex, request: &RequestId) -> bool {
    // An inquiry inverts the highest bits, so they do not count.
    let age = (index.0 as u32).wrapping_sub(request.session) << Inquiry::BITS.leading_ones();
    age.cast_signed() < 0
}

impl<'a> SessionTable<'a> {
    /// Returns an empty table.
    pub const fn new(slots: &'a mut [Session]) -> Self {
        Self {
            slots,
            len: 0,
            #[cfg(any(test, feature = "std"))]
            expected: 0,
        }
    }

    /// Processes the committed request in entry `index`. Opens a session, or decides whether the
    /// request is new.
    pub fn process(&mut self, index: LogIndex, request: &RequestId) -> RequestAction {
        if request.sequence == 0 {
            return self.open(index, request);
        }
        match self.lookup(request) {
            Some(None) => RequestAction::Apply,
            Some(Some(outcome)) => RequestAction::Respond(outcome),
            None => RequestAction::Respond(Err(Lost::SessionExpired)),
        }
    }

    /// Stores the response to the request in entry `index`, which was applied. Repeated requests
    /// get the same response.
    pub fn record_response(&mut self, index: LogIndex, request: &RequestId, response: &Response) {
        if let Some(session) = self.session_mut(request.client).expected() {
            session.sequence = request.sequence;
            session.last_used = index;
            session.response = *response;
        }
    }

    /// Returns the outcome of a request, according to the log up to `index`. `None` if the request
    /// may still be applied.
    pub fn outcome(&self, index: LogIndex, request: &RequestId) -> Option<Result<Response, Lost>> {
        match self.lookup(request) {
            // Only the entry of an inquiry can say that: the request may still come before it.
            Some(Some(Err(Lost::NotStored))) => None,
            Some(outcome) => outcome,
            // A request that opens a session may always be applied, and so may a probe.
            None if request.sequence == 0 || request.sequence == RequestId::PROBE.sequence => None,
            // A node that lags behind may not know the session yet.
            None if is_opened_after(index, request) => None,
            // The session has expired. A late copy of the request that opened it may have opened
            // another one.
            None => Some(Err(Lost::SessionExpired)),
        }
    }

    /// Returns the client of each session, and the entry that used it last.
    pub fn last_uses(&self) -> impl Iterator<Item = (ClientId, LogIndex)> {
        self.sessions().iter().map(|session| (session.client, session.last_used))
    }

    /// Returns the outcome of a request: `None` if there is no such session, `Some(None)` if the
    /// request is new. An [`Inquiry`] about a new request gets [`Lost::NotStored`].
    fn lookup(&self, request: &RequestId) -> Option<Option<Result<Response, Lost>>> {
        let session = self.sessions().get(self.position(request.client)?)?;
        if request.sequence == 0 {
            return Some(Some(Ok(session.open_response())));
        }
        let difference = request.session ^ session.opened_at;
        if difference & !Inquiry::BITS != 0 {
            return None;
        }
        match request.sequence.cmp(&session.sequence) {
            Ordering::Less => Some(Some(Err(Lost::Superseded))),
            Ordering::Equal => Some(Some(Ok(session.response))),
            Ordering::Greater if difference == 0 => Some(None),
            Ordering::Greater => Some(Some(Err(Lost::NotStored))),
        }
    }

    /// Opens a session, unless the client has one. The entry specifies how many sessions the
    /// cluster keeps, so all nodes expire the same ones. The least recently used sessions expire.
    fn open(&mut self, index: LogIndex, request: &RequestId) -> RequestAction {
        let limit = request.session as usize;
        if limit == 0 {
            return RequestAction::Respond(Err(Lost::SessionExpired));
        }
        if limit > self.slots.len() {
            return RequestAction::TooManySessions(request.session);
        }
        if let Some(session) = self.session_mut(request.client) {
            session.last_used = index;
            let response = session.open_response();
            self.expire_down_to(limit);
            return RequestAction::Respond(Ok(response));
        }
        self.expire_down_to(limit - 1);
        let session = Session { client: request.client, last_used: index, opened_at: index.0 as u32, ..Session::FREE };
        let is_kept = self.push(session);
        debug_assert!(is_kept, "one session was removed if the table was full");
        RequestAction::Respond(Ok(session.open_response()))
    }

    /// Removes the least recently used sessions until at most `limit` are left.
    fn expire_down_to(&mut self, limit: usize) {
        while self.len > limit
            && let Some(least_recently_used) = self.least_recently_used()
        {
            // Keep the others in the order in which they were opened.
            shift_by_one(self.sessions_mut().get_mut(least_recently_used..).unwrap_or_default());
            self.len -= 1;
            self.rebuild_index();
        }
    }

    /// Returns the index of the least recently used session.
    fn least_recently_used(&self) -> Option<usize> {
        // A plain loop needs less flash than `min_by_key`.
        let mut oldest: Option<(usize, &Session)> = None;
        for (slot, session) in self.sessions().iter().enumerate() {
            if oldest.is_none_or(|(_, other)| session.last_used < other.last_used) {
                oldest = Some((slot, session));
            }
        }
        oldest.map(|(slot, _)| slot)
    }

    fn sessions(&self) -> &[Session] {
        self.slots.get(..self.len).expected().unwrap_or_default()
    }

    fn session_mut(&mut self, client: ClientId) -> Option<&mut Session> {
        let position = self.position(client)?;
        self.slots.get_mut(position)
    }

    fn sessions_mut(&mut self) -> &mut [Session] {
        self.slots.get_mut(..self.len).expected().unwrap_or_default()
    }
}
