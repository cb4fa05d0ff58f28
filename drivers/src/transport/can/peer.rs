//! What a node knows about another one on the bus, and the messages that wait for it.

use core::cell::Cell;
use core::task::Waker;

use quoring_core::Instant;

use super::format::Reassembly;
use super::history::History;
use crate::transport::fill;

/// Another node of the cluster. Its initial image is all zero.
pub(super) struct CanPeer {
    pub(super) id: u8,
    /// Whether it has sent a hello, and has not been silent since. Only then it gets messages.
    pub(super) is_present: bool,
    /// When it counts as absent, unless it sends a frame.
    pub(super) absent_at: Option<Instant>,
    /// From when on it accepts short forms.
    pub(super) short_from: Instant,
    /// The term and the pipeline of its last response to an append.
    pub(super) responded: Option<(u32, u32)>,
    /// Whether it has got its next heartbeat early, together with another follower.
    pub(super) has_early_heartbeat: bool,
    /// The number of its short messages in a row that could not be rebuilt.
    pub(super) not_rebuilt: u8,
    pub(super) sent: History,
    pub(super) received: History,
    pub(super) reassembly: Reassembly,
    pub(super) outbox: Outbox,
    /// When the last message entered the outbox.
    pub(super) queued_at: Instant,
    /// The tasks that wait for space in the outbox: the replicator, and the receiver with a hello
    /// of `transport::sealed`.
    senders: [Option<Waker>; 2],
}

impl CanPeer {
    pub(super) const fn new(id: u8) -> Self {
        Self {
            id,
            is_present: false,
            absent_at: None,
            short_from: Instant(0),
            responded: None,
            has_early_heartbeat: false,
            not_rebuilt: 0,
            sent: History::EMPTY,
            received: History::EMPTY,
            reassembly: Reassembly::EMPTY,
            outbox: Outbox::EMPTY,
            queued_at: Instant(0),
            senders: [None, None],
        }
    }

    /// Leaves the waker of a task that waits for space. A third task wakes the first one.
    pub(super) fn register_sender(&mut self, waker: &Waker) {
        if !self.senders.iter().flatten().any(|other| other.will_wake(waker)) {
            let [first, second] = &mut self.senders;
            core::mem::replace(first, second.replace(waker.clone())).into_iter().for_each(Waker::wake);
        }
    }

    pub(super) fn wake_senders(&mut self) {
        self.senders.iter_mut().filter_map(Option::take).for_each(Waker::wake);
    }

    /// Forgets what was sent, so that the next message of each group is sent in full.
    pub(super) const fn forget_sent(&mut self) {
        (self.sent, self.responded, self.has_early_heartbeat) = (History::EMPTY, None, false);
    }

    /// Returns its bit in a set of nodes.
    pub(super) const fn bit(&self) -> u8 {
        1 << (self.id % 8)
    }

    /// Returns whether it gets messages.
    pub(super) fn is_present(&self, now: Instant) -> bool {
        self.is_present && self.absent_at.is_none_or(|absent_at| now < absent_at)
    }
}

/// How many messages may wait. While the node waits for space, it gathers entries for the next one.
const DEPTH: usize = 3;

/// The lengths of the waiting messages, in the order in which they were sent. Their bytes follow
/// each other in a buffer.
#[derive(Clone, Copy)]
pub(super) struct Outbox {
    lengths: [u16; DEPTH],
    count: usize,
    /// One bit for each message: it is a whole CAN frame of `transport::fragment`.
    fragments: u8,
}

/// What waits in an outbox.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Payload {
    Message,
    /// The identifier and the data of a CAN frame.
    Fragment,
}

impl Outbox {
    pub(super) const EMPTY: Self = Self { lengths: [0; DEPTH], count: 0, fragments: 0 };

    /// Adds a message at the end. Returns `None` if there is no space.
    pub(super) fn push(&mut self, buffer: &mut [u8], payload: Payload, message: &[u8]) -> Option<()> {
        let place = buffer.get_mut(self.offset(self.count)..)?.get_mut(..message.len())?;
        *self.lengths.get_mut(self.count)? = fill(place, &mut message.iter().copied()) as u16;
        self.fragments = self.fragments & !(1 << self.count) | u8::from(payload == Payload::Fragment) << self.count;
        self.count += 1;
        Some(())
    }

    pub(super) fn pop_first(&mut self, buffer: &mut [u8]) {
        let ([first, second, third], end) = (self.lengths, self.offset(self.count));
        // Not `copy_within`, whose code takes 1.5 kB on a Cortex-M.
        let bytes = Cell::from_mut(buffer.get_mut(..end).unwrap_or_default()).as_slice_of_cells();
        bytes.iter().zip(bytes.iter().skip(first.into())).for_each(|(place, byte)| place.set(byte.get()));
        *self =
            Self { lengths: [second, third, 0], count: self.count.saturating_sub(1), fragments: self.fragments >> 1 };
    }

    pub(super) const fn pop_last(&mut self) {
        self.count = self.count.saturating_sub(1);
    }

    /// Returns the message with `position` others before it.
    pub(super) fn get<'b>(&self, buffer: &'b [u8], position: usize) -> Option<(Payload, &'b [u8])> {
        let len = *self.lengths.get(position).filter(|_| position < self.count)?;
        let payload = if self.fragments >> position & 1 == 1 { Payload::Fragment } else { Payload::Message };
        Some((payload, buffer.get(self.offset(position)..)?.get(..len.into())?))
    }

    pub(super) const fn len(&self) -> usize {
        self.count
    }

    fn offset(&self, position: usize) -> usize {
        self.lengths.iter().take(position).map(|len| usize::from(*len)).sum()
    }
}
