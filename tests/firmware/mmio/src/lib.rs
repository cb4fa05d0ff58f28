//! Memory-mapped registers of chips.
#![no_std]

use core::ptr;

/// Declares registers at addresses from the manual of a chip. Only one module may use each of them,
/// and none may access memory.
#[macro_export]
macro_rules! registers {
    ($($name:ident = $address:literal,)*) => {
        $(
            // SAFETY: the register exists, only one module uses it, and it does not access memory.
            const $name: $crate::Register = unsafe { $crate::Register::at($address) };
        )*
    };
}

/// A 32-bit register at a fixed address.
#[derive(Clone, Copy, Debug)]
pub struct Register(usize);

impl Register {
    /// Returns the register at `address`.
    ///
    /// # Safety
    /// `address` must be a multiple of 4, and belong to a register or a word of memory that only
    /// the caller uses. Accesses must not change other memory, so DMA registers are not allowed.
    #[must_use]
    pub const unsafe fn at(address: usize) -> Self {
        Self(address)
    }

    /// Reads the register.
    #[inline]
    pub fn read(self) -> u32 {
        // SAFETY: the caller of `at` guarantees that the register exists.
        unsafe { ptr::with_exposed_provenance::<u32>(self.0).read_volatile() }
    }

    /// Writes the register.
    #[inline]
    pub fn write(self, value: u32) {
        // SAFETY: the caller of `at` guarantees that the register exists.
        unsafe { ptr::with_exposed_provenance_mut::<u32>(self.0).write_volatile(value) }
    }

    /// Reads the register, changes the value, and writes it back.
    #[inline]
    pub fn modify(self, change: impl FnOnce(u32) -> u32) {
        self.write(change(self.read()));
    }
}
