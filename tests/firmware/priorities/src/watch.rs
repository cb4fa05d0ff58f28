//! Observes the node's watermarks in an interrupt that can occur at any instruction.

use core::fmt;
use core::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use embassy_time::Timer;
use quoring::{Term, Watermarks};
use quoring_mps2::dual_timer::{self, Work};
use static_cell::StaticCell;

use crate::records::Random;
use crate::ring::{self, count};
use crate::sections;

/// The longest time between two interrupts, in ticks. The node needs a few of these times for a
/// command.
const INTERVAL: u32 = 16_384;

static INTERRUPTS: AtomicU32 = AtomicU32::new(0);
/// Interrupts during a critical section,
static IN_SECTIONS: AtomicU32 = AtomicU32::new(0);
/// between changes of `accepted` and `flushed`,
static UNFLUSHED: AtomicU32 = AtomicU32::new(0);
/// between changes of `committed` and `applied`,
static UNAPPLIED: AtomicU32 = AtomicU32::new(0);
/// and those after which a watermark had moved.
static MOVED: AtomicU32 = AtomicU32::new(0);
static OVER: AtomicBool = AtomicBool::new(false);

/// Starts to observe at this priority. Call it once.
pub(crate) fn start(mut watermarks: Watermarks<'static>, priority: u8) {
    static PLACE: StaticCell<Watch> = StaticCell::new();
    let (leading, last) = (watermarks.leading(), values(&mut watermarks));
    dual_timer::start(priority, PLACE.init(Watch { watermarks, leading, last, random: Random(1) }));
}

/// Prints the counts of interrupts.
pub(crate) struct Watched;

/// Stops to observe.
pub(crate) async fn stop() -> Watched {
    OVER.store(true, Ordering::Release);
    while dual_timer::is_busy() {
        Timer::after_micros(100).await;
    }
    Watched
}

struct Watch {
    watermarks: Watermarks<'static>,
    leading: Option<Term>,
    last: ring::Watermarks,
    random: Random,
}

impl Work for Watch {
    fn run(&mut self) -> Option<u32> {
        for _ in 0..2 {
            let before = core::mem::replace(&mut self.leading, self.watermarks.leading());
            assert!(self.leading.is_some() && self.leading >= before, "the only voter does not lead, or its term fell");
            let values = values(&mut self.watermarks);
            values.check(&self.last);
            count(&MOVED, values != self.last);
            self.last = values;
        }
        count(&INTERRUPTS, true);
        count(&IN_SECTIONS, sections::is_open());
        count(&UNFLUSHED, self.last.flushed != self.last.accepted);
        count(&UNAPPLIED, self.last.applied != self.last.committed);
        (!OVER.load(Ordering::Acquire)).then(|| self.random.interval(INTERVAL))
    }
}

fn values(watermarks: &mut Watermarks<'_>) -> ring::Watermarks {
    let (flushed, accepted) = (watermarks.flushed(), watermarks.accepted());
    ring::Watermarks { flushed, accepted, applied: watermarks.applied().0, committed: watermarks.committed().0 }
}

impl fmt::Display for Watched {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [interrupts, sections, unflushed, unapplied, moved] =
            [&INTERRUPTS, &IN_SECTIONS, &UNFLUSHED, &UNAPPLIED, &MOVED].map(|counter| counter.load(Ordering::Relaxed));
        write!(
            f,
            "interrupts={interrupts} in_sections={sections} unflushed={unflushed} unapplied={unapplied} moved={moved}"
        )
    }
}
