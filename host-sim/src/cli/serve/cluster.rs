//! A whole cluster in one terminal: each node is a process, so that it can be killed.

use std::env;
use std::io::{self, BufRead, BufReader, IsTerminal, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time;

use anyhow::{Context, Result, anyhow};
use quoring::Duration;

use super::store::client::Client;
use super::store::input;
use super::store::text::TextLine;

/// The time between two updates of the table.
const UPDATE: time::Duration = time::Duration::from_millis(250);

const HELP: &str = "kill ID, start ID, quit; put KEY VALUE, get KEY, delete KEY, add KEY NUMBER, status";

/// The processes of the nodes. They end with this value.
struct Nodes<'a> {
    addresses: &'a [SocketAddr],
    folder: &'a Path,
    existing: bool,
    timeout: Duration,
    running: Vec<Option<Child>>,
}

/// Runs all nodes until standard input ends or the user quits.
pub(super) fn run(addresses: Vec<SocketAddr>, folder: &Path, existing: bool, timeout: Duration) -> Result<bool> {
    let screen = Screen::new(addresses.len());
    let running = addresses.iter().map(|_| None).collect();
    let mut nodes = Nodes { addresses: &addresses, folder, existing, timeout, running };
    for id in 0..addresses.len() {
        nodes.start(id, screen)?;
    }
    if screen.is_terminal {
        let mut client = Client::new(addresses.clone(), 0, None);
        thread::spawn(move || {
            loop {
                if let Ok(Ok(status)) = client.execute("status") {
                    screen.show_table(&status);
                }
                thread::sleep(UPDATE);
            }
        });
    }
    // Without a majority, a command waits. The user must still be able to start nodes.
    let (commands, queue) = mpsc::channel::<(usize, String)>();
    let mut client = Client::new(addresses.clone(), 0, None);
    let worker = thread::spawn(move || {
        for (number, command) in queue {
            screen.print(&match client.execute(&command) {
                Ok(Ok(response)) => response,
                Ok(Err(reason)) => format!("refused: {reason} (line {number})"),
                Err(error) => format!("error: {error}"),
            });
        }
        client.close();
    });
    screen.print(HELP);
    for line in input::commands() {
        let TextLine { number, text } = line.map_err(|error| anyhow!(error))?;
        let Ok(line) = text.inspect_err(|reason| screen.print(&format!("refused: {reason} (line {number})"))) else {
            continue;
        };
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["quit" | "exit"] => break,
            ["help"] => screen.print(HELP),
            [action @ ("kill" | "start"), id] => match id.parse() {
                Ok(id) if id < addresses.len() && action == "kill" => nodes.kill(id),
                Ok(id) if id < addresses.len() => nodes.start(id, screen)?,
                _ => screen.print(&format!("there is no node {id}")),
            },
            _ => drop(commands.send((number, line))),
        }
    }
    drop(commands);
    // Input from a file can end before its last command has a response.
    if !screen.is_terminal {
        let _ = worker.join();
    }
    screen.close();
    Ok(true)
}

impl Nodes<'_> {
    /// Starts a node, unless it runs. Its messages are shown.
    fn start(&mut self, id: usize, screen: Screen) -> Result<()> {
        if let Some(node) = &mut self.running[id]
            && node.try_wait()?.is_none()
        {
            return Ok(());
        }
        let peers = self.addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let mut command = Command::new(env::current_exe()?);
        command.args(["serve", &id.to_string(), "--peers", &peers]);
        command.args(["--timeout", &(self.timeout.0 / 1000).to_string(), "--dir"]).arg(self.folder);
        command.args(self.existing.then_some("--existing"));
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut node = command.spawn().with_context(|| format!("cannot start node {id}"))?;
        let messages = node.stderr.take().context("the node has no output")?;
        self.running[id] = Some(node);
        thread::spawn(move || {
            BufReader::new(messages).lines().map_while(Result::ok).for_each(|line| screen.print(&line));
        });
        Ok(())
    }

    /// Ends a node at once, as a loss of power does.
    fn kill(&mut self, id: usize) {
        if let Some(mut node) = self.running[id].take() {
            // Both fail only if the process has ended.
            let _ = node.kill();
            let _ = node.wait();
        }
    }
}

impl Drop for Nodes<'_> {
    fn drop(&mut self) {
        (0..self.running.len()).for_each(|id| self.kill(id));
    }
}

/// The output. On a terminal, the first lines are a table, and the others scroll.
#[derive(Clone, Copy)]
struct Screen {
    is_terminal: bool,
}

impl Screen {
    fn new(nodes: usize) -> Self {
        let screen = Self { is_terminal: io::stdout().is_terminal() && io::stdin().is_terminal() };
        let first = nodes + 3;
        // Clear the screen, and let only the lines below the table scroll.
        screen.control(&format!("\x1b[2J\x1b[{first}r\x1b[{first};1H"));
        screen
    }

    fn control(self, sequence: &str) {
        if self.is_terminal {
            let mut out = io::stdout().lock();
            let _ = out.write_all(sequence.as_bytes()).and_then(|()| out.flush());
        }
    }

    fn print(self, line: &str) {
        let _ = writeln!(io::stdout(), "{line}");
    }

    /// Shows the status of all nodes, one per line.
    fn show_table(self, status: &str) {
        let heading =
            format!("\x1b[1m{:<8}{:<24}{:>8}{:>10}{:>10}\x1b[0m", "node", "role", "term", "applied", "snapshot");
        let rows = status.lines().map(table_row);
        let lines: String = [heading].into_iter().chain(rows).map(|line| format!("{line}\x1b[K\r\n")).collect();
        // Save the position of the cursor, go to the first line, and come back.
        self.control(&format!("\x1b7\x1b[1;1H{lines}\x1b8"));
    }

    /// Lets the whole screen scroll again.
    fn close(self) {
        self.control("\x1b7\x1b[r\x1b8\r\n");
    }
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
