//! The watermarks of a ring. Each has one writer.

use crate::lease::LeaseMark;
use crate::position::Position;
use crate::storage::Origin;
use crate::sync::{AtomicU32, Ordering::Relaxed, Step, acquire, release};

/// All watermarks of a ring. On hosts, the watermarks of different writers are in different cache
/// lines.
#[cfg_attr(loom, derive(Default))]
pub(crate) struct Watermarks {
    pub(crate) core: Line<CoreMarks>,
    /// The end of the durable records, written by the log writer. It only increases, is always a
    /// record boundary, and never exceeds `accepted`.
    pub(crate) flushed: Line<AtomicU32>,
    /// The low half of the index of the last applied entry, written by the applier. It only
    /// increases.
    pub(crate) applied: Line<AtomicU32>,
    /// The end of this node's lease as the leader, written by the ring's writer; 0 for none.
    pub(crate) lease: LeaseMark,
}

/// The watermarks that the ring's writer moves.
#[cfg_attr(loom, derive(Default))]
pub(crate) struct CoreMarks {
    /// The position of the oldest byte in the ring. It only increases, never exceeds `flushed`, and
    /// is stored before the bytes below it are overwritten.
    pub(crate) tail: AtomicU32,
    /// The end of the last record. It only increases, and is stored after the record and its slot.
    pub(crate) accepted: AtomicU32,
    /// The low half of the index of the last entry. The only watermark that decreases, when the log
    /// is truncated.
    pub(crate) last: AtomicU32,
    /// The low half of the commit index. It only increases and never exceeds `last`.
    pub(crate) committed: AtomicU32,
    /// The last unit before the newest vote, reset or replacing entry. From that record on, the
    /// ring has only successive entries and pads. It is stored after `tail` and before `accepted`.
    /// A value that has wrapped around only makes a reader slower.
    pub(crate) gap: AtomicU32,
    /// The node's term while it leads, otherwise 0. It is cleared before anything of another leader
    /// is written.
    pub(crate) leading: AtomicU32,
    /// The last term that this node has led, or 0.
    pub(crate) last_led: AtomicU32,
}

/// Watermarks of one writer, in their own cache lines.
#[cfg(feature = "std")]
pub(crate) use crossbeam_utils::CachePadded as Line;

/// Watermarks of one writer. A single core does not need separate cache lines.
#[cfg(not(feature = "std"))]
#[cfg_attr(loom, derive(Default))]
pub(crate) struct Line<T>(T);

#[cfg(not(feature = "std"))]
impl<T> Line<T> {
    #[cfg(not(loom))]
    pub(crate) const fn new(marks: T) -> Self {
        Self(marks)
    }
}

#[cfg(not(feature = "std"))]
impl<T> core::ops::Deref for Line<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl Watermarks {
    #[cfg(not(loom))]
    pub(crate) const fn new() -> Self {
        const fn zero() -> AtomicU32 {
            AtomicU32::new(0)
        }
        Self {
            core: Line::new(CoreMarks {
                tail: zero(),
                accepted: zero(),
                last: zero(),
                committed: zero(),
                gap: zero(),
                leading: zero(),
                last_led: zero(),
            }),
            flushed: Line::new(zero()),
            applied: Line::new(zero()),
            lease: LeaseMark::new(),
        }
    }

    #[cfg(loom)]
    pub(crate) fn new() -> Self {
        Self::default()
    }

    #[cfg(all(test, not(loom)))]
    pub(crate) fn all(&self) -> [&AtomicU32; 12] {
        let CoreMarks { tail, accepted, last, committed, gap, leading, last_led } = &*self.core;
        let [high, even, odd] = self.lease.words();
        [tail, accepted, last, committed, gap, leading, last_led, high, even, odd, &self.flushed, &self.applied]
    }

    /// Sets all watermarks to the state in which a ring starts.
    pub(crate) fn reset(&self, origin: &Origin) {
        for mark in [&self.core.tail, &self.core.accepted, &self.flushed] {
            mark.store(origin.position.get(), Relaxed);
        }
        self.core.last.store(origin.last as u32, Relaxed);
        self.core.committed.store(origin.committed as u32, Relaxed);
        self.core.leading.store(0, Relaxed);
        self.core.last_led.store(0, Relaxed);
        self.lease.set(0);
        self.applied.store(origin.applied as u32, Relaxed);
    }

    pub(crate) fn tail(&self) -> Position {
        Position::new(self.core.tail.load(Relaxed))
    }

    pub(crate) fn gap(&self) -> Position {
        Position::new(self.core.gap.load(Relaxed))
    }

    pub(crate) fn accepted(&self) -> Position {
        Position::new(self.core.accepted.load(acquire(Step::SeeAccepted)))
    }

    pub(crate) fn flushed(&self) -> Position {
        Position::new(self.flushed.load(acquire(Step::SeeFlushed)))
    }

    pub(crate) fn publish_flushed(&self, to: Position) {
        self.flushed.store(to.get(), release(Step::Flush));
    }
}

/// Returns the index with low half `low` that is nearest to `base`. This is correct across the
/// overflow of the low half, in both directions.
///
/// The reader keeps the base, and updates it before the index can have moved by 2^31.
#[must_use]
// Inlined, it costs a dozen instructions in a dozen places.
#[cfg_attr(target_pointer_width = "32", inline(never))]
pub const fn extend(base: u64, low: u32) -> u64 {
    let distance = low.wrapping_sub(base as u32).cast_signed();
    match base.checked_add_signed(distance as i64) {
        Some(index) => index,
        // The nearest value is beyond the range of indices. The other candidate has the high half
        // of `base`.
        None => base & !(u32::MAX as u64) | low as u64,
    }
}
