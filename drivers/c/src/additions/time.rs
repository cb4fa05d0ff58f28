//! `quoring_time.h`

#[cfg(feature = "time")]
mod timer;

#[cfg(feature = "time")]
pub use self::timer::{Timer, add, local_deadline, tune};
use crate::border::TimerFunctions;
#[cfg(not(feature = "time"))]
use crate::{
    border::{Addition, Extensible, Handle, In},
    code::Code,
};

/// `quoring_time_t`, after its size.
#[repr(C)]
pub struct RawTime {
    pub functions: TimerFunctions,
    pub without_local_deadline: u8,
}

#[cfg(not(feature = "time"))]
pub fn add(config: Extensible, _: In<Addition<RawTime>>) -> Result<(), Code> {
    config.extend(super::Kind::Time, |_| Err(Code::E_FEATURE))
}

#[cfg(not(feature = "time"))]
pub const fn local_deadline(_: Handle) -> u64 {
    0
}
