//! The server for clients: one line of text for each request and each reply, over TCP. Every node
//! serves clients.
//!
//! The guide describes the protocol, and how it may change: `drivers/guide/protocol.md` in the
//! repository, or `quoring::guide::protocol`.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use async_io::Timer;
use embassy_futures::select::{Either, select};
use futures_lite::future::block_on;
use quoring::{Lost, Members, MembersError, Node, NodeSet, ProposeError, Refused, SessionId};

use super::command::{Command, check_key};
use super::node::{Host, map};
use super::options::parse_id;
use super::status;

/// The version of the protocol.
const VERSION: u32 = 2;

/// Size in bytes of the longest line.
const LINE_LIMIT: u64 = 2048;

/// How long a client waits on a node without a leader. Then it can try another node.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The pause after a connection that could not be accepted.
const PAUSE: Duration = Duration::from_millis(100);

#[derive(Clone, Copy)]
pub(crate) struct Service {
    node: Node<'static, Host>,
}

/// A request of a client.
enum Request<'l> {
    Version,
    Open,
    Execute { session: SessionId, number: u32, command: &'l str },
    Close { session: SessionId },
    Get { key: &'l str },
    Members { voters: NodeSet },
    Status,
}

/// A reply other than `ok`.
enum Failure {
    Refused(String),
    Retry(String),
    Lost(String),
}

impl Service {
    pub(crate) const fn new(node: Node<'static, Host>) -> Self {
        Self { node }
    }

    /// Accepts clients and serves each one on its own thread.
    pub(crate) fn accept(self, clients: &TcpListener) {
        for client in clients.incoming() {
            let Ok(client) = client else {
                // The process probably has too many open files. Wait until a client disconnects.
                thread::sleep(PAUSE);
                continue;
            };
            // If there is no thread for this client, it is disconnected and can try again.
            drop(thread::Builder::new().spawn(move || self.serve(&client)));
        }
    }

    fn serve(self, client: &TcpStream) -> io::Result<()> {
        client.set_nodelay(true)?;
        let (mut lines, mut client) = (BufReader::new(client), client);
        loop {
            let mut line = Vec::new();
            if lines.by_ref().take(LINE_LIMIT).read_until(b'\n', &mut line)? == 0 {
                return Ok(());
            }
            let reply = if line.ends_with(b"\n") {
                self.reply(&line)
            } else {
                lines.skip_until(b'\n')?;
                Err(Failure::Refused(format!("the line is longer than {LINE_LIMIT} bytes or has no end")))
            };
            let reply = match reply {
                Ok(response) => format!("ok {response}\n"),
                Err(Failure::Refused(reason)) => format!("refused {reason}\n"),
                Err(Failure::Retry(reason)) => format!("retry {reason}\n"),
                Err(Failure::Lost(reason)) => format!("lost {reason}\n"),
            };
            client.write_all(reply.as_bytes())?;
        }
    }

    fn reply(self, line: &[u8]) -> Result<String, Failure> {
        let line = str::from_utf8(line).map_err(|_| Failure::Refused("the line is not valid UTF-8".into()))?;
        // Editors on Windows begin a file with a byte order mark.
        match Request::parse(line.trim_start_matches('\u{FEFF}').trim()).map_err(Failure::Refused)? {
            Request::Version => Ok(VERSION.to_string()),
            Request::Open => self.open(),
            Request::Execute { session, number, command } => self.execute(session, number, command),
            Request::Close { session } => Ok(self.close(session)),
            Request::Get { key } => self.get(key),
            Request::Members { voters } => self.set_members(voters),
            Request::Status => Ok(status::line(self.node)),
        }
    }

    fn open(self) -> Result<String, Failure> {
        let session = self.with_timeout(self.node.session())?;
        Ok(session.id().to_string())
    }

    /// Executes a command in a session. After a timeout it may still take effect. The client can
    /// safely send it again, to any node.
    fn execute(self, session: SessionId, number: u32, command: &str) -> Result<String, Failure> {
        let response = self.with_timeout(async {
            let snapshot = self.node.status().snapshot;
            match self.node.resume_session(session, number).propose(command.as_bytes()).await {
                // Clients rely on it that an attempt which finds its session expired had no effect.
                // But a snapshot from the leader may cover both the command and the expiry.
                Err(ProposeError::Lost(Lost::SessionExpired)) if self.node.status().snapshot != snapshot => {
                    Err(ProposeError::Lost(Lost::Superseded))
                }
                outcome => outcome,
            }
        })?;
        Ok(String::from_utf8_lossy(&response).into())
    }

    fn close(self, session: SessionId) -> String {
        self.node.resume_session(session, 1).release();
        "closed".into()
    }

    /// Reads a value. Waits first until the map of this node is up to date.
    fn get(self, key: &str) -> Result<String, Failure> {
        self.with_timeout(self.node.read())?;
        Ok(map().get(key).map_or("not found".into(), |value| format!("value {value}")))
    }

    /// Changes the voters. The leader of the cluster can do this; the client asks all nodes for it.
    fn set_members(self, voters: NodeSet) -> Result<String, Failure> {
        self.with_timeout(self.node.set_members(Members::voters(voters)))?;
        Ok(voters.to_string())
    }

    /// Waits for an outcome for a limited time. If there is none, or the node cannot take the
    /// request now, the reason says what the node waits for.
    fn with_timeout<T, E: Into<Failure>>(self, outcome: impl Future<Output = Result<T, E>>) -> Result<T, Failure> {
        let reason = match block_on(select(outcome, Timer::after(TIMEOUT))) {
            Either::First(outcome) => match outcome.map_err(Into::into) {
                Err(Failure::Retry(reason)) => reason,
                outcome => return outcome,
            },
            Either::Second(_) => "the request is not complete yet".into(),
        };
        Err(Failure::Retry(match status::wait(self.node) {
            Some(wait) => format!("{reason}; node {} {wait}", self.node.status().id),
            None => reason,
        }))
    }
}

impl<'l> Request<'l> {
    fn parse(line: &'l str) -> Result<Self, String> {
        let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
        let rest = rest.trim();
        match word {
            "version" if rest.is_empty() => Ok(Self::Version),
            "open" if rest.is_empty() => Ok(Self::Open),
            "status" if rest.is_empty() => Ok(Self::Status),
            "version" | "open" | "status" => Err(format!("usage: {word}")),
            "close" => Ok(Self::Close { session: rest.parse().map_err(|_| "usage: close SESSION")? }),
            "get" if !rest.is_empty() && !rest.contains(' ') => Ok(Self::Get { key: check_key(rest)? }),
            "get" => Err("usage: get KEY".into()),
            "members" => {
                let ids: Result<_, _> = rest.split(',').map(|id| parse_id(id.trim())).collect();
                Ok(Self::Members { voters: ids? })
            }
            "in" => {
                let mut words = rest.splitn(3, ' ');
                let session = words.next().and_then(|word| word.parse().ok());
                let number = words.next().and_then(|word| word.parse().ok()).filter(|&number| number > 0);
                let session = session.ok_or("usage: in SESSION NUMBER COMMAND; use open to get a session")?;
                let number = number.ok_or("NUMBER must be 1 for the first command of a session, then 2, 3, ...")?;
                let command = words.next().unwrap_or_default();
                Command::parse(command)?;
                Ok(Self::Execute { session, number, command })
            }
            _ => match Command::parse(line) {
                Ok(_) => Err(format!("{word} needs a session: use open, then in SESSION NUMBER {line}")),
                Err(reason) => Err(reason),
            },
        }
    }
}

impl From<ProposeError> for Failure {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::Refused(refused) => refused.into(),
            ProposeError::Lost(lost @ (Lost::SessionExpired | Lost::Superseded)) => Self::Lost(lost.to_string()),
            ProposeError::Lost(lost) => Self::Retry(lost.to_string()),
        }
    }
}

impl From<MembersError> for Failure {
    fn from(error: MembersError) -> Self {
        match error {
            MembersError::Refused(refused) => refused.into(),
            MembersError::UnknownNodes(_) | MembersError::NoVoters | MembersError::NoQuorum => {
                Self::Refused(error.to_string())
            }
            _ => Self::Retry(error.to_string()),
        }
    }
}

impl From<Refused> for Failure {
    fn from(refused: Refused) -> Self {
        match refused {
            Refused::TooLarge { .. } | Refused::Rejected(_) => Self::Refused(refused.to_string()),
            _ => Self::Retry(refused.to_string()),
        }
    }
}
