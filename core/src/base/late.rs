//! Memory for a value that is created later.

/// Memory for a value that is created later. An empty one is all zeros, so a static needs no flash.
#[derive(Clone, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Late<T> {
    /// There is no value yet.
    Empty = 0,
    /// The value.
    Filled(T) = 1,
}

impl<T> Late<T> {
    /// Stores the value.
    pub fn fill(&mut self, value: T) -> &mut T {
        // There is no old value to drop. Drop code would cost flash.
        core::mem::forget(core::mem::replace(self, Self::Filled(value)));
        match self {
            Self::Filled(value) => value,
            Self::Empty => unreachable!("just filled"),
        }
    }
}
