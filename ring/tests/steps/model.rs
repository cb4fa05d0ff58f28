//! Tests of the ring against a simple, slow model with 64-bit positions, which never wraps and
//! never forgets.

use super::*;
use std::collections::{BTreeMap, BTreeSet};

const UNITS: usize = 64;
const SLOTS: usize = 8;
/// The size of the arena in bytes.
const W: u64 = UNITS as u64 * 8;

/// The expected state, in bytes since the first position.
struct Model {
    /// All records that were ever appended, by position.
    records: BTreeMap<u64, Written>,
    /// The bytes of the same records.
    encoded: BTreeMap<u64, Vec<u8>>,
    /// The position of each entry in the log that was appended since the start.
    log: BTreeMap<u64, u64>,
    /// The latest index in each slot, if that entry is still in the log.
    slots: BTreeMap<u64, u64>,
    tail: u64,
    accepted: u64,
    flushed: u64,
    last: u64,
    committed: u64,
    applied: u64,
}

#[derive(Clone)]
struct Written {
    kind: Kind,
    term: u32,
    index: u64,
    payload: Vec<u8>,
}

impl Written {
    fn size(&self) -> u64 {
        record_size(self.payload.len()) as u64
    }

    fn encoded(&self) -> Vec<u8> {
        encoded(self.kind, self.term, self.index, &self.payload)
    }
}

impl Model {
    fn new(at: u64, origin: &Origin) -> Self {
        let Origin { last, committed, applied, .. } = *origin;
        let (records, encoded, log, slots) = Default::default();
        Self { records, encoded, log, slots, tail: at, accepted: at, flushed: at, last, committed, applied }
    }

    /// Returns the position at which a record of `size` bytes would start.
    fn next_start(&self, size: u64) -> u64 {
        let to_end = W - self.accepted % W;
        if size <= to_end { self.accepted } else { self.accepted + to_end }
    }

    fn refusal(&self, record: &Written) -> Option<AppendError> {
        if record.kind.is_entry() {
            let owner = self.slots.get(&(record.index % SLOTS as u64));
            let unflushed = |owner: &u64| record.index > self.last && self.log[owner] >= self.flushed;
            if record.index <= self.committed {
                return Some(AppendError::Committed);
            } else if record.index > self.last + 1 {
                return Some(AppendError::Gap);
            } else if owner.is_some_and(unflushed) {
                return Some(AppendError::Full);
            }
        }
        if record.kind == Kind::Reset && record.index < self.committed {
            return Some(AppendError::Committed);
        }
        if record.size() > W / 2 {
            return Some(AppendError::TooLarge);
        }
        let end = self.next_start(record.size()) + record.size();
        (end - self.flushed > W).then_some(AppendError::Full)
    }

    fn append(&mut self, record: Written) -> u64 {
        let start = self.next_start(record.size());
        self.accepted = start + record.size();
        self.tail = self.tail.max(self.accepted.saturating_sub(W));
        if record.kind.is_entry() {
            self.log.split_off(&record.index);
            self.slots.retain(|_, owner| *owner < record.index);
            self.log.insert(record.index, start);
            self.slots.insert(record.index % SLOTS as u64, record.index);
            self.last = record.index;
        }
        if record.kind == Kind::Reset {
            self.log.clear();
            self.slots.clear();
            (self.last, self.committed) = (record.index, record.index);
        }
        self.encoded.insert(start, record.encoded());
        self.records.insert(start, record);
        start
    }

    /// Returns the position of the record of `index`, if it is in the ring.
    fn find(&self, index: u64) -> Option<u64> {
        let owns_slot = self.slots.get(&(index % SLOTS as u64)) == Some(&index);
        self.log.get(&index).copied().filter(|&start| owns_slot && start >= self.tail)
    }

    /// Returns the encoded entries from `first` up to `last` that lie one after the other, and end
    /// by `limit`. They never cross the end of the arena, where they could not be copied.
    fn run(&self, first: u64, last: u64, limit: u64) -> Vec<&[u8]> {
        let mut end = self.log[&first];
        let limit = limit.min(end / W * W + W);
        let next = |index| {
            let bytes = &self.encoded[&self.find(index).filter(|&at| at == end)?];
            end += bytes.len() as u64;
            (end <= limit).then_some(&bytes[..])
        };
        (first..=last).map_while(next).collect()
    }

