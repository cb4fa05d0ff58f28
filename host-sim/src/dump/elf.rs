//! ELF: programs, core files of debuggers, and the objects that `objcopy` makes of raw bytes.

use anyhow::{Context, Result, ensure};
use object::Endianness;
use object::elf::{FileHeader32, FileHeader64, PT_LOAD, SHF_ALLOC, SHT_PROGBITS};
use object::read::elf::{FileHeader, ProgramHeader, SectionHeader};

use super::{Dump, DumpFormat};

/// The number of bytes that may follow the last part of a file.
const PADDING: u64 = 256;

/// Bytes of the file that belong into the memory.
struct Loaded {
    address: u64,
    offset: u64,
    size: u64,
}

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
    // The table of sections is at the end, so it is the first part that a cut removes.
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
    let mut loaded = loaded_segments(segments, endian);
    ensure!(!loaded.is_empty() || !is_cut, damaged);
    // Objects have no segments, and a section that was added to a program may lie in none.
    let mut others = loaded_sections(sections, endian);
    others.retain(|section| {
        !loaded
            .iter()
            .any(|segment| (segment.offset..segment.offset.saturating_add(segment.size)).contains(&section.offset))
    });
    loaded.append(&mut others);
    let mut dump = Dump::empty(DumpFormat::Elf);
    dump.defect = is_cut.then(|| format!("the ELF file is cut off: it has {} of {end} bytes", file.len()));
    for Loaded { address, offset, size } in loaded {
        let rest = usize::try_from(offset).ok().and_then(|offset| file.get(offset..)).unwrap_or_default();
        dump.add(address, &rest[..size.min(rest.len() as u64) as usize])?;
        // A damaged table could name the same bytes again and again.
        ensure!(dump.bytes.len() <= 2 * file.len(), damaged);
    }
    Ok(Some(dump))
}

fn loaded_segments<P: ProgramHeader>(segments: &[P], endian: P::Endian) -> Vec<Loaded> {
    let segments = || segments.iter().filter(|segment| segment.p_type(endian) == PT_LOAD);
    // Flash tools use the physical addresses. Core files have none.
    let is_physical = segments().any(|segment| segment.p_paddr(endian).into() != 0);
    let loaded = segments().map(|segment| {
        let (offset, size) = segment.file_range(endian);
        let address = if is_physical { segment.p_paddr(endian) } else { segment.p_vaddr(endian) };
        Loaded { address: address.into(), offset, size }
    });
    loaded.collect()
}

fn loaded_sections<S: SectionHeader>(sections: &[S], endian: S::Endian) -> Vec<Loaded> {
    let is_loaded =
        |section: &&S| section.sh_type(endian) == SHT_PROGBITS && section.sh_flags(endian).contains(SHF_ALLOC);
    let loaded = sections.iter().filter(is_loaded).filter_map(|section| {
        let (offset, size) = section.file_range(endian)?;
        Some(Loaded { address: section.sh_addr(endian).into(), offset, size })
    });
    loaded.collect()
}
