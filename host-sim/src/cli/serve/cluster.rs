//! A whole cluster in one terminal: each node is a process, so that it can be killed.

use std::io::{self, BufRead, BufReader, IsTerminal, Write};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use std::{env, thread};

use anyhow::{Context, Result, anyhow};

use super::{KEY, Serve, token_in};
use crate::cli::print;
use crate::key_value::addresses::Address;
use crate::key_value::client::StoreClient;
use crate::key_value::input::{self, CommandLine};
use crate::key_value::key::ClusterKey;

/// The time between two updates of the table.
const UPDATE: Duration = Duration::from_millis(250);

const HELP: &str = "kill ID, start ID, quit; put KEY VALUE, get KEY, delete KEY, add KEY NUMBER, status";

/// The process of a node. Dropping this value kills it, like a power loss.
struct NodeProcess(Child);

/// Runs all nodes until standard input ends or the user quits.
pub(super) fn run(addresses: Vec<Address>, options: &Serve) -> Result<bool> {
    #[cfg(unix)]
    crate::key_value::signals::ignore_harmless()?;
    // On a terminal, the first lines are a table. Clear the screen, and let only the others scroll.
    control(&format!("\x1b[2J\x1b[{0}r\x1b[{0};1H", addresses.len() + 3));
    let key = options.dir.join(KEY);
    // Logs without their key must not get another one.
    if !key.exists() && !super::folder_of(quoring::NodeId::default(), &options.dir).exists() {
        ClusterKey::create(&key).map_err(|reason| anyhow!(reason))?;
    }
    let token = token_in(&options.dir).map_err(|reason| anyhow!(reason))?;
    let start = |id| NodeProcess::start(id, &addresses, options).map(Some);
    let mut nodes = (0..addresses.len()).map(start).collect::<Result<Vec<_>>>()?;
    if is_terminal() {
        let mut client = StoreClient::new(addresses.clone(), 0, Ok(token));
        thread::spawn(move || {
            loop {
                if let Ok(Ok(status)) = client.execute("status") {
                    show_table(&status);
                }
                thread::sleep(UPDATE);
            }
        });
    }
    // Without a majority, a command waits. The user must still be able to start nodes.
    let (commands, queue) = mpsc::channel::<(usize, String)>();
    let mut client = StoreClient::new(addresses.clone(), 0, Ok(token));
    let worker = thread::spawn(move || {
        for (number, command) in queue {
            print(match client.execute(&command) {
                Ok(Ok(response)) => response,
                Ok(Err(reason)) => format!("refused: {reason} (line {number})"),
                Err(error) => format!("error: {error}"),
            });
        }
        client.close();
    });
    print(HELP);
    for line in input::commands() {
        let CommandLine { number, text } = line.map_err(|error| anyhow!(error))?;
        let Ok(line) = text.inspect_err(|reason| print(format!("refused: {reason} (line {number})"))) else { continue };
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["quit" | "exit"] => break,
            ["help"] => print(HELP),
            [action @ ("kill" | "start"), id] => match id.parse().ok().and_then(|id| Some((id, nodes.get_mut(id)?))) {
                None => print(format!("there is no node {id}")),
                Some((_, node)) if action == "kill" => *node = None,
                Some((id, node)) => {
                    if !node.as_mut().is_some_and(|node: &mut NodeProcess| matches!(node.0.try_wait(), Ok(None))) {
                        *node = start(id)?;
                    }
                }
            },
            _ => drop(commands.send((number, line))),
        }
    }
    drop(commands);
    // Input from a file can end before its last command has a response.
    if !is_terminal() {
        let _ = worker.join();
    }
    // Let the whole screen scroll again.
    control("\x1b7\x1b[r\x1b8\r\n");
    Ok(true)
}

impl NodeProcess {
    /// Starts a node. Its messages are shown.
    fn start(id: usize, addresses: &[Address], options: &Serve) -> Result<Self> {
        let peers = addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let mut command = Command::new(env::current_exe()?);
        command.args(["serve", &id.to_string(), "--peers", &peers]);
        command.args(["--timeout", &format!("{}us", options.timeout.0), "--dir"]).arg(&options.dir);
        command.arg("--without-commissioning");
        command.args(options.unencrypted_remote_clients.then_some("--unencrypted-remote-clients"));
        if let Some(file) = &options.machine_id {
            command.arg("--machine-id").arg(file);
        }
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut node = Self(command.spawn().with_context(|| format!("cannot start node {id}"))?);
        let messages = node.0.stderr.take().context("the node has no output")?;
        thread::spawn(move || BufReader::new(messages).lines().map_while(Result::ok).for_each(print));
        Ok(node)
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        // Both fail only if the process has ended.
        let _ = (self.0.kill(), self.0.wait());
    }
}

fn is_terminal() -> bool {
    io::stdout().is_terminal() && io::stdin().is_terminal()
}

/// Writes a control sequence, if the user has a terminal.
fn control(sequence: &str) {
    if is_terminal() {
        let _ = io::stdout().write_all(sequence.as_bytes()).and_then(|()| io::stdout().flush());
    }
}

/// Shows the status of all nodes, one per line.
fn show_table(status: &str) {
    let heading = format!("\x1b[1m{:<8}{:<24}{:>8}{:>10}{:>10}\x1b[0m", "node", "role", "term", "applied", "snapshot");
    let rows = status.lines().map(table_row);
    let lines: String = [heading].into_iter().chain(rows).map(|line| format!("{line}\x1b[K\r\n")).collect();
    // Save the position of the cursor, go to the first line, and come back.
    control(&format!("\x1b7\x1b[1;1H{lines}\x1b8"));
}

/// Returns a row for a status such as `node 0: leader, term 3, applied 12, snapshot 0; voters ...`.
fn table_row(status: &str) -> String {
    let (node, state) = status.split_once(": ").unwrap_or((status, ""));
    let state = state.split(';').next().unwrap_or_default();
    let mut parts = state.split(", ");
    let role = parts.next().unwrap_or_default();
    let mut number = || parts.next().and_then(|part| part.split(' ').next_back()).unwrap_or_default();
    let (term, applied, snapshot) = (number(), number(), number());
    let color = match role {
        "leader" => "\x1b[32m",
        "no reply" => "\x1b[31m",
        _ => "",
    };
    format!("{color}{node:<8}{role:<24}{term:>8}{applied:>10}{snapshot:>10}\x1b[0m")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_shows_the_status_in_columns() {
        let row = table_row("node 0: leader, term 3, applied 12, snapshot 4; voters 0, 1, 2; node 1: heard 0.0 s ago");
        let words: Vec<_> = row.split_whitespace().collect();
        assert_eq!(words, ["\x1b[32mnode", "0", "leader", "3", "12", "4\x1b[0m"]);
        assert!(table_row("node 1: no reply").starts_with("\x1b[31mnode 1  no reply"));
    }
}
