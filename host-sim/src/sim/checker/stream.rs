//! Streams: the items that take effect are a prefix of those that were sent, in order and each
//! once. No item takes effect that was reported as not stored.

// C1, C4, C6

use std::collections::HashMap;

use super::CheckResult;

/// For each stream: the number of items that took effect, and the first item that was reported as
/// not stored.
#[derive(Default)]
pub(crate) struct StreamChecker(HashMap<u32, (u32, u32)>);

impl StreamChecker {
    fn progress(&mut self, stream: u32) -> &mut (u32, u32) {
        self.0.entry(stream).or_insert((0, u32::MAX))
    }

    /// An application is the first to get this item.
    pub(super) fn check_apply(&mut self, stream: u32, item: u32) -> CheckResult {
        let ((next, end), what) = (self.progress(stream), format_args!("item {item} of stream {stream} took effect"));
        require!(item == *next, "{what} where item {next} was expected")?;
        *next += 1;
        require!(item < *end, "{what}, although item {end} was reported as not stored")
    }

    /// A client was told that this item is not stored. Then no later item may take effect, either.
    pub(crate) fn check_not_stored(&mut self, stream: u32, item: u32) -> CheckResult {
        let (next, end) = self.progress(stream);
        *end = item.min(*end);
        require!(item >= *next, "told a client that item {item} of stream {stream} is not stored, but it took effect")
    }

    /// A client was told that this item took effect.
    pub(super) fn check_response(&mut self, stream: u32, item: u32) -> CheckResult {
        require!(item < self.progress(stream).0, "answered item {item} of stream {stream}, which never took effect")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_prefix_of_the_stored_items_takes_effect_and_is_answered() {
        let streams = &mut StreamChecker::default();
        [(1, 0), (2, 0), (1, 1)].into_iter().for_each(|(stream, item)| streams.check_apply(stream, item).unwrap());
        streams.check_response(1, 1).and(streams.check_not_stored(1, 2)).unwrap();
        assert!(streams.check_response(1, 2).is_err() && streams.check_response(3, 0).is_err());
        assert!(streams.check_apply(2, 2).is_err() && streams.check_apply(2, 0).is_err(), "a gap, and again");
        assert!(streams.check_not_stored(2, 0).is_err() && streams.check_apply(1, 2).is_err());
    }
}
