//! UF2, the format of boot loaders that appear as a USB drive. Numbers are little-endian.
//!
//! ```text
//!  0       8       12        16     20       24      28       32            508     512
//!  +-------+-------+---------+------+--------+-------+--------+-------------+-------+
//!  | START | flags | address | size | number | count | family | data, zeros |  END  |
//!  +-------+-------+---------+------+--------+-------+--------+-------------+-------+
//! ```

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use memchr::memmem;
use quoring::store::DEFAULT_CRC32C;
use quoring::store::paged::PageHeader;

use super::{Dump, DumpFormat};

pub(crate) const UF2_START: &[u8] = b"UF2\n\x57\x51\x5D\x9E";
const END: &[u8] = b"\x30\x6F\xB1\x0A";
const BLOCK: usize = 512;
const HEADER: usize = 32;
/// Size in bytes of the data of a block that all boot loaders accept.
pub(crate) const UF2_PAYLOAD: usize = 256;

/// The flags of blocks that are not for the flash: comments, and parts of files.
const NOT_FLASH: u32 = 0x0001 | 0x1000;
/// The flag of blocks that name a family of chips.
const HAS_FAMILY: u32 = 0x2000;

/// The blocks for one family of chips.
struct Family {
    dump: Dump,
    found: u32,
    announced: u32,
}

/// Reads a file, or several that were joined. Of several families, it selects those with a log, or
/// else the largest one.
pub(crate) fn read_uf2(file: &[u8]) -> Result<Dump> {
    let (blocks, rest) = file.as_chunks::<BLOCK>();
    let mut families = read_families(blocks)?;
    families.sort_by_cached_key(|family| (has_page_header(family.dump.bytes()), family.found));
    let Family { mut dump, found, announced } = families.pop().unwrap_or_else(|| Family::new(None));
    for other in families.iter().filter(|other| has_page_header(other.dump.bytes())) {
        other.dump.segments().try_for_each(|(address, bytes)| dump.add(address as u64, bytes))?;
    }
    if found < announced {
        dump.defect = Some(format!("the UF2 file has only {found} of its {announced} blocks"));
    } else if rest.starts_with(UF2_START) {
        dump.defect = Some("the UF2 file is cut off within a block".into());
    }
    Ok(dump)
}

/// Sorts the blocks by their families. Like a boot loader, it skips anything that is not a block.
fn read_families(blocks: &[[u8; BLOCK]]) -> Result<Vec<Family>> {
    let mut families = BTreeMap::new();
    for (position, block) in blocks.iter().enumerate() {
        if [UF2_START, END].iter().all(|magic| memmem::find(block, magic).is_none()) {
            continue;
        }
        let (numbers, _) = block.as_chunks();
        let [flags, address, size, count, id] = [2, 3, 4, 6, 7].map(|field| u32::from_le_bytes(numbers[field]));
        let is_valid =
            block.starts_with(UF2_START) && block.ends_with(END) && size as usize <= BLOCK - HEADER - END.len();
        let advice = "copy the file or read the memory again";
        ensure!(is_valid, "the block at byte {} of the UF2 file is damaged; {advice}", position * BLOCK);
        let id = (flags & HAS_FAMILY != 0).then_some(id);
        let family = families.entry(id).or_insert_with(|| Family::new(id));
        family.found += 1;
        family.announced = family.announced.max(count);
        if flags & NOT_FLASH == 0 {
            family.dump.add(address.into(), &block[HEADER..][..size as usize])?;
        }
    }
    Ok(families.into_values().collect())
}

impl Family {
    const fn new(id: Option<u32>) -> Self {
        Self { dump: Dump::empty(DumpFormat::Uf2(id)), found: 0, announced: 0 }
    }
}

fn has_page_header(bytes: &[u8]) -> bool {
    let mut candidates = memmem::find_iter(bytes, b"QPL").filter_map(|at| bytes[at..].first_chunk());
    candidates.any(|header| PageHeader::parse(header, DEFAULT_CRC32C).is_some())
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
            file.extend([UF2_START, fields.map(u32::to_le_bytes).as_flattened(), data].concat());
            file.resize((number + 1) * BLOCK - END.len(), 0);
            file.extend(END);
        }
    }
    file
}
