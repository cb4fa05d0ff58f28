//! Calls to the `idle` hook, in which a program feeds its watchdog or lets lower-priority tasks
//! run.
//!
//! All long operations access the flash repeatedly, so each access is a chance to call the hook.

use crate::ffi::{RawClock, RawHooks};

/// The microseconds of work after which the hook is due. It may sleep for a tick of 10 ms, so a
/// shorter time would slow a start down too much.
const INTERVAL: u32 = 20_000;

/// The hook, and the work since it has last returned.
pub struct Idle {
    hooks: RawHooks,
    /// The low half of the time at which that work began.
    began_at: u32,
    /// It wraps around.
    accesses: u8,
}

impl Idle {
    pub fn new(hooks: RawHooks, clock: &RawClock) -> Self {
        Self { hooks, began_at: clock.now() as u32, accesses: 0 }
    }

    /// Disables the hook permanently.
    pub const fn end(&mut self) {
        self.hooks = RawHooks::NONE;
    }

    /// Calls the hook.
    pub fn call(&mut self, clock: &RawClock) {
        if self.hooks.has_idle() {
            self.hooks.idle();
            self.began_at = clock.now() as u32;
        }
    }

    /// Counts an access to the flash, and calls the hook if it is due.
    pub fn call_if_due(&mut self, clock: &RawClock) {
        if !self.hooks.has_idle() {
            return;
        }
        self.accesses = self.accesses.wrapping_add(1);
        let worked = (clock.now() as u32).wrapping_sub(self.began_at);
        // A clock that counts interrupts is stopped until the program has enabled them.
        let has_clock_stood = worked == 0 && self.accesses == 0;
        if worked >= INTERVAL || has_clock_stood {
            self.call(clock);
        }
    }
}
