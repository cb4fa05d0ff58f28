//! The shape of a command type. The log stores commands without names, so each snapshot records how
//! its firmware reads one *probe* of each variant, and other firmware must read them alike.
//!
//! A probe is the bytes that select a variant, followed by ones. Ones reach into options and lists,
//! and are valid for almost all types. If a field rejects them, the probe sets another byte there.

use heapless::Vec;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::codec::{self, Padding};
use super::command::{APPENDED, ShortCommands};
use super::meaning::{self, Part};
use super::shape::Shape;
use crate::engine::trailer::CellPayload;

/// A probe can set this many bytes at the start of a command.
const PREFIX: usize = 64;
/// It also ends a recursive type.
const PADDING: Padding = Padding::ones(255);
/// The most enums that are told apart.
const ENUMS: usize = 16;
/// Variants from this index on take two bytes.
const VARIANTS: u8 = 0x80;
/// An enum has ended after this many indexes in a row without a valid probe.
const GAP: u8 = 4;
/// The maximum number of bytes that a probe sets: the index of its variant, and fields that reject
/// ones.
const STEPS: usize = 5;
/// The bit in the first byte of a record, so that none is all zeros.
const TAG: u8 = 0x40;
/// In place of the number of fields: the record only sets a byte for the next one.
const STEP_ONLY: u8 = u8::MAX;

/// A position in a probe, and its byte.
type SetByte = (u8, u8);

/// The bytes that a probe has set.
#[derive(Clone)]
struct Prefix {
    bytes: [u8; PREFIX],
    /// The position of the last one.
    last: u8,
}

impl Prefix {
    const fn new() -> Self {
        Self { bytes: [1; PREFIX], last: 0 }
    }

    /// Sets a byte, and keeps those before it, which select the outer variants.
    fn set(&mut self, (position, value): SetByte) {
        if let Some((byte, rest)) = self.bytes.get_mut(position.into()..).and_then(<[u8]>::split_first_mut) {
            (*byte, self.last) = (value, position);
            rest.fill(1);
        }
    }

    /// Returns the command, or the position of the byte that it has rejected.
    fn decode<C: DeserializeOwned>(&self) -> Result<C, usize> {
        let bytes = self.bytes.get(..=self.last.into()).unwrap_or_default();
        let mut read = 0;
        codec::decode(bytes, PADDING, &mut read).ok_or_else(|| read.saturating_sub(1))
    }

    /// Returns the command with zeros from this position on, as an old command is padded.
    fn decode_up_to<C: DeserializeOwned>(&self, position: usize) -> Option<C> {
        codec::decode(self.bytes.get(..position)?, APPENDED, &mut 0)
    }

    /// Sets a byte, and returns whether a command gets past it.
    fn accepts<C: DeserializeOwned>(&mut self, (position, value): SetByte) -> bool {
        self.set((position, value));
        self.decode::<C>().err().is_none_or(|rejected| rejected > position.into())
    }
}

/// Calls `record` for each variant of each enum in `C`. If that takes more than `capacity` records,
/// an enum is probed only where it occurs first.
pub(super) fn record_all<C: Serialize + DeserializeOwned>(capacity: usize, record: &mut dyn FnMut(CellPayload)) {
    let search = |skips_repeats, record: &mut dyn FnMut(CellPayload)| {
        let mut search = Search { prefix: Prefix::new(), enums: Vec::new(), skips_repeats, left: capacity, record };
        search.probe_command::<C>();
        search.left
    };
    explain_panic::<C, _>(|| {
        let is_full = search(false, &mut |_| {}) == 0;
        search(is_full, record);
    });
}

/// Runs probes. If the user's code panics on one, adds the cause and the fix to the message.
#[cfg(feature = "std")]
fn explain_panic<C, T>(probes: impl FnOnce() -> T) -> T {
    std::panic::catch_unwind(std::panic::AssertUnwindSafe(probes)).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<std::string::String>().map(|text| text.as_str());
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message");
        panic!(
            "a conversion in the command type `{}` panicked ({text}). Each node decodes and encodes made-up \
             commands for its fingerprint, so firmware would panic too. Return an error for an invalid value, \
             with #[serde(try_from = \"...\")] instead of `from`, or set TypedState::TYPE_CHECKS to false",
            core::any::type_name::<C>()
        )
    })
}

#[cfg(not(feature = "std"))]
#[expect(clippy::extra_unused_type_parameters)]
fn explain_panic<C, T>(probes: impl FnOnce() -> T) -> T {
    probes()
}

struct Search<'r> {
    prefix: Prefix,
    /// The enums that were found, by the path of the variant in the probe.
    enums: Vec<u32, ENUMS>,
    skips_repeats: bool,
    /// The number of records that still fit.
    left: usize,
    record: &'r mut dyn FnMut(CellPayload),
}

/// A valid probe, and the bytes that were set for it.
struct Probe<C> {
    command: C,
    steps: Vec<SetByte, STEPS>,
}

/// The position of an enum to probe next, if there is one.
struct NextEnum(Option<u8>);

