//! A guard for your own actuator on the bus. With it, the actuator obeys only the current lease
//! holder, rejects stale frames, and enters its safe state on its own. See [Actuators and
//! panels](crate::guide::devices).
//!
//! ```text
//!   actuator --- status: its time, 3 bytes ------------------> all boards
//!   actuator <-- header: token and stamp, 4 bytes; a value --- the active node
//! ```
//!
//! The stamp is the actuator's own time at which the frame was made, so it gives the frame's age.
//! All times are milliseconds of the caller's own clock, and may wrap. The bytes are those of
//! `quoring_guard.h` in C. This module uses nothing else of the library, and stores nothing.
//!
//! ```
//! use quoring::guard::{Device, Guard};
//!
//! let (mut guard, mut drive) = (Guard::new(100, 3000, 0x5EED), Device::new());
//! drive.hear(guard.time(1000), 70_000); // the board has another clock than the actuator
//! let token = 7; // `lease.token(now)?.0`
//! let header = drive.header(token, 70_020).unwrap();
//! assert!(!guard.accept(header, 1500)); // after a wait behind a loose plug
//! assert!(guard.accept(drive.header(token, 70_500).unwrap(), 1501));
//! assert!(!guard.is_live(4502));
//! ```

/// Times and stamps have 24 bits on the bus.
const STAMP_MASK: u32 = 0xFF_FFFF;

/// The actuator's side of the protocol.
#[derive(Clone, Debug)]
pub struct Guard {
    offset: u32,
    max_age_ms: u16,
    hold_ms: u16,
    /// The last frame that was accepted, while the guard is live.
    last: Option<Accepted>,
}

#[derive(Clone, Copy, Debug)]
struct Accepted {
    token: u8,
    stamp: u32,
    at_ms: u32,
}

impl Accepted {
    /// Returns whether it comes from a later lease holder than `last`, or is a later frame from the
    /// same one.
    fn is_newer_than(&self, last: &Self) -> bool {
        match self.token.wrapping_sub(last.token).cast_signed() {
            0 => (self.stamp.wrapping_sub(last.stamp) << 8).cast_signed() > 0,
            ahead => ahead > 0,
        }
    }
}

impl Guard {
    /// Creates a guard, which is not live at first.
    ///
    /// - It refuses frames that are older than `max_age_ms`, or than `hold_ms` if that is less.
    /// - It stays live for `hold_ms` after a frame. To ride through a failover, choose more than
    ///   the time that `quoring bound --lease` prints.
    /// - `random` must differ at each start. A boot counter times 2^20 will do.
    #[must_use]
    pub const fn new(max_age_ms: u16, hold_ms: u16, random: u32) -> Self {
        let max_age_ms = if max_age_ms < hold_ms { max_age_ms } else { hold_ms };
        Self { offset: random, max_age_ms, hold_ms, last: None }
    }

    /// Returns the time for the actuator's status. Send that about twice within `max_age_ms`.
    #[must_use]
    pub const fn time(&self, now_ms: u32) -> [u8; 3] {
        let [low, middle, high, _] = now_ms.wrapping_add(self.offset).to_le_bytes();
        [low, middle, high]
    }

    /// Returns whether to obey the value behind this header. Of two frames with the same stamp, it
    /// accepts only the first. So use one guard for each kind of frame, all with the same `random`.
    pub fn accept(&mut self, header: [u8; 4], now_ms: u32) -> bool {
        let [token, ..] = header;
        let frame = Accepted { token, stamp: u32::from_le_bytes(header) >> 8, at_ms: now_ms };
        // A stamp from the future has a very high age.
        let age_ms = now_ms.wrapping_add(self.offset).wrapping_sub(frame.stamp) & STAMP_MASK;
        if age_ms > self.max_age_ms.into() {
            return false;
        }
        self.forget_after_hold(now_ms);
        let is_newest = self.last.is_none_or(|last| frame.is_newer_than(&last));
        if is_newest {
            self.last = Some(frame);
        }
        is_newest
    }

    /// Returns `false` if the actuator must go to its safe state. Call it in each cycle.
    pub fn is_live(&mut self, now_ms: u32) -> bool {
        self.forget_after_hold(now_ms);
        self.last.is_some()
    }

    /// Forgets the fencing token, so that a rescued or new cluster is obeyed. That is safe, because
    /// the frames of earlier lease holders are too old by then.
    fn forget_after_hold(&mut self, now_ms: u32) {
        self.last = self.last.filter(|last| now_ms.wrapping_sub(last.at_ms) <= self.hold_ms.into());
    }
}

/// What a board knows of one actuator.
#[derive(Clone, Default, Debug)]
pub struct Device {
    /// The actuator's time in its last status, and when that came.
    heard: Option<(u32, u32)>,
}

impl Device {
    /// Creates an actuator that has not been heard.
    #[must_use]
    pub const fn new() -> Self {
        Self { heard: None }
    }

    /// Records the time from the actuator's status frame. `now_ms` must not be earlier than its
    /// arrival.
    pub const fn hear(&mut self, time: [u8; 3], now_ms: u32) {
        let [low, middle, high] = time;
        self.heard = Some((u32::from_le_bytes([low, middle, high, 0]), now_ms));
    }

    /// Returns the header for a value. Read the clock once, and pass the [fencing
    /// token](crate::OutputLease::token) for that time. Returns `None`, and there is nothing to
    /// send, if the token is 0 or no status has come for 10 s.
    #[must_use]
    pub fn header(&self, token: u32, now_ms: u32) -> Option<[u8; 4]> {
        const LONGEST_SILENCE_MS: u32 = 10_000;
        // A stamp must never be ahead of the actuator's clock. That clock may be a sixteenth slower
        // than the board's, and each of the two may be about to tick.
        const DRIFT: u32 = 16;
        const TICKS_MS: u32 = 2;
        let (time, heard_ms) = self.heard?;
        let since_ms = now_ms.wrapping_sub(heard_ms);
        let stamp = time.wrapping_add(since_ms - since_ms / DRIFT).wrapping_sub(TICKS_MS);
        (token != 0 && since_ms <= LONGEST_SILENCE_MS).then_some((stamp << 8 | token & 0xFF).to_le_bytes())
    }
}
