//! The host's end of a board's client line, with one request at a time.

use std::io::{ErrorKind, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use crate::answer::Answer;
use crate::wait;

/// A message from the board.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Message {
    /// The node with this number has started.
    Ready(u8),
    /// The node could not start, for this reason.
    Failed(String),
    /// The answer to the pending request.
    Answer(Answer),
}

/// The host's end of a client line.
#[derive(Debug)]
pub struct Line {
    stream: UnixStream,
    received: Vec<u8>,
    id: u32,
    /// The last request, until it is answered.
    pending: Option<String>,
}

impl Line {
    /// Creates a line over this connection.
    pub fn new(stream: UnixStream) -> Result<Self> {
        stream.set_nonblocking(true)?;
        Ok(Self { stream, received: Vec::new(), id: 0, pending: None })
    }

    /// Sends a request without waiting for the answer.
    pub fn send(&mut self, request: &str) -> Result<()> {
        ensure!(self.pending.is_none(), "`{request}` while another request is pending: {:?}", self.pending);
        self.id += 1;
        let line = format!("{} {request}\n", self.id);
        // A socket buffers kilobytes, and it holds one line at a time, so this never blocks.
        self.stream.write_all(line.as_bytes()).with_context(|| format!("cannot send `{request}`"))?;
        self.pending = Some(request.into());
        Ok(())
    }

    /// Returns the next message if there is one.
    pub fn receive(&mut self) -> Result<Option<Message>> {
        loop {
            if let Some(end) = self.received.iter().position(|&byte| byte == b'\n') {
                let line: Vec<u8> = self.received.drain(..=end).collect();
                let line = String::from_utf8_lossy(&line);
                let message =
                    self.parse(line.trim_end()).with_context(|| format!("the board sent `{}`", line.trim_end()))?;
                return Ok(Some(message));
            }
            let mut bytes = [0; 4096];
            match self.stream.read(&mut bytes) {
                Ok(0) => bail!("the board is gone; its last message is `{}`", String::from_utf8_lossy(&self.received)),
                Ok(length) => self.received.extend_from_slice(&bytes[..length]),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(None),
                Err(error) => return Err(error).context("the board has ended"),
            }
        }
    }

    /// Waits for the next message.
    pub fn wait(&mut self) -> Result<Message> {
        wait::until("the board sends a message", || match self.receive()? {
            None => wait::readable([self.as_fd()], Duration::from_secs(1)).map(|()| None),
            message => Ok(message),
        })
    }

    /// Sends a request and waits for its answer.
    pub fn ask(&mut self, request: &str) -> Result<Answer> {
        self.send(request)?;
        match self.wait()? {
            Message::Answer(answer) => Ok(answer),
            other => bail!("{other:?} as answer to `{request}`"),
        }
    }

    fn parse(&mut self, line: &str) -> Result<Message> {
        let (id, rest) = line.split_once(' ').context("no request number")?;
        let id: u32 = id.parse().context("no request number")?;
        if id == 0 {
            return match rest.split_once(' ') {
                Some(("ready", node)) => Ok(Message::Ready(node.parse().context("no node number")?)),
                Some(("failed", reason)) => Ok(Message::Failed(reason.into())),
                _ => bail!("neither `ready` nor `failed`"),
            };
        }
        ensure!(id == self.id, "the answer to another request than {}", self.id);
        let request = self.pending.take().context("an answer without a request")?;
        Ok(Message::Answer(Answer::parse(rest).with_context(|| format!("as answer to `{request}`"))?))
    }
}

impl AsFd for Line {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }
}
