//! Piecewise allocation from a fixed block of memory, for sizes that are chosen at run time.

/// A source of memory for the parts of a node. It is not part of the public API: only the C library
/// uses it.
///
/// An implementation may only measure: it then returns `None` for each piece. So a caller asks for
/// all its pieces before it looks at any of them.
#[doc(hidden)]
pub trait Memory<'a> {
    /// Allocates space for `count` values, and fills it. Returns `None` if there is no space.
    fn take<T: 'a>(&mut self, count: usize, new: impl FnMut() -> T) -> Option<&'a mut [T]>;

    /// Allocates space for one value.
    fn take_one<T: 'a>(&mut self, new: impl FnMut() -> T) -> Option<&'a mut T> {
        self.take(1, new)?.first_mut()
    }

    /// Allocates `count` bytes that begin at a multiple of 8, so that they are copied word by word.
    fn take_bytes(&mut self, count: usize) -> Option<&'a mut [u8]> {
        self.take(0, || 0_u64);
        self.take(count, || 0)
    }
}
