//! The sections and symbols of a firmware image, and the functions that its code comes from.

use std::path::Component;

use addr2line::gimli::{Dwarf, EndianSlice, LittleEndian};
use object::{Object, ObjectSection, ObjectSymbol, Section, SectionFlags, SectionKind, Symbol, elf};

use crate::*;

/// An ELF file for a 32-bit core, with debug information in the DWARF format.
pub struct Image {
    pub(crate) path: PathBuf,
    pub(crate) file: object::File<'static>,
    debug: addr2line::Context<EndianSlice<'static, LittleEndian>>,
    /// The folder of the project, as paths in debug information begin.
    root: PathBuf,
}

/// The sizes of an image's sections in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sizes {
    /// Code, and the constants between functions; in flash.
    pub text: u64,
    /// Constants; in flash.
    pub rodata: u64,
    /// Initialized variables; in RAM, with their initial values in flash.
    pub data: u64,
    /// Variables that begin as zeros; in RAM.
    pub bss: u64,
    /// All variables, and code that runs in RAM. The stack is not included.
    pub ram: u64,
}

/// A function that contains an instruction, inlined or not.
#[derive(Clone, Debug, Default)]
pub struct Frame {
    pub part: Part,
    /// The name of the function; empty if it is unknown.
    pub function: String,
    /// The file and line of the instruction; `None` if the compiler merged several instructions.
    pub location: Option<(PathBuf, u32)>,
}

/// A part of an image.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Part {
    Ring,
    /// `quoring-core` without its wire format.
    Core,
    Wire,
    /// The crates in `drivers`.
    Drivers,
    /// The application of the image, and the code for the board.
    Application,
    Dependency,
    /// The compiler's libraries.
    Library,
    #[default]
    Unknown,
}

impl Image {
    /// Reads an image. Its bytes stay in memory until the process ends.
    pub fn open(path: &Path) -> Result<Self> {
        let bytes = std::fs::read(path).with_context(|| format!("the image {}", path.display()))?;
        let file = object::File::parse(&*bytes.leak())?;
        let dwarf = Dwarf::load(|id| anyhow::Ok(EndianSlice::new(section(&file, id.name()), LittleEndian)))?;
        let debug = addr2line::Context::from_dwarf(dwarf)?;
        Ok(Self { path: path.into(), file, debug, root: setup::source("").canonicalize()? })
    }

    pub fn sizes(&self) -> Sizes {
        let mut sizes = Sizes::default();
        for section in self.loaded().filter(|section| section.name() != Ok(".stack")) {
            *match section.kind() {
                SectionKind::Text => &mut sizes.text,
                SectionKind::Data => &mut sizes.data,
                SectionKind::UninitializedData => &mut sizes.bss,
                _ => &mut sizes.rodata,
            } += section.size();
            // All measured chips have their RAM here, and nothing else.
            sizes.ram += if (0x2000_0000..0x4200_0000).contains(&section.address()) { section.size() } else { 0 };
        }
        sizes
    }

    /// Returns the address and the size of the largest symbol whose path ends with this name.
    pub fn symbol(&self, name: &str) -> Result<(u64, u64)> {
        let named = self.file.symbols().filter(|symbol| name_of(symbol).rsplit("::").next() == Some(name));
        let symbol = named.max_by_key(ObjectSymbol::size).with_context(|| format!("no `{name}` in the image"))?;
        Ok((symbol.address(), symbol.size()))
    }

    /// Returns the addresses of all interrupt and exception handlers.
    pub fn vectors(&self) -> Vec<u64> {
        // The first word is the initial stack pointer.
        let words = section(&self.file, ".vector_table").as_chunks().0.iter().skip(1);
        words.map(|word| u64::from(u32::from_le_bytes(*word) & !1)).filter(|address| *address != 0).collect()
    }

    /// Returns the bytes of code of each [owner](Self::owner).
    pub fn code(&self) -> BTreeMap<(Part, String), u64> {
        let mut code = BTreeMap::new();
        for section in self.loaded().filter(|section| section.kind() == SectionKind::Text) {
            for address in (section.address()..section.address() + section.size()).step_by(2) {
                let (part, function) = self.owner(address);
                let part = if part == Part::Unknown && self.is_in_library(address) { Part::Library } else { part };
                *code.entry((part, function)).or_default() += 2;
            }
        }
        code
    }

