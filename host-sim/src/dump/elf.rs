//! ELF: programs, core files of debuggers, and the objects that `objcopy` makes of raw bytes.

use anyhow::{Context, Result, ensure};
use object::Endianness;
use object::elf::{FileHeader32, FileHeader64, PT_LOAD, SHF_ALLOC, SHT_PROGBITS};
use object::read::elf::{FileHeader, ProgramHeader, SectionHeader};

use super::{Dump, DumpFormat};

/// The number of bytes that may follow the last part of a file.
const PADDING: u64 = 256;

/// Reads a file. Returns `None` if it is a raw dump that only begins like an ELF file.
pub(crate) fn read_elf(file: &[u8]) -> Result<Option<Dump>> {
    match (FileHeader32::<Endianness>::parse(file), FileHeader64::<Endianness>::parse(file)) {
        (Ok(header), _) => read_as(header, file),
        (_, Ok(header)) => read_as(header, file),
        _ => Ok(None),
    }
}

fn read_as<H: FileHeader<Endian = Endianness>>(header: &H, file: &[u8]) -> Result<Option<Dump>> {
    let damaged = "the ELF file is cut off or damaged, so its addresses are unknown; copy or make it again";
    let endian = header.endian().ok().context(damaged)?;
    let segments = header.program_headers(endian, file).ok().context(damaged)?;
    // The section table is at the end, so truncation removes it first.
    let sections = header.section_headers(endian, file).unwrap_or_default();
    let table_size = u64::from(header.e_shnum(endian)) * u64::from(header.e_shentsize(endian));
    let ranges = segments.iter().map(|segment| segment.file_range(endian));
    let ranges = ranges.chain(sections.iter().filter_map(|section| section.file_range(endian)));
    let ranges = ranges.chain([(header.e_shoff(endian).into(), table_size)]);
    let end = ranges.map(|(offset, size)| offset.saturating_add(size)).max().unwrap_or(0);
    if end.saturating_add(PADDING) < file.len() as u64 {
        return Ok(None);
    }
    let is_cut = end > file.len() as u64;
    let segments = || segments.iter().filter(|segment| segment.p_type(endian) == PT_LOAD);
    ensure!(segments().next().is_some() || !is_cut, damaged);
    // Flash tools use the physical addresses. Core files have none.
    let is_physical = segments().any(|segment| segment.p_paddr(endian).into() != 0);
    let address = if is_physical { H::ProgramHeader::p_paddr } else { H::ProgramHeader::p_vaddr };
    let loaded = segments().map(|segment| (address(segment, endian), segment.file_range(endian)));
    // Objects have no segments, and a section that was added to a program may lie in none.
    let is_loaded = |at| loaded.clone().any(|(_, (offset, size))| (offset..offset.saturating_add(size)).contains(&at));
    let others = sections
        .iter()
        .filter(|section| section.sh_type(endian) == SHT_PROGBITS && section.sh_flags(endian).contains(SHF_ALLOC))
        .filter_map(|section| Some((section.sh_addr(endian), section.file_range(endian)?)))
        .filter(|&(_, (offset, _))| !is_loaded(offset));
    let mut dump = Dump::empty(DumpFormat::Elf);
    dump.defect = is_cut.then(|| format!("the ELF file is cut off: it has {} of {end} bytes", file.len()));
    for (address, (offset, size)) in loaded.clone().chain(others) {
        let rest = usize::try_from(offset).ok().and_then(|offset| file.get(offset..)).unwrap_or_default();
        dump.add(address.into(), &rest[..size.min(rest.len() as u64) as usize])?;
        // A damaged table could name the same bytes repeatedly.
        ensure!(dump.bytes.len() <= 2 * file.len(), damaged);
    }
    Ok(Some(dump))
}
