//! Decodes the addresses in Thumb instructions: targets of branches, and addresses that are loaded.

/// An address in an instruction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Operand {
    /// The target of a branch, with or without a link.
    Branch(u32),
    /// The address of a word that is loaded.
    Word(u32),
    /// A value that two instructions load in halves.
    Value(u32),
}

/// Decodes the code that begins at `address`. It must not contain data.
pub(super) fn decode(address: u32, code: &[u8]) -> Vec<(u32, Operand)> {
    let mut found = Vec::new();
    let mut low_halves = [0; 16];
    let halves: Vec<u32> = code.as_chunks().0.iter().map(|half| u32::from(u16::from_le_bytes(*half))).collect();
    let mut rest = halves.as_slice();
    let mut at = address;
    while let [first, after @ ..] = rest {
        let (operand, len) = match after {
            [second, ..] if first >> 11 >= 0b11101 => (wide(at, *first, *second, &mut low_halves), 2),
            _ => (narrow(at, *first), 1),
        };
        found.extend(operand.map(|operand| (at, operand)));
        rest = rest.get(len..).unwrap_or_default();
        at = at.wrapping_add(2 * len as u32);
    }
    found
}

/// Decodes an instruction of 16 bits.
fn narrow(at: u32, code: u32) -> Option<Operand> {
    let from = at.wrapping_add(4);
    match code >> 11 {
        0b11100 => Some(Operand::Branch(from.wrapping_add(signed(code << 1, 12)))),
        0b01001 => Some(Operand::Word((from & !3).wrapping_add((code & 0xFF) * 4))),
        _ if code >> 12 == 0b1101 && code >> 9 & 7 != 7 => {
            Some(Operand::Branch(from.wrapping_add(signed(code << 1, 9))))
        }
        _ => None,
    }
}

/// Decodes an instruction of 32 bits. `low_halves` holds the last low half of each register, until
/// the high half follows.
fn wide(at: u32, first: u32, second: u32, low_halves: &mut [u32; 16]) -> Option<Operand> {
    let from = at.wrapping_add(4);
    if first & 0xFF7F == 0xF85F {
        let offset = if first & 0x80 != 0 { second & 0xFFF } else { (second & 0xFFF).wrapping_neg() };
        return Some(Operand::Word((from & !3).wrapping_add(offset)));
    }
    if first >> 11 != 0b11110 {
        return None;
    }
    if second >> 15 == 0 {
        let half = (first & 0xF) << 12 | (first >> 10 & 1) << 11 | (second >> 12 & 7) << 8 | second & 0xFF;
        let register = &mut low_halves[(second >> 8 & 0xF) as usize];
        return match first & 0xFBF0 {
            0xF240 => {
                *register = half;
                None
            }
            0xF2C0 => Some(Operand::Value(half << 16 | *register)),
            _ => None,
        };
    }
    let (sign, j1, j2) = (first >> 10 & 1, second >> 13 & 1, second >> 11 & 1);
    let low = (second & 0x7FF) << 1;
    match (second >> 14 & 1, second >> 12 & 1) {
        (_, 1) => {
            let (i1, i2) = (1 ^ j1 ^ sign, 1 ^ j2 ^ sign);
            let offset = sign << 24 | i1 << 23 | i2 << 22 | (first & 0x3FF) << 12 | low;
            Some(Operand::Branch(from.wrapping_add(signed(offset, 25))))
        }
        (0, 0) if first >> 7 & 7 != 7 => {
            let offset = sign << 20 | j2 << 19 | j1 << 18 | (first & 0x3F) << 12 | low;
            Some(Operand::Branch(from.wrapping_add(signed(offset, 21))))
        }
        _ => None,
    }
}

/// Returns the lowest `bits` of `value` with their sign.
fn signed(value: u32, bits: u32) -> u32 {
    let unused = 32 - bits;
    ((value << unused) as i32 >> unused) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(halves: &[u16]) -> Vec<u8> {
        halves.iter().flat_map(|half| half.to_le_bytes()).collect()
    }

    /// The code is the output of an assembler for the instructions in the comments.
    #[test]
    fn all_encodings_of_branches_and_loads_are_decoded() {
        let cases: [(&[u16], u32, Operand); 8] = [
            (&[0xF016, 0xF8CF], 0x400, Operand::Branch(0x165A2)),   // bl
            (&[0xF7FF, 0xFFF7], 0x1656E, Operand::Branch(0x16560)), // bl, backwards
            (&[0xF7FF, 0xBFFE], 0x1000, Operand::Branch(0x1000)),   // b.w
            (&[0xF43F, 0xAFFE], 0x1000, Operand::Branch(0x1000)),   // beq.w
            (&[0xE7FB], 0x410, Operand::Branch(0x40A)),             // b
            (&[0xD001], 0x40C, Operand::Branch(0x412)),             // beq
            (&[0x4808], 0x404, Operand::Word(0x428)),               // ldr r0, [pc, #32]
            (&[0xF8DF, 0x1010], 0x402, Operand::Word(0x414)),       // ldr.w r1, [pc, #16]
        ];
        for (code, address, operand) in cases {
            assert_eq!(decode(address, &bytes(code)), [(address, operand)], "{code:04x?}");
        }
    }

    #[test]
    fn an_address_in_two_halves_is_decoded() {
        // movw r3, #0x1235; movs r0, #1; movt r3, #0x2100; udf #254; nop.w; add.w r0, r1, r2
        let code = bytes(&[0xF241, 0x2335, 0x2001, 0xF2C2, 0x1300, 0xDEFE, 0xF3AF, 0x8000, 0xEB01, 0x0002]);
        assert_eq!(decode(0x100, &code), [(0x106, Operand::Value(0x2100_1235))]);
    }
}
