//! Calls to the caller's CRC function.
//!
//! A [`Crc32c`] has the calling convention of Rust and no context, so it can find a function of C
//! only in a variable. That is the only one of the library, and only `quoring_add_crc` links it.

use core::sync::atomic::AtomicPtr;
use core::sync::atomic::Ordering::Relaxed;
use core::{mem, ptr};

use quoring::store::Crc32c;

/// The function `crc32c` of `quoring_crc_t`.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct CrcFunction(pub(super) Option<unsafe extern "C" fn(u32, *const u8, usize) -> u32>);

/// The function that was installed last. All of them compute the same.
static INSTALLED: AtomicPtr<()> = AtomicPtr::new(ptr::null_mut());

impl CrcFunction {
    pub const fn is_set(self) -> bool {
        self.0.is_some()
    }

    #[inline(always)]
    pub fn call(self, sum: u32, bytes: &[u8]) -> u32 {
        // SAFETY: the function has the type that the header declares, and reads only these bytes.
        self.0.map_or(sum, |function| unsafe { function(sum, bytes.as_ptr(), bytes.len()) })
    }

    /// Returns a function of Rust that calls this one, or one that is installed later.
    pub fn install(self) -> Crc32c {
        INSTALLED.store(self.0.map_or(ptr::null_mut(), |function| function as *mut ()), Relaxed);
        // SAFETY: the variable contains null or a function of this type.
        |sum, bytes| unsafe { mem::transmute::<*mut (), Self>(INSTALLED.load(Relaxed)) }.call(sum, bytes)
    }
}
