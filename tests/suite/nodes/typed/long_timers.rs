//! `check_typed_update` with timers that are much longer than its run.

use std::panic::{AssertUnwindSafe, catch_unwind};

use quoring::testing::check_typed_update;
use quoring::typed::{Replica, TypedState};
use serde::{Deserialize, Serialize};

use crate::*;

const HOUR: u64 = 3600;

/// A defrost that counts `STEP` when it starts, beside an optional tick in each second.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Room<const STEP: u32> {
    wait: u64,
    defrosts: u32,
    defrost: Option<Timestamp>,
    tick: Tick,
    next_tick: Option<Timestamp>,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Tick {
    None,
    FromNow,
    CatchesUp,
}

impl<const STEP: u32> TypedState for Room<STEP> {
    type Command = ();
    type Reply = ();

    fn apply_with_context(&mut self, (): (), context: CommandContext) {
        let Ok(now) = context.time() else { return };
        self.defrost = Some(now + Duration::from_secs(self.wait));
        self.next_tick = (self.tick != Tick::None).then_some(now + ms(1000));
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.defrost.into_iter().chain(self.next_tick).min()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        self.defrosts += self.defrost.take_if(|at| *at <= now).map_or(0, |_| STEP);
        if let Some(at) = self.next_tick.as_mut().filter(|at| **at <= now) {
            *at = if self.tick == Tick::CatchesUp { *at } else { now } + ms(1000);
        }
    }
}

fn passes<const STEP: u32>(wait: u64, tick: Tick) -> bool {
    let old = Replica::<_, 48>::new(Room::<1> { wait, defrosts: 0, defrost: None, tick, next_tick: None });
    let new = Replica::<_, 48>::new(Room::<STEP> { wait, defrosts: 0, defrost: None, tick, next_tick: None });
    catch_unwind(AssertUnwindSafe(|| check_typed_update(old, new, 1, |_| (), |_| (), [1]))).is_ok()
}

#[test]
fn the_update_test_finds_another_effect_of_a_long_timer() {
    let timers =
        [(6 * HOUR, Tick::None), (8760 * HOUR, Tick::None), (672 * HOUR, Tick::FromNow), (400, Tick::CatchesUp)];
    for (wait, tick) in timers {
        assert_eq!((passes::<1>(wait, tick), passes::<2>(wait, tick)), (true, false), "{wait} s, {tick:?}");
    }
}
