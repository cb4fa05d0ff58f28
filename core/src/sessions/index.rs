//! Finding the session of a client.
//!
//! Hosts may have hundreds of sessions, so they have a hash table with chains. It is stored in
//! bytes of the sessions that would be padding. Microcontrollers have few sessions, and search
//! linearly to save flash.

use super::{Session, SessionTable};
use crate::base::request::ClientId;
use crate::base::types::LogIndex;

/// A position in the table plus one; 0 for none.
type Link = u16;

/// The part of the hash table in one slot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Links {
    /// The first session whose hash is the position of this slot. The slot itself may be unused.
    first: Link,
    /// The next session with the same hash as the one in this slot.
    next: Link,
}

impl Links {
    pub(super) const NONE: Self = Self { first: 0, next: 0 };
}

impl SessionTable<'_> {
    /// Returns the position of the client's session, in the order of
    /// [`last_uses`](Self::last_uses).
    pub fn position(&self, client: ClientId) -> Option<usize> {
        if !self.has_index() {
            return self.sessions().iter().position(|session| session.client == client);
        }
        self.find(client.0, client_of)
    }

    /// Returns whether `next` and the last uses of all sessions are different entries. While a
    /// snapshot is restored, hosts check this once, for its last session, to take linear time.
    pub(super) fn are_uses_distinct(&mut self, next: LogIndex) -> bool {
        #[cfg(any(test, feature = "std"))]
        if self.has_index() && self.len + 1 == self.expected {
            let last_use = |session: &Session| session.last_used.0;
            self.clear_index();
            let is_distinct = (0..self.len).all(|position| {
                let is_new = self.slots.get(position).is_some_and(|new| self.find(last_use(new), last_use).is_none());
                is_new && self.link(position, last_use).is_some()
            });
            self.rebuild_index();
            if !is_distinct {
                return false;
            }
        } else if self.has_index() && self.len < self.expected {
            return true;
        }
        self.sessions().iter().all(|session| session.last_used != next)
    }

    /// Returns the position of a session with this key, in a hash table of such keys.
    fn find(&self, key: u64, key_of: impl Fn(&Session) -> u64) -> Option<usize> {
        let mut link = self.slots.get(self.hash(key))?.links.first;
        loop {
            let position = usize::from(link).checked_sub(1)?;
            // An empty table may have the links of an earlier one. They end here.
            let session = self.sessions().get(position)?;
            if key_of(session) == key {
                return Some(position);
            }
            link = session.links.next;
        }
    }

    /// Builds the hash table again, after sessions have moved.
    pub(super) fn rebuild_index(&mut self) {
        if self.has_index() {
            self.clear_index();
            (0..self.len).for_each(|position| _ = self.link(position, client_of));
        }
    }

    fn clear_index(&mut self) {
        self.slots.iter_mut().for_each(|slot| slot.links = Links::NONE);
    }

    /// Adds a session. Returns `false` if the table is full.
    pub(super) fn push(&mut self, session: Session) -> bool {
        if self.len == 0 {
            self.rebuild_index();
        }
        let has_index = self.has_index();
        let Some(slot) = self.slots.get_mut(self.len) else { return false };
        *slot = if has_index { Session { links: slot.links, ..session } } else { session };
        if has_index {
            self.link(self.len, client_of);
        }
        self.len += 1;
        true
    }

    /// Puts the session at `position` at the beginning of its chain.
    fn link(&mut self, position: usize, key_of: impl Fn(&Session) -> u64) -> Option<()> {
        let hash = self.hash(key_of(self.slots.get(position)?));
        let next = core::mem::replace(&mut self.slots.get_mut(hash)?.links.first, position as Link + 1);
        self.slots.get_mut(position)?.links.next = next;
        Some(())
    }

    const fn has_index(&self) -> bool {
        cfg!(any(test, feature = "std")) && self.slots.len() <= Link::MAX as usize
    }

    /// Returns a position that depends on all bits of the key.
    const fn hash(&self, key: u64) -> usize {
        let mixed = key.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32;
        ((mixed * self.slots.len() as u64) >> 32) as usize
    }
}

const fn client_of(session: &Session) -> u64 {
    session.client.0
}
