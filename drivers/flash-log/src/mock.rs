//! Simulated flash in RAM that can lose power at any word, for tests.

mod error;
mod faults;
mod random;
#[cfg(feature = "spi")]
mod spi;
#[cfg(test)]
mod tests;
mod weak;
mod wear;

use std::vec;
use std::vec::Vec;

use quoring_ports::{Geometry, Medium};

pub use self::error::Error;
use self::faults::Faults;
use self::random::Random;
#[cfg(feature = "spi")]
pub use self::spi::{ChipKind, MockSpiChip};

/// A medium in RAM that enforces the rules of flash and simulates power cuts.
///
/// - A word is programmed at most once between two erases, and only as a whole. A call that breaks
///   a rule fails, changes nothing, and is [counted](Counters::violations).
/// - Power can be [cut](Self::cut_after) in any operation. [`Tear`] selects what the interrupted
///   one leaves. Then nothing works until [`restore_power`](Self::restore_power).
/// - Pages [wear out](Self::with_endurance), if you want. Calls can also fail while the power is
///   on: see [`fail_reads`](Self::fail_reads) and [`fail_after`](Self::fail_after).
/// - If the [`Geometry`] is not ordered, flash programs up to [`PROGRAM`] bytes at once, and a cut
///   leaves any part of them. A medium without erase, such as a file, loses a random part of all
///   that was written since the last sync.
///
/// One *operation* programs a word or the words that are programmed at once, erases a page, or
/// syncs a medium with a cache. All futures are ready at once. Random choices depend on the seed
/// alone.
#[derive(Clone, Debug)]
pub struct MockFlash {
    geometry: Geometry,
    bytes: Vec<u8>,
    words: Vec<Word>,
    wear: Vec<u32>,
    endurance: Option<u32>,
    /// The offsets and masks of the bits that no erase restores.
    worn_bits: Vec<(usize, u8)>,
    /// The same for the bits that read differently from start to start.
    weak_bits: Vec<(usize, u8)>,
    leaves_weak_bits: bool,
    faults: Faults,
    counters: Counters,
    /// The number of operations so far.
    operations: u64,
    power: Power,
    /// The words written since the last sync, with their earlier content.
    unsynced: Vec<(usize, Vec<u8>)>,
    random: Random,
}

/// The size of the aligned blocks that flash without word order programs at once.
pub const PROGRAM: u32 = 256;

/// Counts of calls and operations since the medium was created.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Counters {
    /// Words programmed, the interrupted ones included.
    pub words: u64,
    /// Pages erased, the interrupted ones included.
    pub erases: u64,
    /// Calls of `read`.
    pub reads: u64,
    /// Bytes read.
    pub bytes_read: u64,
    /// Calls of `write`.
    pub writes: u64,
    /// Calls of `sync`.
    pub syncs: u64,
    /// Calls that broke a rule of the medium.
    pub violations: u64,
}

/// The state in which an interrupted operation leaves a word.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Tear {
    /// The old content.
    Unchanged,
    /// A mixture of old and new bits.
    Partial,
    /// The new content, except for one bit.
    AllButOneBit,
    /// The new content.
    Whole,
    /// Random content.
    Random,
    /// A word whose error correction fails at each read until it is erased. An interrupted erase
    /// leaves several of them.
    Unreadable,
}

impl Tear {
    /// All variants.
    pub const ALL: [Self; 6] =
        [Self::Unchanged, Self::Partial, Self::AllButOneBit, Self::Whole, Self::Random, Self::Unreadable];
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Word {
    Erased,
    Programmed,
    /// Programmed by a tool, with bytes that read as erased.
    Padding,
    Unreadable,
}

#[derive(Clone, Copy, Debug)]
enum Power {
    On,
    /// Power fails in the operation after this many others.
    Cut(u64, Tear),
    Off,
}

impl MockFlash {
    /// Creates an erased medium, or one full of zeros if it has no erase.
    ///
    /// # Panics
    /// The geometry is invalid.
    #[must_use]
    pub fn new(geometry: Geometry) -> Self {
        let Geometry { word, page, pages, .. } = geometry;
        assert!(word.is_power_of_two() && page > 0 && page.is_multiple_of(word), "pages of whole words");
        let size = u64::from(page) * u64::from(pages);
        assert!(size <= u64::from(u32::MAX), "offsets have 32 bits");
        Self {
            geometry,
            bytes: vec![geometry.erased.unwrap_or(0); size as usize],
            words: vec![Word::Erased; (size / u64::from(word)) as usize],
            wear: vec![0; pages as usize],
            endurance: None,
            worn_bits: Vec::new(),
            weak_bits: Vec::new(),
            leaves_weak_bits: false,
            faults: Faults::default(),
            counters: Counters::default(),
            operations: 0,
            power: Power::On,
            unsynced: Vec::new(),
            random: Random::new(0),
        }
    }

