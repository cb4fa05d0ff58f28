//! Memory dumps, in the formats that flash tools and debuggers write.

mod elf;
mod records;
mod uf2;

use std::fs::File;
use std::io::Read;
use std::ops::Range;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use encoding_rs_io::DecodeReaderBytes;
use memchr::memmem;

pub(crate) use self::elf::read_elf;
pub(crate) use self::records::{read_intel_hex, read_srec, write_intel_hex, write_srec};
pub(crate) use self::uf2::{UF2_PAYLOAD, UF2_START, read_uf2, write_uf2};

/// Size in bytes of the largest dump.
pub(crate) const FILE_LIMIT: u64 = 256 << 20;
/// What to do with a larger one.
pub(crate) const SIZE_ADVICE: &str = "copy the part that you need to a file, for instance with dd";
/// What to do with a file in which nothing was found.
pub(crate) const FORMATS: &str = "the file must contain raw bytes or ELF, or be named .hex, .srec or .uf2 for Intel \
                                  HEX, S-records or UF2; unpack an archive, and convert a hex dump with xxd -r";
/// The end of the addresses. Sums of addresses and sizes cannot overflow.
pub(super) const ADDRESS_LIMIT: u64 = 1 << 60;

/// The contents of a memory. Addresses are signed, as a log may begin before a dump does.
#[derive(Debug)]
pub(crate) struct Dump {
    pub(crate) format: DumpFormat,
    /// The reason why the file is known to be incomplete.
    pub(crate) defect: Option<String>,
    bytes: Vec<u8>,
    /// The segments in the order of their addresses. They neither overlap nor touch.
    segments: Vec<Segment>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DumpFormat {
    /// The bytes themselves. Their addresses are their offsets in the file.
    Raw,
    IntelHex,
    Srec,
    /// UF2, with the chip family id if it has one.
    Uf2(Option<u32>),
    Elf,
}

/// Bytes with consecutive addresses.
#[derive(Clone, Debug)]
struct Segment {
    address: i64,
    /// Their place in the bytes of the dump.
    place: Range<usize>,
}

impl Dump {
    /// Decodes a file in this format, or else as ELF or raw bytes.
    ///
    /// # Errors
    /// The file has a format with addresses, and is damaged.
    pub(crate) fn decode(file: Vec<u8>, format: Option<DumpFormat>) -> Result<Self> {
        // As raw bytes, its blocks would look like a damaged log.
        let is_misnamed = format.is_none() && file.starts_with(UF2_START);
        ensure!(!is_misnamed, "the file begins like UF2: name it .uf2, or else .raw");
        let decoded = match format {
            Some(DumpFormat::Uf2(_)) => Some(read_uf2(&file)),
            Some(DumpFormat::IntelHex) => Some(read_intel_hex(&decode_text(&file))),
            Some(DumpFormat::Srec) => Some(read_srec(&decode_text(&file))),
            Some(DumpFormat::Elf) | None if file.starts_with(&object::elf::ELFMAG) => read_elf(&file).transpose(),
            _ => None,
        };
        let Some(dump) = decoded else {
            let segments = vec![Segment { address: 0, place: 0..file.len() }];
            return Ok(Self { bytes: file, segments, ..Self::empty(DumpFormat::Raw) });
        };
        dump?.sorted()
    }

    const fn empty(format: DumpFormat) -> Self {
        Self { format, defect: None, bytes: Vec::new(), segments: Vec::new() }
    }

    /// Adds bytes in any order. [`sorted`](Self::sorted) must follow.
    fn add(&mut self, address: u64, bytes: &[u8]) -> Result<()> {
        ensure!(address < ADDRESS_LIMIT, "the file has data at {address:#x}, which is not an address of a board");
        let (address, start) = (address as i64, self.bytes.len());
        self.bytes.extend_from_slice(bytes);
        match self.segments.last_mut() {
            Some(last) if last.end() == address => last.place.end = self.bytes.len(),
            _ if bytes.is_empty() => {}
            _ => self.segments.push(Segment { address, place: start..self.bytes.len() }),
        }
        Ok(())
    }

    /// Sorts and joins the segments. Bytes may be given twice, but only with the same value.
    fn sorted(mut self) -> Result<Self> {
        self.segments.sort_unstable_by_key(|segment| segment.address);
        let mut sorted = Self { defect: self.defect.take(), ..Self::empty(self.format) };
        for (address, bytes) in self.segments() {
            let overlap = sorted.segments.last().map_or(0, |last| (last.end() - address).max(0)) as usize;
            let (again, new) = bytes.split_at(overlap.min(bytes.len()));
            let is_same = sorted.bytes[sorted.bytes.len() - overlap..].starts_with(again);
            let advice = "save each dump in a file of its own";
            ensure!(is_same, "the file has two different contents for the bytes at {address:#x}: {advice}");
            sorted.add(address as u64 + again.len() as u64, new)?;
        }
        Ok(sorted)
    }

    /// Returns the bytes with consecutive addresses, and the first of these.
    pub(crate) fn segments(&self) -> impl Iterator<Item = (i64, &[u8])> {
        self.segments.iter().map(|segment| (segment.address, &self.bytes[segment.place.clone()]))
    }

    /// Returns all bytes without their addresses. For a raw dump, this is the file.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the addresses from the first byte to the last one.
    pub(crate) fn span(&self) -> Range<i64> {
        self.segments.first().map_or(0, |first| first.address)..self.segments.last().map_or(0, Segment::end)
    }

    /// Returns the addresses at which these bytes occur.
    pub(crate) fn find<'d>(&'d self, wanted: &'d [u8]) -> impl Iterator<Item = i64> + 'd {
        self.segments()
            .flat_map(move |(address, bytes)| memmem::find_iter(bytes, wanted).map(move |at| address + at as i64))
    }

