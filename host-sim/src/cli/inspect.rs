//! `quoring inspect`: shows the log in a flash image or log file, and what a node would do with it.
//! The image is never written.

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use super::{OutputKind, print};
use crate::image::{LogImage, contents_json, contents_text};
use crate::pictures::log_page;

#[derive(Clone, Debug, Args)]
pub(crate) struct Inspect {
    #[command(flatten)]
    image: LogImage,
    /// Show every record, with the first bytes of commands.
    #[arg(long)]
    entries: bool,
    /// Print the result as a JSON object.
    ///
    /// Generations are in `state.generations` (by node id, without trailing zeros), `generations`
    /// of a snapshot, `new_generation` of a record, `witness.generation` and
    /// `witness.voted_generation`.
    #[arg(long)]
    json: bool,
    /// Write a flash map as an HTML page.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

impl Inspect {
    /// Shows the image. Returns whether a node would start from it.
    pub(super) fn execute(self) -> Result<bool> {
        let (Self { entries, json, .. }, (contents, _)) = (&self, self.image.read()?);
        print(if *json { contents_json(&contents, *entries).to_string() } else { contents_text(&contents, *entries) });
        OutputKind::Html.save(self.html.as_deref(), || log_page(&contents_json(&contents, true)))?;
        Ok(contents.outcome.can_start())
    }
}
