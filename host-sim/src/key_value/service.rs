//! The server for clients: one line of text for each request and each reply, over TCP. Every node
//! serves clients.
//!
//! The guide describes the protocol, and how it may change: `drivers/PROTOCOL.md` in the
//! repository, or `quoring::guide::protocol`.

use std::cell::Cell;
use std::io;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

use embassy_futures::select::{Either, select};
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_sync::semaphore::{FairSemaphore, Semaphore};
use futures_lite::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use quoring::client::{Lost, SessionId};
use quoring::event_loop::{LoopClock, TcpStream};
use quoring::host::CLIENTS;
use quoring::members::MembersError;
use quoring::{Clock, Duration, Members, Node, ProposeError, Refused, Response};

use super::applier::map;
use super::command::{MapCommand, check_key};
use super::input::MARK;
use super::messages::one_line;
use super::node::Host;
use super::options::parse_id;
use super::status;
use super::stop::is_stopping;
use super::token::{Token, is_local};

/// The version of the protocol.
const VERSION: u32 = 3;

/// Size in bytes of the longest line.
const LINE_LIMIT: u64 = 2048;

/// How long a client waits on a node without a leader. Then it can try another node.
const TIMEOUT: Duration = Duration::from_millis(2000);

/// Whether the node has caught up with a leader since its start.
static HAS_STARTED: AtomicBool = AtomicBool::new(false);

/// How long a client waits for that, and the polling interval. Other nodes may already be serving.
const START_TIMEOUT: Duration = Duration::from_millis(100);
const START_PAUSE: Duration = Duration::from_millis(10);

/// The slots for commands that wait on this node, and a queue for up to 256 more. If these were
/// told to retry at once, their clients would keep a busy node from its work.
static PLACES: FairSemaphore<CriticalSectionRawMutex, 256> = FairSemaphore::new(CLIENTS);

/// How long a command stays in that queue. Then the node refuses it if it is still full.
const QUEUE_TIME: Duration = Duration::from_millis(100);

/// The number of commands that have no reply yet.
static COMMANDS: AtomicUsize = AtomicUsize::new(0);

/// One of these. Its connection may be closed at any time.
struct CountedCommand;

impl CountedCommand {
    fn new() -> Self {
        COMMANDS.fetch_add(1, Ordering::Relaxed);
        Self
    }
}

impl Drop for CountedCommand {
    fn drop(&mut self) {
        COMMANDS.fetch_sub(1, Ordering::Relaxed);
    }
}

#[derive(Clone)]
pub(crate) struct Service {
    node: Node<'static, Host>,
    clock: LoopClock,
    /// The node's address, unless it serves other machines too.
    only_at: Option<IpAddr>,
}

/// What the node knows about the client of a connection.
pub(super) struct Caller {
    address: IpAddr,
    /// The token that it has presented. A key rotation can end its validity.
    token: Cell<Option<Token>>,
    last_request: Cell<Instant>,
}

impl Caller {
    pub(super) fn new(address: IpAddr) -> Self {
        Self { address, token: Cell::new(None), last_request: Cell::new(Instant::now()) }
    }

    /// Returns a key that is lowest for the connection to close first: a stranger's, and then the
    /// one that has been silent longest.
    pub(super) fn rank(&self) -> impl Ord + use<> {
        (self.token.get().is_some(), self.last_request.get())
    }
}

/// A reply other than `ok`.
enum Failure {
    Refused(String),
    Retry(String),
    Lost(String),
}

impl Service {
    pub(crate) const fn new(node: Node<'static, Host>, clock: LoopClock, only_at: Option<IpAddr>) -> Self {
        Self { node, clock, only_at }
    }

    /// Returns the number of commands that have no reply yet.
    pub(crate) fn commands() -> usize {
        COMMANDS.load(Ordering::Relaxed)
    }

    /// Waits until the node has caught up for the first time, and lets its clients in.
    pub(super) async fn catch_up(self) {
        while self.node.read().await.is_err() {
            self.sleep(START_PAUSE).await;
        }
        HAS_STARTED.store(true, Ordering::Relaxed);
    }

