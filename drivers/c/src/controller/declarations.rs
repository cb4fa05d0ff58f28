//! Reads the declarations in the product's structures.

use quoring::Duration;
use quoring::parts::controller::{FrameAddress, Input, InputKind, InputReceiver, Output, Pin};

use crate::ffi::slots::{CInput, COMMAND, COutput, LIVE, MONITORED, OPTIONAL, RawFrame};
use crate::ffi::{EXTENDED, FD};

pub(super) const fn address(id: u32, flags: u8, bus: u8) -> FrameAddress {
    FrameAddress { id, is_extended: flags & EXTENDED != 0, bus }
}

pub(super) const fn flags(address: FrameAddress) -> u8 {
    if address.is_extended { EXTENDED } else { 0 }
}

pub(super) const fn micros(micros: u32) -> Duration {
    Duration(micros as u64)
}

pub(super) const fn address_of(frame: &RawFrame) -> FrameAddress {
    address(frame.id.get(), frame.flags.get(), frame.bus.get())
}

#[inline(always)] // An interrupt then reads only the identifier of most inputs.
pub(super) fn input(raw @ &CInput { frame, slot, .. }: &CInput) -> Input {
    let (kind, time) = (slot.kind.get(), frame.time_us.get());
    let kind = match kind {
        _ if kind & COMMAND != 0 => InputKind::Command,
        _ if kind & LIVE != 0 => InputKind::Live,
        _ if kind & OPTIONAL != 0 => InputKind::Optional,
        _ if kind & MONITORED != 0 => InputKind::Monitored,
        _ => InputKind::Required,
    };
    let input =
        Input::of_kind(kind, address_of(frame), frame.size.get(), micros(time)).with_harmless_loss(raw.may_be_lost());
    let Some(matching) = slot.matching.get() else { return input };
    let mask = Some(matching.id_mask.get()).filter(|&mask| mask != 0).unwrap_or(u32::MAX);
    input.with_mask(mask).with_page(matching.position.get(), matching.mask.get(), matching.value.get())
}

#[inline(always)]
pub(super) fn receiver(raw: &CInput) -> InputReceiver<'static> {
    InputReceiver { input: input(raw), mailbox: &raw.slot.mailbox, bytes: raw.received }
}

pub(super) fn output(&COutput { frame, slot, .. }: &COutput) -> Output {
    let is_fd = frame.flags.get() & FD != 0;
    let output = Output::at(address_of(frame), frame.size.get(), micros(frame.time_us.get()), is_fd);
    let output = if slot.kind.get() & LIVE != 0 { output.live() } else { output };
    slot.min_interval_us.get().map_or(output, |interval| output.on_change(micros(interval.get())))
}

pub(super) const fn pin(number: u8, release_us: u32, min_off_us: u32) -> Pin {
    Pin::new(number).with_release(micros(release_us)).with_min_off(micros(min_off_us))
}
