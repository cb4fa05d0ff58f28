//! The two snapshot slots: one for the newest snapshot, one for the next.

use quoring_core::{EntryId, Snapshot};

use super::buffers::Buffers;
use super::error::Error;
use super::format::{HEADER, SnapshotHeader};
use super::io::{Io, WritePosition};
use super::mend::wrong_bit;
use super::operation::Operation;
use quoring_ports::{Medium, SnapshotError};

/// The state of both slots.
///
/// ```text
///  slot:  | header | bytes of the snapshot ...                    |
///          '- written last: without it, the slot is empty
/// ```
#[derive(Clone, Debug)]
pub(super) struct Snapshots {
    slots: [Option<(u32, Snapshot)>; 2],
    writing: Option<Writing>,
}

/// A snapshot that is being written.
#[derive(Clone, Copy, Debug)]
struct Writing {
    last: EntryId,
    length: u32,
    checksum: u32,
    words: WritePosition,
    /// The end of the last page that was erased for it.
    erased: u32,
}

impl Snapshots {
    pub(super) const NONE: Self = Self { slots: [None; 2], writing: None };

    /// Returns the newest finished snapshot.
    pub(super) fn newest(&self) -> Option<Snapshot> {
        self.slots.iter().flatten().max_by_key(|(sequence, _)| *sequence).map(|(_, snapshot)| *snapshot)
    }

    /// Returns the slot for the next snapshot.
    fn other(&self) -> usize {
        match self.slots {
            [Some((first, _)), Some((second, _))] => usize::from(first > second),
            [Some(_), None] => 1,
            _ => 0,
        }
    }

    /// Finds the finished snapshots whose checksums are right.
    pub(super) fn find<M: Medium, const W: usize, B: Buffers>(&mut self, io: &mut Io<M, W, B>) -> Result<(), M::Error> {
        *self = Self::NONE;
        for (slot, state) in self.slots.iter_mut().enumerate() {
            *state = io.snapshot_header(slot)?.map(|header| (header.sequence, header.snapshot));
        }
        Ok(())
    }

    /// Begins a snapshot that covers the log up to `last`, in the slot of the older one.
    pub(super) fn begin<M: Medium, const W: usize, B: Buffers>(
        &mut self,
        io: &mut Io<M, W, B>,
        last: EntryId,
    ) -> Result<Option<Operation>, M::Error> {
        self.writing = None;
        if io.format.layout.snapshot_pages == 0 {
            return Ok(None);
        }
        let slot = self.other();
        if let Some(state) = self.slots.get_mut(slot) {
            *state = None;
        }
        let base = io.format.slot(slot);
        let words = WritePosition::at(base + io.format.header());
        let erased = if io.format.geometry.erased.is_some() { base + io.format.page() } else { u32::MAX };
        self.writing = Some(Writing { last, length: 0, checksum: 0, words, erased });
        io.wipe(base, io.format.header()).map(Some)
    }

    /// Writes the next bytes of the snapshot. If it returns an operation, it first needs an erased
    /// page: call it again with the same bytes.
    pub(super) fn write<M: Medium, const W: usize, B: Buffers>(
        &mut self,
        io: &mut Io<M, W, B>,
        (last, offset): (EntryId, u64),
        bytes: &[u8],
    ) -> Result<Option<Operation>, SnapshotError<M::Error>> {
        let writing = self.writing.as_mut().filter(|writing| writing.last == last);
        let writing = writing.ok_or(SnapshotError::Superseded)?;
        if offset != u64::from(writing.length) {
            return Err(SnapshotError::Mismatch);
        }
        if offset.saturating_add(bytes.len() as u64) > u64::from(io.format.slot_bytes()) {
            return Err(SnapshotError::TooLarge);
        }
        io.forget();
        if writing.erased < writing.words.end() + bytes.len() as u32 {
            let page = writing.erased;
            writing.erased += io.format.page();
            return Ok(Some(io.prepare_erase(page)?));
        }
        io.push_snapshot(&mut writing.words, bytes)?;
        writing.length += bytes.len() as u32;
        writing.checksum = (io.format.crc)(writing.checksum, bytes);
        Ok(None)
    }

