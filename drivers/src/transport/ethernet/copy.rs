//! Copies of messages to and from packets.

/// Whether the target is a microcontroller that can load and store words at any address, as almost
/// all from the Cortex-M3 on can. There, a loop is faster than `memcpy` for a short message.
const COPIES_BLOCKS: bool = cfg!(all(target_arch = "arm", target_os = "none", target_has_atomic = "32"));

/// The bytes that are copied in one round of that loop.
type Block = [u8; 16];

/// Copies `message` to the start of `to`. Returns `None` if it does not fit.
pub(super) fn copy_message(to: &mut [u8], message: &[u8]) -> Option<()> {
    let to = to.get_mut(..message.len())?;
    if COPIES_BLOCKS {
        copy_blocks(to, message)
    } else {
        to.copy_from_slice(message)
    }
    Some(())
}

/// Copies between slices of the same length.
#[inline(never)]
fn copy_blocks(to: &mut [u8], from: &[u8]) {
    let Some(to) = to.get_mut(..from.len()) else { return };
    let (blocks, rest) = from.as_chunks();
    to.as_chunks_mut().0.iter_mut().zip(blocks).for_each(|(to, block)| copy_block(to, block));
    if !rest.is_empty() {
        match (to.last_chunk_mut(), from.last_chunk()) {
            // It overlaps the block before it.
            (Some(to), Some(last)) => copy_block(to, last),
            _ => to.copy_from_slice(from),
        }
    }
}

// In halves, because the compiler would turn a loop of whole blocks into `memcpy`.
#[inline(always)]
fn copy_block(to: &mut Block, block: &Block) {
    if let (([to_first, to_second], []), ([first, second], [])) = (to.as_chunks_mut::<8>(), block.as_chunks()) {
        (*to_first, *to_second) = (*first, *second);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_copied_at_any_length() {
        let bytes: [u8; 64] = core::array::from_fn(|at| at as u8 + 1);
        for len in 0..=bytes.len() {
            let mut to = [0; 64];
            copy_blocks(&mut to[..len], &bytes[..len]);
            assert_eq!(to[..len], bytes[..len]);
        }
    }
}
