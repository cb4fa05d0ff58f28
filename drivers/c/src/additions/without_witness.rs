//! `quoring_witness.h` in a library without the feature.

pub use self::start as start_without_key;
use crate::code::Code;
use crate::config::{Kind, RawConfig};
use crate::ffi::config::{Addition, Extensible};
use crate::ffi::{Given, In, Out};
pub use crate::handle::NodeHandle as WitnessHandle;
use crate::node::STOPPED;

pub fn add(config: Extensible, _: In<Addition<u8>>) -> Result<(), Code> {
    config.extend(Kind::Witness, |_| Err(Code::E_FEATURE))
}

pub const fn memory(_: In<RawConfig>) -> usize {
    0
}

pub fn start(handle: Out<WitnessHandle>, _: Given, _: usize, _: In<RawConfig>) -> Result<(), Code> {
    handle.publish(WitnessHandle::NONE)?;
    Err(Code::E_FEATURE)
}

pub const fn poll(_: WitnessHandle) -> u64 {
    STOPPED
}

pub const fn halt(_: WitnessHandle) -> Code {
    Code::E_FEATURE
}

pub const fn waits_for(_: WitnessHandle, _: Out<u8>, _: usize) -> Code {
    Code::E_FEATURE
}

pub const fn set_keys(_: WitnessHandle, _: In<u8>, _: In<u8>) -> Code {
    Code::E_FEATURE
}
