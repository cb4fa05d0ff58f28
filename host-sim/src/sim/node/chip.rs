//! The flash chip of a node. It keeps its contents when the node loses power.
//!
//! ```text
//!   write, write, sync or erase        finish()
//!        |   latencies, stall             |
//!   -----+--------------------------------+---->   done
//!        '-- power loss, failure: some words are programmed, the next one is torn
//! ```
//!
//! The store's reads and writes are synchronous, and simulated time does not advance during a poll.
//! So the chip queues the writes. Their time, and that of the reads, passes when the store next
//! waits for it.

use std::ops::Range;

use quoring::store::medium::{Geometry, Medium};
use quoring::store::mock::{self, MockFlash, Tear};

use crate::sim::prng::Prng;
use crate::sim::world::Micros;

/// A read is this many times faster than a write, and an erase takes twice as long.
const READ_SPEEDUP: Micros = 16;
const ERASE_FACTOR: Micros = 2;

/// Size in bytes of the checksum at the end of each write of the log.
const CHECKSUM: u32 = 4;

/// A flash memory with its speed, the faults that it has at the moment, and what it is doing.
pub(crate) struct Chip {
    pub(crate) flash: MockFlash,
    /// The shortest duration of a write on a chip of normal speed. The longest is twice that.
    pub(crate) latency: Micros,
    /// All durations are multiplied by this factor.
    pub(crate) slowness: u64,
    /// When the last operation ends that has met such a factor, or a stall that was ended.
    pub(crate) slow_until: Micros,
    /// The chip does not finish any operation before this time.
    pub(crate) stalled_until: Micros,
    pub(crate) fails_next: bool,
    /// Whether an operation has failed and the node was told.
    pub(crate) has_failed: bool,
    /// The number of flipped bits that the chip may still contain.
    pub(crate) flipped_bits: u32,
    /// The pages that wear out at their next erase, and those that have done so, one bit each.
    wearing_pages: u32,
    worn_pages: u32,
    /// The number of changes that the node did not make: power losses and bit flips.
    outside_changes: u64,
    pub(crate) operations: Vec<ChipOperation>,
    /// The number of reads that have not taken time yet.
    pub(super) reads: u64,
    /// Whether a task waits for writes or erases.
    pub(crate) is_writing: bool,
    /// Whether the chip hangs until its power is cut.
    is_stuck: bool,
    pub(crate) is_appending: bool,
    /// The place of the newest durable batch of the log, and of those that were begun later.
    last_batches: Vec<Range<u32>>,
    /// Whether the last of them is complete, so that the next write begins another.
    is_synced: bool,
    prng: Prng,
}

pub(crate) enum ChipOperation {
    Write { offset: u32, bytes: Vec<u8> },
    Erase { offset: u32 },
    Sync,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ChipError {
    /// The simulator injected a failure.
    Failed,
    /// It breaks a rule of flash, or reads a torn word.
    Flash(mock::Error),
}

/// A copy of what a chip contains, to be put back later.
pub(crate) struct ChipContents {
    flash: MockFlash,
    last_batches: Vec<Range<u32>>,
}

impl Chip {
    pub(crate) fn new(seed: u64, node: usize, geometry: Geometry, latency: Micros) -> Self {
        let mut prng = Prng::new(seed ^ (node as u64) << 56, "chip");
        Self {
            flash: MockFlash::new(geometry).with_seed(prng.next()).with_weak_bits(),
            latency,
            slowness: 1,
            slow_until: 0,
            stalled_until: 0,
            fails_next: false,
            has_failed: false,
            flipped_bits: 0,
            wearing_pages: 0,
            worn_pages: 0,
            outside_changes: 0,
            operations: Vec::new(),
            reads: 0,
            is_writing: false,
            is_stuck: false,
            is_appending: true,
            last_batches: Vec::new(),
            is_synced: true,
            prng,
        }
    }

