//! Assigns the instructions of a trace to critical sections.

use crate::*;

/// What a board has executed.
#[derive(Default)]
pub(crate) struct Profile {
    /// Sections under the node's lock. Interrupts in between do not count.
    pub(crate) steps: Sections,
    /// Sections with disabled interrupts.
    pub(crate) masked: Sections,
    blocks: Vec<Vec<Instruction>>,
    /// How often each block was executed.
    counts: BTreeMap<u32, u64>,
    stack: Vec<Unfinished>,
    /// How often interrupts were disabled and not enabled again.
    masks: u32,
}

/// Sections of code, each with its first address and its number of instructions.
#[derive(Default)]
pub(crate) struct Sections {
    pub(crate) ended: Vec<(u64, u64)>,
    open: Option<(u64, u64)>,
}

#[derive(Clone, Copy)]
struct Instruction {
    address: u64,
    /// The address after it.
    end: u64,
    effect: Effect,
    /// Whether it is in the function that holds the lock of a node: one step of the core.
    in_step: bool,
}

/// A call or an interrupt that has not returned.
#[derive(Clone, Copy, Default)]
struct Unfinished {
    /// The return address; unknown for interrupts.
    to: Option<u64>,
    in_step: bool,
    in_interrupt: bool,
}

/// The effect of an instruction on the flow of control or on interrupts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Effect {
    Call,
    /// Return, or a jump to the address in a register.
    Return,
    /// Disables interrupts: `cpsid i`.
    Mask,
    /// Enables interrupts: `cpsie i`.
    Unmask,
    /// Restores the state before the last `cpsid i`: `msr primask`.
    Restore,
    Other,
}

impl Profile {
    /// Creates the profile of a board that executed this image.
    pub(crate) fn new(image: &Image, report: &Report) -> Self {
        let decode = |&(address, length): &(u64, u64)| {
            let next = |last: &Instruction| Some(Instruction::at(image, last.end));
            std::iter::successors(Some(Instruction::at(image, address)), next).take(length as usize).collect()
        };
        let blocks: Vec<Vec<_>> = report.blocks.iter().map(decode).collect();
        let (mut profile, vectors, mut last) = (Self::default(), image.vectors(), None);
        for number in &report.trace {
            let block = &blocks[*number as usize];
            if let Some(last) = last {
                profile.transition(last, block[0].address, vectors.contains(&block[0].address));
            }
            profile.count(*number, block);
            last = block.last();
        }
        Self { blocks, ..profile }
    }

    /// Returns addresses, and how often the instruction there was executed.
    pub(crate) fn executed(&self) -> impl Iterator<Item = (u64, u64)> {
        let counts = self.counts.iter();
        counts.flat_map(|(&block, &times)| self.blocks[block as usize].iter().map(move |it| (it.address, times)))
    }

    /// Processes the transition from an instruction to the next block, which begins at `to`.
    fn transition(&mut self, from: &Instruction, to: u64, is_handler: bool) {
        let above = self.stack.last().copied().unwrap_or_default();
        if from.effect == Effect::Return {
            let interrupt = self.stack.iter().rposition(|frame| frame.to.is_none());
            let returned = self.stack.iter().rposition(|frame| frame.to == Some(to));
            let depth = match (returned, interrupt) {
                // The next interrupt may begin directly after the previous one.
                _ if is_handler => interrupt,
                (Some(_), _) => returned.max(interrupt),
                // Either the end of an interrupt, or a tail call to a function that will return for
                // this one.
                (None, _) => interrupt.filter(|interrupt| interrupt + 1 == self.stack.len()),
            };
            self.stack.truncate(depth.unwrap_or(usize::MAX));
        }
        if is_handler {
            self.stack.push(Unfinished { in_interrupt: true, ..Unfinished::default() });
        } else if from.effect == Effect::Call {
            self.stack.push(Unfinished { to: Some(from.end), in_step: from.in_step || above.in_step, ..above });
        }
    }

    fn count(&mut self, number: u32, block: &[Instruction]) {
        let above = self.stack.last().copied().unwrap_or_default();
        *self.counts.entry(number).or_default() += 1;
        for instruction in block {
            if !above.in_interrupt {
                self.steps.count(instruction.address, instruction.in_step || above.in_step);
            }
            self.masks = match instruction.effect {
                Effect::Mask => self.masks + 1,
                Effect::Restore => self.masks.saturating_sub(1),
                Effect::Unmask => 0,
                _ => self.masks,
            };
            self.masked.count(instruction.address, self.masks > 0);
        }
    }
}

impl Sections {
    /// Counts an instruction of a section, or ends the section.
    fn count(&mut self, address: u64, is_part: bool) {
        if is_part {
            self.open.get_or_insert((address, 0)).1 += 1;
        } else if let Some(section) = self.open.take() {
            self.ended.push(section);
        }
    }
}

impl Instruction {
    fn at(image: &Image, address: u64) -> Self {
        let [first, second] = [address, address + 2].map(|half| image.read(half).map_or(0, u16::from_le_bytes));
        let (size, effect) =
            if first >> 11 >= 0b11101 { (4, Effect::of_long(first, second)) } else { (2, Effect::of_short(first)) };
        let holds_lock = |name: &str| name.contains("shared::Shared") && name.contains("::with");
        let in_step = image.frames(address).iter().any(|frame| holds_lock(&frame.function));
        Self { address, end: address + size, effect, in_step }
    }
}

impl Effect {
    /// Decodes an instruction of one half word (ARMv7-M Architecture Reference Manual, A5.2).
    const fn of_short(code: u16) -> Self {
        match code {
            0xB672 => Self::Mask,
            0xB662 => Self::Unmask,
            // BLX with a register.
            _ if code & 0xFF87 == 0x4780 => Self::Call,
            // BX with a register, or POP with the program counter.
            _ if code & 0xFF87 == 0x4700 || code & 0xFF00 == 0xBD00 => Self::Return,
            _ => Self::Other,
        }
    }

    /// Decodes an instruction of two half words (A5.3).
    const fn of_long(first: u16, second: u16) -> Self {
        if first & 0xFFF0 == 0xF380 && second == 0x8810 {
            return Self::Restore;
        }
        // BL.
        if first >> 11 == 0b11110 && second & 0xD000 == 0xD000 {
            return Self::Call;
        }
        // LDM or LDMDB with the program counter, or LDR to the program counter.
        let loads_many = first & 0xFFD0 == 0xE890 || first & 0xFFD0 == 0xE910;
        let loads = first & 0xFF70 == 0xF850 && second >> 12 == 0xF;
        if loads || loads_many && second & 0x8000 != 0 { Self::Return } else { Self::Other }
    }
}

#[cfg(test)]
mod tests {
    use super::Effect::{self, *};

    #[test]
    fn the_effects_of_instructions_are_decoded() {
        // push, blx, bx, pop, cpsid, cpsie, nop; then bl, b.w, ldmia.w with and without the program
        // counter, ldr.w to the program counter, msr primask.
        let short = [0xB5F0, 0x4798, 0x4770, 0xBDF0, 0xB672, 0xB662, 0xBF00].map(Effect::of_short);
        assert_eq!(short, [Other, Call, Return, Return, Mask, Unmask, Other]);
        let long = [(0xF000, 0xF801), (0xF000, 0xB801), (0xE8BD, 0x8FF0), (0xE8BD, 0x0FF0), (0xF85D, 0xFB04)];
        let long = long.map(|(first, second)| Effect::of_long(first, second));
        assert_eq!(long, [Call, Other, Return, Other, Return]);
        assert_eq!(Effect::of_long(0xF380, 0x8810), Restore);
    }
}
