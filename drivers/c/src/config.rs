//! The configuration, as `quoring.h` declares it, and the code that additions store in it.
//!
//! That code gets the whole configuration, so these types refer to each other.

use quoring::Config;
use quoring::parts::Sizes;

use crate::application::AfterPoll;
use crate::arena::Arena;
use crate::code::Code;
use crate::ffi::{
    CrcFunction, DeadlineFunction, In, RawApp, RawCan, RawClock, RawFlash, RawHooks, RawLink, RawRs485, Stored,
    TimerFunctions,
};
use crate::link::AnyLink;

/// A valid configuration.
pub struct Settings {
    pub raw: RawConfig,
    pub config: Config,
    pub sizes: Sizes,
}

/// `quoring_config_t`
#[repr(C)]
pub struct RawConfig {
    pub size: usize,
    pub cluster: u32,
    pub first_voters: u32,
    pub election_timeout_us: u32,
    pub heartbeat_us: u32,
    pub lease_drift_ppm: u32,
    /// The size in bytes of the largest message.
    pub frame: u16,
    pub sessions: u16,
    pub key: In<u8>,
    pub nodes: u8,
    pub id: u8,
    pub requests: u8,
    pub parallel: u8,
    /// The most messages to one node before its response.
    pub frames_in_flight: u8,
    pub without_commissioning: u8,
    pub link_needs_key: u8,
    pub trusts_network: u8,
    pub snapshot_after: u32,
    pub chip_id: In<u8>,
    pub chip_id_size: usize,
    pub random: u64,
    pub clock: RawClock,
    pub flash: RawFlash,
    pub link: RawLink,
    pub app: RawApp,
    pub additions: RawAdditions,
    pub crc: RawCrc,
}

/// The fields `crc32c` and `crc_code`.
#[repr(C)]
pub struct RawCrc {
    pub function: CrcFunction,
    pub code: Option<Tune<CrcFunction>>,
}

/// `quoring_additions_t`. Only the function that adds something names its code.
#[repr(C)]
pub struct RawAdditions {
    pub link_code: Option<&'static LinkCode>,
    pub link: AddedLink,
    pub time_code: Option<AfterPoll>,
    pub timer: TimerFunctions,
    pub local_deadline: DeadlineFunction,
    pub hooks: RawHooks,
    pub witness_code: Option<Tune>,
    pub failed: u32,
    pub digest_interval: u32,
    pub witness_id: u8,
    pub known_version: u8,
    pub held_version: u8,
    pub only_reports_difference: u8,
    /// 100 minus the bus load of the derived timeouts; 0 if they are not derived.
    pub free_bus: u8,
}

/// The kinds of additions. A configuration has at most one of each.
#[derive(Clone, Copy)]
pub enum Kind {
    Link,
    Time,
    Versions,
    Digests,
    Witness,
    Hooks,
    SecondLink,
    Crc,
}

/// The field `link` of the additions.
#[repr(C, usize)]
#[derive(Clone, Copy)]
pub enum AddedLink {
    /// All zeros. It also gives the field its size.
    None([usize; 8]),
    Can(RawCan),
    Rs485(RawRs485),
    /// The caller's functions, as a second link.
    Own(RawLink),
    Two(StoredLinks),
}

/// A pointer to `quoring_links_t`.
pub type StoredLinks = Stored<[OneLink; 2]>;

/// A link as a configuration has it. Without code, it consists of the caller's functions.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct OneLink {
    pub code: Option<&'static LinkCode>,
    pub link: AddedLink,
}

/// The code of an added link.
pub struct LinkCode {
    /// It asks for all its memory before it fails, so that an empty arena counts it.
    pub create: fn(&Settings, &AddedLink, &mut Arena) -> Result<&'static mut dyn AnyLink, Code>,
    pub tune: Option<Tune<AddedLink>>,
    /// Whether the link authenticates its messages by itself.
    pub uses_key: bool,
}

/// A function with which an addition changes the configuration of the Raft core.
pub type Tune<T = RawAdditions> = fn(&T, &mut Config) -> Result<(), Code>;
