//! Observes the node's watermarks in an interrupt that can occur at any instruction.

use core::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use embassy_time::Timer;
use quoring::status::{Term, Watermarks};
use quoring_mps2::dual_timer::{self, Work};
use static_cell::StaticCell;

use crate::records::Random;
use crate::ring::{self, count};
use crate::sections;

/// The longest time between two interrupts, in ticks. The node needs a few of these times for a
/// command.
const INTERVAL: u32 = 16_384;

static OVER: AtomicBool = AtomicBool::new(false);

/// The moments at which interrupts have occurred.
#[derive(Default, Debug)]
pub(crate) struct Moments {
    /// All of them,
    interrupts: AtomicU32,
    /// those during a critical section,
    in_sections: AtomicU32,
    /// between changes of `accepted` and `flushed`,
    unflushed: AtomicU32,
    /// between changes of `committed` and `applied`,
    unapplied: AtomicU32,
    /// and those after which a watermark had moved.
    moved: AtomicU32,
}

/// Observes the watermarks until `work` is done. Call it once.
pub(crate) async fn during(mut watermarks: Watermarks<'static>, work: impl Future) -> &'static Moments {
    static COUNTS: StaticCell<Moments> = StaticCell::new();
    static WATCH: StaticCell<Watch> = StaticCell::new();
    let (leading, last, moments) = (watermarks.leading(), values(&mut watermarks), &*COUNTS.init(Moments::default()));
    dual_timer::start(WATCH.init(Watch { watermarks, leading, last, random: Random(1), moments }));
    work.await;
    OVER.store(true, Ordering::Release);
    while dual_timer::is_busy() {
        Timer::after_micros(100).await;
    }
    moments
}

struct Watch {
    watermarks: Watermarks<'static>,
    leading: Option<Term>,
    last: ring::Watermarks,
    random: Random,
    moments: &'static Moments,
}

impl Work for Watch {
    fn run(&mut self) -> Option<u32> {
        for _ in 0..2 {
            let before = core::mem::replace(&mut self.leading, self.watermarks.leading());
            assert!(self.leading.is_some() && self.leading >= before, "the only voter does not lead, or its term fell");
            let values = values(&mut self.watermarks);
            values.check(&self.last);
            count(&self.moments.moved, values != self.last);
            self.last = values;
        }
        count(&self.moments.interrupts, true);
        count(&self.moments.in_sections, sections::is_open());
        count(&self.moments.unflushed, self.last.flushed != self.last.accepted);
        count(&self.moments.unapplied, self.last.applied != self.last.committed);
        (!OVER.load(Ordering::Acquire)).then(|| self.random.interval(INTERVAL))
    }
}

fn values(watermarks: &mut Watermarks<'_>) -> ring::Watermarks {
    let (flushed, accepted) = (watermarks.flushed(), watermarks.accepted());
    ring::Watermarks { flushed, accepted, applied: watermarks.applied().0, committed: watermarks.committed().0 }
}
