//! The command that clients propose.

/// A command that sets a register.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Command {
    /// The number of the register.
    pub key: u8,
    /// Its new value.
    pub value: u32,
}

impl Command {
    /// Bytes of a command. The rest of a longer one is ignored, so that tests can measure large
    /// commands.
    pub const SIZE: usize = 8;

    /// Encodes the register and the value, each in 4 bytes, little-endian.
    pub const fn encode(self) -> [u8; Self::SIZE] {
        (self.key as u64 | (self.value as u64) << 32).to_le_bytes()
    }

    /// Encodes the command in the form of version 1: the register in one byte, and the value.
    #[cfg(feature = "versions")]
    pub const fn encode_short(self) -> [u8; 5] {
        let [a, b, c, d] = self.value.to_le_bytes();
        [self.key, a, b, c, d]
    }

    /// Decodes a command; `None` if `payload` is not one.
    pub fn decode(payload: &[u8]) -> Option<Self> {
        #[cfg(feature = "versions")]
        if let &[key, a, b, c, d] = payload {
            return Some(Self { key, value: u32::from_le_bytes([a, b, c, d]) });
        }
        let bytes = u64::from_le_bytes(*payload.first_chunk()?);
        Some(Self { key: u8::try_from(bytes as u32).ok()?, value: (bytes >> 32) as u32 })
    }
}
