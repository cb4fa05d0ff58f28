//! The bytes on the bus: how a message becomes a short form or segments, and how it is rebuilt.

mod changes;
pub(super) mod cursor;
pub(super) mod format;
pub(super) mod history;
pub(super) mod layout;
mod records;
pub(super) mod segments;
mod shorten;
pub(super) mod tags;

/// Returns a little-endian word. Cores without atomic operations, such as the Cortex-M0, read it
/// byte by byte, so they get a single copy of that code.
#[cfg_attr(not(target_has_atomic = "ptr"), inline(never))]
#[cfg_attr(target_has_atomic = "ptr", inline(always))]
pub(super) const fn read_word(bytes: &[u8; 4]) -> u32 {
    if cfg!(target_has_atomic = "ptr") {
        return u32::from_le_bytes(*bytes);
    }
    // The compiler would move a single access back into the callers.
    bytes[0] as u32 | (bytes[1] as u32) << 8 | (bytes[2] as u32) << 16 | (bytes[3] as u32) << 24
}