    /// Writes the header, which makes the snapshot valid.
    pub(super) fn finish<M: Medium, const W: usize, B: Buffers>(
        &mut self,
        io: &mut Io<M, W, B>,
        snapshot: &Snapshot,
    ) -> Result<Operation, SnapshotError<M::Error>> {
        let is_newer = self.newest().is_none_or(|newest| newest.last.index < snapshot.last.index);
        let writing = self.writing.filter(|writing| is_newer && writing.last == snapshot.last);
        let mut writing = writing.ok_or(SnapshotError::Superseded)?;
        if (u64::from(writing.length), writing.checksum) != (snapshot.length, snapshot.checksum) {
            return Err(SnapshotError::Mismatch);
        }
        self.writing = None;
        let slot = self.other();
        let sequence = self.slots.iter().flatten().map(|(sequence, _)| *sequence).max().unwrap_or(0).saturating_add(1);
        let header = SnapshotHeader { owner: io.format.owner, sequence, snapshot: *snapshot };
        io.finish_snapshot(&mut writing.words, slot, &header)?;
        if let Some(state) = self.slots.get_mut(slot) {
            *state = Some((sequence, *snapshot));
        }
        Ok(Operation::Sync)
    }

    /// Returns whether a new snapshot can be read back. If not, it does not count.
    pub(super) fn check<M: Medium, const W: usize, B: Buffers>(
        &mut self,
        io: &mut Io<M, W, B>,
        snapshot: &Snapshot,
    ) -> Result<bool, Error<M::Error>> {
        let is_new = |slot: &Option<(u32, Snapshot)>| slot.is_some_and(|(_, new)| new == *snapshot);
        let Some(slot) = self.slots.iter().position(is_new).filter(|_| io.medium.wears_out()) else { return Ok(true) };
        let (base, crc) = (io.format.slot(slot), io.format.crc);
        let header = io.array::<HEADER>(base)?.and_then(|bytes| SnapshotHeader::decode(bytes, crc));
        if header.is_some_and(|header| header.snapshot.last != snapshot.last) {
            return Err(Error::WriteProtected);
        }
        io.check_written(base)?;
        let is_right = header.is_some() && io.snapshot_header(slot)?.is_some();
        if let Some(state) = self.slots.get_mut(slot).filter(|_| !is_right) {
            *state = None;
        }
        Ok(is_right)
    }

    pub(super) fn read<M: Medium, const W: usize, B: Buffers>(
        &self,
        io: &mut Io<M, W, B>,
        (snapshot, offset): (&Snapshot, u64),
        buffer: &mut [u8],
    ) -> Result<usize, SnapshotError<M::Error>> {
        let whole = |slot: &Option<(u32, Snapshot)>| slot.is_some_and(|(_, whole)| whole == *snapshot);
        let slot = self.slots.iter().position(whole).ok_or(SnapshotError::Superseded)?;
        let offset = offset.min(snapshot.length);
        let count = buffer.len().min((snapshot.length - offset) as usize);
        let bytes = buffer.get_mut(..count).unwrap_or_default();
        let at = io.format.slot(slot) + io.format.header() + offset as u32;
        io.read(at, bytes)?;
        Ok(count)
    }
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Reads the header of a slot; `None` unless it and the checksum of the snapshot are right.
    pub(super) fn snapshot_header(&mut self, slot: usize) -> Result<Option<SnapshotHeader>, M::Error> {
        if self.format.layout.snapshot_pages == 0 {
            return Ok(None);
        }
        let base = self.format.slot(slot);
        let crc = self.format.crc;
        let Some(mut bytes) = self.array::<HEADER>(base)?.copied() else { return Ok(None) };
        // An interrupted header may have read as whole before, and entries were purged then.
        let syndrome = bytes.split_last_chunk().map_or(0, |(fields, sum)| crc(0, fields) ^ u32::from_le_bytes(*sum));
        if let Some((back, mask)) = wrong_bit(syndrome, HEADER as u32)
            && let Some(byte) = bytes.get_mut(HEADER.wrapping_sub(back as usize))
        {
            *byte ^= mask;
        }
        let Some(header) = SnapshotHeader::decode(&bytes, crc) else { return Ok(None) };
        let length = header.snapshot.length;
        if header.owner != self.format.owner || length > u64::from(self.format.slot_bytes()) {
            return Ok(None);
        }
        let start = base + self.format.header();
        let sum = self.sum(0, start, start + length as u32)?;
        Ok((sum == Some(header.snapshot.checksum)).then_some(header))
    }

    /// Writes the last word of the snapshot, then the header.
    fn finish_snapshot(
        &mut self,
        words: &mut WritePosition,
        slot: usize,
        header: &SnapshotHeader,
    ) -> Result<(), M::Error> {
        self.forget();
        self.end_snapshot(words)?;
        let mut words = WritePosition::at(self.format.slot(slot));
        self.push(&mut words, header.encode(self.format.crc))?;
        self.push_zeros(&mut words, self.format.header() - HEADER as u32)
    }
}