    /// Serves a client until it leaves, and notes the time of each request.
    pub(super) async fn serve(&self, client: TcpStream, caller: &Caller) -> io::Result<()> {
        let (mut client, mut line) = (BufReader::new(client), Vec::new());
        while read_line(&mut client, &mut line).await? {
            caller.last_request.set(Instant::now());
            let reply = if line.ends_with(b"\n") {
                self.reply(&line, caller).await
            } else {
                while read_line(&mut client, &mut line).await? && !line.ends_with(b"\n") {}
                Err(refuse(format!("the line is longer than {LINE_LIMIT} bytes or has no end")))
            };
            let reply = match reply {
                Ok(response) => format!("ok {response}\n"),
                Err(Failure::Refused(reason)) => format!("refused {}\n", one_line(&reason)),
                Err(Failure::Retry(reason)) => format!("retry {reason}\n"),
                Err(Failure::Lost(reason)) => format!("lost {reason}\n"),
            };
            client.write_all(reply.as_bytes()).await?;
        }
        Ok(())
    }

    async fn reply(&self, line: &[u8], caller: &Caller) -> Result<String, Failure> {
        let line = str::from_utf8(line).map_err(|_| refuse("the line is not valid UTF-8"))?;
        // Editors on Windows begin a file with a byte order mark.
        let line = line.trim_start_matches(MARK).trim();
        let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
        match (word, rest.trim()) {
            ("version", "") => Ok(VERSION.to_string()),
            ("status", "") => Ok(status::line(self.node)),
            ("auth", token) => self.authenticate(caller, token),
            // Other nodes send this to find out whether this one works, and get no value.
            ("get", "ready") if self.check_access(caller).is_err() => {
                self.await_read().await?;
                Ok("hidden, because this connection has no valid token".into())
            }
            _ if let Err(refusal) = self.check_access(caller) => Err(refusal),
            ("open", "") => {
                self.await_start().await?;
                Ok(self.with_timeout(self.node.session()).await?.id().to_string())
            }
            ("version" | "open" | "status", _) => Err(refuse(format!("usage: {word}"))),
            ("in", _) if is_stopping() => Err(Failure::Retry("this node is stopping".into())),
            ("in", request) => {
                let (session, number, command) = parse_write(request).map_err(refuse)?;
                self.await_start().await?;
                let _place = select(PLACES.acquire(1), self.sleep(QUEUE_TIME)).await;
                let _counted = CountedCommand::new();
                let response = self.with_timeout(self.execute(session, number, command)).await;
                Ok(String::from_utf8_lossy(&response?).into())
            }
            ("close", session) => {
                self.node.resume_session(session.parse().map_err(|_| refuse("usage: close SESSION"))?, 1).release();
                Ok("closed".into())
            }
            ("get", key) if key.is_empty() || key.contains(' ') => Err(refuse("usage: get KEY")),
            ("get", key) => {
                check_key(key).map_err(refuse)?;
                self.await_read().await?;
                Ok(map().get(key).map_or("not found".into(), |value| format!("value {value}")))
            }
            // Only the leader can change the voters. The client asks all nodes for it.
            ("members", ids) => {
                let voters = ids.split(',').map(str::trim).map(parse_id).collect::<Result<_, _>>().map_err(refuse)?;
                self.with_timeout(self.node.set_members(Members::voters(voters))).await?;
                Ok(voters.to_string())
            }
            _ => {
                MapCommand::parse(line).map_err(refuse)?;
                Err(refuse(format!("{word} needs a session: use open, then in SESSION NUMBER {line}")))
            }
        }
    }

    /// Handles `auth`. Without a token, the client only asks whether it may send one.
    fn authenticate(&self, caller: &Caller, token: &str) -> Result<String, Failure> {
        self.check_machine(caller)?;
        if token.is_empty() {
            return Ok("send the token".into());
        }
        caller.token.set(token.parse().ok().filter(|token: &Token| token.is_accepted()));
        self.check_access(caller).map(|()| "authenticated".into())
    }

    fn check_machine(&self, caller: &Caller) -> Result<(), Failure> {
        if self.only_at.is_some_and(|own| !is_local(own, caller.address)) {
            let way_out = "run the client there, use a tunnel, or start the node with --unencrypted-remote-clients";
            return Err(refuse(format!("this node serves only its own machine: {way_out}")));
        }
        Ok(())
    }

