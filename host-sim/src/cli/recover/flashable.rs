//! The file with a changed log, for the tool that writes it to the flash.

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};

use crate::cli::dump::{DumpFormat, intel_hex, srec, uf2};
use crate::cli::inspect::reading::PlacedLog;

/// A file with a changed log.
pub(super) struct Flashable {
    pub(super) bytes: Vec<u8>,
    /// What to do with the file.
    pub(super) advice: String,
}

impl Flashable {
    /// Returns the file `path` for a log whose pages are now `changed`.
    ///
    /// A raw dump is copied as a whole. Of other dumps the file has only the log, with its erased
    /// bytes, and its name decides about its format.
    pub(super) fn new(log: &PlacedLog, changed: &[u8], path: &Path) -> Result<Self> {
        let page = changed.len() / log.placement.pages.len();
        let pages: Vec<(i64, &[u8])> = log.placement.pages.iter().copied().zip(changed.chunks(page)).collect();
        if log.dump.format == DumpFormat::Raw {
            return Ok(Self::copy(log, &pages));
        }
        let start = pages[0].0;
        let parts = || -> Result<Vec<(u32, &[u8])>> {
            let fits = |address: i64| u32::try_from(address + page as i64 - 1).ok().map(|_| address as u32);
            let parts = pages.iter().map(|&(address, bytes)| Some((fits(address)?, bytes)));
            parts.collect::<Option<_>>().context("the addresses of the log have more than 32 bits: name a .bin file")
        };
        let extension = path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
        let (format, bytes) = match (extension.as_str(), log.dump.format) {
            ("hex" | "ihex" | "ihx", _) => (DumpFormat::IntelHex, intel_hex::write(&parts()?).into()),
            ("srec" | "s19" | "s28" | "s37" | "mot", _) => (DumpFormat::Srec, srec::write(&parts()?).into()),
            ("uf2", format @ DumpFormat::Uf2(family)) => {
                let is_aligned = |number: i64| number % uf2::PAYLOAD as i64 == 0;
                ensure!(
                    is_aligned(page as i64) && pages.iter().all(|(address, _)| is_aligned(*address)),
                    "the pages do not consist of whole UF2 blocks: name a .bin or .hex file"
                );
                (format, uf2::write(&parts()?, family))
            }
            ("uf2", _) => bail!("only a dump in UF2 tells the family of the chip: name a .bin, .hex or .srec file"),
            ("elf", _) => bail!("the changed log cannot be written as ELF: name a .bin, .hex or .srec file"),
            _ => {
                ensure!(
                    pages.windows(2).all(|pair| pair[0].0 + page as i64 == pair[1].0),
                    "raw bytes cannot leave out what lies between the sectors: name a .hex or .srec file"
                );
                let advice =
                    format!("It holds only the log, as raw bytes: write it to the flash at address {start:#x}");
                return Ok(Self { bytes: changed.into(), advice: format!("{advice}, {KEEP}") });
            }
        };
        let what = format!("It holds only the log, in the {} format, from address {start:#x} on", format.name());
        Ok(Self { bytes, advice: format!("{what}: write it to the flash, {KEEP}") })
    }

    /// Returns a copy of a raw dump with these pages.
    fn copy(log: &PlacedLog, pages: &[(i64, &[u8])]) -> Self {
        let mut bytes = log.dump.bytes().to_vec();
        for &(address, page) in pages {
            let end = address as usize + page.len();
            // The tool may have left out erased bytes at the end.
            bytes.resize(bytes.len().max(end), 0xFF);
            bytes[address as usize..end].copy_from_slice(page);
        }
        let advice = if log.placement.is_file {
            "It is a copy with the changed log: put it in place of the original while the node is stopped."
        } else {
            "It is a copy of the dump in which only pages of the log differ: \
             write it to the flash at the address from which the dump was read."
        };
        Self { bytes, advice: advice.into() }
    }
}

/// The advice for a file that holds nothing but the log.
const KEEP: &str = "and let the tool keep all other sectors.";