    /// Replaces the flash memory by this one, or by a blank one.
    pub(crate) fn replace(&mut self, contents: Option<ChipContents>) {
        let (flash, last_batches) = contents.map(|it| (it.flash, it.last_batches)).unzip();
        let (version, seed) = (self.version(), self.prng.next());
        self.flash = flash.unwrap_or_else(|| MockFlash::new(self.flash.geometry()).with_seed(seed).with_weak_bits());
        self.outside_changes = version + 1 - self.changes();
        self.operations.clear();
        self.last_batches = last_batches.unwrap_or_default();
        self.reads = 0;
        self.is_writing = false;
        self.has_failed = false;
        self.flipped_bits = 0;
        (self.wearing_pages, self.worn_pages) = (0, 0);
    }

    pub(crate) fn contents(&self) -> ChipContents {
        ChipContents { flash: self.flash.clone(), last_batches: self.last_batches.clone() }
    }

    pub(crate) const fn has_bit_rot(&self) -> bool {
        self.flipped_bits > 0
    }

    /// Whether the chip may cost its node the log at any time.
    pub(crate) const fn is_failing(&self) -> bool {
        self.has_bit_rot() || self.wearing_pages != 0
    }

    pub(crate) const fn worn_pages(&self) -> u32 {
        self.worn_pages.count_ones()
    }

    /// Lets the pages of the log wear out at their next erases, except for `spared` random ones.
    pub(crate) fn wear_out(&mut self, log_pages: u16, spared: u16) {
        let all = u32::MAX >> (32 - log_pages);
        while (all & !self.wearing_pages).count_ones() > spared.into() {
            self.wearing_pages |= 1 << self.prng.below(log_pages.into());
        }
    }

    pub(crate) fn is_blank(&self) -> bool {
        // Byte by byte, this would take a seventh of the time of a run.
        let blank = [self.flash.geometry().erased.unwrap_or(0); 1024];
        self.flash.image().chunks(blank.len()).all(|chunk| blank.starts_with(chunk))
    }

    /// Returns how often the node has written or erased something.
    pub(crate) const fn changes(&self) -> u64 {
        self.flash.counters().words + self.flash.counters().erases
    }

    /// Returns a number that changes with the contents of the chip.
    pub(crate) const fn version(&self) -> u64 {
        self.changes() + self.outside_changes
    }

    pub(super) fn is_idle(&self) -> bool {
        self.operations.is_empty() && self.reads == 0
    }

    /// Lets the chip hang until its power is cut, which must happen soon after this time.
    pub(crate) fn hang(&mut self, until: Micros) {
        self.stall(until + 1);
        self.is_stuck = true;
    }

    /// Delays later operations until this time. One that waits for an earlier stall is unaffected.
    pub(crate) fn stall(&mut self, until: Micros) {
        if !self.is_idle() {
            self.slow_until = self.slow_until.max(self.stalled_until);
        }
        self.stalled_until = until;
    }

    pub(crate) const fn is_hanging(&self, now: Micros) -> bool {
        self.stalled_until > now
    }

    /// Ends its faults for later operations. One that is already waiting is unaffected.
    pub(crate) fn repair(&mut self, now: Micros) {
        self.stall(self.stalled_until.min(now));
        (self.slowness, self.fails_next) = (1, false);
    }

    /// Whether it has been slow since this time, is about to fail, or hangs until a power loss. An
    /// earlier failure does not count, because a node that has retried the operation is healthy.
    pub(crate) const fn is_faulty(&self, since: Micros) -> bool {
        self.slowness > 1 || self.slow_until > since || self.is_stuck || self.fails_next
    }

    /// Ends the hang. Returns whether it had kept a write or an erase from finishing.
    pub(crate) const fn end_hang(&mut self) -> bool {
        if !std::mem::replace(&mut self.is_stuck, false) {
            return false;
        }
        self.stalled_until = 0;
        self.is_writing
    }

