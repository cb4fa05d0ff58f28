//! The fixed part of a message: everything except records, items and the bytes of a snapshot.

use super::kinds::CHUNK_HEADER;
use crate::base::bytes::{field, field_mut, u8_at};

/// Memory for the fixed part of any message. It is aligned, so that each chip reads or writes a
/// word of it with one instruction.
#[repr(align(4))]
pub(super) struct FixedPart(pub(super) [u8; CHUNK_HEADER]);

impl FixedPart {
    pub(super) const fn new() -> Self {
        Self([0; CHUNK_HEADER])
    }

    #[inline(always)]
    pub(super) const fn u8_at<const AT: usize>(&self) -> u8 {
        u8_at::<AT, CHUNK_HEADER>(&self.0)
    }

    #[inline(always)]
    pub(super) fn u32_at<const AT: usize>(&self) -> u32 {
        u32::from_le_bytes(*field::<AT, _, _>(&self.0))
    }

    #[inline(always)]
    pub(super) fn put_u32<const AT: usize>(&mut self, value: u32) {
        if let Some(bytes) = field_mut::<AT, _, _>(&mut self.0) {
            *bytes = value.to_le_bytes();
        }
    }

    #[inline(always)]
    pub(super) fn u64_at<const AT: usize>(&self) -> u64 {
        u64::from_le_bytes(*field::<AT, _, _>(&self.0))
    }

    #[inline(always)]
    pub(super) fn put_u64<const AT: usize>(&mut self, value: u64) {
        if let Some(bytes) = field_mut::<AT, _, _>(&mut self.0) {
            *bytes = value.to_le_bytes();
        }
    }
}
