//! Finding the session of a client.
//!
//! Hosts may have hundreds of sessions, so they have a hash table with chains. It lies in bytes of
//! the sessions that would be padding. Chips have few sessions, and search them to save flash.

use super::{Session, SessionTable};
use crate::request::ClientId;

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
        let mut link = self.slots.get(self.hash(client))?.links.first;
        loop {
            let position = usize::from(link).checked_sub(1)?;
            // An empty table may have the links of an earlier one. They end here.
            let session = self.sessions().get(position)?;
            if session.client == client {
                return Some(position);
            }
            link = session.links.next;
        }
    }

    /// Builds the hash table again, after sessions have moved.
    pub(super) fn rebuild_index(&mut self) {
        if self.has_index() {
            self.slots.iter_mut().for_each(|slot| slot.links = Links::NONE);
            (0..self.len).for_each(|position| _ = self.link(position));
        }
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
            self.link(self.len);
        }
        self.len += 1;
        true
    }

    /// Puts the session at `position` at the beginning of its chain.
    fn link(&mut self, position: usize) -> Option<()> {
        let hash = self.hash(self.slots.get(position)?.client);
        let next = core::mem::replace(&mut self.slots.get_mut(hash)?.links.first, position as Link + 1);
        self.slots.get_mut(position)?.links.next = next;
        Some(())
    }

    const fn has_index(&self) -> bool {
        cfg!(any(test, feature = "std")) && self.slots.len() <= Link::MAX as usize
    }

    /// Returns a position that depends on all bits of the client.
    const fn hash(&self, client: ClientId) -> usize {
        let mixed = client.0.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32;
        ((mixed * self.slots.len() as u64) >> 32) as usize
    }
}
