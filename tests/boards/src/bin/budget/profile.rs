//! Assigns the instructions of a trace to critical sections.

use crate::*;

/// What a board has executed.
#[derive(Default)]
pub(crate) struct Profile {
    /// Sections under the node's lock. Interrupts in between do not count.
    pub(crate) steps: Sections,
    /// Sections with disabled interrupts.
    pub(crate) masked: Sections,
    blocks: Vec<Vec<Decoded>>,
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

/// What the profile needs to know about an instruction.
#[derive(Clone, Copy)]
struct Decoded {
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
#[derive(Clone, Copy, PartialEq, Eq)]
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
    pub(crate) fn new(image: &Image, code: &Disassembly, report: &Report) -> Self {
        let decode = |&(address, length): &(u64, u64)| {
            code.0
                .range(address..)
                .take(length as usize)
                .map(|(address, _)| Decoded::at(image, code, *address))
                .collect()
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
    fn transition(&mut self, from: &Decoded, to: u64, is_handler: bool) {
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

    fn count(&mut self, number: u32, block: &[Decoded]) {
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

impl Decoded {
    fn at(image: &Image, code: &Disassembly, address: u64) -> Self {
        let end = code.0.range(address + 1..).next().map_or(address, |(next, _)| *next);
        let holds_lock = |name: &str| name.contains("shared::Shared") && name.contains("::with");
        let in_step = image.frames(address).iter().any(|frame| holds_lock(&frame.function));
        Self { address, end, effect: Effect::of(&code.0[&address]), in_step }
    }
}

impl Effect {
    /// A mnemonic may end with a condition. That of a plain branch, such as `ble.n`, has a dot.
    fn of(Instruction { mnemonic, operands }: &Instruction) -> Self {
        match mnemonic.as_str() {
            "cpsid" => Self::Mask,
            "cpsie" => Self::Unmask,
            "msr" if operands.starts_with("PRIMASK") => Self::Restore,
            _ if mnemonic.starts_with("bl") && !mnemonic.contains('.') => Self::Call,
            _ if mnemonic.starts_with("bx") || operands.ends_with("pc}") => Self::Return,
            _ if mnemonic.starts_with("ldr") && operands.starts_with("pc,") => Self::Return,
            _ => Self::Other,
        }
    }
}

#[test]
fn the_effects_of_instructions_are_decoded() {
    for (effect, instructions) in [
        (Effect::Call, &["bl 1a4", "blx r3"][..]),
        (Effect::Return, &["bx lr", "pop {r4, pc}", "ldr.w pc, [sp], #4"]),
        (Effect::Other, &["ble.n 1a4", "b.w 1a4", "ldmia.w sp!, {r4, fp}"]),
        (Effect::Mask, &["cpsid i"]),
        (Effect::Unmask, &["cpsie i"]),
        (Effect::Restore, &["msr PRIMASK, r0"]),
    ] {
        for (mnemonic, operands) in instructions.iter().filter_map(|text| text.split_once(' ')) {
            let found = Effect::of(&Instruction { mnemonic: mnemonic.into(), operands: operands.into() });
            assert!(found == effect, "{mnemonic} {operands}");
        }
    }
}
