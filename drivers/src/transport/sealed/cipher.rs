//! The functions that protect messages.

use super::siphash::siphash;

/// Size in bytes of a tag.
pub(super) const TAG: usize = 8;

/// The functions that protect messages. Implement it for the cryptographic unit of a chip.
///
/// A key is used for one session in one direction, so that no two messages under it have the same
/// number.
pub trait Cipher {
    /// Whether a number that repeats under one key reveals the content of messages. The node then
    /// needs a source of random numbers, because a new medium has forgotten all earlier numbers.
    const NEEDS_RANDOMNESS: bool;

    /// Whether handshakes offer this cipher, and sessions with a peer that does not offer it use
    /// [`SipMac`]. Its `derive` must then be that of `SipMac`.
    #[doc(hidden)]
    const IS_NEGOTIATED: bool = false;

    /// Returns 16 bytes that depend on `key` and `context`, and that nobody can predict without the
    /// key (a pseudorandom function).
    fn derive(&self, key: &[u8; 16], context: &[u8; 32]) -> [u8; 16];

    /// Returns the tag of `message`, which has its number in its last four bytes. What precedes the
    /// number may be encrypted in place. Bytes 6 and 7 must stay readable.
    fn seal(&self, key: &[u8; 16], message: &mut [u8]) -> [u8; 8];

    /// Undoes [`seal`](Self::seal). Returns whether the tag is that of `message`. It must compare
    /// all bytes of the tag in constant time.
    fn open(&self, key: &[u8; 16], message: &mut [u8], tag: &[u8; 8]) -> bool;
}

/// Authentication with SipHash-1-3. Messages can be read by everybody, but not changed.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct SipMac;

/// Authentication with SipHash-2-4, which has more rounds in reserve and takes almost twice as long
/// as [`SipMac`].
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct SipMac24;

impl Cipher for SipMac {
    const NEEDS_RANDOMNESS: bool = false;

    #[inline]
    fn derive(&self, key: &[u8; 16], context: &[u8; 32]) -> [u8; 16] {
        derive(siphash::<1>, key, context)
    }

    #[inline]
    fn seal(&self, key: &[u8; 16], message: &mut [u8]) -> [u8; 8] {
        siphash::<1>(key, message).to_le_bytes()
    }

    #[inline]
    fn open(&self, key: &[u8; 16], message: &mut [u8], tag: &[u8; 8]) -> bool {
        equal(&siphash::<1>(key, message).to_le_bytes(), tag)
    }
}

impl Cipher for SipMac24 {
    const NEEDS_RANDOMNESS: bool = false;

    #[inline]
    fn derive(&self, key: &[u8; 16], context: &[u8; 32]) -> [u8; 16] {
        derive(siphash::<2>, key, context)
    }

    #[inline]
    fn seal(&self, key: &[u8; 16], message: &mut [u8]) -> [u8; 8] {
        siphash::<2>(key, message).to_le_bytes()
    }

    #[inline]
    fn open(&self, key: &[u8; 16], message: &mut [u8], tag: &[u8; 8]) -> bool {
        equal(&siphash::<2>(key, message).to_le_bytes(), tag)
    }
}

#[inline]
fn derive(hash: fn(&[u8; 16], &[u8]) -> u64, key: &[u8; 16], context: &[u8; 32]) -> [u8; 16] {
    let mut other = *context;
    other[31] ^= 0x80;
    let [low, high] = [context, &other].map(|context| hash(key, context));
    (u128::from(high) << 64 | u128::from(low)).to_le_bytes()
}

/// Compares two tags in constant time.
// Cores without atomics, such as the Cortex-M0, also lack loads without alignment.
#[cfg_attr(not(target_has_atomic = "32"), inline(never))]
#[cfg_attr(target_has_atomic = "32", inline)]
pub(super) fn equal(a: &[u8; TAG], b: &[u8; TAG]) -> bool {
    let difference = u64::from_le_bytes(*a) ^ u64::from_le_bytes(*b);
    // One comparison for all bytes. Two of them would reveal which half of the tag is wrong.
    core::hint::black_box(difference as u32 | (difference >> 32) as u32) == 0
}

/// Calls `convert` with the bytes of a message that are encrypted, in one piece, and with the nonce
/// for them. The ids stay readable. They need no tag, because the key depends on them.
#[cfg(any(feature = "ascon", feature = "host"))]
pub(super) fn with_text<R>(message: &mut [u8], convert: impl FnOnce(&mut [u8], [u8; 16]) -> Option<R>) -> Option<R> {
    /// The offset of the ids of sender and receiver.
    const IDS: usize = 6;
    let (body, number) = message.split_last_chunk_mut::<4>()?;
    let (text, end) = body.split_last_chunk_mut::<2>()?;
    let mut nonce = [0; 16];
    nonce.first_chunk_mut::<4>()?.copy_from_slice(number);
    // The ids move to the end for a moment.
    text.get_mut(IDS..IDS + 2)?.swap_with_slice(end);
    let result = convert(text, nonce);
    text.get_mut(IDS..IDS + 2)?.swap_with_slice(end);
    result
}
