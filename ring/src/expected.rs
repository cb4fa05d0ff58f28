//! An assertion for values that are always present in a correct program.

/// An option that is `None` only because of a bug in this project, for instance a slice within its
/// buffer or the state of a known peer.
///
/// Debug builds panic if it is `None`. Release builds have no panic here, so the caller provides a
/// fallback. Do not use this for anything that a forged message or a failing medium can cause.
///
/// ```
/// use quoring_ring::Expected;
///
/// let message = [7; 16];
/// let payload = message.get(4..).expected().unwrap_or_default();
/// assert_eq!(payload.len(), 12);
/// ```
pub trait Expected {
    /// Returns the same option. Debug builds panic if it is `None`.
    fn expected(self) -> Self;
}

impl<T> Expected for Option<T> {
    #[track_caller]
    fn expected(self) -> Self {
        debug_assert!(self.is_some(), "an expected value is missing");
        self
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn a_missing_value_panics_in_debug_builds_only() {
        let missing = std::panic::catch_unwind(|| None::<u8>.expected());
        assert_eq!(missing.ok(), if cfg!(debug_assertions) { None } else { Some(None) });
        assert_eq!(Some(7).expected(), Some(7));
    }
}
