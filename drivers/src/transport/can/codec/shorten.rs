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
use crate::transport::can::link::status::count;

/// The time, and space to rebuild a message.
struct Trial<'s> {
    now: Instant,
    scratch: &'s mut [u8],
}

/// How a peer takes part in a single frame.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Share {
    /// It gets so many messages of its outbox.
    Waiting(usize),
    /// After those, it gets its last heartbeat again, in place of the next one.
    Repeated(usize),
}

impl CanLink<'_> {
    /// Sends the first message for a peer in a short form, with others that can leave with it.
    pub(crate) fn shorten(&mut self, now: Instant, index: usize, scratch: &mut [u8]) -> Option<()> {
        let trial = &mut Trial { now, scratch };
        let first = self.waiting(index, 0)?.message;
        let kind = MessageKind::of(first);
        let round = Some(ROUND.get(first) as u32);
        let sent = match kind {
            MessageKind::Snapshot => return None,
            MessageKind::Entries => return self.send_entries(trial, index),
            MessageKind::EmptyAppend => return self.send_single(trial, index, None, Some(append_form(first)?)),
            MessageKind::Confirm => {
                // The heartbeat may wait only for another follower.
                let leads = |other: &usize| self.is_common(*other, first) && self.second_form(*other).is_some();
                let index = [index].into_iter().chain(0..self.peers.len()).find(leads).unwrap_or(index);
                self.send_round(trial, index, round)
            }
            MessageKind::ConfirmResponse => self.send_round(trial, index, round),
            MessageKind::AppendResponse => {
                response_forms(first).into_iter().find_map(|form| self.send_single(trial, index, None, Some(form)))
            }
            MessageKind::Election | MessageKind::Forward | MessageKind::Other => None,
        };
        sent.or_else(|| self.send_changes(trial, index))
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
        form.filter(|_| !self.uses_tags || second.number == first.number.wrapping_add(1))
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
        let own @ Share::Waiting(messages) = self.share(trial, index, index, &single)? else { return None };
        let mut shares = [None; 7];
        for (other, (share, peer)) in shares.iter_mut().zip(&*self.peers).enumerate() {
            if other == index {
                *share = Some(own);
            } else if !is_response && !self.uses_tags {
                *share = self.share(trial, other, index, &single);
            }
            single.receivers |= if share.is_some() { peer.bit() } else { 0 };
        }
        let head = single.encode();
        let check = self.check(index, messages, &head).to_le_bytes();
        self.put_frame(Priority::Heartbeat, [head, check].as_flattened());
        for (other, share) in shares.into_iter().enumerate() {
            let Some(Share::Waiting(messages) | Share::Repeated(messages)) = share else { continue };
            (0..messages).for_each(|_| self.remove_shortened(other));
            if let (Some(peer), Some(Share::Repeated(_))) = (self.peers.get_mut(other), share) {
                peer.has_early_heartbeat = true;
            }
        }
        Some(())
    }

    /// Returns how a peer takes part in the frame that is made for the peer `model`.
    ///
    /// The heartbeats of two followers may fall into different ticks. A follower whose last append
    /// was the same heartbeat then gets that one again, which any link may do.
    fn share(&self, trial: &mut Trial<'_>, index: usize, model: usize, single: &Single) -> Option<Share> {
        let mut position = 0;
        for form in [single.round.map(ShortForm::Round), single.replication].iter().flatten() {
            let waiting = self.waiting(index, position);
            let is_heartbeat = matches!(form, ShortForm::Append { flags, .. } if flags & RESPOND != 0);
            let last = self.peers.get(index)?.sent.last_append().filter(|_| is_heartbeat);
            let own = waiting.or(last.map(|message| Unsealed { message, ..Unsealed::default() }))?;
            let is_common = CommonPart::of(own.message) == CommonPart::of(self.waiting(model, position)?.message);
            if !is_common || !self.arrives(trial, index, form, own) {
                return None;
            }
            if waiting.is_none() {
                return Some(Share::Repeated(position));
            }
            position += 1;
        }
        Some(Share::Waiting(position))
    }

    /// Sends the first message for a peer, which has entries, to all followers that get the same.
    fn send_entries(&mut self, trial: &mut Trial<'_>, index: usize) -> Option<()> {
        /// The head, the receivers, those that have acknowledged, and the commit index.
        const RECORDS: usize = 4;
        self.send_written(|link, out| {
            let first = link.waiting(index, 0)?.message;
            out.push(&[0; RECORDS])?;
            link.peers.get(index)?.sent.end().shorten(first.get(APPEND_HEADER..)?, out)?;
            let (end, commit, respond) = (out.len(), COMMIT.get(first) as u8, FLAGS.get(first) as u8 & RESPOND);
            let (mut receivers, mut acknowledged) = (0, 0);
            for (other, peer) in link.peers.iter().enumerate().filter(|(other, _)| link.is_common(*other, first)) {
                let own = link.waiting(other, 0)?;
                let flags = FLAGS.get(own.message) as u8 & ACKNOWLEDGED | respond;
                let form =
                    ShortForm::Append { flags, commit: commit.into(), records: out.written(0).get(RECORDS..end)? };
                if link.arrives(trial, other, &form, own) {
                    receivers |= peer.bit();
                    acknowledged |= if flags & ACKNOWLEDGED != 0 { peer.bit() } else { 0 };
                    link.push_tag(own, out)?;
                } else if other == index {
                    return None;
                }
            }
            let head = [MessageHead::Entries { respond: respond != 0 }.encode(), receivers, acknowledged, commit];
            *out.written(0).first_chunk_mut()? = head;
            link.push_checksum(index, &head, out)?;
            Some((MessageKind::Entries, receivers))
        })
    }

    /// Sends the changes from the last message of the same group, if they are shorter.
    fn send_changes(&mut self, trial: &mut Trial<'_>, index: usize) -> Option<()> {
        self.send_written(|link, out| {
            let (peer, own) = (link.peers.get(index)?, link.waiting(index, 0)?);
            let kind = MessageKind::of(own.message);
            let group = Group::of(kind)?;
            let head = [MessageHead::Changes { receiver: peer.id, group }.encode()];
            out.push(&head)?;
            changes::write(peer.sent.last(group)?, own.message, out)?;
            let form = ShortForm::Changes { group, changes: out.written(head.len()) };
            if !link.arrives(trial, index, &form, own) || out.len() > own.message.len() {
                return None;
            }
            link.push_tag(own, out)?;
            link.push_checksum(index, &head, out)?;
            Some((kind, peer.bit()))
        })
    }

    /// Sends the message in segments that `write` writes. That returns its kind and its receivers.
    fn send_written(&mut self, write: impl FnOnce(&Self, &mut Cursor<'_>) -> Option<(MessageKind, u8)>) -> Option<()> {
        let outgoing = core::mem::take(&mut self.outgoing);
        // No more than the receivers have space for.
        let space = MESSAGE_OFFSET..MESSAGE_OFFSET + self.bytes.longest();
        let mut out = Cursor::new(outgoing.get_mut(space).unwrap_or_default());
        let (written, len) = (write(self, &mut out), out.len());
        self.outgoing = outgoing;
        let (kind, receivers) = written?;
        self.put_message(kind, len);
        for index in 0..self.peers.len() {
            if self.peers.get(index).is_some_and(|peer| receivers & peer.bit() != 0) {
                self.remove_shortened(index);
            }
        }
        Some(())
    }

    /// Returns whether a peer will rebuild exactly this message from a short form.
    #[inline(never)]
    fn arrives(&self, trial: &mut Trial<'_>, index: usize, form: &ShortForm<'_>, own: Unsealed<'_>) -> bool {
        let Some(peer) = self.peers.get(index).filter(|peer| peer.is_present(trial.now)) else { return false };
        let Unsealed { message, number, .. } = own;
        // The checksum leaves out the pipeline. A follower that has responded in one knows it.
        let pipeline = (layout::TERM.get(message) as u32, layout::PIPELINE.get(message) as u32 & layout::UNSIGNED);
        let knows_pipeline = !matches!(form, ShortForm::Append { .. })
            || peer.responded == Some(pipeline)
            || self.has_fault(CanFault::AnyPipeline);
        let last = peer.sent.number;
        let knows_number =
            !self.uses_tags || number > last && extend(last.into(), number, NUMBER_BITS) == number.into();
        let is_possible = trial.now >= peer.short_from && knows_pipeline && knows_number;
        let rebuilt = if is_possible { peer.sent.rebuild(form, &self.sums, trial.scratch) } else { None };
        rebuilt.is_some_and(|len| trial.scratch.get(..len) == Some(message) || self.has_fault(CanFault::NoComparison))
    }

    /// Returns the checksum or the tag of the first `messages` for a peer, which follow `head`.
    fn check(&self, index: usize, messages: usize, head: &[u8]) -> u32 {
        let messages = (0..messages).filter_map(|position| self.waiting(index, position));
        if self.uses_tags {
            let counted = if self.has_fault(CanFault::FirstTagOnly) { 1 } else { 2 };
            return messages.take(counted).fold(0, |tag, own| tag ^ own.tag);
        }
        let crc = self.sums.crc;
        messages.fold(crc(0, head), |sum, own| CommonPart::of(own.message).checksum(crc, sum))
    }

    fn push_tag(&self, own: Unsealed<'_>, out: &mut Cursor<'_>) -> Option<()> {
        let [a, b, c, d] = own.tag.to_le_bytes();
        if self.uses_tags { out.push(&[own.number as u8 % (1 << NUMBER_BITS), a, b, c, d]) } else { Some(()) }
    }

    fn push_checksum(&self, index: usize, head: &[u8], out: &mut Cursor<'_>) -> Option<()> {
        if self.uses_tags { Some(()) } else { out.push(&self.check(index, 1, head).to_le_bytes()) }
    }

    /// Returns whether the first message for a peer is the same as `message`, except for what
    /// differs between followers.
    fn is_common(&self, index: usize, message: &[u8]) -> bool {
        self.waiting(index, 0).is_some_and(|own| CommonPart::of(own.message) == CommonPart::of(message))
    }

    fn remove_shortened(&mut self, index: usize) {
        count(&mut self.status.sent_short);
        self.remove_first(index);
    }
}

fn append_form(append: &[u8]) -> Option<ShortForm<'static>> {
    let flags = u8::try_from(FLAGS.get(append)).ok().filter(|flags| *flags <= RESPOND | ACKNOWLEDGED)?;
    Some(ShortForm::Append { flags, commit: COMMIT.get(append) as u32, records: &[] })
}

fn response_indexes(response: &[u8]) -> (u32, u32) {
    (layout::MATCHED.get(response) as u32, layout::RECEIVED.get(response) as u32)
}

fn response_forms(response: &[u8]) -> [ShortForm<'static>; 2] {
    let ((matched, received), credit) = (response_indexes(response), CREDIT.get(response) as u32);
    let credit_units = Some(credit / ALIGN as u32);
    [ShortForm::Response { matched, received, credit_units }, ShortForm::Durable { matched, credit }]
}
