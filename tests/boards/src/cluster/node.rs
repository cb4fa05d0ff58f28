//! A node of a cluster, with the client at its line.

use crate::*;

/// The pause between two requests to a follower. Emulated boards share the processors of the host.
const PAUSE: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Work {
    /// Write, read, and ask for the status.
    Load,
    Statuses,
    /// Read each register.
    ReadBack,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Request {
    Status,
    Put(Put),
    Get(Get),
    Halted,
    Members(u32),
    Command(&'static str),
}

/// A node, with or without power.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) id: u8,
    pub(super) flash: Flash,
    pub(super) image: PathBuf,
    pub(super) board: Option<Board>,
    pub(super) is_ready: bool,
    /// The reason why the node did not start.
    pub(super) failed: Option<String>,
    /// Whether the test expects that the node may not start.
    pub(super) may_fail: bool,
    /// The last status since the node started.
    pub(super) status: Option<Status>,
    /// The next register to read back.
    pub(super) next_read: u8,
    /// The voters that the client of a leader asks for, one bit each.
    pub(super) target: Option<u32>,
    /// The next request to the board, until it is answered.
    pub(super) command: Option<&'static str>,
    /// The number of boards. Each has its own registers.
    boards: u8,
    is_paused: bool,
    request: Option<(Request, Instant)>,
    next_request: Instant,
}

impl Node {
    pub(super) fn new(id: u8, boards: u8, image: &Path) -> Result<Self> {
        Ok(Self {
            id,
            flash: Flash::erased()?,
            image: image.into(),
            board: None,
            is_ready: false,
            failed: None,
            may_fail: false,
            status: None,
            next_read: 0,
            target: None,
            command: None,
            boards,
            is_paused: false,
            request: None,
            next_request: Instant::now(),
        })
    }

    pub(super) fn board(&mut self) -> Result<&mut Board> {
        self.board.as_mut().with_context(|| format!("board {} has no power", self.id))
    }

    /// Resets everything that ends with the power. An unanswered write may have been stored or not.
    pub(super) fn set_board(&mut self, board: Option<Board>) {
        (self.board, self.failed, self.status, self.request) = (board, None, None, None);
        (self.is_ready, self.is_paused, self.may_fail) = (false, false, false);
    }

    pub(super) fn pause(&mut self) -> Result<()> {
        self.is_paused = true;
        self.status = None;
        self.board()?.qemu.order("stop")
    }

    pub(super) fn resume(&mut self) -> Result<()> {
        self.is_paused = false;
        self.request.iter_mut().for_each(|(_, asked)| *asked = Instant::now());
        self.board()?.qemu.order("cont")
    }

    /// Returns the time of the next request, if one can be sent.
    pub(super) fn next_request_at(&self) -> Option<Instant> {
        (self.is_ready && !self.is_paused && self.request.is_none()).then_some(self.next_request)
    }

    /// Sends the next request if its time has come.
    pub(super) fn send_next(&mut self, work: Work, history: &mut History, rng: &mut Rng) -> Result<()> {
        if self.next_request_at().is_none_or(|time| time > Instant::now()) {
            return Ok(());
        }
        let request = self.next(work, history, rng);
        let text = match request {
            Request::Status => "status".into(),
            Request::Put(put) => put.request(),
            Request::Get(get) => get.request(),
            Request::Halted => "halted".into(),
            Request::Members(voters) => format!("members {voters}"),
            Request::Command(command) => command.into(),
        };
        self.board()?.line.send(&text)?;
        self.request = Some((request, Instant::now()));
        Ok(())
    }

    fn next(&self, work: Work, history: &mut History, rng: &mut Rng) -> Request {
        if let Some(command) = self.command {
            return Request::Command(command);
        }
        let Some(status) = &self.status else { return Request::Status };
        if status.role == "halted" {
            return Request::Halted;
        }
        if let Some(voters) = self.target.filter(|_| status.is_leader()) {
            return Request::Members(voters);
        }
        match work {
            Work::Load if status.is_leader() && rng.u8(..4) != 0 => {
                // Each client has its own registers, so each register has one writer.
                let own = rng.u8(..REGISTERS / self.boards);
                Request::Put(history.put(own * self.boards + self.id))
            }
            Work::Load if rng.bool() => Request::Get(history.get(rng.u8(..REGISTERS))),
            Work::ReadBack if self.next_read < REGISTERS => Request::Get(history.get(self.next_read)),
            _ => Request::Status,
        }
    }

    pub(super) fn receive(&mut self, history: &mut History) -> Result<()> {
        let Some(board) = &mut self.board else { return Ok(()) };
        // If QEMU has ended, its own message explains more.
        let Some(message) = board.line.receive().or_else(|error| board.qemu.alive().and(Err(error)))? else {
            let is_late = !self.is_paused && self.request.is_some_and(|(_, asked)| asked.elapsed() > TIMEOUT);
            ensure!(!is_late, "there is no answer");
            return Ok(());
        };
        match message {
            Message::Ready(id) => {
                ensure!(id == self.id && !self.is_ready, "the board reports the start of node {id}");
                self.is_ready = true;
            }
            Message::Failed(reason) => {
                ensure!(self.may_fail, "the node does not start: {reason}");
                self.failed = Some(reason);
            }
            Message::Answer(answer) => {
                let (request, _) = self.request.take().context("an answer without a request")?;
                self.handle_answer(request, answer, history)?;
                let leads = self.status.as_ref().is_some_and(Status::is_leader);
                let waits = matches!(request, Request::Put(_))
                    || self.next_read < REGISTERS && matches!(request, Request::Get(_));
                self.next_request = if leads || waits { Instant::now() } else { Instant::now() + PAUSE };
            }
        }
        Ok(())
    }

    fn handle_answer(&mut self, request: Request, answer: Answer, history: &mut History) -> Result<()> {
        match (request, answer) {
            (Request::Status, Answer::Status(status)) => {
                ensure!(status.node == self.id, "the status is from another node: {status:?}");
                history.status(&status)?;
                self.status = Some(status);
            }
            (Request::Put(put), answer) => {
                if !history.written(put, &answer)? {
                    self.status = None;
                }
            }
            (Request::Get(get), answer) => {
                self.next_read += u8::from(history.read(get, &answer)? && get.key == self.next_read)
            }
            (Request::Members(_), Answer::Members(_)) => self.target = None,
            (Request::Command(_), Answer::Done | Answer::Refused(_) | Answer::Lost(_) | Answer::Bad(_)) => {
                (self.command, self.status) = (None, None);
            }
            (Request::Members(_), Answer::Refused(_) | Answer::Lost(_)) => self.status = None,
            (Request::Halted, Answer::Halted(Some(reason))) => bail!("the node has halted: {reason}"),
            (request, answer) => bail!("{answer:?} as answer to {request:?}"),
        }
        Ok(())
    }

    pub(super) fn describe(&self) -> String {
        let Self { id, is_ready, is_paused, failed, request, status, .. } = self;
        let power = if self.board.is_some() { "on" } else { "off" };
        format!("{id}: {power}, ready: {is_ready}, paused: {is_paused}, failed: {failed:?}, {request:?}, {status:?}")
    }
}