    /// Creates a medium with this content. Words that read as erased count as erased, all others as
    /// programmed.
    ///
    /// # Panics
    /// The image has another size than the medium, or the geometry is invalid.
    #[must_use]
    pub fn from_image(geometry: Geometry, image: &[u8]) -> Self {
        let mut flash = Self::new(geometry);
        assert_eq!(image.len(), flash.bytes.len(), "an image of the whole medium");
        flash.bytes.copy_from_slice(image);
        let size = flash.word();
        for (state, word) in flash.words.iter_mut().zip(image.chunks(size)) {
            if geometry.erased.is_some_and(|erased| word.iter().any(|&byte| byte != erased)) {
                *state = Word::Programmed;
            }
        }
        flash
    }

    /// Sets the seed of the random choices.
    #[must_use]
    pub fn with_seed(mut self, seed: u64) -> Self {
        self.set_seed(seed);
        self
    }

    /// Sets the seed of the random choices.
    pub fn set_seed(&mut self, seed: u64) {
        self.random = Random::new(seed);
    }

    /// Schedules a power cut in the operation after the next `operations` ones. `tear` selects what
    /// that operation leaves.
    pub fn cut_after(&mut self, operations: u64, tear: Tear) {
        self.power = Power::Cut(operations, tear);
    }

    /// Cuts the power between two operations.
    pub fn cut_now(&mut self) {
        self.power = Power::Off;
        // A random part of the words that were not synced gets its old content back.
        for (index, before) in core::mem::take(&mut self.unsynced).into_iter().rev() {
            if self.random.chance(2) {
                self.put(index, &before, Word::Programmed);
            }
        }
    }

    /// Restores the power and removes a scheduled cut.
    pub fn restore_power(&mut self) {
        self.power = Power::On;
        self.choose_weak_bits();
    }

    /// Returns whether the medium has power.
    #[must_use]
    pub fn is_on(&self) -> bool {
        !matches!(self.power, Power::Off)
    }

    /// Returns the content of the medium, unreadable words included.
    #[must_use]
    pub fn image(&self) -> &[u8] {
        &self.bytes
    }

    /// Flips bit `bit` (0 to 7) of the byte at `offset`, as aging flash does.
    ///
    /// # Panics
    /// The offset is outside the medium.
    pub fn flip_bit(&mut self, offset: u32, bit: u8) {
        self.bytes[offset as usize] ^= 1 << (bit & 7);
    }

    /// Makes the word at `offset` unreadable until it is erased.
    ///
    /// # Panics
    /// The offset is outside the medium.
    pub fn make_unreadable(&mut self, offset: u32) {
        let word = offset as usize / self.word();
        self.words[word] = Word::Unreadable;
    }

    /// Returns whether these bytes can be read.
    #[must_use]
    pub fn is_readable(&self, offset: u32, length: usize) -> bool {
        let words = offset as usize / self.word()..(offset as usize + length).div_ceil(self.word());
        self.words.get(words).is_some_and(|words| !words.contains(&Word::Unreadable))
    }

    /// Returns how often each page was erased.
    #[must_use]
    pub fn wear(&self) -> &[u32] {
        &self.wear
    }

    /// Returns the counts of calls and operations.
    #[must_use]
    pub const fn counters(&self) -> Counters {
        self.counters
    }

    /// Returns the number of operations so far. [`cut_after`](Self::cut_after) counts the same
    /// ones.
    #[must_use]
    pub const fn operations(&self) -> u64 {
        self.operations
    }

