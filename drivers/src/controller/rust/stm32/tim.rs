//! The registers that TIM2 and TIM3 have in common, as offsets from their base addresses.

pub(super) const CR1: u32 = 0x00;
pub(super) const DIER: u32 = 0x0C;
pub(super) const SR: u32 = 0x10;
pub(super) const EGR: u32 = 0x14;
pub(super) const CCMR1: u32 = 0x18;
pub(super) const CCER: u32 = 0x20;
pub(super) const CNT: u32 = 0x24;
pub(super) const PSC: u32 = 0x28;
pub(super) const ARR: u32 = 0x2C;
pub(super) const CCR1: u32 = 0x34;
pub(super) const CCR2: u32 = 0x38;
pub(super) const CCR3: u32 = 0x3C;

pub(super) const CR1_CEN: u32 = 1;
pub(super) const DIER_CC1IE: u32 = 1 << 1;
pub(super) const DIER_CC3IE: u32 = 1 << 3;
pub(super) const EGR_UG: u32 = 1;
pub(super) const CCER_CC1E: u32 = 1;
pub(super) const CCER_CC2E: u32 = 1 << 4;

// The modes in a channel's byte of CCMR1 or CCMR2. They leave the preload of the compare value off.
pub(super) const LOW_AT_MATCH: u32 = 2 << 4;
pub(super) const LOW: u32 = 4 << 4;
pub(super) const HIGH: u32 = 5 << 4;