    /// Cuts the power and restores it. The queued operations end at a random word. If they
    /// write, returns how many words are complete, and of how many. On a chip that programs a page
    /// at once, these are pages.
    pub(crate) fn lose_power(&mut self) -> Option<(u64, u64)> {
        let operations = std::mem::take(&mut self.operations);
        (self.reads, self.is_writing) = (0, false);
        let torn = if operations.is_empty() { None } else { self.tear(&operations) };
        self.flash.cut_now();
        self.flash.restore_power();
        self.outside_changes += 1;
        self.is_appending = false;
        torn
    }

    /// Flips one to three bits of a word, in the last batch or anywhere, and returns its offset.
    pub(crate) fn flip_bits(&mut self, tail: bool) -> u32 {
        let Geometry { word, page, pages, .. } = self.flash.geometry();
        let range = self.last_batches.last().filter(|_| tail).cloned().unwrap_or(0..page * pages);
        let offset = range.start + self.prng.below(range.len() as u64) as u32;
        for _ in 0..self.prng.between(1, 3) {
            let byte = offset / word * word + self.prng.below(word.into()) as u32;
            self.flash.flip_bit(byte, self.prng.below(8) as u8);
            self.flipped_bits += 1;
        }
        self.outside_changes += 1;
        offset
    }

    /// Whether a flipped bit at this offset can look like a torn write.
    ///
    /// That is the case in the last word and the checksum of the last batch. On chips that program
    /// words in any order or over old contents, it is the case in the whole batch. A later batch
    /// that was only begun may have left nothing, so the batches before it count, too.
    pub(crate) fn looks_torn(&self, offset: u32) -> bool {
        let Geometry { word, ordered, erased, .. } = self.flash.geometry();
        let is_provable = ordered && erased.is_some();
        let is_in_tail = |batch: &Range<u32>| !is_provable || batch.end - offset <= word.max(CHECKSUM);
        self.last_batches.iter().any(|batch| batch.contains(&offset) && is_in_tail(batch))
    }

    /// Whether several bits have flipped, or an interrupted write may have left a weak one besides.
    pub(crate) const fn may_have_several_wrong_bits(&self) -> bool {
        self.flipped_bits > 1 || self.last_batches.len() > 1
    }

    pub(crate) fn spoil_last_word(&mut self) {
        if let Some(batch) = self.last_batches.last() {
            // A batch that lacks only its checksum would be kept.
            self.flash.make_unreadable(batch.end - 1 - CHECKSUM);
            self.flash.make_unreadable(batch.end - 1);
            self.outside_changes += 1;
        }
    }

    /// Reads what the chip will contain after all queued operations.
    pub(super) fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), mock::Error> {
        self.reads += 1;
        self.flash.read(offset, bytes)?;
        let erased = self.flash.geometry().erased;
        // A write changes only bits that are erased, which a worn one is not.
        let program = |old: u8, new: u8| erased.map_or(new, |erased| (old ^ erased | new ^ erased) ^ erased);
        for operation in &self.operations {
            if let ChipOperation::Write { offset: start, bytes: written } = operation {
                let target = bytes.iter_mut().skip(start.saturating_sub(offset) as usize);
                let source = written.iter().skip(offset.saturating_sub(*start) as usize);
                target.zip(source).for_each(|(to, &byte)| *to = program(*to, byte));
            }
        }
        Ok(())
    }

    /// Begins to wait for the queued operations. Returns false if an earlier wait was canceled and
    /// the log was not replayed since.
    pub(super) fn begin(&mut self) -> bool {
        !std::mem::replace(&mut self.is_writing, !self.operations.is_empty())
    }

    pub(super) fn finish(&mut self) -> Result<(), mock::Error> {
        (self.reads, self.is_writing) = (0, false);
        std::mem::take(&mut self.operations).iter().try_for_each(|operation| self.perform(operation))
    }

