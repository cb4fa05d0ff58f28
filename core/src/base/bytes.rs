//! Little-endian integers at fixed offsets of arrays. The offsets are constants, so the compiler
//! checks the bounds.
//!
//! The smallest chips, known by their lack of atomic operations, access a word at an unknown
//! address byte by byte. They get a single copy of the code for that.

#[inline(always)]
pub(crate) const fn u8_at<const AT: usize, const N: usize>(bytes: &[u8; N]) -> u8 {
    const { assert!(AT < N, "the offset is beyond the array") };
    bytes[AT]
}

#[inline(always)]
pub(crate) fn u32_at<const AT: usize, const N: usize>(bytes: &[u8; N]) -> u32 {
    load(field::<AT, 4, N>(bytes))
}

#[inline(always)]
pub(crate) fn u64_at<const AT: usize, const N: usize>(bytes: &[u8; N]) -> u64 {
    let halves = field::<AT, 8, N>(bytes);
    u64::from(u32_at::<0, 8>(halves)) | u64::from(u32_at::<4, 8>(halves)) << 32
}

#[inline(always)]
pub(crate) fn put_u32<const AT: usize, const N: usize>(bytes: &mut [u8; N], value: u32) {
    if let Some(word) = field_mut::<AT, 4, N>(bytes) {
        store(word, value);
    }
}

#[inline(always)]
pub(crate) fn put_u64<const AT: usize, const N: usize>(bytes: &mut [u8; N], value: u64) {
    let Some(halves) = field_mut::<AT, 8, N>(bytes) else { return };
    put_u32::<0, 8>(halves, value as u32);
    put_u32::<4, 8>(halves, (value >> 32) as u32);
}

/// Copies `bytes` to the beginning of `buffer`. Returns the rest, or `None` if they do not fit.
pub(crate) fn put_bytes<'b>(buffer: &'b mut [u8], bytes: &[u8]) -> Option<&'b mut [u8]> {
    let (place, rest) = buffer.split_at_mut_checked(bytes.len())?;
    // In a build for size, `copy_from_slice` is a call that can panic.
    place.iter_mut().zip(bytes).for_each(|(to, from)| *to = *from);
    Some(rest)
}

/// Returns the `SIZE` bytes at an offset.
#[inline(always)]
pub(crate) fn field<const AT: usize, const SIZE: usize, const N: usize>(bytes: &[u8; N]) -> &[u8; SIZE] {
    const { assert!(AT + SIZE <= N, "the offset is beyond the array") };
    bytes.get(AT..).and_then(<[u8]>::first_chunk).unwrap_or(&[0; SIZE])
}

/// Returns the `SIZE` bytes at an offset, to be written. It never returns `None`.
#[inline(always)]
pub(crate) fn field_mut<const AT: usize, const SIZE: usize, const N: usize>(
    bytes: &mut [u8; N],
) -> Option<&mut [u8; SIZE]> {
    const { assert!(AT + SIZE <= N, "the offset is beyond the array") };
    bytes.get_mut(AT..)?.first_chunk_mut()
}

#[cfg_attr(not(target_has_atomic = "ptr"), inline(never))]
#[cfg_attr(target_has_atomic = "ptr", inline(always))]
const fn load(word: &[u8; 4]) -> u32 {
    if cfg!(target_has_atomic = "ptr") {
        return u32::from_le_bytes(*word);
    }
    // The compiler would move a single access back into the callers.
    word[0] as u32 | (word[1] as u32) << 8 | (word[2] as u32) << 16 | (word[3] as u32) << 24
}

#[cfg_attr(not(target_has_atomic = "ptr"), inline(never))]
#[cfg_attr(target_has_atomic = "ptr", inline(always))]
const fn store(word: &mut [u8; 4], value: u32) {
    *word = value.to_le_bytes();
}
