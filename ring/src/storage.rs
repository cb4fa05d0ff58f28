//! The memory of a ring, and the handles for its tasks.

mod borrowed;
#[cfg(all(feature = "std", not(loom)))]
mod heap;

pub use self::borrowed::BorrowedStorage;
#[cfg(all(feature = "std", not(loom)))]
pub use self::heap::HeapStorage;
use crate::applier::Applier;
use crate::arena::{Arena, Unit};
use crate::checksum::Checksum;
use crate::flusher::Flusher;
use crate::position::Position;
use crate::reader::Reader;
use crate::ring::Ring;
use crate::sync::{AtomicU32, Word};
use crate::watermark::Watermarks;
use crate::writer::Writer;

/// The memory of a ring of `UNITS` times 8 bytes. The latest `SLOTS` entries can be found by their
/// index.
///
/// Both numbers are powers of two. The initial value is all zeros, so a static needs no flash:
///
/// ```
/// use quoring_ring::{Checksum, DEFAULT_CRC32C, Kind, Origin, Storage};
///
/// let mut storage: Storage<256, 64> = Storage::new(); // 2 KiB
/// let mut ring = storage.split(Origin::default(), Checksum::new(7, DEFAULT_CRC32C));
///
/// ring.writer.append(Kind::Command, 1, 1, b"on").unwrap();
///
/// let mut page = [0; 128];
/// let batch = ring.flusher.gather(&mut page);
/// // ... store page[..batch.bytes] ...
/// ring.flusher.publish(batch.end);
/// assert!(ring.writer.is_durable(1));
/// ```
pub struct Storage<const UNITS: usize, const SLOTS: usize> {
    arena: [Unit; UNITS],
    slots: [AtomicU32; SLOTS],
    marks: Watermarks,
}

/// The state in which a ring starts. It is empty, and the store has all entries up to `last`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Origin {
    /// The position of the first record, rounded up to the alignment of records.
    pub position: Position,
    /// The index of the last entry in the store.
    pub last: u64,
    /// The commit index, at most `last`.
    pub committed: u64,
    /// The index of the last applied entry.
    pub applied: u64,
}

/// The handles of a ring, one for each task. Each handle moves its own watermarks.
#[derive(Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Handles<'r> {
    /// Appends records, truncates the log, and commits entries.
    pub writer: Writer<'r>,
    /// Copies records to the store.
    pub flusher: Flusher<'r>,
    /// Publishes the application's progress.
    pub applier: Applier<'r>,
    /// Reads the ring. It can be copied.
    pub reader: Reader<'r>,
}

impl<const UNITS: usize, const SLOTS: usize> Storage<UNITS, SLOTS> {
    const CHECKED: () = {
        assert!(UNITS.is_power_of_two(), "UNITS must be a power of two");
        assert!(UNITS >= 4, "UNITS must be at least 4");
        assert!(UNITS <= 1 << 29, "UNITS must be at most 2^29");
        assert!(SLOTS.is_power_of_two(), "SLOTS must be a power of two");
        assert!(SLOTS <= 1 << 29, "SLOTS must be at most 2^29");
    };

    /// Returns memory that consists of zeros.
    #[cfg(not(loom))]
    #[must_use]
    pub const fn new() -> Self {
        const { Self::CHECKED };
        Self {
            arena: [const { [const { Word::new(0) }; crate::arena::WORDS] }; UNITS],
            slots: [const { AtomicU32::new(0) }; SLOTS],
            marks: Watermarks::new(),
        }
    }

    /// Returns memory that consists of zeros.
    #[cfg(loom)]
    #[must_use]
    pub fn new() -> Self {
        const { Self::CHECKED };
        Self {
            arena: core::array::from_fn(|_| core::array::from_fn(|_| Word::new(0))),
            slots: core::array::from_fn(|_| AtomicU32::new(0)),
            marks: Watermarks::new(),
        }
    }

    /// Empties the ring, sets it to `origin`, and returns its handles.
    pub fn split(&mut self, origin: Origin, checksum: Checksum) -> Handles<'_> {
        self.borrowed().split(origin, checksum)
    }

    /// Returns the memory without its sizes in the type.
    #[doc(hidden)]
    pub fn borrowed(&mut self) -> BorrowedStorage<'_> {
        BorrowedStorage(self.ring())
    }

    /// Like [`split`](Self::split), but with a shared reference: the threads of loom have no scope
    /// to borrow from.
    #[cfg(loom)]
    pub fn split_shared(&self, origin: Origin, checksum: Checksum) -> Handles<'_> {
        BorrowedStorage(self.ring()).split(origin, checksum)
    }

    /// Returns the handles again without changing the memory, so that each thread of a model can
    /// take its own.
    #[cfg(loom)]
    pub fn rejoin(&self, origin: Origin, checksum: Checksum) -> Handles<'_> {
        Handles::new(self.ring(), &origin.sanitized(), checksum)
    }

    fn ring(&self) -> Ring<'_> {
        Ring { arena: Arena::new(&self.arena), slots: &self.slots, marks: &self.marks }
    }
}

impl<'r> Handles<'r> {
    fn new(ring: Ring<'r>, origin: &Origin, checksum: Checksum) -> Self {
        Self {
            writer: Writer::new(ring, origin, checksum),
            flusher: Flusher::new(ring, origin.position),
            applier: Applier::new(ring, origin.applied),
            reader: Reader::new(ring),
        }
    }
}

impl<const UNITS: usize, const SLOTS: usize> Default for Storage<UNITS, SLOTS> {
    fn default() -> Self {
        Self::new()
    }
}

impl<const UNITS: usize, const SLOTS: usize> core::fmt::Debug for Storage<UNITS, SLOTS> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "Storage<{UNITS}, {SLOTS}>")
    }
}

#[cfg(feature = "defmt")]
impl<const UNITS: usize, const SLOTS: usize> defmt::Format for Storage<UNITS, SLOTS> {
    fn format(&self, f: defmt::Formatter<'_>) {
        defmt::write!(f, "Storage<{=usize}, {=usize}>", UNITS, SLOTS);
    }
}

impl Origin {
    /// Returns a valid state, whatever a store reported.
    fn sanitized(self) -> Self {
        Self {
            position: Position::new(self.position.get().wrapping_add(1) & !1),
            committed: self.committed.min(self.last),
            ..self
        }
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;
    use crate::sync::Ordering::Relaxed;

    #[test]
    fn new_storage_consists_of_zeros() {
        static STORAGE: Storage<64, 16> = Storage::new();
        let Storage { arena, slots, marks } = &STORAGE;
        assert!(arena.as_flattened().iter().all(|word| word.load(Relaxed) == 0));
        assert!(slots.iter().chain(marks.all()).all(|word| word.load(Relaxed) == 0));
    }

    /// The arena, one word for each slot, and the watermarks: eleven words.
    #[cfg(not(feature = "std"))]
    #[test]
    fn storage_has_no_unused_bytes() {
        assert_eq!(size_of::<Storage<64, 16>>(), (64 * 8 + 16 * 4 + 10 * 4_usize).next_multiple_of(8));
    }
}
