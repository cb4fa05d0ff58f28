//! The command line. Exit codes: 0 for success; 1 for a violation, a command that was not
//! committed, a log that a node would refuse, or a finding on a bus; 2 for a usage or input error.

mod bound;
mod demonstration;
mod inspect;
mod merge;
mod narrative;
mod output_file;
mod recover;
mod replay;
mod replicate;
mod report;
mod serve;
mod sweep;
mod watch;
pub mod wear;

use std::fmt;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::{Args, Parser, Subcommand};
use indicatif::{ProgressBar, ProgressStyle};

use self::bound::Bound;
use self::demonstration::Demonstration;
use self::inspect::Inspect;
use self::merge::Merge;
use self::output_file::OutputKind;
use self::recover::Recover;
use self::replay::Replay;
use self::replicate::{Replicate, with_lines};
use self::report::{run_json, run_text};
use self::serve::{ClientCommand, ControlCommand, Serve, code_of_refusal};
use self::sweep::Sweep;
use self::watch::Watch;
use self::wear::Wear;
use crate::dump::ADDRESS_LIMIT;
use crate::key_value::start::Refusal;
use crate::{FaultSet, FrontEnds, Options, Outcome, Outputs, RingSize, WitnessRuns, Workload, run_with};

/// Deterministic simulator and tools for Quoring. Runs real nodes on simulated hardware, injects
/// random faults, and checks safety and liveness. Without a command, runs a demonstration.
#[derive(Debug, Parser)]
#[command(name = "quoring", version, args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    command: Option<CliCommand>,
    #[command(flatten)]
    demonstration: Demonstration,
}

#[derive(Debug, Subcommand)]
enum CliCommand {
    /// Replicate the lines of a file, and write what each node received.
    Replicate(Replicate),
    /// Simulate one seed and check it.
    Run {
        #[command(flatten)]
        options: RunOptions,
        /// Print the result as a JSON object.
        #[arg(long)]
        json: bool,
    },
    /// Simulate many seeds. Print each failing seed, with the command that reproduces it.
    ///
    /// For thorough tests use `cargo run --profile sim -- sweep ...`: that build also checks the
    /// nodes' debug assertions, which release builds omit.
    Sweep(Sweep),
    /// Reproduce a run exactly, and show it as a trace or a timeline.
    Replay(Replay),
    /// Add up the results of `quoring sweep --json` from several files or machines.
    Merge(Merge),
    /// Run a node of a replicated key-value store, or a whole cluster with --dev.
    Serve(Serve),
    /// Send commands to the key-value store of `quoring serve`.
    Client(ClientCommand),
    /// Send an operator command to a local `quoring serve` node.
    Control(ControlCommand),
    /// Show the log in a flash dump or log file, and whether a node would start from it. Read-only.
    Inspect(Inspect),
    /// Analyze a `candump` log of a CAN bus. Report the cluster's events and faults.
    ///
    /// On a live bus: candump -L can0 | quoring watch --bit-rate 500k --timeout 100ms
    /// Ctrl-C then prints the findings. The exit code is 1 if there are any.
    #[command(verbatim_doc_comment)]
    Watch(Watch),
    /// Rescue a cluster from a surviving node, after the permanent loss of a majority of voters.
    ///
    /// Commands that were committed without this node are lost. First try to restore the flash or
    /// disk of another voter: the cluster then continues without data loss.
    Recover(Recover),
    /// Calculate the flash lifetime under a log's write load.
    Wear(Wear),
    /// Calculate the shortest election timeout, and the worst-case failover time and output gap.
    Bound(Bound),
}

/// The options of `run` and `replay`.
#[derive(Clone, Debug, Args)]
struct RunOptions {
    /// The random seed.
    #[arg(long, value_name = "S", default_value_t = 1)]
    seed: u64,
    /// Replicate the lines of this file instead of random commands.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["entries", "front_ends"])]
    lines: Option<PathBuf>,
    #[command(flatten)]
    cluster: ClusterOptions,
    /// Write the operations of all clients to this file, for a linearizability checker.
    ///
    /// Each line is a JSON object with these fields:
    ///
    ///   client  the number of the client; its operations do not overlap
    ///   type    invoke: the operation starts; ok: it took effect; fail: it had no effect;
    ///           info: its outcome is unknown, and the client does nothing more
    ///   op      put, get, cas (compare and set), read or line; a get goes through the log,
    ///           a read does not
    ///   key     the register, 0 to 3; all registers are 0 at first
    ///   value   put: the written value; get and read: the result;
    ///           cas: the expected and the new value and, with ok, the value after the operation;
    ///           line: the number of the line
    ///   time    in microseconds
    ///
    /// No two operations write the same value.
    #[arg(long, value_name = "FILE", verbatim_doc_comment)]
    history: Option<PathBuf>,
}

/// The options of all runs.
#[derive(Clone, Copy, Debug, Args)]
struct ClusterOptions {
    /// The number of nodes, 1 to 32.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..=32))]
    nodes: u8,
    /// The number of commands that the clients send.
    #[arg(long, value_name = "E", default_value_t = 2000, value_parser = clap::value_parser!(u32).range(0..=1_000_000))]
    entries: u32,
    /// The set of faults to inject: none, net, crash, leader or all.
    #[arg(long, value_name = "SET", default_value = "all")]
    faults: FaultSet,
    /// The sizes of a node's ring buffer and messages: small, medium or wide. A small ring is often
    /// full; wide messages fit long lines.
    #[arg(long, value_name = "SIZE", default_value = "medium")]
    ring: RingSize,
    /// In which seeds one node of a cluster of 3 or 5 is a witness, a voter without a log: some,
    /// all or none.
    #[arg(long, value_name = "SEEDS", default_value = "some")]
    witness: WitnessRuns,
    /// How the nodes run: asynchronous (as tasks), plain (polled in a main loop), mixed (chosen at
    /// random at each node start), or seed (the seed chooses one of these three).
    #[arg(long = "front-end", value_name = "KIND", default_value = "seed")]
    front_ends: FrontEnds,
}

