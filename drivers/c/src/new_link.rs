//! Building the link of a node or a witness: the caller's or an added one, and its authentication.

#[cfg(feature = "key")]
use quoring::transport::sealed::SipMac;

use crate::arena::Arena;
use crate::code::{Code, require};
use crate::config::Settings;
use crate::ffi::RawLink;
#[cfg(feature = "key")]
use crate::link::LinkBelow;
#[cfg(feature = "key")]
use crate::link::sealed::{SealedLink, read_key};
use crate::link::{AnyLink, OpenLink};

/// A function that creates the link in the arena. Each entry point names one, so only a program
/// that may have a key links the code for it.
pub type NewLink = fn(&Settings, &mut Arena) -> Result<&'static mut dyn AnyLink, Code>;

pub fn without_key(settings: &Settings, arena: &mut Arena) -> Result<&'static mut dyn AnyLink, Code> {
    let lacks_key = settings.raw.link_needs_key != 0 && !settings.has_key() && settings.raw.trusts_network == 0;
    require(!needs_seal(settings) && !lacks_key, Code::E_KEY)?;
    create(settings, arena)
}

pub fn with_any_key(settings: &Settings, arena: &mut Arena) -> Result<&'static mut dyn AnyLink, Code> {
    #[cfg(feature = "key")]
    if needs_seal(settings) {
        return seal(create(settings, arena)?, settings, arena);
    }
    without_key(settings, arena)
}

/// Takes as much from an empty arena as the link does.
pub fn count(settings: &Settings, arena: &mut Arena) {
    let _ = create(settings, arena);
    #[cfg(feature = "key")]
    if needs_seal(settings) {
        arena.reserve_one::<SealedLink>();
    }
}

/// Returns whether there is a key that the link does not use by itself.
fn needs_seal(settings: &Settings) -> bool {
    settings.has_key() && !settings.raw.additions.link_code.is_some_and(|code| code.uses_key)
}

fn create(settings: &Settings, arena: &mut Arena) -> Result<&'static mut dyn AnyLink, Code> {
    match settings.raw.additions.link_code {
        Some(code) => (code.create)(settings, &settings.raw.additions.link, arena),
        None => open(&settings.raw.link, settings, arena),
    }
}

/// Creates the link that consists of the caller's functions.
#[inline(always)]
pub fn open(raw: &RawLink, settings: &Settings, arena: &mut Arena) -> Result<&'static mut dyn AnyLink, Code> {
    Ok(arena.reserve_one().ok_or(Code::E_MEMORY)?.write(OpenLink::new(raw, &settings.config)))
}

#[cfg(feature = "key")]
#[inline(never)] // So the keys are not on the stack during the whole start.
fn seal(
    below: &'static mut dyn AnyLink,
    settings: &Settings,
    arena: &mut Arena,
) -> Result<&'static mut dyn AnyLink, Code> {
    let place = arena.reserve_one::<SealedLink>().ok_or(Code::E_MEMORY)?;
    let key = read_key(&settings.raw.key)?;
    let link = SealedLink::new_in(place, LinkBelow(below), settings.clock()?, &settings.config, SipMac, key);
    Ok(link.map_err(|_| Code::E_KEY)?)
}