    fn perform(&mut self, operation: &ChipOperation) -> Result<(), mock::Error> {
        match operation {
            ChipOperation::Write { offset, bytes } => {
                // Zeros at the start of a page replace an erase. They are not a batch.
                let is_wipe = offset % self.flash.geometry().page == 0 && bytes.iter().all(|byte| *byte == 0);
                if self.is_appending && !is_wipe {
                    self.note_write(*offset, bytes.len() as u32);
                }
                self.flash.write(*offset, bytes)
            }
            ChipOperation::Erase { offset } => self.flash.erase_now(*offset).map(|()| self.age(*offset)),
            ChipOperation::Sync => {
                self.flash.sync_now()?;
                if self.is_appending {
                    self.last_batches.drain(..self.last_batches.len().saturating_sub(1));
                    self.is_synced = true;
                }
                Ok(())
            }
        }
    }

    /// Leaves a bit behind in the page that was just erased, if it wears out.
    fn age(&mut self, offset: u32) {
        let size = self.flash.geometry().page;
        let page = 1_u32.unbounded_shl(offset / size) & self.wearing_pages & !self.worn_pages;
        if page != 0 {
            self.worn_pages |= page;
            self.flash.wear_out_bit(offset + self.prng.below(size.into()) as u32, self.prng.below(8) as u8);
        }
    }

    /// Notes the place of a write. A batch can take several writes in a row.
    fn note_write(&mut self, offset: u32, length: u32) {
        match self.last_batches.last_mut().filter(|batch| !self.is_synced && batch.end == offset) {
            Some(batch) => batch.end += length,
            None => self.last_batches.push(offset..offset + length),
        }
        self.is_synced = false;
    }

    /// Performs some of the operations, and tears the next one.
    fn tear(&mut self, operations: &[ChipOperation]) -> Option<(u64, u64)> {
        let cost = |operation: &ChipOperation| match operation {
            ChipOperation::Write { offset, bytes } => self.flash.operations_of(*offset, bytes.len()),
            ChipOperation::Erase { .. } => 1,
            ChipOperation::Sync => 0,
        };
        let total = operations.iter().map(cost).sum();
        let kept = match self.prng.below(8) {
            0 => 0,
            1 => total,
            _ => self.prng.below(total + 1),
        };
        let tear = Tear::ALL[self.prng.below(Tear::ALL.len() as u64) as usize];
        let untouched = kept == 0 && self.prng.below(2) == 0;
        if !untouched {
            self.flash.cut_after(kept, tear);
            // The errors after the power loss are expected.
            let _ = operations.iter().try_for_each(|operation| self.perform(operation));
        }
        let writes = operations.iter().any(|operation| matches!(operation, ChipOperation::Write { .. }));
        writes.then_some((kept, total))
    }

