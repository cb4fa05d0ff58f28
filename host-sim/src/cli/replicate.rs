//! `quoring replicate`: replicates the lines of a file and writes what each node received.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

use super::input::read_file;
use super::{Replicate, print, progress_bar, report};
use crate::client::workload::{Workload, line_limit};
use crate::options::{Options, RingSize};
use crate::run::{Outputs, run};

/// The most bytes and lines of a file. Each simulated node holds a copy in memory.
const FILE_LIMIT: u64 = 64 << 20;
const LINE_COUNT_LIMIT: usize = 1_000_000;

impl Replicate {
    /// Returns whether every node received exactly the file.
    pub(super) fn execute(self) -> Result<bool> {
        let options = Options {
            faults: self.faults,
            ring: RingSize::Wide,
            ..Options::new(self.seed, self.nodes.into(), Workload::Registers(0))
        };
        let options = with_lines(options, self.file.clone())?;
        let text = if let Workload::Lines(lines) = &options.workload { lines.concat() } else { Vec::new() };
        fs::create_dir_all(&self.out).with_context(|| format!("cannot create {}", self.out.display()))?;

        let (file, out, faults) = (self.file.display(), self.out.display(), self.faults.name());
        print(format_args!(
            "quoring replicate {file} --nodes {} --seed {} --faults {faults} --out {out}",
            self.nodes, self.seed
        ));
        let bar = progress_bar(options.workload.entries(), "lines");
        let mut progress = |done| bar.set_position(done);
        let outcome = run(&options, Outputs { progress: Some(&mut progress), ..Outputs::default() })?;
        bar.finish_and_clear();

        let mut identical = true;
        for (id, node) in outcome.nodes.iter().enumerate() {
            let path = self.out.join(format!("node-{id}.log"));
            fs::write(&path, &node.text).with_context(|| format!("cannot write {}", path.display()))?;
            if node.text != text {
                identical = false;
                eprintln!(
                    "error: {} differs from {file}: it has {} bytes instead of {}",
                    path.display(),
                    node.text.len(),
                    text.len()
                );
            }
        }
        print(report::text(&outcome));
        Ok(identical && outcome.is_clean())
    }
}

/// Returns these options with the lines of a file as the workload.
pub(super) fn with_lines(options: Options, file: PathBuf) -> Result<Options> {
    const ADVICE: &str = "each simulated node holds it in memory, so use a part of it";
    let text = read_file(&file, FILE_LIMIT, ADVICE)?;
    ensure!(
        text.split_inclusive(|&byte| byte == b'\n').nth(LINE_COUNT_LIMIT).is_none(),
        "cannot read {}: it has more than {LINE_COUNT_LIMIT} lines: {ADVICE}",
        file.display()
    );
    let options = Options { workload: Workload::lines(&text), ..options };
    check_lines(&options).with_context(|| format!("cannot replicate {}", file.display()))?;
    Ok(Options { file: Some(file), ..options })
}

/// Checks that the nodes accept every line, before anything is sent.
fn check_lines(options: &Options) -> Result<()> {
    let Workload::Lines(lines) = &options.workload else { return Ok(()) };
    let limit = line_limit(options.command_limit());
    for (number, line) in (1..).zip(lines.iter()) {
        let (size, ring) = (line.len(), options.ring.name());
        ensure!(
            size <= limit,
            "line {number} has {size} bytes; nodes with a {ring} ring accept lines of up to {limit} bytes"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_above_the_limit_is_an_error() {
        let limit =
            line_limit(Options { ring: RingSize::Wide, ..Options::new(1, 3, Workload::Registers(0)) }.command_limit());
        let check =
            |text: &[u8]| check_lines(&Options { ring: RingSize::Wide, ..Options::new(1, 3, Workload::lines(text)) });
        let mut text = vec![b'x'; limit];
        assert!(check(&text).is_ok());
        text.insert(0, b'\n');
        assert!(check(&text).is_ok());
        text.push(b'\n');
        assert!(check(&text).unwrap_err().to_string().starts_with("line 2 has "));
    }
}
