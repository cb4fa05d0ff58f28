//! Transmission: which message leaves next, and the frames that it becomes. `codec/shorten.rs`
//! chooses its form.

use quoring_core::{Duration, Instant};

use super::config::{self, Priority};
use super::outbox::{DEPTH, Payload};
use super::peer::CanPeer;
use super::status::count;
use super::{CanLink, NextHello};
use crate::transport::after;
use crate::transport::can::CanFrame;
use crate::transport::can::codec::cursor::Cursor;
use crate::transport::can::codec::format::{Greeting, MessageHead};
use crate::transport::can::codec::layout::{CommonPart, MessageKind, TERM, is_commit_only, repeated_part};
use crate::transport::can::codec::read_word;
use crate::transport::can::codec::segments::MESSAGE_OFFSET;
use crate::transport::can::codec::tags::{Unsealed, is_sealed_hello};

/// For how many frame times a new commit index waits for the responses of other followers.
const COMMIT_DELAY: u8 = 3;

/// For how long the other tasks may run before a message leaves. One that saves a snapshot can
/// erase a page in each of its turns.
const LONGEST_GATHERING: Duration = Duration::from_millis(2);

/// By how many entries a follower may be behind, so that the others still wait for it.
const SMALL_LAG: u32 = 4;

/// What the link waits for, when it has no frame to send and no message to deliver.
pub(crate) enum Pause {
    /// The other tasks should run first.
    Yield,
    /// It waits until it is woken, but no longer than this.
    Until(Instant),
}

impl Pause {
    pub(crate) const UNTIL_WOKEN: Self = Self::Until(Instant(u64::MAX));
}

