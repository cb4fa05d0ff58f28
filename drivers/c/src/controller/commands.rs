//! `quoring_command_t`. A slot is listed from its submission until `control` has seen how it ended.

use core::iter;

use quoring::parts::controller::{Binding, report_oversized_command};

use super::declarations::micros;
use super::{BindingPointer, CBinding};
use crate::code::Code;
use crate::ffi::In;
use crate::ffi::slots::RawCommand;
use crate::functions;

/// A slot without a request.
const FREE: Code = Code(0);

pub fn submit(raw: BindingPointer, slot: Option<&'static RawCommand>, bytes: In<u8>, size: usize) -> bool {
    request(raw, slot, |binding, slot| {
        if binding.state().may_have_read_missing_input() {
            return Code::E_EXPIRED;
        }
        let wanted = Some(slot.within_us.get()).filter(|&time| time != 0).map(micros);
        let within = binding.state().checks.command_expiry(wanted);
        let request = functions::submit_within(binding.raw().node, bytes, size, within.0 as u32).into();
        if request == Code::E_TOO_LARGE {
            report_oversized_command(binding);
            binding.publish();
        }
        request
    })
}

pub fn read(raw: BindingPointer, slot: Option<&'static RawCommand>) -> bool {
    request(raw, slot, |binding, _| functions::read(binding.raw().node).into())
}

/// Makes a request if the slot is free. Returns whether it has, and the command is not too large.
fn request(
    raw: BindingPointer,
    slot: Option<&'static RawCommand>,
    make: impl FnOnce(&mut CBinding, &RawCommand) -> Code,
) -> bool {
    let (Ok(mut binding), Some(slot)) = (CBinding::new(raw), slot) else { return false };
    if binding.raw().node.get().is_err() || slot.request.get() != FREE {
        return false;
    }
    let request = make(&mut binding, slot);
    slot.request.set(request);
    binding.raw().memory.has_request |= request.0 > 0;
    // The product may have cleared `has_ended`, so only the list tells whether the slot is in it.
    let first = &binding.tables.commands;
    if !iter::successors(first.get(), |listed| listed.next.get()).any(|listed| listed.is(slot)) {
        slot.next.set(first.replace(Some(slot)));
    }
    request != Code::E_TOO_LARGE
}

/// Unlists the slots whose results `control` has seen, and fetches the new results.
pub(super) fn collect_results(binding: &mut CBinding) {
    let mut link = &binding.tables.commands;
    while let Some(slot) = link.get() {
        slot.has_ended.set(0);
        if slot.request.get() == FREE {
            link.set(slot.next.get());
            continue;
        }
        let (response, size) = slot.response();
        let result = functions::result(binding.raw().node, slot.request.get().0, response, size).into();
        if result != Code::BUSY {
            slot.has_ended.set(1);
            slot.result.set(result);
            slot.request.set(FREE);
        }
        link = &slot.next;
    }
}
