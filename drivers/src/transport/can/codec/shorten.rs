//! The choice of a short form. The sender rebuilds each message as its receiver will, and uses a
//! form only if the result is the same. All functions return `None` if they have sent nothing.

use quoring_core::Instant;
use quoring_core::wire::APPEND_HEADER;
use quoring_ring::ALIGN;

use super::changes;
use super::cursor::Cursor;
use super::format::{MessageHead, Single};
use super::history::{Group, NUMBER_BITS, ShortForm, extend};
use super::layout::{self, ACKNOWLEDGED, COMMIT, CREDIT, CommonPart, FLAGS, MessageKind, RESPOND, ROUND};
use super::segments::MESSAGE_OFFSET;
use super::tags::Unsealed;
use crate::transport::can::link::CanLink;
use crate::transport::can::link::config::Priority;
use crate::transport::can::link::fault::CanFault;
use crate::transport::can::link::peer::CanPeer;
use crate::transport::can::link::status::count;

/// The time, and space to rebuild a message.
struct Trial<'s> {
    now: Instant,
    scratch: &'s mut [u8],
}

/// How a peer takes part in a single frame.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Participation {
    /// It gets the first messages of its outbox.
    Waiting,
    /// In place of the last of them, it gets its last heartbeat again.
    Repeated,
}

