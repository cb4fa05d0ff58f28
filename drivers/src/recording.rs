//! Recordings of a node, to replay on a host what happened on a board. Needs the feature
//! `recording`.
//!
//! ```
//! use quoring::recording::RamRecorder;
//! use quoring::{ClusterId, Config, NodeId, NodeSet};
//!
//! static RECORDER: RamRecorder<16384> = RamRecorder::new();
//!
//! let mut config = Config::new(NodeId::new(0).unwrap(), ClusterId(1), NodeSet::first(3));
//! config.recorder = Some(&RECORDER);
//! ```
//!
//! The command `quoring replay --recording` reads it from a dump of the RAM.

use core::fmt;

use embassy_sync::blocking_mutex::CriticalSectionMutex;
use quoring_core::recording::MAGIC;
pub use quoring_core::recording::Recorder;

/// A recorder in RAM. It keeps the start of the node, and after it the newest parts that fit into
/// `SIZE` bytes.
///
/// While nothing was overwritten, the whole run can be replayed. Later, only the recorded states
/// and the received messages can be shown.
///
/// ```text
///  0       8      12     16       20       24     28
///  +-------+------+------+--------+--------+------+-------+-----------------------------------+
///  | MAGIC | size | lost | pinned | oldest | used | start | ring: part, part, ...             |
///  +-------+------+------+--------+--------+------+-------+-----------------------------------+
/// ```
///
/// Numbers are little-endian, and each part has its length before it. `lost` counts the overwritten
/// parts. `pinned` is the size of the start with its length.
pub struct RamRecorder<const SIZE: usize>(CriticalSectionMutex<RecorderMemory<SIZE>>);

/// The memory of a recorder.
#[repr(C)]
struct RecorderMemory<const SIZE: usize> {
    magic: [u8; 8],
    size: u32,
    lost: u32,
    pinned: u32,
    /// The offset of the oldest part in the ring.
    oldest: u32,
    /// The number of bytes in the ring.
    used: u32,
    bytes: [u8; SIZE],
}

/// The size in bytes of the length before each part.
const LENGTH: usize = 4;

impl<const SIZE: usize> RamRecorder<SIZE> {
    /// Returns an empty recorder.
    #[must_use]
    pub const fn new() -> Self {
        const { assert!(SIZE >= 1024 && SIZE < 1 << 31, "a recorder has 1 KiB to 2 GiB") };
        // Zeros only, so a static takes no flash.
        let memory =
            RecorderMemory { magic: [0; 8], size: 0, lost: 0, pinned: 0, oldest: 0, used: 0, bytes: [0; SIZE] };
        Self(CriticalSectionMutex::new(memory))
    }

    /// Passes the memory to `read`, in pieces: the same bytes that a dump of the RAM contains.
    pub fn dump(&self, mut read: impl FnMut(&[u8])) {
        self.0.lock(|memory| {
            read(&memory.magic);
            for number in [memory.size, memory.lost, memory.pinned, memory.oldest, memory.used] {
                read(&number.to_le_bytes());
            }
            read(&memory.bytes);
        });
    }
}

impl<const SIZE: usize> Default for RamRecorder<SIZE> {
    fn default() -> Self {
        Self::new()
    }
}

impl<const SIZE: usize> Recorder for RamRecorder<SIZE> {
    fn begin(&self, length: usize, is_start: bool) {
        self.0.lock(|memory| memory.begin(length, is_start));
    }

    fn write(&self, bytes: &[u8]) {
        self.0.lock(|memory| memory.push(bytes));
    }
}

impl<const SIZE: usize> fmt::Debug for RamRecorder<SIZE> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RamRecorder<{SIZE}>")
    }
}

impl<const SIZE: usize> RecorderMemory<SIZE> {
    /// Begins a part. Removes the oldest ones if they take its space.
    fn begin(&mut self, length: usize, is_start: bool) {
        let size = (LENGTH + length) as u32;
        if is_start {
            // The ring follows the node's start record. Until that is written, it is the whole
            // ring.
            (self.magic, self.size) = (MAGIC, SIZE as u32);
            (self.lost, self.pinned, self.oldest, self.used) = (0, 0, 0, 0);
        } else if self.pinned == 0 {
            // The start is complete now.
            (self.pinned, self.used) = (self.used, 0);
        }
        while self.used > 0 && self.used + size > self.ring() {
            let mut length = [0; LENGTH];
            for (offset, byte) in (0..).zip(&mut length) {
                *byte = self.place(offset).map_or(0, |place| *place);
            }
            let removed = u32::from_le_bytes(length).saturating_add(LENGTH as u32).min(self.used);
            self.oldest = (self.oldest + removed) % self.ring();
            self.used -= removed;
            self.lost = self.lost.saturating_add(1);
        }
        self.push(&(length as u32).to_le_bytes());
    }

    /// Adds bytes. Those of a part that is longer than the ring are lost.
    fn push(&mut self, bytes: &[u8]) {
        for byte in bytes {
            if self.used < self.ring()
                && let Some(place) = self.place(self.used)
            {
                *place = *byte;
                self.used += 1;
            }
        }
    }

    /// Returns the size of the ring in bytes.
    const fn ring(&self) -> u32 {
        SIZE as u32 - self.pinned
    }

    /// Returns a byte of the ring, counted from the oldest one.
    fn place(&mut self, offset: u32) -> Option<&mut u8> {
        let place = self.pinned + (self.oldest + offset) % self.ring();
        self.bytes.get_mut(place as usize)
    }
}

/// A recorder that writes to the log of `defmt`, for recordings of any length.
///
/// `quoring replay --recording` reads the output of the program that prints this log.
#[cfg(feature = "defmt")]
#[derive(Debug, Default)]
pub struct DefmtRecorder;

#[cfg(feature = "defmt")]
impl Recorder for DefmtRecorder {
    fn begin(&self, length: usize, _: bool) {
        defmt::println!("quoring part {=u32}", length as u32);
    }

    fn write(&self, bytes: &[u8]) {
        defmt::println!("quoring bytes {=[u8]}", bytes);
    }
}
