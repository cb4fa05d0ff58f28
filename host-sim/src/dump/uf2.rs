//! UF2, the format of boot loaders that appear as a USB drive. Numbers are little-endian.
//!
//! ```text
//!  0       8       12        16     20       24      28       32            508     512
//!  +-------+-------+---------+------+--------+-------+--------+-------------+-------+
//!  | START | flags | address | size | number | count | family | data, zeros |  END  |
//!  +-------+-------+---------+------+--------+-------+--------+-------------+-------+
//! ```

use std::collections::HashMap;

use anyhow::{Result, ensure};
use memchr::memmem;

use super::{Dump, DumpFormat};

const START: &[u8] = b"UF2\n\x57\x51\x5D\x9E";
const END: &[u8] = b"\x30\x6F\xB1\x0A";
const BLOCK: usize = 512;
const HEADER: usize = 32;
/// Size in bytes of the data of a block that all boot loaders accept.
pub(crate) const UF2_PAYLOAD: usize = 256;

/// The flags of blocks that are not for the flash: comments, and parts of files.
const NOT_FLASH: u32 = 0x0001 | 0x1000;
/// The flag of blocks that name a family of chips.
const HAS_FAMILY: u32 = 0x2000;

/// Whether a file has blocks near both ends. A raw dump may have them only at its beginning.
pub(crate) fn is_uf2(file: &[u8]) -> bool {
    let near = file.len().min(3 * BLOCK);
    [&file[..near], &file[file.len() - near..]].iter().all(|end| memmem::find(end, START).is_some())
}

/// Reads a file, or several that were joined.
pub(crate) fn read_uf2(file: &[u8]) -> Result<Dump> {
    let mut dump = Dump::empty(DumpFormat::Uf2(None));
    // For each family, the number of blocks that were found and that were announced.
    let mut families: HashMap<Option<u32>, (u32, u32)> = HashMap::new();
    let (blocks, rest) = file.as_chunks::<BLOCK>();
    for (position, block) in blocks.iter().enumerate() {
        let (numbers, _) = block.as_chunks();
        let [flags, address, size, count, family] = [2, 3, 4, 6, 7].map(|field| u32::from_le_bytes(numbers[field]));
        let is_valid = block.starts_with(START) && block.ends_with(END) && size as usize <= BLOCK - HEADER - END.len();
        let advice = "copy the file or read the memory again";
        ensure!(is_valid, "the block at byte {} of the UF2 file is damaged; {advice}", position * BLOCK);
        let (found, announced) = families.entry((flags & HAS_FAMILY != 0).then_some(family)).or_default();
        (*found, *announced) = (*found + 1, count.max(*announced));
        if flags & NOT_FLASH == 0 {
            dump.add(address.into(), &block[HEADER..][..size as usize])?;
        }
    }
    // Files for the RP2350 have a single block of another family, which announces two.
    let families = families.into_iter().map(|(family, counts)| (counts, family));
    let ((found, announced), family) = families.max().unwrap_or_default();
    dump.format = DumpFormat::Uf2(family);
    if found < announced {
        dump.defect = Some(format!("the UF2 file has only {found} of its {announced} blocks"));
    } else if !rest.is_empty() {
        dump.defect = Some("the UF2 file is cut off within a block".into());
    }
    Ok(dump)
}

/// Returns a file with these bytes at their addresses, which consist of whole [`UF2_PAYLOAD`]s.
pub(crate) fn write_uf2(parts: &[(u32, &[u8])], family: Option<u32>) -> Vec<u8> {
    let count = parts.iter().map(|(_, bytes)| bytes.len() / UF2_PAYLOAD).sum::<usize>() as u32;
    let flags = if family.is_some() { HAS_FAMILY } else { 0 };
    let mut file = Vec::new();
    for (address, bytes) in parts {
        for (offset, data) in (0..).step_by(UF2_PAYLOAD).zip(bytes.chunks(UF2_PAYLOAD)) {
            let number = file.len() / BLOCK;
            let fields = [flags, address + offset, UF2_PAYLOAD as u32, number as u32, count, family.unwrap_or(0)];
            file.extend([START, fields.map(u32::to_le_bytes).as_flattened(), data].concat());
            file.resize((number + 1) * BLOCK - END.len(), 0);
            file.extend(END);
        }
    }
    file
}
