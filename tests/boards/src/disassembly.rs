//! The instructions of an image for a Cortex-M, as `objdump` lists them.

use crate::*;

pub const OBJDUMP: &str = "arm-none-eabi-objdump";

/// An instruction, or a constant between instructions, whose mnemonic is `.word`.
#[derive(Debug)]
pub struct Instruction {
    pub mnemonic: String,
    /// The operands, and the comment of `objdump`.
    pub operands: String,
}

/// The instructions of an image by their addresses.
#[derive(Debug)]
pub struct Disassembly(pub BTreeMap<u64, Instruction>);

impl Disassembly {
    pub fn of(image: &Image) -> Result<Self> {
        let options = ["--disassemble", "--disassemble-zeroes", "--no-show-raw-insn"];
        Ok(Self::parse(&setup::run(Command::new(OBJDUMP).args(options).arg(&image.path))?))
    }

    fn parse(listing: &str) -> Self {
        let parse = |line: &str| {
            let (address, text) = line.split_once(":\t")?;
            let (mnemonic, operands) = text.split_once('\t').unwrap_or((text, ""));
            Some((hexadecimal(address)?, Instruction { mnemonic: mnemonic.into(), operands: operands.into() }))
        };
        Self(listing.lines().filter_map(parse).collect())
    }

    /// Returns the address of each instruction that branches to a function or loads a pointer to
    /// one, with the address of that function. Other numbers may look like such addresses.
    pub(crate) fn references(&self) -> Vec<(u64, u64)> {
        // The lowest bit of a function pointer is 1 for Thumb code.
        let pointer = |value: u64| (value & 1 == 1).then_some(value & !1);
        let mut low_halves = BTreeMap::new();
        let mut target = |Instruction { mnemonic, operands }: &Instruction| {
            if let Some((before_symbol, _)) = operands.split_once(" <") {
                let address = hexadecimal(before_symbol.rsplit(['(', ' ']).next()?)?;
                let word = || pointer(hexadecimal(&self.0.get(&address)?.operands)?);
                return if mnemonic.starts_with("ldr") { word() } else { Some(address) };
            }
            let (register, number) = operands.split_once(", #")?;
            let half: u64 = number.split('\t').next()?.parse().ok()?;
            if mnemonic.starts_with("movw") {
                low_halves.insert(register.to_owned(), half);
            }
            pointer(half << 16 | low_halves.get(register).filter(|_| mnemonic.starts_with("movt"))?)
        };
        self.0.iter().filter_map(|(address, instruction)| Some((*address, target(instruction)?))).collect()
    }
}

fn hexadecimal(text: &str) -> Option<u64> {
    u64::from_str_radix(text.trim().trim_start_matches("0x"), 16).ok()
}

#[cfg(test)]
mod tests {
    #[test]
    fn branches_and_loaded_pointers_are_references() {
        let listing = "00000010 <main>:
            10:\tbl\tf972 <init>
            14:\tcbz\tr0, 30 <next>
            16:\tldr\tr0, [pc, #12]\t@ (24 <main+0x14>)
            18:\tmovw\tr3, #4661\t@ 0x1235
            1c:\tmovs\tr0, #1
            1e:\tmovt\tr3, #1
            24:\t.word\t0x00000401";
        let expected = [(0x10, 0xF972), (0x14, 0x30), (0x16, 0x400), (0x1E, 0x1_1234)];
        assert_eq!(super::Disassembly::parse(listing).references(), expected);
    }
}
