//! The caller's CRC function.

use quoring::Config;
use quoring::store::checked_crc32c;

use crate::code::{Code, require};
use crate::config::{Kind, RawCrc};
use crate::ffi::config::{Addition, Extensible};
use crate::ffi::{CrcFunction, In};

/// The library as one C file is made from WebAssembly, and cannot have a variable for the function.
const IS_POSSIBLE: bool = !cfg!(target_family = "wasm");

pub fn add(config: Extensible, crc: In<Addition<CrcFunction>>) -> Result<(), Code> {
    config.extend(Kind::Crc, |_| {
        require(IS_POSSIBLE, Code::E_FEATURE)?;
        config.set_crc(RawCrc { function: crc.get()?, code: Some(tune) })
    })
}

fn tune(function: &CrcFunction, config: &mut Config) -> Result<(), Code> {
    require(function.is_set(), Code::E_CALLBACK)?;
    require(checked_crc32c(|sum, bytes| function.call(sum, bytes)).is_ok(), Code::E_CRC)?;
    config.crc = function.install();
    Ok(())
}
