//! The fingerprint in a snapshot's trailer: the shape of the state, and that of the command type.
//! `SNAPSHOT.md` describes its bytes.

use core::ops::Range;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::meaning::mix_bytes;
use super::probe;
use super::shape::{FIELD_HASHES, Shape};
use crate::RestoreError;
use crate::engine::applier::StoredFingerprint;
use crate::engine::trailer::{self, CELL, Cell, CellPayload, MAX_CELLS};

pub(crate) const TRAILER_LIMIT: usize = MAX_CELLS * CELL;

/// The first byte of a cell with hashes of fields.
const FIELDS: u8 = 1;
const FIELDS_PER_CELL: usize = 3;
/// In the first byte of the header, which is the last cell: its tag, a flag, and the number of the
/// cells before it.
const HEADER: u8 = 0x80;
const IS_INITIAL: u8 = 0x20;
const CELLS: u8 = 0x1F;

/// The last bytes of a snapshot, in a ring.
#[derive(Clone)]
pub(super) struct Tail {
    bytes: [u8; TRAILER_LIMIT],
    /// The place of the next byte.
    end: usize,
    len: usize,
}

/// A fingerprint in a [`Tail`].
pub(super) struct Fingerprint {
    pub(super) state: Shape,
    /// Whether no command and no deadline has changed the state yet.
    pub(super) is_initial: bool,
    /// The cells of the probes, counted from the end.
    probes: Range<usize>,
}

fn field_cells(count: u8) -> usize {
    usize::from(count).clamp(1, FIELD_HASHES).div_ceil(FIELDS_PER_CELL)
}

fn probe_cells(count: u8) -> usize {
    MAX_CELLS - 1 - field_cells(count)
}

impl Tail {
    pub(super) const fn new() -> Self {
        Self { bytes: [0; TRAILER_LIMIT], end: 0, len: 0 }
    }

    pub(super) const fn clear(&mut self) {
        (self.end, self.len) = (0, 0);
    }

    pub(super) fn push(&mut self, byte: u8) {
        if self.end >= TRAILER_LIMIT {
            self.end = 0;
        }
        self.bytes[self.end] = byte;
        (self.end, self.len) = (self.end + 1, (self.len + 1).min(TRAILER_LIMIT));
    }

    /// Returns the trailer that [`write`](Self::write) has made.
    pub(super) fn written(&self) -> &[u8] {
        self.bytes.get(..self.len).unwrap_or_default()
    }

    /// Writes a fingerprint of at most `space` bytes. The last probes are left out if they do not
    /// fit, and everything if the state's shape does not.
    pub(super) fn write<C: Serialize + DeserializeOwned>(&mut self, state: &Shape, is_initial: bool, space: usize) {
        let space = space.min(TRAILER_LIMIT);
        let (hashes, _) = state.fields.as_chunks::<FIELDS_PER_CELL>();
        if space < (field_cells(state.count) + 1) * CELL {
            return;
        }
        let mut cells = 0;
        let mut add = |payload| {
            if self.len + 2 * CELL <= space {
                self.push_cell(payload);
                cells += 1;
            }
        };
        for hashes in hashes.iter().take(field_cells(state.count)) {
            let [[a, b], [c, d], [e, f]] = hashes.map(u16::to_le_bytes);
            add([FIELDS, a, b, c, d, e, f]);
        }
        probe::record_all::<C>(probe_cells(state.count), &mut add);
        let ([a, b], [c, d]) = (state.whole.to_le_bytes(), state.first.to_le_bytes());
        let tag = HEADER | if is_initial { IS_INITIAL } else { 0 } | cells;
        self.push_cell([tag, state.count, a, b, c, d, self.check_byte(0..cells.into())]);
    }

    fn push_cell(&mut self, payload: CellPayload) {
        trailer::seal(payload).into_iter().for_each(|byte| self.push(byte));
    }

    /// Returns the content of a valid cell. They are counted from the end, from 0.
    fn cell(&self, number: usize) -> Option<CellPayload> {
        let distance = (number + 1) * CELL;
        let start = self.end + TRAILER_LIMIT - (distance <= self.len).then_some(distance)?;
        let byte = |at: usize| self.bytes.get(at).or_else(|| self.bytes.get(at - TRAILER_LIMIT)).copied();
        let cell: Cell = core::array::from_fn(|offset| byte(start + offset).unwrap_or_default());
        trailer::open(&cell)
    }

    /// Returns the content of these cells, in the order in which they were written.
    fn cells(&self, numbers: Range<usize>) -> impl Iterator<Item = CellPayload> {
        numbers.rev().map(|number| self.cell(number).unwrap_or_default())
    }

    fn check_byte(&self, numbers: Range<usize>) -> u8 {
        let hash = self.cells(numbers).fold(0, |hash, payload| mix_bytes(hash, &payload));
        (hash >> 24) as u8
    }

    /// Returns the length of the trailer, and the fingerprint in it.
    pub(super) fn read(&self) -> (usize, Option<Fingerprint>) {
        if let Some([tag, count, a, b, c, d, check]) = self.cell(0)
            && let end = usize::from(tag & CELLS) + 1
            && tag & !(IS_INITIAL | CELLS) == HEADER
            && end > field_cells(count)
            && self.check_byte(1..end) == check
        {
            let (whole, first) = (u16::from_le_bytes([a, b]), u16::from_le_bytes([c, d]));
            let mut state = Shape { count, whole, first, fields: [0; FIELD_HASHES] };
            let probes = 1..end - field_cells(count);
            let (hashes, _) = state.fields.as_chunks_mut::<FIELDS_PER_CELL>();
            for (hashes, [_, a, b, c, d, e, f]) in hashes.iter_mut().zip(self.cells(probes.end..end)) {
                *hashes = [[a, b], [c, d], [e, f]].map(u16::from_le_bytes);
            }
            return (end * CELL, Some(Fingerprint { state, is_initial: tag & IS_INITIAL != 0, probes }));
        }
        // A transfer that another leader has continued can leave cells of two trailers, or zeros.
        let cells = (0..MAX_CELLS).map_while(|number| self.cell(number)).zip(1..);
        let cells = cells.filter(|(payload, _)| *payload != CellPayload::default()).last();
        (cells.map_or(0, |(_, count)| count * CELL), None)
    }

    /// Checks that this firmware reads the commands after the snapshot as their writer did.
    pub(super) fn check_commands<C: Serialize + DeserializeOwned>(
        &self,
        fingerprint: &Fingerprint,
    ) -> Result<StoredFingerprint, RestoreError> {
        if !probe::agrees_with::<C>(&mut self.cells(fingerprint.probes.clone())) {
            return Err(RestoreError::CommandTypeChanged);
        }
        let (mut stored, mut is_current) = (self.cells(fingerprint.probes.clone()), true);
        probe::record_all::<C>(probe_cells(fingerprint.state.count), &mut |own| {
            is_current &= stored.next() == Some(own)
        });
        Ok(if is_current { StoredFingerprint::Current } else { StoredFingerprint::Outdated })
    }
}