    /// Returns the bytes from an address on. Those that the dump lacks are `fill`.
    pub(crate) fn read(&self, address: i64, length: usize, fill: u8) -> Vec<u8> {
        let mut bytes = vec![fill; length];
        for (at, present) in self.within(address..address + length as i64) {
            bytes[(at - address) as usize..][..present.len()].copy_from_slice(present);
        }
        bytes
    }

    /// Returns the parts of a range for which the dump has no bytes.
    pub(crate) fn gaps(&self, range: Range<i64>) -> Vec<Range<i64>> {
        let (mut gaps, mut next) = (Vec::new(), range.start);
        for (address, bytes) in self.within(range.clone()).chain([(range.end, &[][..])]) {
            if next < address {
                gaps.push(next..address);
            }
            next = address + bytes.len() as i64;
        }
        gaps
    }

    /// Returns the segments, cut to a range.
    pub(crate) fn within(&self, range: Range<i64>) -> impl Iterator<Item = (i64, &[u8])> {
        let first = self.segments.partition_point(|segment| segment.end() <= range.start);
        self.segments[first..].iter().take_while(move |segment| segment.address < range.end).map(move |segment| {
            let (start, end) = (segment.address.max(range.start), segment.end().min(range.end));
            (start, &self.bytes[segment.place.start + (start - segment.address) as usize..][..(end - start) as usize])
        })
    }
}

impl Segment {
    fn end(&self) -> i64 {
        self.address + self.place.len() as i64
    }
}

impl DumpFormat {
    /// Returns the format for a file name's extension, or for the value of an option.
    pub(crate) fn of_extension(extension: &str) -> Option<Self> {
        match extension.to_ascii_lowercase().as_str() {
            "hex" | "ihex" | "ihx" => Some(Self::IntelHex),
            "srec" | "s19" | "s28" | "s37" | "mot" => Some(Self::Srec),
            "uf2" => Some(Self::Uf2(None)),
            "raw" => Some(Self::Raw),
            "elf" => Some(Self::Elf),
            _ => None,
        }
    }

    pub(crate) fn of_path(path: &Path) -> Option<Self> {
        Self::of_extension(path.extension()?.to_str()?)
    }

    /// Returns the words for a place in a dump, such as `byte 4096` or `address 0x8004000`.
    pub(crate) fn place(self, address: i64) -> String {
        if self == Self::Raw { format!("byte {address}") } else { format!("address {address:#x}") }
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Raw => "raw",
            Self::IntelHex => "Intel HEX",
            Self::Srec => "S-record",
            Self::Uf2(_) => "UF2",
            Self::Elf => "ELF",
        }
    }
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. Other bytes become replacement characters.
pub(crate) fn decode_text(file: &[u8]) -> String {
    let mut text = Vec::new();
    DecodeReaderBytes::new(file).read_to_end(&mut text).expect("a slice can be read");
    String::from_utf8_lossy_owned(text)
}

/// The number of bytes that are read from a device or a pipe, which may never end.
const STREAM_LIMIT: u64 = 64 << 20;

/// Reads a file of at most `limit` bytes, or a device or a pipe. `advice` is the hint to print if
/// it is too large.
pub(crate) fn read_file(path: &Path, limit: u64, advice: &str) -> Result<Vec<u8>> {
    let read = || {
        ensure!(!path.is_dir(), "it is a folder: name a file");
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        read_all(file, metadata.is_file().then_some(metadata.len()), limit, advice)
    };
    read().with_context(|| format!("cannot read {}", path.display()))
}

/// Reads an input to its end. `size` is that of a file, or `None` for a device or a pipe.
pub(crate) fn read_all(input: impl Read, size: Option<u64>, limit: u64, advice: &str) -> Result<Vec<u8>> {
    let (size, limit, what) = match size {
        Some(size) => (size, limit, "a file"),
        None => (0, limit.min(STREAM_LIMIT), "a device or a pipe"),
    };
    let too_large = || format!("it has more than {} MiB, the limit for {what}: {advice}", limit >> 20);
    ensure!(size <= limit, too_large());
    let mut bytes = Vec::with_capacity(size as usize);
    input.take(limit + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() as u64 <= limit, too_large());
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(text: &str) -> Result<Dump> {
        Dump::decode(text.into(), DumpFormat::of_extension(if text.starts_with(':') { "hex" } else { "srec" }))
    }

    #[test]
    fn distant_addresses_take_no_memory() {
        let dump = decode(":02000004FFFFFC\n:02FFFE000102FE\n:020000040000FA\n:0100000003FC\n:00000001FF\n").unwrap();
        assert_eq!((dump.span(), dump.bytes(), &dump.defect), (0..1 << 32, &[3, 1, 2][..], &None));
        assert_eq!(dump.gaps(-1..1 << 32), [-1..0, 1..0xFFFF_FFFE]);
        assert_eq!(dump.read(0xFFFF_FFFD, 4, 9), [9, 1, 2, 9]);
    }

    #[test]
    fn a_segment_address_of_intel_hex_counts_sixteen_bytes_and_its_offsets_wrap() {
        let dump = decode(":020000021000EC\n:02FFFF000102FD\n:00000001FF").unwrap();
        assert!(dump.segments().eq([(0x1_0000, &[2][..]), (0x1_FFFF, &[1])]));
    }

    #[test]
    fn bytes_may_be_given_twice_only_with_the_same_value() {
        assert_eq!(decode("S10500000102F7\nS10500010203F4\nS104000102F8").unwrap().bytes(), [1, 2, 3]);
        let error = decode("S10500000102F7\nS10500010703EF").unwrap_err().to_string();
        assert!(error.contains("two different contents for the bytes at 0x1"), "{error}");
    }
}
