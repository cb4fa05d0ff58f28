//! A client that retries each command on one node after another, until it gets a response.

use std::collections::BTreeSet;
use std::error::Error;
use std::io::{self, Write};

use quoring::client::Lost;

use super::addresses::{Address, check_zone};
use super::command::MapCommand;
use super::connection::Connection;
use super::input::{self, CommandLine};
use super::options::ClientOptions;
use super::token::Token;
use super::waiting::Waiting;

/// The end of the status of a node that is silent. No value has a space.
const NO_REPLY: &str = ": no reply";

/// Runs the command, or all lines of standard input, and prints the responses. Continues after a
/// refused command, but fails at the end.
pub(crate) fn run(options: ClientOptions) -> Result<(), Box<dyn Error>> {
    let ClientOptions { addresses, first, token, command } = options;
    addresses.iter().filter_map(Address::fixed).try_for_each(check_zone)?;
    if !addresses.iter().any(|address| address.resolve().is_ok()) {
        addresses[0].resolve().map_err(|reason| format!("{reason}; correct --peers, or use IP addresses"))?;
    }
    let mut client = StoreClient::new(addresses, first, token);
    let mut refused = 0;
    let mut execute = |command: Result<String, String>, place: &str| -> Result<(), Box<dyn Error>> {
        let outcome = match command {
            Ok(command) => client.execute(&command).map_err(|error| format!("{error}{place}"))?,
            Err(reason) => Err(reason),
        };
        match outcome {
            Ok(response) if is_silence(&response) => {
                writeln!(io::stdout(), "{response}")?;
                say!("refused: no node replies; check --peers, and that the nodes run{place}");
                refused += 1;
            }
            Ok(response) => writeln!(io::stdout(), "{response}")?,
            Err(reason) => {
                say!("refused: {reason}{place}");
                refused += 1;
            }
        }
        Ok(())
    };
    if let Some(command) = command {
        execute(Ok(command), "")?;
    } else {
        for line in input::commands() {
            let CommandLine { number, text } = line?;
            execute(text, &format!(" (line {number})"))
                .map_err(|why| format!("{why}\nlater lines were not executed"))?;
        }
    }
    client.close();
    if refused == 0 { Ok(()) } else { Err(format!("number of refused commands: {refused}").into()) }
}

/// Returns whether this is the status of a cluster of which no node has replied.
fn is_silence(response: &str) -> bool {
    response.lines().all(|line| line.ends_with(NO_REPLY)) && !response.is_empty()
}

/// A client with a session.
pub(crate) struct StoreClient {
    cluster: Cluster,
    /// The id of the session and the number of its next command.
    session: Option<(String, u32)>,
}

/// The cluster, with a connection to one node at a time.
struct Cluster {
    addresses: Vec<Address>,
    /// The index of the current node.
    node: usize,
    connection: Option<Connection>,
    /// The token, or why there is none.
    token: Result<Token, String>,
}

/// The response to a command, or the reason why it was refused.
pub(crate) type CommandOutcome = Result<String, String>;

/// The reply `lost`: the session cannot tell the outcome of a command.
struct LostReply {
    reason: String,
    /// Whether an earlier attempt may have reached a node.
    was_repeated: bool,
}

impl StoreClient {
    /// Returns a client that connects to the node at index `first` first.
    pub(crate) const fn new(addresses: Vec<Address>, first: usize, token: Result<Token, String>) -> Self {
        Self { cluster: Cluster { addresses, node: first, connection: None, token }, session: None }
    }

    /// Executes a command. Waits until a node responds. An error means that the outcome is unknown.
    pub(crate) fn execute(&mut self, command: &str) -> Result<CommandOutcome, String> {
        // Nodes expect one line, with spaces between its words.
        let words: Vec<_> = command.split_whitespace().collect();
        let command = words.join(" ");
        match words[..] {
            ["status", ..] => Ok(Ok(self.cluster.status())),
            ["get" | "members", ..] => self.cluster.request(&command, &mut Waiting::new()).map_err(|lost| lost.reason),
            _ => self.write(&command),
        }
    }

    /// Tells the cluster that the session of this client may be replaced. It is only a hint, so a
    /// failure does not matter.
    pub(crate) fn close(mut self) {
        if let (Some((session, _)), &Ok(token)) = (self.session, &self.cluster.token) {
            let _ = self.cluster.connect(token).and_then(|connection| connection.send(&format!("close {session}")));
        }
    }

