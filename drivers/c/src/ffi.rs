//! The FFI boundary: all uses of the caller's pointers and functions.
//!
//! Only C creates values of the pointer types here, so each keeps what `quoring.h` says about it.
//! Null is checked, but sizes and lifetimes cannot be. Structures are copied at any alignment,
//! because some allocators align to 4 bytes only.

pub mod binding;
mod callbacks;
pub mod config;
mod crc;
pub mod slots;
mod structures;
#[cfg(test)]
mod tests;

use core::mem::MaybeUninit;
use core::{ptr, slice};

use quoring::status::Diagnosis;

pub use self::callbacks::Action;
pub use self::crc::CrcFunction;
pub use self::structures::*;
use crate::code::Code;

/// A pointer to values that the caller passes, valid during the call.
#[repr(transparent)]
pub struct In<T>(*const T);

/// A pointer to space for results, valid during the call.
#[repr(transparent)]
pub struct Out<T>(*mut T);

/// A pointer to a value that the caller keeps from one call to the next, valid during the call.
#[repr(transparent)]
pub struct Kept<T>(*mut T);

impl<T> Clone for Kept<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Kept<T> {}

/// A pointer to space for a part of a configuration, valid for as long as that is used.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct Stored<T>(*mut T);

/// A pointer to memory that the caller gives away.
#[repr(transparent)]
pub struct Given(*mut MaybeUninit<u8>);

/// A pointer to a running node or witness, or null.
#[repr(transparent)]
pub struct Handle<T>(*const T);

fn check<T>(pointer: *const T) -> Result<(), Code> {
    if !pointer.is_null() && pointer.is_aligned() { Ok(()) } else { Err(Code::E_ARGUMENT) }
}

impl In<u8> {
    pub const fn is_null(&self) -> bool {
        self.0.is_null()
    }

    /// Returns the bytes. `size` is the number that the caller has passed with them.
    pub fn bytes(&self, size: usize) -> Result<&[u8], Code> {
        match size.cast_signed() {
            0 => Ok(&[]),
            // SAFETY: the caller has this many bytes there, and does not change them meanwhile.
            1.. => check(self.0).map(|()| unsafe { slice::from_raw_parts(self.0, size) }),
            _ => Err(Code::E_TOO_LARGE),
        }
    }
}

impl<T> In<T> {
    /// Returns the structure, which must be aligned.
    pub fn aligned(&self) -> Result<&T, Code> {
        // SAFETY: the caller has a valid one there, and does not change it meanwhile.
        check(self.0).map(|()| unsafe { &*self.0 })
    }
}

impl<T> Out<T> {
    pub fn check(&self) -> Result<(), Code> {
        check(self.0.cast::<u8>())
    }

    pub const fn is_null(&self) -> bool {
        self.0.is_null()
    }

    pub fn write(&self, value: T) -> Result<(), Code> {
        // SAFETY: the caller has space for one value there.
        self.check().map(|()| unsafe { self.0.write_unaligned(value) })
    }
}

impl<T> Out<Handle<T>> {
    /// Writes the pointer at once and as a whole, because an interrupt may read it.
    pub fn publish(&self, node: Handle<T>) -> Result<(), Code> {
        // SAFETY: the caller has space for a pointer there, and it is aligned.
        check(self.0).map(|()| unsafe { self.0.write_volatile(node) })
    }
}

impl Out<u8> {
    /// Writes bytes from `offset` on. They end within the size that the header or the caller names.
    pub fn write_at(&self, offset: usize, bytes: &[u8]) -> Result<(), Code> {
        // SAFETY: the caller has space for them, outside of the node.
        self.check().map(|()| unsafe { self.0.add(offset).copy_from_nonoverlapping(bytes.as_ptr(), bytes.len()) })
    }
}

impl Kept<Diagnosis> {
    /// Lets `change` work on a copy, and writes that back.
    pub fn update<R>(&self, change: impl FnOnce(&mut Diagnosis) -> R) -> Result<R, Code> {
        check(self.0.cast::<u8>())?;
        // SAFETY: the caller has a diagnosis there. It consists of integers, so any are valid.
        let mut diagnosis = unsafe { self.0.read_unaligned() };
        let result = change(&mut diagnosis);
        Out(self.0).write(diagnosis).map(|()| result)
    }
}

impl Given {
    /// Returns the memory. `size` is the number that the caller has passed with it.
    pub fn bytes(self, size: usize) -> Result<&'static mut [MaybeUninit<u8>], Code> {
        check(self.0)?;
        isize::try_from(size).map_err(|_| Code::E_MEMORY)?;
        // SAFETY: the caller leaves the memory alone for as long as it uses the node. All
        // references into it are stored in it, so none is used after that.
        Ok(unsafe { slice::from_raw_parts_mut(self.0, size) })
    }
}

impl<T> Clone for Handle<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Handle<T> {}

impl<T> Handle<T> {
    pub const NONE: Self = Self(ptr::null());

    pub const fn new(node: &'static T) -> Self {
        Self(node)
    }

    pub fn get(self) -> Result<&'static T, Code> {
        // SAFETY: the pointer comes from `new`, and the caller has not started another node there.
        check(self.0).map(|()| unsafe { &*self.0 })
    }
}

/// Raises a fault, like `__builtin_trap`. The firmware's fault handler or its watchdog then resets
/// the board, which is safe at any instant. Only a bug in Quoring leads here.
#[cfg(not(test))]
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    // SAFETY: each of these is an undefined instruction, and nothing else.
    #[cfg(not(target_family = "wasm"))]
    unsafe {
        #[cfg(any(target_arch = "arm", target_arch = "aarch64"))]
        core::arch::asm!("udf #254");
        #[cfg(any(target_arch = "riscv32", target_arch = "riscv64"))]
        core::arch::asm!("unimp");
        #[cfg(any(target_arch = "x86", target_arch = "x86_64"))]
        core::arch::asm!("ud2");
    }
    loop {
        #[cfg(target_family = "wasm")]
        core::arch::wasm32::unreachable();
    }
}
