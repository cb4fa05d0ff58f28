//! The changes between two messages: a number of equal bytes, a number of other bytes, and those
//! bytes; then the same again. Bytes after the end of the earlier message count as 0.

use super::cursor::Cursor;
use super::layout::MessageKind;

/// Writes the changes from `last` to `message`. Checksums count as equal: the receiver computes
/// them.
pub(crate) fn write(last: &[u8], message: &[u8], changes: &mut Cursor<'_>) -> Option<()> {
    let kind = MessageKind::of(message);
    let is_equal = |at| kind.is_checksum(at) || message.get(at).is_none_or(|byte| byte == last.get(at).unwrap_or(&0));
    let mut start = 0;
    while start < message.len() {
        // Plain loops take less flash than `take_while`.
        let (mut equal, mut other) = (0, 0);
        while equal < 255 && start < message.len() && is_equal(start) {
            (start, equal) = (start + 1, equal + 1);
        }
        // One or two equal bytes cost no more than a new pair of numbers.
        while other < 255 && !(start + other..start + other + 3).all(is_equal) {
            other += 1;
        }
        changes.push(&[equal as u8, other as u8])?;
        changes.push(message.get(start..start + other)?)?;
        start += other;
    }
    Some(())
}

/// Writes the message that differs from `last` by these changes, without its checksums.
pub(crate) fn apply(last: &[u8], mut changes: &[u8], message: &mut Cursor<'_>) -> Option<()> {
    while let Some((&[equal, other], rest)) = changes.split_first_chunk() {
        for _ in 0..equal {
            message.push(&[*last.get(message.len()).unwrap_or(&0)])?;
        }
        let (bytes, rest) = rest.split_at_checked(other.into())?;
        message.push(bytes)?;
        changes = rest;
    }
    changes.is_empty().then_some(())
}
