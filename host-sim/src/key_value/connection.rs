//! The connection of a client to one node.

use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use super::addresses::Address;
use super::token::{Token, is_local};

/// The times after which a node counts as dead: without a connection, and without a reply.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// How often a client that waits for a reply can tell the user about it.
const TICK: Duration = Duration::from_millis(250);

/// Size in bytes of the longest reply.
const REPLY_LIMIT: u64 = 16 * 1024;

/// A connection that carries one line for each request and each reply.
pub(crate) struct Connection(BufReader<TcpStream>);

impl Connection {
    pub(crate) fn open(address: &Address) -> io::Result<Self> {
        let mut connected = Err(ErrorKind::AddrNotAvailable.into());
        for address in address.resolve().map_err(io::Error::other)? {
            connected = connected.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT));
        }
        let stream = connected?;
        stream.set_read_timeout(Some(TICK))?;
        stream.set_nodelay(true)?;
        Ok(Self(BufReader::new(stream)))
    }

    /// Presents the token. A refusal has the kind `PermissionDenied`, and the node's reason.
    pub(crate) fn authenticate(mut self, token: Token) -> io::Result<Self> {
        let stream = self.0.get_ref();
        // The token must not cross the network in vain.
        let asks_first = !is_local(stream.local_addr()?.ip(), stream.peer_addr()?.ip());
        for line in asks_first.then(|| "auth".into()).into_iter().chain([format!("auth {token}")]) {
            match self.ask(&line, || ())?.strip_prefix("refused ") {
                // Before version 3, a node serves everyone.
                Some(reason) if reason.starts_with("unknown command") => break,
                Some(reason) => return Err(io::Error::new(ErrorKind::PermissionDenied, reason)),
                None => {}
            }
        }
        Ok(self)
    }

    /// Returns `false` if the node is known to have closed the connection.
    pub(crate) fn is_open(&self) -> bool {
        let stream = self.0.get_ref();
        let peeked = stream.set_nonblocking(true).and_then(|()| stream.peek(&mut [0]));
        stream.set_nonblocking(false).is_ok() && peeked.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
    }

    pub(crate) fn send(&mut self, line: &str) -> io::Result<()> {
        self.0.get_mut().write_all(format!("{line}\n").as_bytes())
    }

    /// Sends a line and waits for the reply. Calls `tick` now and then meanwhile.
    pub(crate) fn ask(&mut self, line: &str, mut tick: impl FnMut()) -> io::Result<String> {
        self.send(line)?;
        let (began, mut reply, mut input) = (Instant::now(), Vec::new(), self.0.by_ref().take(REPLY_LIMIT));
        while began.elapsed() < REPLY_TIMEOUT {
            match input.read_until(b'\n', &mut reply) {
                Ok(_) if reply.ends_with(b"\n") => return Ok(String::from_utf8_lossy(&reply).trim_end().into()),
                Ok(_) => return Err(ErrorKind::ConnectionAborted.into()),
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => tick(),
                Err(error) => return Err(error),
            }
        }
        Err(ErrorKind::TimedOut.into())
    }
}
