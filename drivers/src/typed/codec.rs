//! Values as postcard bytes. Each encoding is decoded again before anything relies on it.

use postcard::de_flavors::Flavor;
use postcard::{Deserializer, Error, Result};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::meaning;

/// The bytes that a decoder reads after the end of its input.
#[derive(Clone, Copy)]
pub(super) struct Padding {
    /// Enough of them for the largest float.
    filler: &'static [u8; 8],
    limit: usize,
}

impl Padding {
    pub(super) const NONE: Self = Self::zeros(0);

    /// Ones decode as `true`, `Some`, a list with one item, the second variant or a nonzero number.
    pub(super) const fn ones(limit: usize) -> Self {
        Self { filler: &[1; 8], limit }
    }

    pub(super) const fn zeros(limit: usize) -> Self {
        Self { filler: &[0; 8], limit }
    }
}

/// The reason why a value was not encoded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unencodable {
    TooLong,
    /// Its bytes cannot be decoded.
    Undecodable,
    /// Its bytes decode as another value.
    Altered,
}

/// Encodes a value that survives the round trip, and returns its length.
pub(super) fn encode<T: Serialize + DeserializeOwned>(
    value: &T,
    buffer: &mut [u8],
) -> core::result::Result<usize, Unencodable> {
    let bytes = postcard::to_slice(value, buffer).map_err(|error| {
        if error == Error::SerializeBufferFull { Unencodable::TooLong } else { Unencodable::Undecodable }
    })?;
    let mut result = Err(Unencodable::Undecodable);
    inspect::<T>(bytes, Padding::NONE, &mut |decoded, len| {
        let is_same = len == bytes.len() && decoded.as_ref().ok().and_then(meaning::hash) == meaning::hash(value);
        result = if is_same { Ok(len) } else { Err(Unencodable::Altered) };
    });
    result
}

/// Decodes a value. Either outcome has the number of bytes that were read.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8], padding: Padding) -> core::result::Result<(T, usize), usize> {
    let mut value = None;
    let len = inspect(bytes, padding, &mut |decoded, _| value = take(decoded));
    value.map(|value| (value, len)).ok_or(len)
}

fn take<T>(decoded: &mut Result<T>) -> Option<T> {
    core::mem::replace(decoded, Err(Error::WontImplement)).ok()
}

/// Decodes a value in place, because each move of a large state would take as much stack. If that
/// succeeds, calls `look` with the result and its length. Returns the number of bytes read.
#[inline(never)]
pub(super) fn inspect<T: DeserializeOwned>(
    bytes: &[u8],
    padding: Padding,
    look: &mut dyn FnMut(&mut Result<T>, usize),
) -> usize {
    let mut len = 0;
    let mut decoded = T::deserialize(&mut Deserializer::from_flavor(Padded { bytes, padding, position: &mut len }));
    if decoded.is_ok() {
        look(&mut decoded, len);
    }
    len
}

struct Padded<'de> {
    bytes: &'de [u8],
    padding: Padding,
    position: &'de mut usize,
}

impl<'de> Flavor<'de> for Padded<'de> {
    type Remainder = ();
    type Source = &'de [u8];

    fn pop(&mut self) -> Result<u8> {
        self.try_take_n(1)?.first().copied().ok_or(Error::DeserializeUnexpectedEnd)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.bytes.len().saturating_sub(*self.position))
    }

    fn try_take_n(&mut self, count: usize) -> Result<&'de [u8]> {
        let (start, end) = (*self.position, self.position.saturating_add(count));
        let is_padding = start >= self.bytes.len() && end - self.bytes.len() <= self.padding.limit;
        *self.position = end;
        if is_padding { self.padding.filler.get(..count) } else { self.bytes.get(start..end) }
            .ok_or(Error::DeserializeUnexpectedEnd)
    }

    fn finalize(self) -> Result<()> {
        Ok(())
    }
}
