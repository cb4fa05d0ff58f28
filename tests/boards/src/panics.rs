//! Finds the code of a linked image for a Cortex-M that can panic, and the part that it belongs to.
//!
//! The search looks at all branches to the panic handler. A branch belongs to the innermost
//! function of this project that it was inlined into, so a panic in `core` counts for its caller.
//! If there is no such function, the callers of the function with the branch are searched in the
//! same way.
//!
//! The image must be [unmerged](crate::firmware::Firmware::unmerged). Otherwise the compiler merges
//! equal branches, their origin is lost, and the search fails. Merging is the last step of the
//! compiler, so the shipped image can panic for the same reasons.
//!
//! The search has two limits. A function that is only called through a table, such as a waker's or
//! that of a `dyn` trait, counts where it is defined. And of several functions with equal code, the
//! linker keeps one, which counts for its own part only.

use object::{Object, ObjectSymbol, SymbolKind};

use crate::image::name_of;
use crate::*;

/// A branch in code of this project that leads to the panic handler.
#[derive(Debug)]
pub struct Call {
    pub part: Part,
    /// The function that it calls, or another one with equal code.
    pub target: String,
    /// The functions that the branch was inlined into, innermost first. The last one contains it.
    pub frames: Vec<Frame>,
}

/// A function. Several functions with equal code are one.
struct Function {
    end: u64,
    name: String,
    /// Whether the function only panics or handles panics.
    panics: bool,
}

impl Image {
    /// Returns the symbols of an allocator, and of code that uses one.
    pub fn allocator(&self) -> Vec<String> {
        let marks = ["__rust_alloc", "__rust_dealloc", "__rust_realloc", "__rg_", "__rdl_", "GlobalAlloc"];
        let allocates = |name: &String| {
            name.trim_start_matches('<').starts_with("alloc::")
                || marks.iter().any(|mark| name.contains(mark))
                || ["malloc", "calloc", "realloc", "free", "_sbrk"].contains(&&**name)
        };
        self.file.symbols().map(|symbol| name_of(&symbol)).filter(allocates).collect()
    }

    /// Returns the calls that lead to the panic handler.
    pub fn panicking_calls(&self) -> Result<Vec<Call>> {
        let (functions, references) = (self.functions(), Disassembly::of(self)?.references());
        let mut leading: Vec<_> = functions.iter().filter(|(_, it)| it.panics).map(|(start, _)| *start).collect();
        ensure!(!leading.is_empty(), "the image has no panic handler");
        let (mut seen, mut calls) = (BTreeSet::new(), Vec::new());
        while let Some(target) = leading.pop() {
            for &(address, _) in references.iter().filter(|(_, to)| *to == target) {
                let within = functions.range(..=address).next_back();
                let Some((&start, _)) = within.filter(|(_, it)| address < it.end && !it.panics) else { continue };
                let frames = self.frames(address);
                let is_ours = |frame: &&Frame| frame.part.is_project() && frame.location.is_some();
                // Only the frames inside the innermost function of the project must be known. The
                // compiler's own functions, such as division, come without some lines, but contain
                // no code of the project.
                let is_merged =
                    |frame: &Frame| frame.location.is_none() && !frame.function.starts_with("compiler_builtins::");
                let merged = frames.iter().take_while(|frame| !is_ours(frame)).any(is_merged);
                ensure!(!merged, "the origin of the call at {address:#x} is unknown: {frames:#?}");
                match frames.iter().find(is_ours).map(|frame| frame.part) {
                    Some(part) => calls.push(Call { part, target: functions[&target].name.clone(), frames }),
                    None if seen.insert(start) => leading.push(start),
                    None => {}
                }
            }
        }
        Ok(calls)
    }

    /// Returns how many functions of this part were not inlined.
    pub fn functions_of(&self, part: Part) -> usize {
        let is_of_part = |start: &u64| self.frames(*start).last().is_some_and(|frame| frame.part == part);
        self.functions().into_keys().filter(is_of_part).count()
    }

    /// Returns the functions by their addresses.
    fn functions(&self) -> BTreeMap<u64, Function> {
        let mut functions = BTreeMap::new();
        for symbol in self.file.symbols().filter(|symbol| symbol.kind() == SymbolKind::Text && symbol.size() > 0) {
            let (start, name) = (symbol.address() & !1, name_of(&symbol));
            let panics = name.contains("rust_begin_unwind") || name.starts_with("core::panicking::");
            functions.entry(start).or_insert(Function { end: start + symbol.size(), name, panics }).panics |= panics;
        }
        functions
    }
}