impl CanLink<'_> {
    /// Sends the first message for a peer in a short form, with others that can leave with it.
    /// Between the segments of a message, that can only be a single frame for other peers.
    pub(crate) fn shorten(&mut self, now: Instant, index: usize, scratch: &mut [u8]) -> Option<()> {
        let trial = &mut Trial { now, scratch };
        let first = self.waiting(index, 0)?.message;
        let kind = MessageKind::of(first);
        let round = Some(ROUND.get(first));
        let sent = match kind {
            MessageKind::Snapshot => return None,
            MessageKind::Entries => return self.send_written(trial, index, Self::write_entries),
            MessageKind::EmptyAppend => return self.send_single(trial, index, None, Some(append_form(first)?)),
            MessageKind::Confirm => {
                // The heartbeat may wait only for another follower.
                let leads = |other: &usize| self.is_common(*other, first) && self.second_form(*other).is_some();
                let index = if leads(&index) { index } else { (0..self.peers.len()).find(leads).unwrap_or(index) };
                self.send_round(trial, index, round)
            }
            MessageKind::ConfirmResponse => self.send_round(trial, index, round),
            MessageKind::AppendResponse => {
                response_forms(first).iter().find_map(|form| self.send_single(trial, index, None, Some(*form)))
            }
            MessageKind::Election | MessageKind::Recovery | MessageKind::Forward | MessageKind::Other => None,
        };
        sent.or_else(|| self.send_written(trial, index, Self::write_changes))
    }

    /// Sends a round, if possible together with the message after it.
    fn send_round(&mut self, trial: &mut Trial<'_>, index: usize, round: Option<u32>) -> Option<()> {
        let both = self.second_form(index).and_then(|second| self.send_single(trial, index, round, Some(second)));
        both.or_else(|| self.send_single(trial, index, round, None))
    }

    /// Returns the form of the second message for a peer, if it can share a frame with the first.
    fn second_form(&self, index: usize) -> Option<ShortForm<'static>> {
        let (first, second) = (self.waiting(index, 0)?, self.waiting(index, 1)?);
        let (matched, received) = response_indexes(second.message);
        let form = match (MessageKind::of(first.message), MessageKind::of(second.message)) {
            (MessageKind::Confirm, MessageKind::EmptyAppend) => append_form(second.message),
            (MessageKind::ConfirmResponse, MessageKind::AppendResponse) => {
                Some(ShortForm::Response { matched, received, credit_units: None })
            }
            _ => None,
        };
        form.filter(|_| !self.uses_tags() || second.number == first.number.wrapping_add(1))
    }

    /// Sends one frame with the first one or two messages for a peer. Without tags, the frame of a
    /// leader is for all followers that get the same.
    fn send_single(
        &mut self,
        trial: &mut Trial<'_>,
        index: usize,
        round: Option<u32>,
        replication: Option<ShortForm<'static>>,
    ) -> Option<()> {
        let first = self.waiting(index, 0)?;
        let is_response =
            matches!(MessageKind::of(first.message), MessageKind::AppendResponse | MessageKind::ConfirmResponse);
        let mut single = Single { receivers: 0, is_response, round, replication, number: first.number };
        if self.participation(trial, index, index, &single)? != Participation::Waiting {
            return None;
        }
        let is_for_all = !is_response && !self.uses_tags();
        let mut repeated = 0;
        for (other, peer) in self.peers.iter().enumerate() {
            if other == index {
                single.receivers |= peer.bit;
            } else if is_for_all && let Some(participation) = self.participation(trial, other, index, &single) {
                single.receivers |= peer.bit;
                repeated |= if participation == Participation::Repeated { peer.bit } else { 0 };
            }
        }
        let messages = usize::from(round.is_some()) + usize::from(replication.is_some());
        let head = single.encode();
        let check = self.check(index, messages, &head).to_le_bytes();
        self.put_frame(Priority::Heartbeat, [head, check].as_flattened());
        if round.is_some() {
            self.remove_shortened(single.receivers);
        }
        if replication.is_some() {
            self.remove_shortened(single.receivers & !repeated);
        }
        for peer in self.peers.iter_mut() {
            peer.has_early_heartbeat |= repeated & peer.bit != 0;
        }
        Some(())
    }

    /// Returns how a peer takes part in the frame that is made for the peer `model`.
    ///
    /// The heartbeats of two followers may fall into different ticks. A follower whose last append
    /// was the same heartbeat then gets that one again, which any link may do.
    fn participation(
        &self,
        trial: &mut Trial<'_>,
        index: usize,
        model: usize,
        single: &Single,
    ) -> Option<Participation> {
        let mut position = 0;
        while let Some(form) = &single.form(position) {
            let waiting = self.waiting(index, position);
            let is_heartbeat = matches!(form, ShortForm::Append { flags, .. } if flags & RESPOND != 0);
            let last = self.peers.get(index)?.sent.last_append().filter(|_| is_heartbeat);
            let own = waiting.or(last.map(|message| Unsealed { message, ..Unsealed::default() }))?;
            let is_common = CommonPart::is_equal(own.message, self.waiting(model, position)?.message);
            if !is_common || !self.arrives(trial, index, form, own) {
                return None;
            }
            if waiting.is_none() {
                return Some(Participation::Repeated);
            }
            position += 1;
        }
        Some(Participation::Waiting)
    }

    /// Writes the first message for a peer, which has entries, for all followers that get the same.
    fn write_entries(&self, trial: &mut Trial<'_>, index: usize, out: &mut Cursor<'_>) -> Option<u8> {
        /// The head, the receivers, those that have acknowledged, and the commit index.
        const RECORDS: usize = 4;
        let first = self.waiting(index, 0)?.message;
        out.push(&[0; RECORDS])?;
        self.peers.get(index)?.sent.end().shorten(first.get(APPEND_HEADER..)?, out)?;
        let end = out.len();
        let commit = COMMIT.low().get(first) as u8;
        let respond = FLAGS.get(first) as u8 & RESPOND;
        let (mut receivers, mut acknowledged) = (0, 0);
        for (other, peer) in self.peers.iter().enumerate().filter(|(other, _)| self.is_common(*other, first)) {
            let own = self.waiting(other, 0)?;
            let flags = FLAGS.get(own.message) as u8 & ACKNOWLEDGED | respond;
            let form = ShortForm::Append { flags, commit: commit.into(), records: out.written(0).get(RECORDS..end)? };
            if self.arrives(trial, other, &form, own) {
                receivers |= peer.bit;
                acknowledged |= if flags & ACKNOWLEDGED != 0 { peer.bit } else { 0 };
                self.push_tag(own, out)?;
            } else if other == index {
                return None;
            }
        }
        let head = [MessageHead::Entries { respond: respond != 0 }.encode(), receivers, acknowledged, commit];
        *out.written(0).first_chunk_mut()? = head;
        self.push_checksum(index, &head, out)?;
        Some(receivers)
    }

    /// Writes the changes from the last message of the same group, if they are shorter.
    fn write_changes(&self, trial: &mut Trial<'_>, index: usize, out: &mut Cursor<'_>) -> Option<u8> {
        let peer = self.peers.get(index)?;
        let own = self.waiting(index, 0)?;
        let group = Group::of(MessageKind::of(own.message))?;
        let head = [MessageHead::Changes { receiver: peer.id, group }.encode()];
        out.push(&head)?;
        changes::write(peer.sent.last(group)?, own.message, out)?;
        let form = ShortForm::Changes { group, changes: out.written(head.len()) };
        if !self.arrives(trial, index, &form, own) || out.len() > own.message.len() {
            return None;
        }
        self.push_tag(own, out)?;
        self.push_checksum(index, &head, out)?;
        Some(peer.bit)
    }

    /// Sends the first message for a peer in segments. `write` returns all its receivers.
    fn send_written(
        &mut self,
        trial: &mut Trial<'_>,
        index: usize,
        write: fn(&Self, &mut Trial<'_>, usize, &mut Cursor<'_>) -> Option<u8>,
    ) -> Option<()> {
        if self.receivers != 0 {
            return None;
        }
        let kind = self.waiting_kind(index, 0);
        let outgoing = core::mem::take(&mut self.outgoing);
        // No more than the receivers have space for.
        let space = MESSAGE_OFFSET..MESSAGE_OFFSET + self.bytes.longest();
        let mut out = Cursor::new(outgoing.get_mut(space).unwrap_or_default());
        let written = write(self, trial, index, &mut out);
        let len = out.len();
        self.outgoing = outgoing;
        let receivers = written?;
        self.put_message(kind, len, receivers);
        self.remove_shortened(receivers);
        Some(())
    }

    /// Returns whether a peer will rebuild exactly this message from a short form.
    #[inline(never)]
    fn arrives(&self, trial: &mut Trial<'_>, index: usize, form: &ShortForm<'_>, own: Unsealed<'_>) -> bool {
        let Some(peer) = self.peers.get(index).filter(|peer| peer.is_present(trial.now)) else { return false };
        let has_history = self.receivers & peer.bit == 0;
        let accepts = trial.now >= peer.short_from && has_history;
        if !accepts || !self.knows_pipeline(peer, form, own.message) || !self.knows_number(peer, own.number) {
            return false;
        }
        let Some(len) = peer.sent.rebuild(form, &self.sums, trial.scratch) else { return false };
        if self.has_fault(CanFault::NoComparison) {
            return true;
        }
        trial.scratch.get(..len) == Some(own.message)
    }

    /// Returns whether a peer knows the pipeline of a message. The checksum of an append in short
    /// form leaves it out, so the follower must have responded in it.
    fn knows_pipeline(&self, peer: &CanPeer, form: &ShortForm<'_>, message: &[u8]) -> bool {
        if self.has_fault(CanFault::AnyPipeline) {
            return true;
        }
        let pipeline = (layout::TERM.get(message), layout::PIPELINE.get(message) & layout::PIPELINE_NUMBER);
        !matches!(form, ShortForm::Append { .. }) || peer.responded == Some(pipeline)
    }

    /// Returns whether a peer can tell the number of a sealed message from its low bits.
    fn knows_number(&self, peer: &CanPeer, number: u32) -> bool {
        let last = peer.sent.number;
        !self.uses_tags() || number > last && extend(last.into(), number, NUMBER_BITS) == number.into()
    }

    /// Returns the checksum or the tag of the first `messages` for a peer, which follow `head`.
    fn check(&self, index: usize, messages: usize, head: &[u8]) -> u32 {
        let mut messages = (0..messages).filter_map(|position| self.waiting(index, position));
        if self.uses_tags() {
            if self.has_fault(CanFault::FirstTagOnly) {
                return messages.next().map_or(0, |own| own.tag);
            }
            return messages.fold(0, |tag, own| tag ^ own.tag);
        }
        let crc = self.sums.crc;
        messages.fold(crc(0, head), |sum, own| CommonPart::of(own.message).checksum(crc, sum))
    }

    fn push_tag(&self, own: Unsealed<'_>, out: &mut Cursor<'_>) -> Option<()> {
        let [a, b, c, d] = own.tag.to_le_bytes();
        if self.uses_tags() { out.push(&[own.number as u8 % (1 << NUMBER_BITS), a, b, c, d]) } else { Some(()) }
    }

    fn push_checksum(&self, index: usize, head: &[u8], out: &mut Cursor<'_>) -> Option<()> {
        if self.uses_tags() { Some(()) } else { out.push(&self.check(index, 1, head).to_le_bytes()) }
    }

    /// Returns whether the first message for a peer is the same as `message`, except for what
    /// differs between followers.
    fn is_common(&self, index: usize, message: &[u8]) -> bool {
        self.waiting(index, 0).is_some_and(|own| CommonPart::is_equal(own.message, message))
    }

    /// Removes the first message for each of these peers, which has left in a short form.
    fn remove_shortened(&mut self, receivers: u8) {
        for index in 0..self.peers.len() {
            if self.peers.get(index).is_some_and(|peer| receivers & peer.bit != 0) {
                count(&mut self.status.sent_short);
                self.remove_first(index);
            }
        }
    }
}

fn append_form(append: &[u8]) -> Option<ShortForm<'static>> {
    let flags = u8::try_from(FLAGS.get(append)).ok().filter(|flags| *flags <= RESPOND | ACKNOWLEDGED)?;
    Some(ShortForm::Append { flags, commit: COMMIT.low().get(append), records: &[] })
}

fn response_indexes(response: &[u8]) -> (u32, u32) {
    (layout::MATCHED.low().get(response), layout::RECEIVED.low().get(response))
}

fn response_forms(response: &[u8]) -> [ShortForm<'static>; 2] {
    let (matched, received) = response_indexes(response);
    let credit = CREDIT.get(response);
    let credit_units = Some(credit / ALIGN as u32);
    [ShortForm::Response { matched, received, credit_units }, ShortForm::Durable { matched, credit }]
}
