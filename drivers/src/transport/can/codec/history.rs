//! The last messages from one node to another. Both keep them, and rebuild the next ones from them.

use quoring_core::wire::APPEND_HEADER;
use quoring_ring::{ALIGN, Checksum, Crc32c};

use super::changes;
use super::cursor::Cursor;
use super::layout::{self, COMMIT, CREDIT, Field, IndexField, MATCHED, MessageKind, PIPELINE, RECEIVED, ROUND, TERM};
use super::records::LogEnd;
use super::tags::Unsealed;
use crate::transport::copy;

// The number of low bits that the short forms have of each number.
pub(crate) const COMMIT_BITS: u32 = 8;
pub(crate) const INDEX_BITS: u32 = 6;
pub(crate) const ROUND_BITS: u32 = 4;
pub(crate) const NUMBER_BITS: u32 = 4;
pub(crate) const CREDIT_UNIT_BITS: u32 = 10;
pub(crate) const CREDIT_BITS: u32 = 16;

/// What is sent in place of a message. Numbers count with their low bits only.
#[derive(Clone, Copy)]
pub(crate) enum ShortForm<'m> {
    /// An append that continues the last one. The records are in short form.
    Append { flags: u8, commit: u32, records: &'m [u8] },
    /// The response to an append. Its credit is unchanged, or given in units of 16 bytes.
    Response { matched: u32, received: u32, credit_units: Option<u32> },
    /// The response of a follower whose entries are all durable.
    Durable { matched: u32, credit: u32 },
    /// A request to confirm leadership, or the response.
    Round(u32),
    /// The changes from the last message of a group.
    Changes { group: Group, changes: &'m [u8] },
}

/// The messages that replace each other in the history.
#[derive(Clone, Copy)]
pub(crate) enum Group {
    Replication,
    Confirmation,
    Other,
}

/// Up to 64 bytes of a message.
#[derive(Clone, Copy)]
pub(crate) struct Excerpt {
    pub(crate) len: u8,
    pub(crate) bytes: [u8; 64],
}

/// The last messages in one direction.
pub(crate) struct History {
    last: [Excerpt; 3],
    end: LogEnd,
    /// The number of the last sealed message.
    pub(crate) number: u32,
}

/// The checksums of a cluster: that of messages, and that of records.
#[derive(Clone, Copy)]
pub(crate) struct Checksums {
    pub(crate) crc: Crc32c,
    pub(crate) records: Checksum,
}

/// Returns the number near `last` that has the same low `bits` as `low`. A quarter of the possible
/// results is below `last`.
pub(crate) const fn extend(last: u64, low: u32, bits: u32) -> u64 {
    let lowest = last.wrapping_sub((1_u32 << (bits - 2)) as u64);
    lowest.wrapping_add((low.wrapping_sub(lowest as u32) & ((1 << bits) - 1)) as u64)
}

impl Group {
    /// Returns the group of a message. Chunks of snapshots have none.
    pub(crate) const fn of(kind: MessageKind) -> Option<Self> {
        match kind {
            MessageKind::EmptyAppend | MessageKind::Entries | MessageKind::AppendResponse => Some(Self::Replication),
            MessageKind::Confirm | MessageKind::ConfirmResponse => Some(Self::Confirmation),
            MessageKind::Election | MessageKind::Recovery | MessageKind::Forward | MessageKind::Other => {
                Some(Self::Other)
            }
            MessageKind::Snapshot => None,
        }
    }
}

impl Excerpt {
    pub(crate) const EMPTY: Self = Self { len: 0, bytes: [0; 64] };

    fn set(&mut self, message: &[u8]) {
        self.len = copy(&mut self.bytes, message) as u8;
    }

    pub(crate) fn get(&self) -> &[u8] {
        self.bytes.get(..self.len.into()).unwrap_or_default()
    }
}

impl History {
    pub(crate) const EMPTY: Self = Self { last: [Excerpt::EMPTY; 3], end: LogEnd::ZERO, number: 0 };

    /// Adds a message, unless it is empty.
    #[inline(never)]
    pub(crate) fn add(&mut self, Unsealed { message, number, .. }: Unsealed<'_>) {
        if message.is_empty() {
            return;
        }
        self.number = number;
        let kind = MessageKind::of(message);
        let mut excerpt = message;
        if let Some((header, records)) = message.split_at_checked(APPEND_HEADER).filter(|_| kind.is_append()) {
            if self.last_append().is_some_and(|last| is_earlier(header, last)) {
                // It was overtaken. No checksum of a short form would reveal its pipeline.
                return;
            }
            (self.end.index, self.end.term) = (layout::PREV.get(header), layout::PREV_TERM.get(header));
            self.end.advance(records);
            excerpt = header;
        }
        if kind == MessageKind::Snapshot {
            // The response to the last chunk has a pipeline of which no append may have arrived.
            let [replication, ..] = &mut self.last;
            replication.len = 0;
        }
        if let Some(last) = Group::of(kind).and_then(|group| self.last.get_mut(group as usize)) {
            last.set(excerpt);
        }
    }

    /// Returns the start of the last message of a group.
    pub(crate) fn last(&self, group: Group) -> Option<&[u8]> {
        self.last.get(group as usize).map(Excerpt::get).filter(|last| !last.is_empty())
    }

    /// Returns the header of the last append.
    pub(crate) fn last_append(&self) -> Option<&[u8]> {
        self.last(Group::Replication).filter(|last| last.len() == APPEND_HEADER)
    }

    /// Returns the end of the entries so far.
    pub(crate) const fn end(&self) -> LogEnd {
        self.end
    }

    /// Writes the message that a short form stands for, and returns its length. It is the one that
    /// was sent if the sender has the same history.
    pub(crate) fn rebuild(&self, form: &ShortForm<'_>, sums: &Checksums, buffer: &mut [u8]) -> Option<usize> {
        let mut out = Cursor::new(buffer);
        match *form {
            ShortForm::Append { records, .. } => {
                let last = self.last_append()?;
                out.push(last)?;
                self.end.rebuild(records, TERM.get(last), &sums.records, &mut out)
            }
            ShortForm::Response { .. } | ShortForm::Durable { .. } => out.push(self.last(Group::Replication)?),
            ShortForm::Round(_) => out.push(self.last(Group::Confirmation)?),
            ShortForm::Changes { group, changes } => changes::apply(self.last(group)?, changes, &mut out),
        }?;
        let message = out.written(0);
        self.update_fields(form, message);
        layout::finish(sums.crc, message);
        Some(message.len())
    }

    /// Writes the numbers of a short form into a copy of the last message.
    fn update_fields(&self, form: &ShortForm<'_>, message: &mut [u8]) {
        match *form {
            ShortForm::Append { flags, commit, .. } => {
                advance_index(COMMIT, message, commit, COMMIT_BITS);
                layout::PREV.set(message, self.end.index);
                layout::PREV_TERM.set(message, self.end.term);
                layout::PREV_CHECKSUM.set(message, 0);
                layout::FLAGS.set(message, flags.into());
                layout::RECORD_BYTES.set(message, message.len().wrapping_sub(APPEND_HEADER) as u32);
            }
            ShortForm::Response { matched, received, credit_units } => {
                advance_index(MATCHED, message, matched, INDEX_BITS);
                advance_index(RECEIVED, message, received, INDEX_BITS);
                if let Some(units) = credit_units {
                    let low = units << ALIGN.ilog2() | (CREDIT.get(message) % ALIGN as u32);
                    advance(CREDIT, message, low, CREDIT_UNIT_BITS + ALIGN.ilog2());
                }
            }
            ShortForm::Durable { matched, credit } => {
                advance_index(MATCHED, message, matched, INDEX_BITS);
                RECEIVED.set(message, MATCHED.get(message));
                advance(CREDIT, message, credit, CREDIT_BITS);
            }
            ShortForm::Round(round) => advance(ROUND, message, round, ROUND_BITS),
            ShortForm::Changes { .. } => {}
        }
    }
}

/// Changes a field to the number near its value that has these low bits.
fn advance(field: Field, message: &mut [u8], low: u32, bits: u32) {
    field.set(message, extend(field.get(message).into(), low, bits) as u32);
}

/// Changes an index to the number near its value that has these low bits.
fn advance_index(field: IndexField, message: &mut [u8], low: u32, bits: u32) {
    field.set(message, extend(field.get(message), low, bits));
}

/// Returns whether an append is of an earlier pipeline than `last`, in the same term.
fn is_earlier(append: &[u8], last: &[u8]) -> bool {
    TERM.get(append) == TERM.get(last) && (PIPELINE.get(append).wrapping_sub(PIPELINE.get(last)) as i32) < 0
}