    /// Runs a command in a session. It can therefore be repeated safely after a lost response.
    fn write(&mut self, command: &str) -> Result<CommandOutcome, String> {
        if let Err(reason) = MapCommand::parse(command) {
            return Ok(Err(reason)); // Before a session is opened for it.
        }
        let mut waiting = Waiting::new();
        loop {
            let (session, number) = match self.session.take() {
                Some(session) => session,
                None => {
                    let opened = self.cluster.request("open", &mut waiting).unwrap_or_else(|lost| Err(lost.reason));
                    let Ok(id) = opened else { return Ok(opened) };
                    say!("session {id}");
                    (id, 1)
                }
            };
            let line = format!("in {session} {number} {command}");
            let LostReply { reason, was_repeated } = match self.cluster.request(&line, &mut waiting) {
                Ok(outcome) => {
                    // A refused command did not use its number.
                    self.session = Some((session, number + u32::from(outcome.is_ok())));
                    return Ok(outcome);
                }
                Err(lost) => lost,
            };
            // Only an attempt that meets an expired session is known to have had no effect.
            if was_repeated || reason != Lost::SessionExpired.to_string() {
                let key = command.split(' ').nth(1).unwrap_or_default();
                return Err(format!(
                    "{reason}\nthe outcome of `{command}` is unknown: see with `get {key}` whether it took effect, \
                     before you send it again"
                ));
            }
            waiting.pause();
        }
    }
}

impl Cluster {
    /// Sends a line to one node after the other until it is executed or refused.
    fn request(&mut self, line: &str, waiting: &mut Waiting) -> Result<CommandOutcome, LostReply> {
        let token = match &self.token {
            Ok(token) => *token,
            Err(reason) => return Ok(Err(reason.clone())),
        };
        let (mut sent, mut denials) = (0_u64, BTreeSet::new());
        loop {
            let node = self.node;
            let connection = self.connect(token).inspect(|_| sent += 1);
            let reply = connection.and_then(|connection| connection.ask(line, || waiting.report(node)));
            let address = &self.addresses[node];
            match reply.as_ref().map(|reply| reply.split_once(' ')) {
                Ok(Some(("ok", response))) => return Ok(Ok(response.into())),
                Ok(Some(("refused", reason))) => return Ok(Err(reason.into())),
                Ok(Some(("lost", reason))) => return Err(LostReply { reason: reason.into(), was_repeated: sent > 1 }),
                Ok(Some(("retry", reason))) => waiting.note_retry(node, reason),
                Ok(_) => waiting.note_retry(node, &format!("the program at {address} is not a node: check --peers")),
                Err(error) => {
                    // A node that does not serve this client is skipped, unless all are like that.
                    denials.extend((error.kind() == io::ErrorKind::PermissionDenied).then_some(node));
                    if sent == 0 && denials.len() == self.addresses.len() {
                        return Ok(Err(error.to_string()));
                    }
                    waiting.note_failure(node, address, error);
                }
            }
            waiting.report(node);
            self.switch_to(node + 1);
            waiting.pause();
        }
    }

    /// Returns the status of all nodes, one per line.
    fn status(&self) -> String {
        let lines = self.addresses.iter().enumerate().map(|(node, address)| {
            let reply = Connection::open(address).and_then(|mut connection| connection.ask("status", || ()));
            reply.unwrap_or_default().strip_prefix("ok ").map_or(format!("node {node}{NO_REPLY}"), String::from)
        });
        let status = lines.collect::<Vec<_>>().join("\n");
        if status.matches(": leader,").count() > 1 {
            say!(
                "warning: several nodes lead. If this lasts, they are separate clusters: after `quoring recover`, \
                 keep the log that it has changed, stop the other nodes, and delete their logs"
            );
        }
        status
    }

    fn switch_to(&mut self, node: usize) {
        (self.node, self.connection) = (node % self.addresses.len(), None);
    }

    /// Returns the connection to the current node. One that has ended is replaced: a command that
    /// is sent into it would count as one that may have arrived.
    fn connect(&mut self, token: Token) -> io::Result<&mut Connection> {
        let open = self.connection.take().filter(Connection::is_open);
        let reopen = || Connection::open(&self.addresses[self.node])?.authenticate(token);
        Ok(self.connection.insert(open.map_or_else(reopen, Ok)?))
    }
}