/// Runs the command line with the arguments of this process.
pub fn main() -> ExitCode {
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        // Help and version, which are printed on request, are not errors.
        Err(error) if !error.use_stderr() => {
            print(&error);
            return ExitCode::SUCCESS;
        }
        Err(error) => {
            eprint!("{error}");
            return code_of_refusal();
        }
    };
    let demonstrate = || cli.demonstration.execute();
    let result = cli.command.map_or_else(demonstrate, |command| match command {
        CliCommand::Replicate(command) => command.execute(),
        CliCommand::Sweep(command) => command.execute(),
        CliCommand::Replay(command) => command.execute(),
        CliCommand::Merge(command) => command.execute(),
        CliCommand::Serve(command) => command.execute(),
        CliCommand::Client(command) => command.execute(),
        CliCommand::Control(command) => command.execute(),
        CliCommand::Inspect(command) => command.execute(),
        CliCommand::Watch(command) => command.execute(),
        CliCommand::Recover(command) => command.execute(),
        CliCommand::Wear(command) => command.execute(),
        CliCommand::Bound(command) => command.execute(),
        CliCommand::Run { options, json } => run_once(&options, json),
    });
    match result {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            crate::key_value::say_last(&format!("error: {error:#}"));
            if error.is::<Refusal>() { code_of_refusal() } else { ExitCode::from(2) }
        }
    }
}

/// Runs a simulation and prints the report. Returns whether the run passed.
fn run_once(arguments: &RunOptions, json: bool) -> Result<bool> {
    let (options, history) = (&arguments.read()?, arguments.open_history()?);
    let front_ends = arguments.cluster.front_ends;
    let outcome = if json {
        run_with(options, front_ends, Outputs { history, ..Outputs::default() })?
    } else {
        print(format_args!("quoring run {options}{}", front_ends.argument()));
        run_with_bar(options, front_ends, history)?
    };
    print(if json { format!("{:#}", run_json(&outcome, front_ends)) } else { run_text(&outcome, front_ends) });
    Ok(outcome.is_clean())
}

pub(crate) fn run_with_bar(
    options: &Options,
    front_ends: FrontEnds,
    history: Option<Box<dyn Write + Send>>,
) -> io::Result<Outcome> {
    let unit = if let Workload::Lines(_) = options.workload { "lines" } else { "commands" };
    let bar = progress_bar(options.workload.entries(), unit);
    run_with(
        options,
        front_ends,
        Outputs { history, progress: Some(&mut |done| bar.set_position(done)), ..Outputs::default() },
    )
}

/// Prints to standard output. Errors are ignored: the reader may have closed its end.
fn print(text: impl fmt::Display) {
    let _ = writeln!(io::stdout(), "{}", text.to_string().trim_end());
}

/// Returns a progress bar. It shows only if standard error is a terminal, and until it is dropped.
fn progress_bar(length: u64, unit: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(&format!("{{wide_bar}} {{pos}} of {{len}} {unit} {{elapsed}}"));
    ProgressBar::new(length).with_style(style.expect("the template is valid"))
}

impl RunOptions {
    fn read(&self) -> Result<Options> {
        let options = self.cluster.with_seed(self.seed);
        if let Some(file) = &self.lines { with_lines(options, file.clone()) } else { Ok(options) }
    }

    fn open_history(&self) -> Result<Option<Box<dyn Write + Send>>> {
        let Some(file) = &self.history else { return Ok(None) };
        OutputKind::History.check(file)?;
        let file = File::create(file).with_context(|| format!("cannot write {}", file.display()))?;
        Ok(Some(Box::new(BufWriter::new(file))))
    }
}

impl ClusterOptions {
    fn with_seed(self, seed: u64) -> Options {
        let Self { nodes, entries, faults, ring, witness, .. } = self;
        Options { faults, ring, witness, ..Options::new(seed, nodes.into(), Workload::Registers(entries)) }
    }
}

pub(crate) fn size(text: &str) -> Result<u32, String> {
    address(text)?.try_into().map_err(|_| "write a size below 4 GiB".into())
}

/// Parses an address or an offset: a hexadecimal number after `0x`, or a decimal one with a unit.
/// The units k and M, KiB and MiB stand for powers of 1024.
pub(crate) fn address(text: &str) -> Result<i64, String> {
    let text = text.trim().replace('_', "").to_ascii_lowercase();
    let bytes = match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16).ok(),
        None => parse_size::Config::new().with_binary().parse_size(text).ok(),
    };
    let bytes = bytes.filter(|bytes| *bytes < ADDRESS_LIMIT).map(|bytes| bytes as i64);
    bytes.ok_or_else(|| "write a number of bytes, such as 2048, 0x800, 2k or 4KiB".into())
}

pub(crate) fn page_size(text: &str) -> Result<u32, String> {
    Some(size(text)?).filter(|page| (64..=1 << 20).contains(page)).ok_or("a page has 64 bytes to 1 MiB".into())
}
