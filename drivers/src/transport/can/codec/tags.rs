//! Short tags: the seal of a message, and the limit on wrong tags. `LINKS.md` explains why four
//! bytes are enough.

use quoring_core::{Duration, Instant};

/// The size in bytes of a seal: the number of the message, and its tag.
const SEAL: usize = 12;

/// The size in bytes of a hello of `transport::sealed`. Sealed messages are longer.
const SEALED_HELLO: usize = 32;

/// How many wrong tags a node checks in a [`PERIOD`].
const WRONG_TAGS: u8 = 16;

/// The time in which wrong tags are counted, and for which a node refuses short tags after that.
pub(crate) const PERIOD: Duration = Duration::from_millis(60_000);

/// A function that returns the tag that a message and its number must have; `None` if there is no
/// session with its sender.
pub(crate) type TagOf<'f> = &'f dyn Fn(&mut [u8]) -> Option<[u8; 8]>;

/// A message, and what the short forms need of its seal.
#[derive(Clone, Copy, Default)]
pub(crate) struct Unsealed<'m> {
    pub(crate) message: &'m [u8],
    pub(crate) number: u32,
    /// The first four bytes of the tag.
    pub(crate) tag: u32,
}

/// The wrong tags of the current period.
#[derive(Default)]
pub(crate) struct TagLimit {
    wrong: u8,
    end: Instant,
}

impl<'m> Unsealed<'m> {
    /// Splits the seal off, if there is one. The message of a hello is empty.
    #[inline(never)]
    pub(crate) fn of(bytes: &'m [u8], is_sealed: bool) -> Self {
        match bytes.split_last_chunk::<SEAL>() {
            _ if !is_sealed => Self { message: bytes, number: 0, tag: 0 },
            Some((message, &[a, b, c, d, e, f, g, h, ..])) if bytes.len() > SEALED_HELLO => {
                Self { message, number: u32::from_le_bytes([a, b, c, d]), tag: u32::from_le_bytes([e, f, g, h]) }
            }
            _ => Self::default(),
        }
    }
}

/// Returns whether these bytes are a hello of `transport::sealed`. No message has its version.
pub(crate) fn is_sealed_hello(bytes: &[u8]) -> bool {
    bytes.len() == SEALED_HELLO && bytes.get(4) == Some(&1)
}

/// Appends the seal that the message in the first `len` bytes must have with this number. Returns
/// the new length, and the first four bytes of the tag.
#[inline(never)]
pub(crate) fn seal(buffer: &mut [u8], len: usize, number: u32, tag_of: TagOf<'_>) -> Option<(usize, u32)> {
    let (message, tag) = buffer.get_mut(..len + SEAL)?.split_last_chunk_mut()?;
    *message.last_chunk_mut()? = number.to_le_bytes();
    *tag = tag_of(message)?;
    Some((len + SEAL, u64::from_le_bytes(*tag) as u32))
}

impl TagLimit {
    /// Counts a wrong tag. The first one starts a period, and so does the last one.
    pub(crate) fn add(&mut self, now: Instant) {
        self.wrong = if now < self.end { self.wrong.saturating_add(1) } else { 1 };
        if self.wrong == 1 || self.wrong == WRONG_TAGS {
            self.end = now + PERIOD;
        }
    }

    pub(crate) fn is_half_used(&self, now: Instant) -> bool {
        self.wrong >= WRONG_TAGS / 2 && now < self.end
    }

    /// Returns whether no more short tags may be checked.
    pub(crate) fn is_reached(&self, now: Instant) -> bool {
        self.wrong >= WRONG_TAGS && now < self.end
    }
}
