//! The structures of the configuration, as `quoring.h` declares them.

use core::ffi::c_void;

use quoring::Config;

use crate::additions::can::RawCan;
use crate::additions::rs485::RawRs485;
use crate::application::AfterPoll;
use crate::border::{
    AppFunctions, ClockFunction, CrcFunction, FlashFunctions, IdleFunction, In, LinkFunctions, StoredLinks,
    TimerFunctions,
};
use crate::code::Code;
use crate::link::LinkCode;

/// `QUORING_NO_READ_BACK`: a value that no `bool` of an earlier header has.
pub const NO_READ_BACK: u8 = 0xA5;

/// `quoring_config_t`
#[repr(C)]
pub struct RawConfig {
    pub size: usize,
    pub cluster: u32,
    pub first_voters: u32,
    pub election_timeout_us: u32,
    pub heartbeat_us: u32,
    pub lease_drift_ppm: u32,
    pub frame: u16,
    pub sessions: u16,
    pub key: In<u8>,
    pub nodes: u8,
    pub id: u8,
    pub requests: u8,
    pub parallel: u8,
    pub frames_in_flight: u8,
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
    /// It means nothing without `code`: an earlier configuration may have its padding here.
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
    pub hooks: RawHooks,
    pub witness_code: Option<Tune>,
    pub failed: u32,
    pub digest_interval: u32,
    pub witness_id: u8,
    pub known_version: u8,
    pub held_version: u8,
    pub halts_on_difference: u8,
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

/// A function with which an addition changes the configuration of the Raft core.
pub type Tune<T = RawAdditions> = fn(&T, &mut Config) -> Result<(), Code>;

/// `quoring_hooks_t`, after its size.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawHooks {
    pub idle: IdleFunction,
    pub context: *mut c_void,
}

/// The fields `now_us` and `clock_context`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawClock {
    pub now: ClockFunction,
    pub context: *mut c_void,
}

/// `quoring_flash_t`. Its flags are bytes, because C does not guarantee a valid `bool`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawFlash {
    pub context: *mut c_void,
    pub page_size: u32,
    pub word_size: u32,
    pub log_pages: u16,
    pub snapshot_pages: u16,
    pub overwrites: u8,
    pub erases_to_zero: u8,
    pub writes_in_order: u8,
    pub reads_back: u8,
    pub functions: FlashFunctions,
}

/// `quoring_link_t`
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawLink {
    pub context: *mut c_void,
    pub functions: LinkFunctions,
}

/// `quoring_app_t`
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawApp {
    pub context: *mut c_void,
    pub functions: AppFunctions,
}
