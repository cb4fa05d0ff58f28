//! `quoring_time.h` in a library without the feature.

use crate::code::Code;
use crate::config::Kind;
use crate::ffi::config::{Addition, Extensible};
use crate::ffi::{In, RawTime};
use crate::handle::NodeHandle;

pub fn add(config: Extensible, _: In<Addition<RawTime>>) -> Result<(), Code> {
    config.extend(Kind::Time, |_| Err(Code::E_FEATURE))
}

pub const fn local_deadline(_: NodeHandle) -> u64 {
    0
}

pub const fn cluster_time(_: NodeHandle, _: u64) -> u64 {
    0
}