    /// Returns whether a symbol of the compiler's libraries contains `address`. These have no debug
    /// information if they are built from `rust-src`.
    fn is_in_library(&self, address: u64) -> bool {
        let prefixes = ["core::", "compiler_builtins::", "__aeabi_", "memcmp"];
        let mut symbols = self.file.symbols().filter(|it| address.wrapping_sub(it.address() & !1) < it.size());
        symbols.any(|symbol| prefixes.iter().any(|prefix| name_of(&symbol).starts_with(prefix)))
    }

    /// Returns the innermost function of this project that contains `address`, or the outermost one
    /// if none is of this project.
    pub fn owner(&self, address: u64) -> (Part, String) {
        let frames = self.frames(address);
        let owner = frames.iter().find(|frame| frame.part.is_project()).or(frames.last());
        owner.map(|frame| (frame.part, frame.function.clone())).unwrap_or_default()
    }

    /// Returns the functions that contain `address`, the innermost inlined one first.
    pub fn frames(&self, address: u64) -> Vec<Frame> {
        let mut found = self.debug.find_frames(address).skip_all_loads().expect("valid debug information");
        let frames = std::iter::from_fn(|| found.next().expect("valid debug information")).map(|frame| {
            let name = frame.function.as_ref().and_then(|name| name.raw_name().ok()).unwrap_or_default();
            let (file, line) = frame.location.map(|location| (location.file, location.line)).unwrap_or_default();
            let file = normal(file.unwrap_or_default());
            let part = Part::of(&file, &self.root);
            Frame { part, function: readable(&name), location: line.filter(|line| *line > 0).map(|line| (file, line)) }
        });
        frames.collect()
    }

    /// Returns the sections that occupy memory of the chip.
    fn loaded(&self) -> impl Iterator<Item = Section<'static, '_>> {
        let is_loaded =
            |flags| matches!(flags, SectionFlags::Elf { sh_flags, .. } if sh_flags.contains(elf::SHF_ALLOC));
        self.file.sections().filter(move |section| is_loaded(section.flags()))
    }
}

impl Sizes {
    pub const fn flash(&self) -> u64 {
        self.text + self.rodata + self.data
    }
}

impl Part {
    fn of(file: &Path, root: &Path) -> Self {
        let has = |text| file.to_string_lossy().contains(text);
        match file.strip_prefix(root).ok().and_then(Path::to_str) {
            _ if file.starts_with("/rustc") || has("/lib/rustlib/src/") => Self::Library,
            _ if has("/registry/src/") && has("/compiler_builtins-") => Self::Library,
            _ if has("/registry/src/") => Self::Dependency,
            Some(path) if path.starts_with("ring/") => Self::Ring,
            Some(path) if path == "core/src/wire.rs" || path.starts_with("core/src/wire/") => Self::Wire,
            Some(path) if path.starts_with("core/") => Self::Core,
            Some(path) if path.starts_with("drivers/") => Self::Drivers,
            Some(_) => Self::Application,
            None => Self::Unknown,
        }
    }

    pub fn is_project(self) -> bool {
        self <= Self::Application
    }
}

/// Returns the bytes of a section; none if there is no such section.
fn section(file: &object::File<'static>, name: &str) -> &'static [u8] {
    file.section_by_name(name).and_then(|section| section.data().ok()).unwrap_or_default()
}

/// Returns the name of a symbol in the source.
pub(crate) fn name_of(symbol: &Symbol<'_, '_>) -> String {
    readable(symbol.name().unwrap_or_default())
}

/// Removes the mangling and the hash from a name.
fn readable(name: &str) -> String {
    format!("{:#}", rustc_demangle::demangle(name))
}

/// Returns the path without `..`.
fn normal(path: &str) -> PathBuf {
    let mut normal = PathBuf::new();
    for part in Path::new(path).components() {
        match part {
            Component::ParentDir => drop(normal.pop()),
            part => normal.push(part),
        }
    }
    normal
}
