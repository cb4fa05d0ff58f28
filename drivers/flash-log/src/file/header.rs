//! The header of a log file.

use quoring_core::{ClusterId, NodeId};
use quoring_ring::DEFAULT_CRC32C;

use super::FileSize;
use super::error::Error;
use super::named::NamedFile;
use crate::paged::Owner;

/// Bytes before the first page: one block of any disk.
pub(super) const RESERVED: u32 = 4096;

/// Bytes of a [`FileHeader`].
const SIZE: usize = 32;
const VERSION: u16 = 2;
const MAGIC: [u8; 8] = *b"QUORLOG\0";

/// The owner and the size of a log file, at its beginning. All numbers are little-endian.
///
/// | at | size | field |
/// |---|---|---|
/// | 0 | 8 | `QUORLOG\0` |
/// | 8 | 2 | version |
/// | 10 | 1 | node, then a zero |
/// | 12 | 4 | cluster |
/// | 16 | 4 | bytes of a page |
/// | 20 | 2 | pages of the log |
/// | 22 | 2 | pages of one snapshot, then 4 zeros |
/// | 28 | 4 | CRC-32C of bytes 0 to 28 |
///
/// Zeros follow up to byte 4096, where the pages begin.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct FileHeader {
    pub(super) owner: Owner,
    pub(super) size: FileSize,
}

impl FileHeader {
    pub(super) fn encode(&self) -> [u8; SIZE] {
        let (Owner { cluster, node }, size, mut bytes) = (self.owner, self.size, [0; SIZE]);
        let mut put = |at: usize, field: &[u8]| bytes[at..][..field.len()].copy_from_slice(field);
        put(0, &MAGIC);
        put(8, &VERSION.to_le_bytes());
        put(10, &[node.get()]);
        put(12, &cluster.0.to_le_bytes());
        put(16, &size.page.to_le_bytes());
        put(20, &size.log_pages.to_le_bytes());
        put(22, &size.snapshot_pages.to_le_bytes());
        let checksum = DEFAULT_CRC32C(0, &bytes[..28]);
        bytes[28..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Reads the header of `log` and checks it against the length of the file.
    pub(super) fn read(log: &NamedFile) -> Result<Self, Error> {
        let (length, mut bytes) = (log.length()?, [0; SIZE]);
        if length >= u64::from(RESERVED) {
            log.read_at(0, &mut bytes)?;
        }
        if get(&bytes, 0) != MAGIC {
            return Err(Error::NotALog(log.path.clone()));
        }
        let found = u16::from_le_bytes(get(&bytes, 8));
        if found != VERSION {
            return Err(Error::Version { path: log.path.clone(), found });
        }
        let header = Self::decode(&bytes).ok_or_else(|| Error::Header(log.path.clone()))?;
        let expected = header.size.file();
        if length != expected {
            return Err(Error::Length { path: log.path.clone(), found: length, expected });
        }
        Ok(header)
    }

    fn decode(bytes: &[u8; SIZE]) -> Option<Self> {
        let (short, long) = (|at| u16::from_le_bytes(get(bytes, at)), |at| u32::from_le_bytes(get(bytes, at)));
        let owner = Owner { cluster: ClusterId(long(12)), node: NodeId::new(bytes[10])? };
        let header = Self { owner, size: FileSize::new(long(16), short(20), short(22)) };
        (header.encode() == *bytes).then_some(header)
    }
}

/// Returns the field of `N` bytes at `at`. All fields lie within the header.
fn get<const N: usize>(bytes: &[u8; SIZE], at: usize) -> [u8; N] {
    std::array::from_fn(|i| bytes[at + i])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_header_matches_its_golden_image() {
        let size = FileSize { page: 0x0002_0000, log_pages: 0x81, snapshot_pages: 0x21 };
        let owner = Owner { cluster: ClusterId(0x0403_0201), node: NodeId::new(7).unwrap() };
        let bytes = FileHeader { owner, size }.encode();
        assert_eq!(bytes[..8], *b"QUORLOG\0");
        assert_eq!(bytes[8..16], [2, 0, 7, 0, 1, 2, 3, 4]);
        assert_eq!(bytes[16..24], [0, 0, 2, 0, 0x81, 0, 0x21, 0]);
        // Computed from the format description by an independent CRC-32C.
        assert_eq!(bytes[24..], [0, 0, 0, 0, 0x39, 0x45, 0x71, 0x74]);
        assert_eq!(FileHeader::decode(&bytes), Some(FileHeader { owner, size }));
    }
}
