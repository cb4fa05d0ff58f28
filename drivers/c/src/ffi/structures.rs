//! The structures of the headers that contain functions of the caller.

use core::ffi::c_void;

use crate::code::Code;

/// A pointer that is passed to the caller's functions.
pub type UserData = *mut c_void;

/// `QUORING_NO_READ_BACK`: a value that no `bool` of an earlier header has.
pub const NO_READ_BACK: u8 = 0xA5;

/// `QUORING_CAN_EXTENDED`
pub const EXTENDED: u8 = 1;
/// `QUORING_CAN_FD`
pub const FD: u8 = 2;

/// The fields `now_us` and `clock_context`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawClock {
    pub now: ClockFunction,
    pub context: UserData,
}

/// The function `now_us`.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct ClockFunction(pub(super) Option<unsafe extern "C" fn(UserData) -> u64>);

/// `quoring_flash_t`. Its flags are bytes, because C does not guarantee a valid `bool`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawFlash {
    pub context: UserData,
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

/// The functions of `quoring_flash_t`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct FlashFunctions {
    pub(super) read: Option<unsafe extern "C" fn(UserData, u32, *mut u8, usize) -> Code>,
    pub(super) write: Option<unsafe extern "C" fn(UserData, u32, *const u8, usize) -> Code>,
    pub(super) erase: Option<unsafe extern "C" fn(UserData, u32) -> Code>,
    pub(super) sync: Option<unsafe extern "C" fn(UserData) -> Code>,
}

/// `quoring_link_t`
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawLink {
    pub context: UserData,
    pub functions: LinkFunctions,
}

/// The functions of `quoring_link_t`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct LinkFunctions {
    pub(super) send: Option<unsafe extern "C" fn(UserData, u8, *const u8, usize) -> Code>,
    pub(super) receive: Option<unsafe extern "C" fn(UserData, *mut u8, usize) -> usize>,
}

/// `quoring_app_t`
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawApp {
    pub context: UserData,
    pub functions: AppFunctions,
}

/// The functions and the state of `quoring_app_t`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct AppFunctions {
    pub(super) apply: Option<unsafe extern "C" fn(UserData, *const u8, usize, *mut u8) -> usize>,
    pub(super) state: *mut u8,
    pub(super) state_size: usize,
    pub(super) save: Option<unsafe extern "C" fn(UserData, usize, *mut u8, usize) -> usize>,
    pub(super) restore: Option<unsafe extern "C" fn(UserData, usize, *const u8, usize) -> Code>,
}

/// `quoring_can_t`, after its size.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawCan {
    pub context: UserData,
    pub first_id: u32,
    pub bit_rate: u32,
    pub data_bit_rate: u32,
    pub flags: u8,
    pub share: u8,
    pub keeps_order: u8,
    pub is_polled: u8,
    pub functions: CanFunctions,
}

/// The functions of `quoring_can_t`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct CanFunctions {
    pub(super) send: Option<unsafe extern "C" fn(UserData, *const RawCanFrame) -> Code>,
    pub(super) receive: Option<unsafe extern "C" fn(UserData, *mut RawCanFrame) -> Code>,
    pub(super) state: Option<unsafe extern "C" fn(UserData) -> i32>,
}

/// `quoring_can_frame_t`
#[repr(C)]
pub struct RawCanFrame {
    pub id: u32,
    pub size: u8,
    pub data: [u8; 64],
}

/// `quoring_rs485_t`, after its size.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawRs485 {
    pub context: UserData,
    pub baud: u32,
    pub slot_us: u32,
    pub functions: LineFunctions,
}

/// The functions of `quoring_rs485_t`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct LineFunctions {
    pub(super) read: Option<unsafe extern "C" fn(UserData, *mut u8, usize) -> usize>,
    pub(super) write: Option<unsafe extern "C" fn(UserData, *const u8, usize) -> Code>,
}

/// `quoring_time_t`, after its size.
#[repr(C)]
pub struct RawTime {
    pub functions: TimerFunctions,
    pub without_local_deadline: u8,
    pub local_deadline: DeadlineFunction,
}

/// A function that returns a deadline of the state.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct DeadlineFunction(pub(super) Option<unsafe extern "C" fn(UserData) -> u64>);

/// The functions of `quoring_time_t` for the cluster timer.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct TimerFunctions {
    pub(super) deadline: Option<unsafe extern "C" fn(UserData) -> u64>,
    pub(super) on_deadline: Option<unsafe extern "C" fn(UserData, u64)>,
}

/// `quoring_hooks_t`, after its size.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct RawHooks {
    pub idle: IdleFunction,
    pub context: UserData,
}

/// The function `idle`.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct IdleFunction(pub(super) Option<unsafe extern "C" fn(UserData)>);
