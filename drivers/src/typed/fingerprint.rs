//! The fingerprint in a snapshot's trailer: the shape of the state, and that of the command type.
//! `SNAPSHOT.md` describes its bytes.

use core::ops::Range;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::command::ShortCommands;
use super::meaning::mix_bytes;
use super::probe;
use super::shape::{FIELD_HASHES, Shape};
use crate::RestoreError;
use crate::engine::applier::StoredFingerprint;
use crate::engine::trailer::{self, CELL, Cell, CellPayload, MAX_CELLS};

pub(crate) const TRAILER_LIMIT: usize = MAX_CELLS * CELL;

/// The first byte of a cell with hashes of fields, by the treatment of short commands.
const FIELDS_PADDED: u8 = 1;
const FIELDS_REFUSED: u8 = 2;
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

/// The content of a fingerprint, apart from its probes.
#[derive(Clone, Copy)]
pub(super) struct Fingerprint {
    pub(super) state: Shape,
    /// Whether no command and no deadline has changed the state yet.
    pub(super) is_initial: bool,
    /// Each fingerprint inherits this from the previous one, because short commands can follow it.
    pub(super) short_commands: ShortCommands,
}

/// The end of a snapshot whose commands this firmware can read.
pub(super) struct Trailer {
    pub(super) len: usize,
    pub(super) fingerprint: Option<Fingerprint>,
    pub(super) status: StoredFingerprint,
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
    pub(super) fn write<C: Serialize + DeserializeOwned>(&mut self, fingerprint: &Fingerprint, space: usize) {
        let Fingerprint { state, is_initial, short_commands } = fingerprint;
        let fields = if *short_commands == ShortCommands::Padded { FIELDS_PADDED } else { FIELDS_REFUSED };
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
            add([fields, a, b, c, d, e, f]);
        }
        probe::record_all::<C>(probe_cells(state.count), &mut add);
        let ([a, b], [c, d]) = (state.whole.to_le_bytes(), state.first.to_le_bytes());
        let tag = HEADER | if *is_initial { IS_INITIAL } else { 0 } | cells;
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

    /// Reads the trailer, and checks that this firmware reads the commands after the snapshot as
    /// their writer did.
    pub(super) fn check<C: Serialize + DeserializeOwned>(&self) -> Result<Trailer, RestoreError> {
        let Some((mut fingerprint, probes)) = self.read() else {
            return Ok(Trailer { len: self.trailer_len(), fingerprint: None, status: StoredFingerprint::Missing });
        };
        let short = probe::compare::<C>(&mut self.cells(probes.clone())).ok_or(RestoreError::CommandTypeChanged)?;
        fingerprint.short_commands = fingerprint.short_commands.max(short);
        let mut stored = self.cells(probes.clone());
        let mut is_current = true;
        probe::record_all::<C>(probe_cells(fingerprint.state.count), &mut |own| {
            is_current &= stored.next() == Some(own);
        });
        Ok(Trailer {
            len: (probes.end + field_cells(fingerprint.state.count)) * CELL,
            fingerprint: Some(fingerprint),
            status: if is_current { StoredFingerprint::Current } else { StoredFingerprint::Outdated },
        })
    }

    /// Skips the trailer, for firmware without type checks. It needs no newer fingerprint either.
    pub(super) fn skip(&self) -> Trailer {
        Trailer { len: self.trailer_len(), fingerprint: None, status: StoredFingerprint::Current }
    }

    /// Returns the fingerprint and the numbers of its probes' cells, if the trailer is whole.
    fn read(&self) -> Option<(Fingerprint, Range<usize>)> {
        let [tag, count, a, b, c, d, check] = self.cell(0)?;
        let end = usize::from(tag & CELLS) + 1;
        if tag & !(IS_INITIAL | CELLS) != HEADER || end <= field_cells(count) || self.check_byte(1..end) != check {
            return None;
        }
        let (whole, first) = (u16::from_le_bytes([a, b]), u16::from_le_bytes([c, d]));
        let mut state = Shape { count, whole, first, ..Shape::default() };
        let probes = 1..end - field_cells(count);
        let mut short_commands = ShortCommands::Refused;
        let (hashes, _) = state.fields.as_chunks_mut::<FIELDS_PER_CELL>();
        for (hashes, [fields, a, b, c, d, e, f]) in hashes.iter_mut().zip(self.cells(probes.end..end)) {
            *hashes = [[a, b], [c, d], [e, f]].map(u16::from_le_bytes);
            if fields == FIELDS_PADDED {
                short_commands = ShortCommands::Padded;
            }
        }
        Some((Fingerprint { state, is_initial: tag & IS_INITIAL != 0, short_commands }, probes))
    }

    /// Returns the length of the cells at the end. A transfer that another leader has continued can
    /// leave cells of two trailers, or zeros.
    fn trailer_len(&self) -> usize {
        let cells = (0..MAX_CELLS).map_while(|number| self.cell(number)).zip(1..);
        let cells = cells.filter(|(payload, _)| *payload != CellPayload::default()).last();
        cells.map_or(0, |(_, count)| count * CELL)
    }
}