    /// Returns the number of operations in a write of `length` bytes at `offset`.
    #[must_use]
    pub fn operations_of(&self, offset: u32, length: usize) -> u64 {
        let step = u64::from(self.programmed_together());
        let end = u64::from(offset) + length as u64;
        end.div_ceil(step) - u64::from(offset) / step
    }

    /// Does the same as [`Medium::erase`] without a future.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn erase_now(&mut self, offset: u32) -> Result<(), Error> {
        self.powered()?;
        let page = self.geometry.page as usize;
        self.check(offset, page, page)?;
        let Some(erased) = self.geometry.erased else { return Ok(()) };
        let cut = self.interrupts();
        if cut.is_none() && self.faults.unerasable.contains(&(offset / self.geometry.page)) {
            return Err(Error::Refused);
        }
        let from = offset as usize;
        self.counters.erases += 1;
        self.wear[from / page] += 1;
        self.age(from / page);
        self.weak_bits.retain(|(offset, _)| offset / page != from / page);
        let words = from / self.word()..(from + page) / self.word();
        let Some(tear) = cut else {
            self.bytes[from..from + page].fill(erased);
            self.keep_worn_bits(from, page);
            self.words[words].fill(Word::Erased);
            return self.end(cut);
        };
        let target = vec![erased; self.word()];
        for index in words {
            // Leave some words of the page finished and others not.
            let tear = if self.random.chance(2) { tear } else { Tear::Partial };
            self.tear(index, &target, tear);
        }
        self.end(cut)
    }

    /// Does the same as [`Medium::sync`] without a future.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn sync_now(&mut self) -> Result<(), Error> {
        self.powered()?;
        self.counters.syncs += 1;
        if self.has_cache() {
            let cut = self.interrupts();
            self.end(cut)?;
            self.unsynced.clear();
        }
        Ok(())
    }

    /// Returns whether written data can be lost until it is synced.
    const fn has_cache(&self) -> bool {
        !self.geometry.ordered && self.geometry.erased.is_none()
    }

    /// Returns the largest number of bytes that one operation programs.
    fn programmed_together(&self) -> u32 {
        let Geometry { word, erased, ordered, .. } = self.geometry;
        if ordered || erased.is_none() { word } else { word.max(PROGRAM) }
    }

    /// Programs the words from `first` on in one operation.
    fn program(&mut self, first: usize, content: &[u8]) -> Result<(), Error> {
        let cut = self.interrupts();
        let size = self.word();
        // Usually the words of one operation are left in different states.
        let mixed = content.len() > size && cut.is_some() && !self.random.chance(8);
        for (index, word) in (first..).zip(content.chunks(size)) {
            self.counters.words += 1;
            if self.has_cache() {
                self.unsynced.push((index, self.bytes[index * size..][..size].to_vec()));
            }
            let tear = match cut {
                Some(_) if mixed && self.random.chance(3) => Some(Tear::Whole),
                Some(_) if mixed && self.random.chance(3) => Some(Tear::Unchanged),
                cut => cut,
            };
            let Some(tear) = tear else {
                self.put(index, word, Word::Programmed);
                continue;
            };
            self.tear(index, word, tear);
            // A word that the interruption left unchanged is still erased.
            let erased = |byte: &u8| Some(*byte) == self.geometry.erased;
            if self.words[index] == Word::Programmed && self.bytes[index * size..][..size].iter().all(erased) {
                self.words[index] = Word::Erased;
            }
        }
        self.end(cut)
    }

    fn put(&mut self, index: usize, content: &[u8], state: Word) {
        let from = index * self.word();
        self.bytes[from..from + content.len()].copy_from_slice(content);
        self.keep_worn_bits(from, content.len());
        self.words[index] = state;
    }

    fn tear(&mut self, index: usize, target: &[u8], tear: Tear) {
        let from = index * self.word();
        let old = self.bytes[from..from + target.len()].to_vec();
        let mix = |old: u8, new: u8, mask: u64| old & mask as u8 | new & !mask as u8;
        let content: Vec<u8> = match tear {
            Tear::Unchanged | Tear::Unreadable => old,
            Tear::Partial => old.iter().zip(target).map(|(&old, &new)| mix(old, new, self.random.next())).collect(),
            Tear::AllButOneBit => self.all_but_one_bit(&old, target),
            Tear::Whole => target.to_vec(),
            Tear::Random => target.iter().map(|_| self.random.next() as u8).collect(),
        };
        let unreadable = tear == Tear::Unreadable && self.geometry.erased.is_some();
        self.put(index, &content, if unreadable { Word::Unreadable } else { Word::Programmed });
    }

    fn all_but_one_bit(&mut self, old: &[u8], target: &[u8]) -> Vec<u8> {
        let differs = |bit: &usize| (old[bit / 8] ^ target[bit / 8]) & 1 << (bit % 8) != 0;
        let bits: Vec<usize> = (0..target.len() * 8).filter(differs).collect();
        let mut content = target.to_vec();
        if let Some(bit) = bits.get(self.random.below(bits.len().max(1))) {
            content[bit / 8] ^= 1 << (bit % 8);
        }
        content
    }

    /// Counts an operation. Returns how it is torn if it or the power fails.
    const fn interrupts(&mut self) -> Option<Tear> {
        self.operations += 1;
        let failure = self.faults.count_operation();
        let Power::Cut(left, tear) = self.power else { return failure };
        self.power = if left == 0 { Power::Off } else { Power::Cut(left - 1, tear) };
        if left == 0 { Some(tear) } else { failure }
    }

    fn end(&mut self, cut: Option<Tear>) -> Result<(), Error> {
        if cut.is_none() {
            return Ok(());
        }
        if self.is_on() {
            return Err(Error::Refused);
        }
        self.cut_now();
        Err(Error::PowerLoss)
    }

    fn powered(&self) -> Result<(), Error> {
        if self.is_on() { Ok(()) } else { Err(Error::PowerLoss) }
    }

    fn check(&mut self, offset: u32, length: usize, unit: usize) -> Result<(), Error> {
        let from = offset as usize;
        let error = if !from.is_multiple_of(unit) || !length.is_multiple_of(unit) {
            Error::Misaligned(offset)
        } else if from + length > self.bytes.len() {
            Error::OutOfBounds(offset)
        } else {
            return Ok(());
        };
        self.counters.violations += 1;
        Err(error)
    }

    const fn word(&self) -> usize {
        self.geometry.word as usize
    }
}

