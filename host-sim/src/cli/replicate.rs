//! `quoring replicate`: replicates the lines of a file and writes what each node received.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use quoring_core::NodeId;

use super::output_file::check_replaceable;
use super::{print, run_text, run_with_bar};
use crate::dump::read_file;
use crate::sim::line_limit;
use crate::{FaultSet, FrontEnds, Options, RingSize, Workload};

/// The maximum file size and line count. Each simulated node keeps a copy in memory.
const TEXT_LIMIT: u64 = 64 << 20;
const LINE_COUNT_LIMIT: usize = 1_000_000;

#[derive(Debug, Args)]
pub(crate) struct Replicate {
    /// The file. It can contain any bytes.
    file: PathBuf,
    /// The number of nodes, 1 to 32.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=32))]
    nodes: u8,
    /// The random seed.
    #[arg(long, value_name = "S", default_value_t = 1)]
    seed: u64,
    /// The set of faults to inject: none, net, crash, leader or all.
    #[arg(long, value_name = "SET", default_value = "none")]
    faults: FaultSet,
    /// The folder for the files node-0.log, node-1.log and so on.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
}

impl Replicate {
    /// Returns whether every node received exactly the file.
    pub(super) fn execute(self) -> Result<bool> {
        let options = Options::new(self.seed, self.nodes.into(), Workload::Registers(0));
        let options = with_lines(Options { faults: self.faults, ring: RingSize::Wide, ..options }, self.file.clone())?;
        let text = if let Workload::Lines(lines) = &options.workload { lines.concat() } else { Vec::new() };
        (0..self.nodes.into()).try_for_each(|id| self.check_output(id, &text))?;
        fs::create_dir_all(&self.out).with_context(|| format!("cannot create {}", self.out.display()))?;

        let (file, out, faults) = (self.file.display(), self.out.display(), self.faults.name());
        let Self { nodes, seed, .. } = self;
        print(format_args!("quoring replicate {file} --nodes {nodes} --seed {seed} --faults {faults} --out {out}"));
        let outcome = run_with_bar(&options, FrontEnds::Seed, None)?;

        let mut identical = true;
        for (id, node) in outcome.nodes.iter().enumerate() {
            let path = self.output(id);
            fs::write(&path, &node.text).with_context(|| format!("cannot write {}", path.display()))?;
            if node.text != text {
                identical = false;
                let (path, found, sent) = (path.display(), node.text.len(), text.len());
                eprintln!("error: {path} differs from {file}: it has {found} bytes instead of {sent}");
            }
        }
        print(run_text(&outcome, FrontEnds::Seed));
        Ok(identical && outcome.is_clean())
    }

    fn output(&self, id: usize) -> PathBuf {
        self.out.join(format!("node-{id}.log"))
    }

    /// An earlier output can have any bytes, but equals the input or the output of another node.
    fn check_output(&self, id: usize, text: &[u8]) -> Result<()> {
        let read = |id: usize| read_file(&self.output(id), TEXT_LIMIT, "").ok();
        let is_copy = |old: Vec<u8>| {
            old == text || (0..NodeId::COUNT).any(|other| other != id && read(other).is_some_and(|other| other == old))
        };
        check_replaceable(&self.output(id), "an output of `replicate`", || read(id).is_some_and(is_copy))
    }
}

/// Returns these options with the lines of a file as the workload.
pub(crate) fn with_lines(options: Options, file: PathBuf) -> Result<Options> {
    const ADVICE: &str = "each simulated node holds it in memory, so use a part of it";
    let text = read_file(&file, TEXT_LIMIT, ADVICE)?;
    let lines = || text.split_inclusive(|&byte| byte == b'\n');
    let (limit, ring, name) = (line_limit(options.node_size().command), options.ring.name(), file.display());
    let is_short = lines().nth(LINE_COUNT_LIMIT).is_none();
    ensure!(is_short, "cannot read {name}: it has more than {LINE_COUNT_LIMIT} lines: {ADVICE}");
    // The nodes must accept every line, before anything is sent.
    if let Some((number, size)) = (1..).zip(lines().map(<[u8]>::len)).find(|(_, size)| *size > limit) {
        let limit = format!("nodes with a {ring} ring accept lines of up to {limit} bytes");
        bail!("cannot replicate {name}: line {number} has {size} bytes; {limit}");
    }
    Ok(Options { workload: Workload::lines(&text), file: Some(file), ..options })
}
