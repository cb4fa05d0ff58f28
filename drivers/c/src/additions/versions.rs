//! Command versions, from `quoring_updates.h`.

use quoring::plain::Request;

use crate::code::{Code, require};
use crate::config::Kind;
use crate::ffi::In;
use crate::ffi::config::{Addition, Extensible};
use crate::handle::NodeHandle;

/// `quoring_versions_t`, after its size.
#[repr(C)]
pub struct RawVersions {
    pub known: u8,
    pub hold: u8,
}

pub fn add(config: Extensible, versions: In<Addition<RawVersions>>) -> Result<(), Code> {
    config.extend(Kind::Versions, |additions| {
        require(cfg!(feature = "time"), Code::E_FEATURE)?;
        let versions = versions.get()?;
        additions.known_version = versions.known;
        additions.held_version = versions.hold;
        Ok(())
    })
}

#[cfg(feature = "time")]
pub fn command_version(node: NodeHandle) -> Code {
    let version = node.get().and_then(|node| node.enter(|node| Ok(node.command_version())));
    version.map_or_else(|error| error, |version| Code(version.into()))
}

#[cfg(not(feature = "time"))]
pub const fn command_version(_: NodeHandle) -> Code {
    Code::E_FEATURE
}

#[cfg(feature = "time")]
pub fn check_firmware(node: NodeHandle, known: u8, features: u32) -> Result<Request, Code> {
    use quoring::members::Capabilities;

    /// `QUORING_FIRMWARE_TIME`
    const TIME: u32 = 1;
    let firmware = match features {
        0 => Capabilities::NONE,
        TIME => Capabilities::TIME,
        _ => return Err(Code::E_ARGUMENT),
    };
    node.get()?.enter(|node| Ok(node.check_firmware(firmware.with_command_version(known))?))
}

#[cfg(not(feature = "time"))]
pub const fn check_firmware(_: NodeHandle, _: u8, _: u32) -> Result<Request, Code> {
    Err(Code::E_FEATURE)
}