impl Search<'_> {
    fn probe_command<C: Serialize + DeserializeOwned>(&mut self) {
        let Some(probe) = [1, 0, 2, 3].into_iter().find_map(|byte| self.find::<C>((0, byte), 0)) else { return };
        let next = self.next_enum(&probe.command, 0);
        if next.0 != Some(0) {
            self.record(&probe);
        }
        self.probe_enum::<C>(next);
    }

    /// Probes an enum, and the enums after it. It recurses once for each enum in a command.
    fn probe_enum<C: Serialize + DeserializeOwned>(&mut self, next: NextEnum) {
        let NextEnum(Some(position)) = next else { return };
        let (mut index, mut end) = (0, GAP);
        while index < end.min(VARIANTS) && self.left > 0 {
            if let Some(next) = self.probe_variant::<C>(position, index) {
                end = index + 1 + GAP;
                self.probe_enum::<C>(next);
            }
            index += 1;
        }
    }

    /// Records a variant if it exists, and returns the next enum in it.
    #[inline(never)] // keeps the command out of the recursive frames
    fn probe_variant<C: Serialize + DeserializeOwned>(&mut self, position: u8, index: u8) -> Option<NextEnum> {
        let probe = self.find::<C>((position, index), position + 1)?;
        // With `#[serde(other)]`, all higher indexes decode as the last variant.
        let mut is_fallback = false;
        meaning::walk(&probe.command, &mut |part| {
            if let Part::Variant { start, index: decoded, .. } = part {
                is_fallback |= start == position.into() && decoded < index.into();
            }
        });
        if is_fallback {
            return None;
        }
        self.record(&probe);
        Some(self.next_enum(&probe.command, position + 1))
    }

    /// Sets a byte, and then finds valid values for the rejected bytes from position `free` on.
    fn find<C: DeserializeOwned>(&mut self, mut step: SetByte, free: u8) -> Option<Probe<C>> {
        let mut steps = Vec::new();
        loop {
            steps.push(step).ok()?;
            self.prefix.set(step);
            let rejected = match self.prefix.decode() {
                Ok(command) => return Some(Probe { command, steps }),
                Err(rejected) => (free.into()..PREFIX).contains(&rejected).then_some(rejected)?,
            };
            step = (0..=u8::MAX).map(|value| (rejected as u8, value)).find(|&step| self.prefix.accepts::<C>(step))?;
        }
    }

    /// Returns the first enum to probe in `command` from byte `from` on.
    fn next_enum(&mut self, command: &impl Serialize, from: u8) -> NextEnum {
        let mut found = None;
        meaning::walk(command, &mut |part| {
            if let Part::Variant { start, path, .. } = part
                && found.is_none()
                && (from.into()..PREFIX).contains(&start)
                && (!self.skips_repeats || !self.enums.contains(&path) && self.enums.push(path).is_ok())
            {
                found = Some(start as u8);
            }
        });
        NextEnum(found)
    }

    /// Records the hash of all fields, and that without the last one for older firmware.
    fn record(&mut self, Probe { command, steps }: &Probe<impl Serialize>) {
        let shape = Shape::of(command);
        let [a, b] = shape.folded().to_le_bytes();
        let [c, d] = Shape::up_to(command, shape.count.saturating_sub(1)).folded().to_le_bytes();
        for (number, &(position, value)) in (1..).zip(steps).take(self.left) {
            let count = if number == steps.len() { shape.count } else { STEP_ONLY };
            (self.record)([TAG | position, value, count, a, b, c, d]);
            self.left -= 1;
        }
    }
}

/// Returns `None` unless this firmware reads the recorded probes as their firmware did. It may have
/// more variants and fields at the end. It may lack last variants and one last field, as older
/// firmware does: it then halts at a command that has them.
pub(super) fn compare<C: Serialize + DeserializeOwned>(
    records: &mut dyn Iterator<Item = CellPayload>,
) -> Option<ShortCommands> {
    explain_panic::<C, _>(|| {
        let mut prefix = Prefix::new();
        let mut short = ShortCommands::Refused;
        for [position, value, count, a, b, c, d] in records {
            prefix.set((position & !TAG, value));
            let mut has_same_fields = |command: C| {
                let own = Shape::count_fields(&command);
                let hash = Shape::up_to(&command, own.min(count)).folded().to_le_bytes();
                let is_same = [[a, b], [c, d]].get(usize::from(count.saturating_sub(own))) == Some(&hash);
                if is_same && own > count {
                    short = ShortCommands::Padded;
                }
                is_same
            };
            let agrees = match prefix.decode::<C>() {
                _ if count == STEP_ONLY => true,
                Ok(command) => has_same_fields(command),
                // It lacks a variant that the probe has set.
                Err(rejected) if rejected <= prefix.last.into() => true,
                // An appended field rejects ones, or the next enum lacks its second variant.
                Err(rejected) => {
                    prefix.decode_up_to(rejected).is_some_and(has_same_fields)
                        || prefix.clone().accepts::<C>((rejected as u8, 0))
                }
            };
            if !agrees {
                return None;
            }
        }
        Some(short)
    })
}