    /// Returns the time at which the queued operations are done, if the chip does not hang.
    pub(super) fn completion_time(&mut self, now: Micros) -> Micros {
        let Self { latency, slowness, .. } = *self;
        let mut usual = || latency + self.prng.below(latency + 1);
        let changes = self.operations.iter().map(|operation| match operation {
            ChipOperation::Erase { .. } => usual() * ERASE_FACTOR,
            _ => usual(),
        });
        let end = now + slowness * (changes.sum::<Micros>() + usual() * self.reads / READ_SPEEDUP);
        if slowness > 1 {
            self.slow_until = end;
        }
        end
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GEOMETRY: Geometry = Geometry { word: 8, page: 512, pages: 4, erased: Some(0xFF), ordered: true };

    /// Queues an operation and begins to wait for it.
    fn begin(chip: &mut Chip, operation: ChipOperation) -> bool {
        chip.operations.push(operation);
        chip.begin()
    }

    fn begin_write(chip: &mut Chip, offset: u32, bytes: &[u8]) -> bool {
        begin(chip, ChipOperation::Write { offset, bytes: bytes.to_vec() })
    }

    fn write(chip: &mut Chip, offset: u32, bytes: &[u8]) {
        assert!(begin_write(chip, offset, bytes));
        chip.finish().unwrap();
    }

    #[test]
    fn a_power_loss_tears_only_the_current_write_at_any_word() {
        let (mut cuts, mut torn_words) = ([0; 9], 0);
        for seed in 0..500 {
            let mut chip = Chip::new(seed, 0, GEOMETRY, 100);
            write(&mut chip, 0, &[1; 64]);
            begin_write(&mut chip, 64, &[2; 24]);
            begin_write(&mut chip, 88, &[2; 40]);
            begin(&mut chip, ChipOperation::Sync);
            let (words, image) = (chip.lose_power().unwrap().0 as usize, chip.flash.image());
            let kept = words * 8;
            assert_eq!((&image[..64], &image[64..64 + kept]), (&[1; 64][..], &[2; 64][..kept]));
            assert!(image[64 + kept..].chunks(8).skip(1).all(|word| word == [0xFF; 8]));
            torn_words += usize::from(kept < 64 && !matches!(image[64 + kept..][..8], [0xFF, ..] | [2, ..]));
            cuts[words] += 1;
        }
        assert!(!cuts.contains(&0) && torn_words > 10);
    }

    #[test]
    fn a_cancelled_write_and_a_hang_last_until_a_power_cycle() {
        let mut chip = Chip::new(1, 0, GEOMETRY, 100);
        chip.read(0, &mut [0; 8]).unwrap();
        assert!(chip.begin() && begin(&mut chip, ChipOperation::Sync));
        assert!(!chip.begin() && !begin(&mut chip, ChipOperation::Sync));
        chip.lose_power();
        assert!(begin(&mut chip, ChipOperation::Erase { offset: 0 }) && !chip.end_hang());
        chip.hang(1_000);
        assert!(chip.is_hanging(1_000) && chip.end_hang() && !chip.is_hanging(0));
    }

    #[test]
    fn damage_to_a_batch_looks_torn_until_the_next_batch_is_durable() {
        for (erased, from) in [(Some(0xFF), 120), (None, 64)] {
            let mut chip = Chip::new(1, 0, Geometry { erased, ..GEOMETRY }, 100);
            let append = |chip: &mut Chip, pieces: &[(u32, usize)]| {
                chip.is_appending = true;
                pieces.iter().for_each(|&(offset, length)| write(chip, offset, &vec![1; length]));
                assert!(begin(chip, ChipOperation::Sync) && chip.finish().is_ok());
                chip.is_appending = false;
            };
            let looks_torn = |chip: &Chip, range: Range<u32>| range.clone().all(|offset| chip.looks_torn(offset));
            append(&mut chip, &[(0, 64)]);
            append(&mut chip, &[(64, 16), (80, 40), (120, 8)]);
            assert!(looks_torn(&chip, from..128) && !(0..from).any(|offset| chip.looks_torn(offset)));
            let before = (chip.version(), chip.flash.image().to_vec());
            assert!((64..128).contains(&chip.flip_bits(true)) && chip.has_bit_rot() && !chip.looks_torn(128));
            assert!(before.0 != chip.version() && before.1 != chip.flash.image());
            // A power loss may leave nothing of the next batch.
            chip.is_appending = true;
            write(&mut chip, 160, &[1; 16]);
            begin_write(&mut chip, 176, &[1; 16]);
            chip.lose_power();
            assert!(begin(&mut chip, ChipOperation::Sync) && chip.finish().is_ok());
            assert!(looks_torn(&chip, from..128));
            append(&mut chip, &[(256, 16)]);
            assert!(looks_torn(&chip, 264..272) && !(0..256).any(|offset| chip.looks_torn(offset)));
        }
    }

    #[test]
    fn an_operation_takes_latency_times_slowness_and_reads_are_faster() {
        let mut chip = Chip { slowness: 20, ..Chip::new(1, 0, GEOMETRY, 100) };
        let ends_in = |chip: &mut Chip, span: Range<u64>| (0..100).all(|_| span.contains(&chip.completion_time(1_000)));
        assert!(begin_write(&mut chip, 0, &[1; 64]) && ends_in(&mut chip, 3_000..5_001));
        assert!(!begin(&mut chip, ChipOperation::Sync) && ends_in(&mut chip, 5_000..9_001));
        chip.lose_power();
        assert!(chip.read(0, &mut [0; 8]).is_ok() && ends_in(&mut chip, 1_120..1_241));
    }
}
