//! The options of the plugin.

use std::ops::Range;
use std::path::PathBuf;

/// The options. The documentation of the crate describes them.
#[derive(Debug, Default)]
pub(crate) struct Options {
    pub(crate) out: Option<PathBuf>,
    pub(crate) trace: Option<PathBuf>,
    pub(crate) from: u64,
    pub(crate) to: u64,
    window: u64,
    size: u64,
    pub(crate) cut: u64,
}

impl Options {
    /// Parses options of the form `NAME=VALUE`.
    pub(crate) fn parse(arguments: impl Iterator<Item = impl AsRef<str>>) -> Result<Self, String> {
        let mut options = Self::default();
        for argument in arguments {
            let argument = argument.as_ref();
            let Some((name, value)) = argument.split_once('=') else {
                return Err(format!("`{argument}` is not NAME=VALUE"));
            };
            let number = || value.parse().map_err(|_| format!("`{value}` is not a number"));
            match name {
                "out" => options.out = Some(value.into()),
                "trace" => options.trace = Some(value.into()),
                "from" => options.from = number()?,
                "to" => options.to = number()?,
                "window" => options.window = number()?,
                "size" => options.size = number()?,
                "cut" => options.cut = number()?,
                _ => return Err(format!("there is no option `{name}`")),
            }
        }
        Ok(options)
    }

    /// Returns the addresses whose stores are counted.
    pub(crate) fn window(&self) -> Range<u64> {
        self.window..self.window.saturating_add(self.size)
    }
}