    /// Returns what `gather` must copy to a buffer of `room` bytes: the records and their end.
    fn pending(&self, room: u64) -> (Vec<&Written>, u64) {
        let (mut pending, mut end, mut bytes) = (vec![], self.flushed, 0);
        for (start, record) in self.records.range(self.flushed..) {
            bytes += record.size();
            if bytes > room {
                break;
            }
            pending.push(record);
            end = start + record.size();
        }
        (pending, end)
    }
}

/// The ring and its model, which execute the same steps.
struct Pair<'r> {
    ring: Handles<'r>,
    model: Model,
    random: Rng,
    term: u32,
    /// The ends of the batches that are being written. They complete in any order, or twice.
    in_flight: Vec<(u64, Position)>,
    /// A span that was found earlier, by its first byte, with its records.
    span: Option<(u64, Vec<u8>)>,
    /// The events that have happened. A run without one of them proves nothing about it.
    seen: BTreeSet<&'static str>,
}

/// Returns the wrapped position for this number of bytes.
fn position(at: u64) -> Position {
    Position::new((at / 8) as u32)
}

impl Pair<'_> {
    fn step(&mut self) {
        let behind = self.random.u64(..6);
        match self.random.u64(..12) {
            5 if self.random.u8(..4) == 0 => self.reset(),
            0..=1 => self.append(self.model.last + 1),
            2..=3 => self.append_span(),
            4 => self.append((self.model.last + 2).saturating_sub(behind)),
            5 => self.vote(),
            6 | 7 => self.gather(),
            8 | 9 => self.complete(),
            10 => self.commit(),
            _ => self.apply(),
        }
        self.compare_marks();
        for index in (self.model.last + 3).saturating_sub(2 * SLOTS as u64)..self.model.last + 3 {
            self.compare_entry(index);
        }
        self.compare_span();
        self.compare_durable();
    }

    fn saw(&mut self, what: &'static str) {
        self.seen.insert(what);
    }

    fn append(&mut self, index: u64) {
        self.term += u32::from(index <= self.model.last);
        let len = if self.random.u8(..3) == 0 { self.random.u64(..260) } else { self.random.u64(..24) };
        let payload: Vec<u8> = (0..len).map(|_| self.random.u8(..)).collect();
        let kind = [Kind::Command, Kind::NoOp, Kind::Configuration, Kind::Session][self.random.usize(..4)];
        let record = Written { kind, term: self.term, index, payload };

        let room = self.ring.writer.room() as u64;
        let appended = if self.random.u8(..2) == 0 {
            self.ring.writer.append(kind, self.term, index, &record.payload)
        } else {
            self.ring.writer.append_record(&Record::parse(&record.encoded()).unwrap(), index)
        };
        let refusal = self.model.refusal(&record);
        if index == self.model.last + 1 {
            assert_eq!(refusal.is_none(), record.size() <= room, "room for the next entry");
        }
        self.saw(match refusal {
            None if index <= self.model.last => "truncated",
            None if self.model.next_start(record.size()) > self.model.accepted => "padded",
            None => "appended",
            Some(AppendError::Full) => "full",
            Some(AppendError::Committed) => "committed",
            Some(AppendError::Gap) => "gap",
            Some(_) => "too large",
        });
        self.check_appended(appended, record);
    }

    /// The records of a span are placed as if they were appended one by one. If there is no space
    /// for all of them in one piece, only the first one is appended.
    fn append_span(&mut self) {
        let first = self.model.last + 1;
        let records = Vec::from_iter((first..=first + self.random.u64(..6)).map(|index| {
            let payload = (0..self.random.u64(..60)).map(|_| self.random.u8(..)).collect();
            Written { kind: Kind::Command, term: self.term, index, payload }
        }));
        let bytes: Vec<u8> = records.iter().flat_map(Written::encoded).collect();
        let appended = self.ring.writer.append_span(&bytes, first, |_| true);
        let Ok(span) = appended else {
            self.saw("appended no span");
            return assert_eq!(appended.err(), self.model.refusal(&records[0]));
        };
        self.saw(if span.count > 1 { "appended a span" } else { "appended a span of one" });
        let next = records.get(span.count as usize).cloned();
        for (nth, record) in records.into_iter().take(span.count as usize).enumerate() {
            assert_eq!(self.model.refusal(&record), None);
            let begin = position(self.model.append(record));
            assert!(nth > 0 || span.start == begin);
        }
        // All were appended, or the slot of the next one is not free.
        if let Some(next) = next.filter(|_| span.count > 1) {
            assert_eq!(self.model.refusal(&next), Some(AppendError::Full));
        }
    }

    fn vote(&mut self) {
        self.term += 1;
        // The incarnation of a vote may look like the index of the next entry.
        let incarnation = (self.model.last as u32).wrapping_add(1);
        let record = Written { kind: Kind::Vote, term: self.term, index: incarnation.into(), payload: vec![] };
        let appended = self.ring.writer.append_vote(self.term, 0, incarnation);
        self.check_appended(appended, record);
    }

    /// Resets the log to start after an entry that a snapshot covers, in the log or after its end.
    fn reset(&mut self) {
        self.term += 1;
        let index = (self.model.last + self.random.u64(..20)).saturating_sub(self.random.u64(..8));
        let record = Written { kind: Kind::Reset, term: self.term, index, payload: index.to_le_bytes().to_vec() };
        self.saw(if self.model.refusal(&record).is_none() { "reset" } else { "reset refused" });
        let appended = self.ring.writer.append_reset(self.term, index);
        self.check_appended(appended, record);
    }

    fn check_appended(&mut self, appended: Result<Position, AppendError>, record: Written) {
        match self.model.refusal(&record) {
            Some(refusal) => assert_eq!(appended, Err(refusal)),
            None => assert_eq!(appended, Ok(position(self.model.append(record)))),
        }
    }

    fn gather(&mut self) {
        let room = self.random.u64(..2 * W);
        let mut buf = vec![0; room as usize];
        let batch = self.ring.flusher.gather(&mut buf);
        let (expected, end) = self.model.pending(room);
        let gathered: Vec<_> = Records::new(&buf[..batch.bytes]).map(Result::unwrap).collect();
        assert_eq!(gathered.len(), expected.len());
        for (record, expected) in gathered.into_iter().zip(expected) {
            let record = verified(record.bytes, if expected.kind == Kind::Reset { 0 } else { expected.index });
            assert_eq!(record.reset_index(), (expected.kind == Kind::Reset).then_some(expected.index));
            let Header { kind, term, index_low, .. } = record.header;
            assert_eq!((kind, term, index_low), (expected.kind, expected.term, expected.index as u32));
            assert_eq!(record.payload, expected.payload);
        }
        let skipped = batch.end.since(position(end));
        assert!(skipped == 0 || (end + u64::from(skipped) * 8).is_multiple_of(W), "pads may be skipped");
        self.in_flight.push((end + u64::from(skipped) * 8, batch.end));
    }

    fn complete(&mut self) {
        let Some(which) = self.random.choice(0..self.in_flight.len()) else { return };
        let (end, at) = self.in_flight[which];
        if self.random.u8(..4) > 0 {
            self.in_flight.swap_remove(which);
        }
        self.saw(if end < self.model.flushed { "late completion" } else { "completion" });
        self.ring.flusher.publish(at);
        self.model.flushed = self.model.flushed.max(end);
    }

    fn commit(&mut self) {
        let index = (self.model.last + 2).saturating_sub(self.random.u64(..8));
        self.ring.writer.commit(index);
        self.model.committed = self.model.committed.max(index.min(self.model.last));
    }

    fn apply(&mut self) {
        let index = self.model.committed.saturating_sub(self.random.u64(..4));
        self.ring.applier.publish(index);
        self.model.applied = self.model.applied.max(index);
    }

    fn compare_marks(&self) {
        let (model, writer, reader) = (&self.model, &self.ring.writer, self.ring.reader);
        let positions = (position(model.accepted), position(model.flushed));
        assert_eq!((writer.accepted(), writer.flushed()), positions);
        assert_eq!((reader.accepted(), reader.flushed()), positions);
        assert_eq!(self.ring.flusher.pending(), model.accepted != model.flushed);
        let indices = (model.last, model.committed, model.applied);
        assert_eq!((writer.last(), writer.committed(), writer.applied()), indices);
        let base = model.last.saturating_sub(100);
        assert_eq!((reader.last(base), reader.committed(base), reader.applied(base)), indices);
        assert_eq!(self.ring.applier.applied(), model.applied);
    }

    fn compare_entry(&self, index: u64) {
        let (model, writer) = (&self.model, &self.ring.writer);
        let found = model.find(index);
        assert_eq!(writer.position(index), found.map(position), "index {index}");
        let durable = index <= model.last && model.log.get(&index).is_none_or(|&at| at < model.flushed);
        assert_eq!(writer.is_durable(index), durable, "index {index}");

        let mut buf = [0xA5; W as usize];
        let copied = self.ring.reader.copy(index, &mut buf);
        let Some(start) = found else {
            return assert_eq!((copied, writer.header(index)), (Err(CopyError::Gone), None), "index {index}");
        };
        let copied = copied.unwrap();
        assert_eq!((copied.position, Some(copied.header)), (position(start), writer.header(index)));
        assert_eq!(buf[..copied.size], model.encoded[&start]);
    }

    /// Compares a new span, and copies an earlier one, which may have been overwritten.
    fn compare_span(&mut self) {
        let first = (self.model.last + 1).saturating_sub(self.random.u64(..=SLOTS as u64));
        let (last, limit) = ((first + self.random.u64(..10)).saturating_sub(1), self.random.u64(..2 * W));
        let found = self.model.find(first).map(|start| (start, self.model.run(first, last, start + limit)));
        let expected = found.as_ref().map(|(start, run)| (position(*start), run.len(), run.concat().len()));
        let span = self.ring.writer.span(first, last, limit as usize);
        assert_eq!(span.map(|span| (span.start, span.count as usize, span.bytes)), expected);
        if let Some((start, run)) = found.filter(|(_, run)| !run.is_empty() && self.random.u8(..16) == 0) {
            self.span = Some((start, run.concat()));
        }
        let Some((start, bytes)) = &self.span else { return };
        let mut copy = vec![0xA5; bytes.len()];
        let copied = self.ring.reader.copy_span(position(*start), &mut copy).map(|()| &copy);
        // The writer may reclaim more than it needs, but not an entry that can still be found.
        let must_be_there = self.model.slots.values().any(|index| self.model.find(*index) == Some(*start));
        let is_there = *start >= self.model.tail && (must_be_there || copied.is_ok());
        assert_eq!(copied, if is_there { Ok(bytes) } else { Err(CopyError::Gone) });
    }

    fn compare_durable(&mut self) {
        let committed = self.model.committed;
        let first = committed.saturating_sub(self.random.u64(..SLOTS as u64));
        let mut buf = vec![0xA5; self.random.u64(..2 * W) as usize];
        let (model, copied) = (&self.model, self.ring.reader.copy_durable(first, committed, &mut buf));
        let Some(start) = model.find(first) else { return assert_eq!(copied, Err(CopyError::Gone)) };
        let size = model.records[&start].size() as usize;
        if start < model.flushed && size > buf.len() {
            return assert_eq!(copied, Err(CopyError::TooSmall(size)));
        }
        let run = model.run(first, committed, model.flushed.min(start + buf.len() as u64));
        assert_eq!(copied.map(|span| (span.count as usize, &buf[..span.bytes])), Ok((run.len(), &run.concat()[..])));
    }
}

/// Each run starts at a position and a last entry that are zero, or that wrap soon.
#[test]
fn the_ring_matches_its_model() {
    let positions = [0, 0_u32.wrapping_sub(1000), (1 << 31) - 1000];
    let indices: [u64; 4] = [0, 5, (1 << 32) - 100, (7 << 32) + (1 << 31) - 100];
    for (units, last) in positions.into_iter().flat_map(|units| indices.map(|last| (units, last))) {
        let committed = last.saturating_sub(3);
        // Records lie on even positions, so the ring rounds an odd one up.
        let origin = Origin {
            position: Position::new(units.wrapping_sub(last as u32 % 2)),
            last,
            committed,
            applied: committed,
        };
        let mut seen = BTreeSet::new();
        for seed in 0..30 {
            let (ring, model) = (starting_at::<UNITS, SLOTS>(origin), Model::new(u64::from(units) * 8, &origin));
            let random = Rng::with_seed(seed + last);
            let mut pair = Pair { ring, model, random, term: 1, in_flight: vec![], span: None, seen };
            (0..2000).for_each(|_| pair.step());
            seen = pair.seen;
        }
        assert_eq!(seen.len(), 14, "not each kind of event has happened: {seen:?}");
    }
}
