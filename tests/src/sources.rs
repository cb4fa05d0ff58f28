//! The files of this repository, for tests that read them.

use std::fs;
use std::path::{Path, PathBuf};

/// A file of this repository.
#[derive(Clone, Debug)]
pub struct Source {
    /// Its path from the root, with `/` between the names.
    pub name: String,
    /// Its text.
    pub content: String,
}

impl Source {
    /// Whether it is Rust.
    #[must_use]
    pub fn is_rust(&self) -> bool {
        self.name.ends_with(".rs")
    }

    /// Returns the folder above `src`, whose crate this file belongs to.
    #[must_use]
    pub fn package(&self) -> Option<&str> {
        self.name.split_once("/src/").map(|(package, _)| package)
    }

    /// Returns the lines with their numbers.
    pub fn lines(&self) -> impl Iterator<Item = (usize, &str)> {
        (1..).zip(self.content.lines())
    }
}

/// Reads all files below `folder`, a path from the root, whose names are wanted. Skips what builds
/// and other tools leave, symbolic links, and the releases in `tests/compat`, which never change.
///
/// # Panics
/// A file is not readable as text.
#[must_use]
pub fn sources(folder: &str, is_wanted: impl Fn(&str) -> bool) -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut paths = Vec::new();
    collect(&root.join(folder), &mut paths);
    let named = paths.into_iter().map(|path| {
        let name = path.strip_prefix(&root).expect("below the root").display().to_string().replace('\\', "/");
        (name, path)
    });
    let wanted = named.filter(|(name, _)| is_wanted(name));
    wanted.map(|(name, path)| Source { name, content: fs::read_to_string(path).expect("text in UTF-8") }).collect()
}

fn collect(folder: &Path, found: &mut Vec<PathBuf>) {
    let Ok(entries) = fs::read_dir(folder) else { return };
    for path in entries.map(|entry| entry.expect("an entry of a folder").path()) {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        match path.is_dir() {
            _ if path.is_symlink() => {}
            true if path.join("commit").is_file() => {}
            true if ["target", "node_modules"].contains(&name) || name.starts_with('.') && name != ".ci" => {}
            true => collect(&path, found),
            false => found.push(path),
        }
    }
}
