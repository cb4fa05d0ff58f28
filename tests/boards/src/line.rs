//! The host's end of a board's client line, with one request at a time.

use std::os::fd::BorrowedFd;

use crate::*;

/// A message from the board.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Message {
    /// The node with this number has started.
    Ready(u8),
    /// The node could not start, for this reason.
    Failed(String),
    Answer(Answer),
}

#[derive(Debug)]
pub struct Line {
    stream: BufReader<UnixStream>,
    received: Vec<u8>,
    /// The number of the last request.
    id: u32,
    /// Whether the board has ended.
    pub is_closed: bool,
}

impl Line {
    pub fn new(stream: UnixStream) -> Result<Self> {
        stream.set_nonblocking(true)?;
        Ok(Self { stream: BufReader::new(stream), received: Vec::new(), id: 0, is_closed: false })
    }

    /// Sends a request without waiting for the answer.
    pub fn send(&mut self, request: &str) -> Result<()> {
        self.id += 1;
        let line = format!("{} {request}\n", self.id);
        // A socket buffers kilobytes, and it holds one line at a time, so this never blocks.
        let sent = self.stream.get_mut().write_all(line.as_bytes()).inspect_err(|_| self.is_closed = true);
        sent.with_context(|| format!("cannot send `{request}`"))
    }

    /// Returns the next message if there is one.
    pub fn receive(&mut self) -> Result<Option<Message>> {
        if self.stream.read_until(b'\n', &mut self.received).is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
            return Ok(None);
        }
        let line = String::from_utf8_lossy(&std::mem::take(&mut self.received)).into_owned();
        self.is_closed = !line.ends_with('\n');
        ensure!(!self.is_closed, "the board is gone; its last message is `{line}`");
        self.parse(line.trim_end()).map(Some).with_context(|| format!("the board sent `{}`", line.trim_end()))
    }

    fn wait(&mut self) -> Result<Message> {
        wait::until("the board sends a message", || match self.receive()? {
            None => wait::readable([self.as_fd()], Duration::from_secs(1)).map(|()| None),
            message => Ok(message),
        })
    }

    /// Waits until this node has started and answers requests.
    pub fn ready(&mut self, node: u8) -> Result<()> {
        let message = self.wait()?;
        ensure!(message == Message::Ready(node), "node {node} does not start: {message:?}");
        Ok(())
    }

    /// Sends a request and waits for its answer.
    pub fn ask(&mut self, request: &str) -> Result<Answer> {
        self.send(request)?;
        match self.wait()? {
            Message::Answer(answer) => Ok(answer),
            other => bail!("{other:?} as answer to `{request}`"),
        }
    }

    /// Writes a new value to a register. Returns whether it is acknowledged.
    pub fn put(&mut self, key: u8, history: &mut History) -> Result<bool> {
        let put = history.put(key);
        history.written(put, &self.ask(&put.request())?)
    }

    /// Reads a register. Returns whether the answer is a value.
    pub fn get(&mut self, key: u8, history: &mut History) -> Result<bool> {
        let get = history.get(key);
        history.read(get, &self.ask(&get.request())?)
    }

    /// Reads a register until the answer is a value.
    pub fn read_back(&mut self, key: u8, history: &mut History) -> Result<()> {
        wait::until("a register is read", || Ok(self.get(key, history)?.then_some(())))
    }

    pub fn status(&mut self, history: &mut History) -> Result<Status> {
        let answer = self.ask("status")?;
        let Answer::Status(status) = answer else { bail!("{answer:?} as answer to `status`") };
        history.status(&status).map(|()| status)
    }

    fn parse(&self, line: &str) -> Result<Message> {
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
        Answer::parse(rest).map(Message::Answer)
    }
}

impl AsFd for Line {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.get_ref().as_fd()
    }
}
