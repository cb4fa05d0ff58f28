//! Protection of the program against a core that gets damaged inputs.
//!
//! The core trusts the tasks that call it, and asserts what they promise. A recording has no
//! checksums, so a flipped bit can turn an input into one that no task would give.

use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    /// Whether this thread runs [`guarded`].
    static IS_GUARDED: Cell<bool> = const { Cell::new(false) };
}

/// Runs `action`. If an assertion fails in it, returns its message instead of printing it.
pub(super) fn guarded<T>(action: impl FnOnce() -> T) -> Result<T, String> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let usual = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !IS_GUARDED.get() {
                usual(info);
            }
        }));
    });
    IS_GUARDED.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(action));
    IS_GUARDED.set(false);
    result.map_err(|message| {
        let text = message.downcast_ref::<String>().map(String::as_str).or(message.downcast_ref::<&str>().copied());
        text.unwrap_or_default().replace('\n', " ")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_assertion_becomes_its_message() {
        let check = |node: u8| guarded(|| assert!(node < 32, "there is no\nnode {node}"));
        assert_eq!([check(200), check(2)], [Err("there is no node 200".into()), Ok(())]);
        assert!(!IS_GUARDED.get());
    }
}