impl Medium for MockFlash {
    fn wears_out(&self) -> bool {
        self.geometry.erased.is_some()
    }

    type Error = Error;

    fn geometry(&self) -> Geometry {
        self.geometry
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Error> {
        self.powered()?;
        self.counters.reads += 1;
        self.counters.bytes_read += bytes.len() as u64;
        self.check(offset, bytes.len(), 1)?;
        self.check_failing_reads()?;
        let (from, word) = (offset as usize, self.word());
        let mut words = from / word..(from + bytes.len()).div_ceil(word);
        if let Some(bad) = words.find(|&index| self.words[index] == Word::Unreadable) {
            return Err(Error::Unreadable((bad * word) as u32));
        }
        bytes.copy_from_slice(&self.bytes[from..][..bytes.len()]);
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Error> {
        self.powered()?;
        self.counters.writes += 1;
        let word = self.word();
        self.check(offset, bytes.len(), word)?;
        let first = offset as usize / word;
        let erases = self.geometry.erased.is_some();
        let programmed = |index: &usize| self.words[*index] != Word::Erased;
        if let Some(taken) = (first..first + bytes.len() / word).find(programmed).filter(|_| erases) {
            self.counters.violations += u64::from(self.words[taken] != Word::Padding);
            return Err(Error::NotErased((taken * word) as u32));
        }
        self.check_unwritable(offset, bytes.len())?;
        let step = self.programmed_together() as usize;
        let (mut at, mut rest) = (offset as usize, bytes);
        while !rest.is_empty() {
            let (now, later) = rest.split_at(rest.len().min(step - at % step));
            let is_weak = later.is_empty() && matches!(self.power, Power::Cut(0, Tear::Whole));
            let programmed = self.program(at / word, now);
            if is_weak {
                self.weaken_last_word(offset, bytes);
            }
            programmed?;
            (at, rest) = (at + now.len(), later);
        }
        Ok(())
    }

    async fn erase(&mut self, offset: u32) -> Result<(), Error> {
        self.erase_now(offset)
    }

    async fn sync(&mut self) -> Result<(), Error> {
        self.sync_now()
    }
}