    fn check_access(&self, caller: &Caller) -> Result<(), Failure> {
        self.check_machine(caller)?;
        if !caller.token.get().is_some_and(Token::is_accepted) {
            let id = self.node.status().id;
            return Err(refuse(format!(
                "the token is missing or wrong: first send `auth TOKEN`, with the result of `quoring control {id} token`"
            )));
        }
        Ok(())
    }

    /// Waits until the map is up to date.
    async fn await_read(&self) -> Result<(), Failure> {
        self.await_start().await?;
        self.with_timeout(self.node.read()).await.map(drop)
    }

    /// Executes a command in a session. After a timeout it may still take effect. The client can
    /// safely send it again, to any node.
    async fn execute(&self, session: SessionId, number: u32, command: &str) -> Result<Response, ProposeError> {
        let snapshot = self.node.status().snapshot;
        match self.node.resume_session(session, number).propose(command.as_bytes()).await {
            // Clients assume that an attempt had no effect if it finds its session expired. But a
            // snapshot from the leader may cover both the command and the expiry.
            Err(ProposeError::Lost(Lost::SessionExpired)) if self.node.status().snapshot != snapshot => {
                Err(ProposeError::Lost(Lost::Superseded))
            }
            outcome => outcome,
        }
    }

    /// Waits for a moment until the node has started.
    async fn await_start(&self) -> Result<(), Failure> {
        let began = self.clock.now();
        while !HAS_STARTED.load(Ordering::Relaxed) {
            if self.clock.now() - began >= START_TIMEOUT {
                return Err(self.retry("this node has not caught up since its start".into()));
            }
            self.sleep(START_PAUSE).await;
        }
        Ok(())
    }

    /// Waits for an outcome for a limited time.
    async fn with_timeout<T>(&self, call: impl Future<Output = Result<T, impl Into<Failure>>>) -> Result<T, Failure> {
        let reason = match select(call, self.sleep(TIMEOUT)).await {
            Either::First(outcome) => match outcome.map_err(Into::into) {
                Err(Failure::Retry(reason)) => reason,
                outcome => return outcome,
            },
            Either::Second(()) => "the request is not complete yet".into(),
        };
        Err(self.retry(reason))
    }

    /// Returns the reply `retry`, and adds to the reason what the node waits for.
    fn retry(&self, reason: String) -> Failure {
        let wait = status::wait(self.node).map(|wait| format!("; node {} {wait}", self.node.status().id));
        Failure::Retry(reason + &wait.unwrap_or_default())
    }

    pub(super) async fn sleep(&self, duration: Duration) {
        self.clock.sleep_until(self.clock.now() + duration).await;
    }
}

/// Reads a line, or as much of it as the limit allows. Returns `false` at the end of the input.
async fn read_line(client: &mut BufReader<TcpStream>, line: &mut Vec<u8>) -> io::Result<bool> {
    line.clear();
    Ok(client.take(LINE_LIMIT).read_until(b'\n', line).await? > 0)
}

/// Parses `SESSION NUMBER COMMAND`.
fn parse_write(request: &str) -> Result<(SessionId, u32, &str), String> {
    let mut words = request.splitn(3, ' ');
    let session = words.next().and_then(|word| word.parse().ok());
    let number = words.next().and_then(|word| word.parse().ok()).filter(|&number| number > 0);
    let session = session.ok_or("usage: in SESSION NUMBER COMMAND; use open to get a session")?;
    let number = number.ok_or("NUMBER must be 1 for the first command of a session, then 2, 3, ...")?;
    let command = words.next().unwrap_or_default();
    MapCommand::parse(command).map(|_| (session, number, command))
}

fn refuse(reason: impl ToString) -> Failure {
    Failure::Refused(reason.to_string())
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
            MembersError::UnknownNodes(_) | MembersError::NoVoters | MembersError::NoQuorum => refuse(error),
            _ => Self::Retry(error.to_string()),
        }
    }
}

impl From<Refused> for Failure {
    fn from(refused: Refused) -> Self {
        match refused {
            Refused::TooLarge { .. } | Refused::Rejected(_) => refuse(refused),
            _ => Self::Retry(refused.to_string()),
        }
    }
}