impl CanLink<'_> {
    /// Returns the frame to send next. It stays the same until [`ready`](Self::ready) is cleared.
    /// `scratch` has space for a message.
    pub(crate) fn next_frame(&mut self, now: Instant, scratch: &mut [u8]) -> Result<&CanFrame, Pause> {
        if let Some(end) = self.pauses_until(now) {
            return Err(Pause::Until(end));
        }
        if self.ready.is_none() && self.receivers != 0 {
            // Single frames for other peers do not wait for the end of a long message.
            (0..self.peers.len()).find_map(|index| self.shorten(now, index, scratch));
        }
        while self.ready.is_none() {
            let mut segment = [0; 64];
            let segment = segment.get_mut(..self.config.frame_size()).unwrap_or_default();
            if let Some(len) = self.segmenter.next(self.outgoing, segment) {
                self.put_frame(self.segmenter.priority, segment.get(..len).unwrap_or_default());
                if self.segmenter.is_idle() {
                    self.receivers = 0;
                }
            } else if self.hello.is_due {
                let NextHello { forgotten, asked, .. } = core::mem::take(&mut self.hello);
                let uses_tags = self.uses_tags();
                let wants_full = self.refuses_short_tags(now);
                self.put_frame(Priority::Election, &Greeting { uses_tags, wants_full, forgotten, asked }.encode());
            } else {
                let index = self.next_peer(now)?;
                self.begin_message(now, index, scratch);
            }
        }
        self.ready.as_ref().ok_or(Pause::UNTIL_WOKEN)
    }

    /// Returns whether anything waits to be sent.
    pub(super) fn has_frames(&self) -> bool {
        let has_messages = self.peers.iter().any(|peer| peer.outbox.len() > 0);
        has_messages || self.ready.is_some() || self.hello.is_due || self.receivers != 0
    }

    /// Begins to send the first message for a peer.
    fn begin_message(&mut self, now: Instant, index: usize, scratch: &mut [u8]) {
        let bytes = self.waiting_bytes(index, 0).unwrap_or_default();
        let checksum = (self.sums.crc)(0, repeated_part(self.unseal(bytes).message));
        self.pace.is_urgent = is_urgent(bytes);
        self.pace.is_urgent |= self.hurries_for_round(now);
        if self.shorten(now, index, scratch).is_none() {
            self.send_unchanged(index);
        }
        self.turn = index + 1;
        if self.receivers != 0 {
            self.await_response(now, index, checksum);
        }
    }

    /// Returns the peer whose first message leaves next. The peers take turns.
    fn next_peer(&mut self, now: Instant) -> Result<usize, Pause> {
        if self.gathering > 0 {
            self.gathering -= 1;
            let is_new = |peer: &CanPeer| now < peer.queued_at + LONGEST_GATHERING;
            if self.peers.iter().any(is_new) {
                return Err(Pause::Yield);
            }
        }
        let mut pause = Pause::UNTIL_WOKEN;
        let count = self.peers.len();
        for step in self.turn..self.turn + count {
            let index = if step < count { step } else { step - count };
            if self.peers.get(index).is_none_or(|peer| peer.outbox.len() == 0) || self.yields_to_lease(now, index) {
                continue;
            }
            match self.delayed_until(index).filter(|end| now < *end) {
                Some(end) => pause = Pause::Until(end),
                // A peer that misses frames may never get in step, and would delay the renewal.
                None if self.pace.is_renewal_overdue(now) => return Ok(index),
                None => return Ok(self.peer_to_go_before(index).unwrap_or(index)),
            }
        }
        Err(pause)
    }

    /// Returns a peer whose messages go first, so that later ones can serve both. A round never
    /// waits for a peer that confirms none.
    fn peer_to_go_before(&self, index: usize) -> Option<usize> {
        let other = self.peer_out_of_step(index).or_else(|| self.peer_behind(index))?;
        let has_round = (0..DEPTH).any(|position| self.waiting_kind(index, position) == MessageKind::Confirm);
        (self.peers.get(other)?.confirms || !has_round).then_some(other)
    }

    /// Returns until when the only message for a peer can wait: it is a commit index, and another
    /// follower will get the same one after its response.
    fn delayed_until(&self, index: usize) -> Option<Instant> {
        let peer = self.peers.get(index).filter(|peer| peer.outbox.len() == 1)?;
        let is_awaited = self.peers.iter().any(|other| self.await_commit & other.bit != 0 && other.outbox.len() == 0);
        let end = after(peer.queued_at, COMMIT_DELAY, self.config.frame_time());
        (is_awaited && is_commit_only(self.waiting(index, 0)?.message)).then_some(end)
    }

    /// Returns a follower that is a little behind one whose entries are next. Once it is in step
    /// again, one message serves both.
    fn peer_out_of_step(&self, index: usize) -> Option<usize> {
        let progress = |index: usize| {
            let peer = self.peers.get(index).filter(|peer| peer.outbox.len() > 0)?;
            Some((peer.sent.end().index as u32, self.waiting_kind(index, 0) == MessageKind::Entries))
        };
        let (end, true) = progress(index)? else { return None };
        let is_behind = |(other_end, has_entries): (u32, bool)| match end.wrapping_sub(other_end) {
            0 => !has_entries,
            lag => lag <= SMALL_LAG,
        };
        (0..self.peers.len()).find(|other| progress(*other).is_some_and(is_behind))
    }

    /// Returns another peer that will get the first message of this one too, but after others.
    fn peer_behind(&self, index: usize) -> Option<usize> {
        let first = self.waiting(index, 0).filter(|_| self.waiting_kind(index, 0).is_of_leader())?.message;
        for other in 0..self.peers.len() {
            let mut position = 0;
            while let Some(waiting) = self.waiting(other, position) {
                match CommonPart::is_equal(waiting.message, first) {
                    true if position > 0 => return Some(other),
                    true => break,
                    false => position += 1,
                }
            }
        }
        None
    }

    /// Sends the first message for a peer in full, or its first fragment.
    fn send_unchanged(&mut self, index: usize) -> Option<()> {
        let peer = self.peers.get(index)?;
        let (payload, bytes) = peer.outbox.get(self.bytes.outbox(index), 0)?;
        if payload == Payload::Fragment {
            if let Some(([id @ .., is_extended], data)) = bytes.split_first_chunk::<5>() {
                self.ready = config::id(read_word(id), *is_extended != 0).map(|id| CanFrame::new(id, data));
            }
            return self.remove_first(index);
        }
        let kind = MessageKind::of(self.unseal(bytes).message);
        let mut out = Cursor::new(self.outgoing.get_mut(MESSAGE_OFFSET..).unwrap_or_default());
        // It fits, because longer messages do not enter an outbox.
        out.push(&[MessageHead::Full { receiver: peer.id }.encode()]);
        out.push(bytes);
        let sum = (self.sums.crc)(0, out.written(0));
        out.push(&sum.to_le_bytes());
        let len = out.len();
        self.put_message(kind, len, peer.bit);
        count(&mut self.status.sent_full);
        self.remove_first(index)
    }

    /// Moves the first message for a peer from its outbox to its history.
    #[inline(never)]
    pub(crate) fn remove_first(&mut self, index: usize) -> Option<()> {
        let uses_tags = self.uses_tags();
        let peer = self.peers.get_mut(index)?;
        if let (Payload::Message, bytes) = peer.outbox.get(self.bytes.outbox(index), 0)? {
            let unsealed = Unsealed::of(bytes, uses_tags);
            peer.sent.add(unsealed);
            match MessageKind::of(unsealed.message) {
                MessageKind::Entries => self.await_commit |= peer.bit,
                MessageKind::EmptyAppend => self.await_commit &= !peer.bit,
                _ => {}
            }
        }
        peer.outbox.pop_first(self.bytes.outbox_mut(index));
        peer.wake_senders();
        Some(())
    }

    /// Starts to send the message of `len` bytes in [`outgoing`](Self::outgoing).
    pub(crate) fn put_message(&mut self, kind: MessageKind, len: usize, receivers: u8) {
        let priority = match kind {
            MessageKind::Election => Priority::Election,
            MessageKind::Snapshot => Priority::Snapshot,
            _ => Priority::Entries,
        };
        self.receivers = receivers;
        self.segmenter.begin(self.outgoing, len, priority);
    }

    #[inline(never)]
    pub(crate) fn put_frame(&mut self, priority: Priority, data: &[u8]) {
        let priority = if self.uses_priorities { priority } else { Priority::Entries };
        self.ready = self.config.id(priority, self.own.get()).map(|id| CanFrame::new(id, data));
    }
}

/// Returns whether a message may exceed the share of the bus. All nodes send such messages to all
/// others while the cluster has no leader, and repeat them in each heartbeat interval.
fn is_urgent(message: &[u8]) -> bool {
    match MessageKind::of(message) {
        MessageKind::Election => true,
        MessageKind::Recovery => TERM.get(message) == 0,
        _ => cfg!(feature = "sealed") && is_sealed_hello(message),
    }
}
