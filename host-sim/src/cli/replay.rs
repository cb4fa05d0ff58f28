//! `quoring replay`: reproduces a run, and shows it as a trace or a timeline.

use std::io::{self, BufWriter};
use std::path::PathBuf;
use std::sync::mpsc;

use anyhow::Result;
use clap::Args;

use super::{OutputKind, RunOptions, print, run_text};
use crate::pictures::RunPicture;
use crate::sim::image_path;
use crate::{Outputs, Repetition, repeat, run_with};

#[derive(Clone, Debug, Args)]
pub(crate) struct Replay {
    /// Replay board recordings instead of a simulation. Each file is from one board: a dump of its
    /// RAM with a `RamRecorder`, or the output of a `DefmtRecorder`. A dump can be raw, Intel HEX,
    /// S-records, UF2 or ELF. The size limit is 256 MiB per file.
    ///
    /// Further limits keep a damaged recording from exhausting memory: 64 MiB from a device or
    /// pipe, 64 MiB and 4,194,304 entries for the node's ring, 1 MiB per message, and 4 GiB in
    /// total for the rings and messages of all starts in one file.
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["trace", "images", "history"])]
    recording: Vec<PathBuf>,
    #[command(flatten)]
    options: RunOptions,
    /// Print one line for each event.
    #[arg(long)]
    trace: bool,
    /// Write an HTML timeline of the run: roles, terms, log positions, messages and faults.
    #[arg(long, value_name = "FILE")]
    timeline: Option<PathBuf>,
    /// Write the run as JSON for <https://ui.perfetto.dev>.
    #[arg(long, value_name = "FILE")]
    perfetto: Option<PathBuf>,
    /// Write each node's final flash image, for `quoring inspect`.
    #[arg(long, value_name = "DIR")]
    images: Option<PathBuf>,
}

impl Replay {
    /// Returns whether the run passed.
    pub(super) fn execute(self) -> Result<bool> {
        self.timeline.iter().try_for_each(|path| OutputKind::Html.check(path))?;
        self.perfetto.iter().try_for_each(|path| OutputKind::Perfetto.check(path))?;
        if !self.recording.is_empty() {
            return self.repeat_boards();
        }
        let options = &self.options.read()?;
        if let Some(folder) = &self.images {
            (0..options.nodes).try_for_each(|node| OutputKind::FlashImage.check(&image_path(folder, node)))?;
        }
        let history = self.options.open_history()?;
        let front_ends = self.options.cluster.front_ends;
        let command = format!("quoring replay {options}{}", front_ends.argument());
        print(if self.trace { format!("# {command} --trace") } else { command.clone() });
        let trace = self.trace.then(|| Box::new(BufWriter::with_capacity(1 << 16, io::stdout())) as _);
        let (sender, receiver) = mpsc::channel();
        let events = (self.timeline.is_some() || self.perfetto.is_some()).then_some(sender);
        let outcome = run_with(
            options,
            front_ends,
            Outputs { trace, history, events, images: self.images.clone(), progress: None },
        )?;
        print(run_text(&outcome, front_ends));
        self.draw(&RunPicture::of(command, &outcome, receiver.try_iter().collect()))?;
        Ok(outcome.is_clean())
    }

    /// Replays board recordings. Returns whether the replay matched them.
    fn repeat_boards(&self) -> Result<bool> {
        let Repetition { nodes, inputs, differences, events } = repeat(&self.recording)?;
        let is_clean = differences.is_empty();
        let result = if is_clean { format!("Repeated {inputs} inputs exactly") } else { differences.join("\n") };
        print(&result);
        let files: Vec<_> = self.recording.iter().map(|file| file.display().to_string()).collect();
        let command = format!("quoring replay --recording {}", files.join(" "));
        self.draw(&RunPicture { command, result, is_clean, is_of_bus: false, nodes, events })?;
        Ok(is_clean)
    }

    fn draw(&self, picture: &RunPicture) -> Result<()> {
        OutputKind::Html.save(self.timeline.as_deref(), || picture.html())?;
        OutputKind::Perfetto.save(self.perfetto.as_deref(), || picture.perfetto())
    }
}
