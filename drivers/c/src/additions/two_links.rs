//! `quoring_links.h`

use quoring::Config;
use quoring::transport::redundant::{LinkStatus, Side};
#[cfg(feature = "key")]
use quoring::transport::sealed::SipMac;

use super::{can, rs485};
use crate::arena::Arena;
use crate::code::{Code, require};
use crate::config::{AddedLink, Kind, LinkCode, OneLink, Settings, StoredLinks};
use crate::ffi::config::{Addition, Extensible};
use crate::ffi::{In, Out, RawCan, RawLink, RawRs485};
use crate::handle::NodeHandle;
#[cfg(feature = "key")]
use crate::link::sealed::{SealedLinks, read_key};
use crate::link::{AnyLink, LinkBelow, TwoLinks};
use crate::new_link;

const CODE: LinkCode = LinkCode { create, tune: Some(tune), uses_key: false };

pub fn add_can(config: Extensible, links: StoredLinks, can: In<Addition<RawCan>>) -> Result<(), Code> {
    add(config, links, &CODE, Some(&can::CODE), can.get().map(AddedLink::Can))
}

pub fn add_rs485(config: Extensible, links: StoredLinks, line: In<Addition<RawRs485>>) -> Result<(), Code> {
    add(config, links, &CODE, Some(&rs485::CODE), line.get().map(AddedLink::Rs485))
}

pub fn add_own(config: Extensible, links: StoredLinks, link: In<RawLink>) -> Result<(), Code> {
    add(config, links, &CODE, None, link.get().map(AddedLink::Own))
}

#[cfg(feature = "key")]
pub fn add_sealed_can(config: Extensible, links: StoredLinks, can: In<Addition<RawCan>>) -> Result<(), Code> {
    const SEALED: LinkCode = LinkCode { create: create_sealed, uses_key: true, ..CODE };
    add(config, links, &SEALED, Some(&can::CODE), can.get().map(AddedLink::Can))
}

#[cfg(not(feature = "key"))]
pub fn add_sealed_can(config: Extensible, _: StoredLinks, _: In<Addition<RawCan>>) -> Result<(), Code> {
    config.extend(Kind::SecondLink, |_| Err(Code::E_FEATURE))
}

/// Moves the link of the configuration and a second one to `links`, and puts both in its place.
fn add(
    config: Extensible,
    links: StoredLinks,
    both: &'static LinkCode,
    code: Option<&'static LinkCode>,
    second: Result<AddedLink, Code>,
) -> Result<(), Code> {
    config.extend(Kind::SecondLink, |additions| {
        let mut first = match (additions.link_code, additions.link) {
            (None, _) => OneLink { code: None, link: AddedLink::None([0; _]) },
            // A second call replaces the first.
            (_, AddedLink::Two(earlier)) => earlier.get()[0],
            (code, link) => OneLink { code, link },
        };
        if first.code.is_some_and(|code| code.uses_key) {
            // Then both links are CAN, and authentication moves above them.
            require(both.uses_key, Code::E_KEY)?;
            first.code = code;
        }
        links.set([first, OneLink { code, link: second? }])?;
        (additions.link_code, additions.link) = (Some(both), AddedLink::Two(links));
        Ok(())
    })
}

/// Lets each link change the configuration. Only the first one may lengthen the timeouts: a spare
/// must not make the failover slower unnoticed, nor different from that of nodes with one link.
fn tune(added: &AddedLink, config: &mut Config) -> Result<(), Code> {
    let AddedLink::Two(links) = added else { return Err(Code::E_BUS) };
    let [first, second] = links.get();
    first.tune(config)?;
    let mut tuned = *config;
    second.tune(&mut tuned)?;
    config.max_in_flight = tuned.max_in_flight;
    Ok(())
}

fn create(settings: &Settings, added: &AddedLink, arena: &mut Arena) -> Result<&'static mut dyn AnyLink, Code> {
    let AddedLink::Two(links) = added else { return Err(Code::E_BUS) };
    let place = arena.reserve_one::<TwoLinks>();
    let [first, second] = links.get();
    // Both ask for their memory before either fails, so that an empty arena counts it.
    let (first, second) = (first.create(settings, arena), second.create(settings, arena));
    let place = place.ok_or(Code::E_MEMORY)?;
    match TwoLinks::new(first?, second?, settings.raw.clock, &settings.config) {
        Ok(links) => Ok(place.write(links)),
        // The other errors cannot happen here.
        Err(_) => Err(Code::E_SHARE),
    }
}

#[cfg(feature = "key")]
fn create_sealed(settings: &Settings, added: &AddedLink, arena: &mut Arena) -> Result<&'static mut dyn AnyLink, Code> {
    let place = arena.reserve_one::<SealedLinks>();
    let links = LinkBelow(create(settings, added, arena)?);
    let (place, key) = (place.ok_or(Code::E_MEMORY)?, read_key(&settings.raw.key)?);
    let link = SealedLinks::new_in(place, links, settings.clock()?, &settings.config, SipMac, key);
    Ok(link.map_err(|_| Code::E_KEY)?)
}

pub fn status(node: NodeHandle, link: u8, status: Out<LinkStatus>) -> Result<(), Code> {
    let side = *[Side::First, Side::Second].get(usize::from(link)).ok_or(Code::E_ARGUMENT)?;
    node.get()?.inspect(|node| status.write(node.link().two_links().ok_or(Code::E_ARGUMENT)?.status(side)))
}

impl OneLink {
    fn tune(&self, config: &mut Config) -> Result<(), Code> {
        self.code.and_then(|code| code.tune).map_or(Ok(()), |tune| tune(&self.link, config))
    }

    fn create(&self, settings: &Settings, arena: &mut Arena) -> Result<LinkBelow, Code> {
        let own = if let AddedLink::Own(own) = &self.link { own } else { &settings.raw.link };
        let link = match self.code {
            Some(code) => (code.create)(settings, &self.link, arena)?,
            None => new_link::open(own, settings, arena)?,
        };
        require(self.code.is_some() || own.has_callbacks(), Code::E_CALLBACK)?;
        Ok(LinkBelow(link))
    }
}
