//! Counts the instructions of a program with callgrind.

use std::collections::BTreeMap;
use std::env::current_exe;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::account::part;

/// Callgrind counts `rep movsb` once for each byte, so the C library must copy in another way.
const TUNABLES: &str = "glibc.cpu.x86_rep_movsb_threshold=1000000000";
const SHORT_RUN: u64 = 1024;
pub(crate) const LONG_RUN: u64 = 3072;

/// The counts of a run, or of one unit of its work.
#[derive(Default)]
pub(crate) struct Counts {
    /// The instructions of each part of Quoring.
    pub(crate) parts: BTreeMap<&'static str, f64>,
    pub(crate) allocations: f64,
    pub(crate) printed: String,
}

impl Counts {
    /// Runs a program: one of this package, or any with an absolute path.
    pub(crate) fn of(program: &str, arguments: &str) -> Result<Self> {
        let mut valgrind = Command::new("valgrind");
        valgrind.args(["--quiet", "--tool=callgrind", "--compress-strings=no", "--callgrind-out-file=/dev/stderr"]);
        valgrind.arg(current_exe()?.with_file_name("").join(program)).args(arguments.split_whitespace());
        let output = valgrind
            .env("GLIBC_TUNABLES", TUNABLES)
            .output()
            .context("valgrind does not start: install it, or run .ci/setup")?;
        let profile = String::from_utf8_lossy(&output.stderr);
        let message = profile.split("# callgrind format").next().unwrap_or_default();
        ensure!(output.status.success(), "`{program} {arguments}` has failed: {message}");
        let counts = Self { printed: String::from_utf8(output.stdout)?, ..Self::parse(&profile) };
        let totals = format!("totals: {}\n", counts.total());
        ensure!(profile.contains(&totals), "the profile of {program} is not understood");
        Ok(counts)
    }

    /// Returns the counts for one more command. The difference of two runs leaves out the start and
    /// the election, and has whole periods of snapshots.
    pub(crate) fn per_command(program: &str, arguments: impl Fn(u64) -> String) -> Result<Self> {
        let (short, mut long) = (Self::of(program, &arguments(SHORT_RUN))?, Self::of(program, &arguments(LONG_RUN))?);
        let commands = (LONG_RUN - SHORT_RUN) as f64;
        for (part, count) in &mut long.parts {
            *count = (*count - short.parts.get(part).unwrap_or(&0.0)) / commands;
        }
        Ok(Self { allocations: (long.allocations - short.allocations) / commands, ..long })
    }

    pub(crate) fn total(&self) -> f64 {
        self.parts.values().sum()
    }

    /// Reads a profile. A line `fl=` names the file of a function, and `fi=` or `fe=` the file of
    /// code that is inlined there. After a line `calls=`, the next line has the cost of the called
    /// function, which is counted elsewhere. All other lines have a position and a cost.
    fn parse(profile: &str) -> Self {
        let (mut counts, mut lines) = (Self::default(), profile.lines());
        let (mut function, mut inlined, mut called) = (None, None, "");
        let number = |line: &str, at| line.split(' ').nth(at).and_then(|word| word.parse().ok()).unwrap_or(0.0);
        while let Some(line) = lines.next() {
            match line.split_once('=') {
                Some(("fl", file)) => (function, inlined) = (part(file), None),
                Some(("fi" | "fe", file)) => inlined = part(file),
                Some(("cfn", name)) => called = name,
                Some(("calls", calls)) => {
                    counts.allocations +=
                        if ["malloc", "calloc", "realloc"].contains(&called) { number(calls, 0) } else { 0.0 };
                    lines.next();
                }
                None if line.starts_with(|first: char| first.is_ascii_digit() || "+-*".contains(first)) => {
                    *counts.parts.entry(inlined.or(function).unwrap_or("system libraries")).or_default() +=
                        number(line, 1);
                }
                _ => {}
            }
        }
        counts
    }
}
