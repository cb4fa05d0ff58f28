//! Log records in short form: without the term, the index, the checksum and the padding.
//!
//! ```text
//! | length (0 to 127) | payload |                        a command without flags
//! | 128 + kind | flags | length (2) | payload |          any record
//! | 192 + kind | flags | length | command |              the next request of the last client
//! | 208 + kind | length | command |                      the same without flags
//! ```

use quoring_ring::{ALIGN, Checksum, HEADER, Header, Kind, Records};

use super::cursor::Cursor;
use crate::transport::copy;

const ANY: u8 = 128;
const NEXT_REQUEST: u8 = 192;
const NEXT_WITHOUT_FLAGS: u8 = 208;

/// The id of a request, with which the payload of a session or a stream starts.
type RequestBytes = [u8; 16];

/// The end of the entries that a follower was sent.
#[derive(Clone, Copy)]
pub(crate) struct LogEnd {
    pub(crate) index: u64,
    pub(crate) term: u32,
    /// The last request of a session or a stream.
    request: RequestBytes,
}

impl LogEnd {
    pub(crate) const ZERO: Self = Self { index: 0, term: 0, request: [0; 16] };

    /// Moves the end past these records.
    pub(crate) fn advance(&mut self, records: &[u8]) {
        let mut records = Records::new(records);
        while let Some(Ok(record)) = records.next() {
            self.add(&record.header, record.payload);
        }
    }

    /// Writes the short form of the records that follow this end.
    pub(crate) fn shorten(mut self, records: &[u8], short: &mut Cursor<'_>) -> Option<()> {
        for record in Records::new(records) {
            let (header, payload) = record.ok().map(|record| (record.header, record.payload))?;
            let (kind, [low, high]) = (header.kind as u8, header.len.to_le_bytes());
            let command = payload.strip_prefix(&self.next_request()).filter(|_| has_request(header.kind) && high == 0);
            match (command, header.flags) {
                (Some(command), 0) => short.push(&[NEXT_WITHOUT_FLAGS + kind, command.len() as u8]),
                (Some(command), flags) => short.push(&[NEXT_REQUEST + kind, flags, command.len() as u8]),
                (None, 0) if header.kind == Kind::Command && header.len < ANY.into() => short.push(&[low]),
                (None, flags) => short.push(&[ANY + kind, flags, low, high]),
            }?;
            short.push(command.unwrap_or(payload))?;
            self.add(&header, payload);
        }
        Some(())
    }

    /// Writes the records of `term` that follow this end, from their short form.
    pub(crate) fn rebuild(mut self, mut short: &[u8], term: u32, sum: &Checksum, out: &mut Cursor<'_>) -> Option<()> {
        while let Some((&first, rest)) = short.split_first() {
            let next = self.next_request();
            let (request, flags, len, rest): (&[u8], _, u16, _) = match (first, rest) {
                (..ANY, _) => (&[], 0, first.into(), rest),
                (ANY..NEXT_REQUEST, &[flags, low, high, ref rest @ ..]) => {
                    (&[], flags, u16::from_le_bytes([low, high]), rest)
                }
                (NEXT_REQUEST..NEXT_WITHOUT_FLAGS, &[flags, len, ref rest @ ..]) => (&next, flags, len.into(), rest),
                (NEXT_WITHOUT_FLAGS.., &[len, ref rest @ ..]) => (&next, 0, len.into(), rest),
                _ => return None,
            };
            let kind = if first < ANY { Kind::Command } else { Kind::from_byte(first & 0xF)? };
            let (command, rest) = rest.split_at_checked(len.into())?;
            let start = out.len();
            out.push(&[0; HEADER])?;
            out.push(request)?;
            out.push(command)?;
            let (place, payload) = out.written(start).split_first_chunk_mut()?;
            let (index, len) = (self.index.wrapping_add(1), payload.len().try_into().ok()?);
            let mut header = Header { checksum: 0, term, index_low: index as u32, len, kind, flags };
            header.checksum = sum.of(&header, (index >> 32) as u32, payload);
            *place = header.encode();
            self.add(&header, payload);
            out.push([0; ALIGN].get(..header.size() - HEADER - usize::from(len))?)?;
            short = rest;
        }
        Some(())
    }

    fn add(&mut self, header: &Header, payload: &[u8]) {
        (self.index, self.term) = (self.index.wrapping_add(1), header.term);
        if has_request(header.kind) && payload.len() >= self.request.len() {
            copy(&mut self.request, payload);
        }
    }

    /// Returns the id of the last request with the next sequence number.
    fn next_request(&self) -> RequestBytes {
        u128::from_le_bytes(self.request).wrapping_add(1 << 64).to_le_bytes()
    }
}

const fn has_request(kind: Kind) -> bool {
    matches!(kind, Kind::Session | Kind::Stream)
}
