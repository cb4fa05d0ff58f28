//! Serial lines of boards, and a switch between them.
//!
//! The frames on a line are those of `drivers/LINKS.md`: between zeros, with a checksum, in COBS
//! encoding. Bytes 6 and 7 are the sender and the receiver, and the switch forwards frames by them.
//! The client has an address as well. `tests/firmware/microbit/src/line.rs` describes its frames.

use rustix::event::{PollFd, PollFlags};

use crate::*;

/// The address of the client.
const CLIENT: u8 = 0xFF;

/// The largest number of frames that wait for a board. Further ones are lost.
const QUEUE: usize = 64;

/// The time after which a silent board gets an empty frame.
///
/// QEMU does not raise the interrupt of the chip for a sent byte that had to wait because the
/// socket was full. The board then sends nothing until it receives a byte.
const SILENCE: Duration = Duration::from_millis(100);

/// The faults between nodes, as probabilities per 1000 frames. The client's frames have no faults.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct LineFaults {
    pub lost: u32,
    /// Frames with one to three changed bytes. This includes the zeros around a frame.
    pub damaged: u32,
    pub cut: u32,
    /// Frames with up to 20 random bytes before them.
    pub noise_before: u32,
}

/// A switch between the serial lines of boards. It works only while it is [pumped](Self::pump), and
/// never waits for a board.
#[derive(Debug)]
pub struct SerialSwitch {
    /// The lines in the order of the nodes.
    lines: Vec<SerialLine>,
    pub faults: LineFaults,
    /// The number of frames so far that had a fault.
    pub faulty: u64,
    rng: Rng,
}

/// An incomplete answer.
#[derive(Default, Debug)]
struct Incoming {
    /// Its number.
    answer: u8,
    /// The number of frames so far.
    frames: u8,
    text: Vec<u8>,
}

#[derive(Debug)]
struct SerialLine {
    stream: UnixStream,
    is_connected: bool,
    /// When the last bytes arrived, or the last empty frame was sent.
    active: Instant,
    /// Bytes since the last zero.
    received: Vec<u8>,
    /// Encoded frames to be sent.
    queue: VecDeque<Vec<u8>>,
    /// Bytes of the first frame in the queue that were already sent.
    sent: usize,
    /// The answer to the client that is being received.
    answer: Incoming,
}

impl SerialSwitch {
    /// Creates a switch between these lines, in the order of the nodes. `seed` determines the
    /// random faults. There are none at first.
    pub fn new(lines: Vec<UnixStream>, seed: u64) -> Result<Self> {
        let lines = lines.into_iter().map(SerialLine::new).collect::<Result<_>>()?;
        Ok(Self { lines, faults: LineFaults::default(), faulty: 0, rng: Rng::with_seed(seed) })
    }

    /// Connects a node to the others, or disconnects it.
    pub fn connect(&mut self, node: usize, is_connected: bool) {
        self.lines[node].is_connected = is_connected;
    }

    /// Puts the line of a new board in the place of the old one.
    pub fn replace(&mut self, node: usize, line: UnixStream) -> Result<()> {
        self.lines[node] = SerialLine::new(line)?;
        Ok(())
    }

    pub fn send_text(&mut self, node: usize, text: &str) {
        let header = [0, 1, 0, 0, 0, 0, CLIENT, node as u8];
        self.lines[node].queue.push_back(encode(&[&header[..], text.as_bytes()].concat()));
    }

    /// Moves frames until one has arrived, or for a moment. Returns the answers to the client,
    /// with the number of each node.
    pub fn pump(&mut self) -> Result<Vec<(usize, String)>> {
        for (node, line) in self.lines.iter_mut().enumerate() {
            line.send().with_context(|| format!("the line of board {node}"))?;
        }
        let wanted =
            |line: &SerialLine| if line.queue.is_empty() { PollFlags::IN } else { PollFlags::IN | PollFlags::OUT };
        let polled = self.lines.iter().map(|line| PollFd::from_borrowed_fd(line.stream.as_fd(), wanted(line)));
        wait::any(polled.collect(), Duration::from_millis(50))?;
        let mut answers = Vec::new();
        for node in 0..self.lines.len() {
            let pieces = self.lines[node].receive().with_context(|| format!("the line of board {node}"))?;
            let texts = pieces.iter().filter_map(|bytes| self.route(node, &decode(bytes)?));
            answers.extend(texts.map(|text| (node, text)));
        }
        Ok(answers)
    }

    /// Forwards a frame. Returns text that is complete, if the frame is for the client.
    fn route(&mut self, from: usize, frame: &[u8]) -> Option<String> {
        let &[number, last, answer, _, _, _, source, to, ref text @ ..] = frame else { return None };
        if to == CLIENT {
            return self.lines[from].answer.take(answer, number, last, text);
        }
        let is_open = self.lines[from].is_connected && usize::from(source) == from;
        if is_open && self.lines.get(usize::from(to)).is_some_and(|line| line.is_connected && line.queue.len() < QUEUE)
        {
            let bytes = self.apply_faults(encode(frame));
            self.lines[usize::from(to)].queue.extend(bytes);
        }
        None
    }

    /// Applies random faults to an encoded frame. Returns `None` if it is lost.
    fn apply_faults(&mut self, mut bytes: Vec<u8>) -> Option<Vec<u8>> {
        let Self { faults, rng, faulty, .. } = self;
        let mut happens = |per_mille: u32| rng.u32(..1000) < per_mille;
        let (lost, damaged, cut, noise_before) =
            (happens(faults.lost), happens(faults.damaged), happens(faults.cut), happens(faults.noise_before));
        *faulty += u64::from(lost || damaged || cut || noise_before);
        for _ in 0..if damaged { rng.usize(1..=3) } else { 0 } {
            let byte = rng.usize(..bytes.len());
            bytes[byte] = rng.u8(..);
        }
        if cut {
            bytes.truncate(rng.usize(..bytes.len()));
        }
        if noise_before {
            let noise: Vec<u8> = (0..rng.usize(1..=20)).map(|_| rng.u8(..)).collect();
            bytes.splice(0..0, noise);
        }
        (!lost).then_some(bytes)
    }
}

impl SerialLine {
    fn new(stream: UnixStream) -> Result<Self> {
        stream.set_nonblocking(true)?;
        let (received, queue, sent, answer) = (Vec::new(), VecDeque::new(), 0, Incoming::default());
        Ok(Self { stream, is_connected: true, active: Instant::now(), received, queue, sent, answer })
    }

    /// Sends as much as the board accepts now.
    fn send(&mut self) -> Result<()> {
        if self.queue.is_empty() && self.active.elapsed() > SILENCE {
            self.active = Instant::now();
            self.queue.push_back(vec![0]);
        }
        while let Some(first) = self.queue.front() {
            match self.stream.write(&first[self.sent..]) {
                Ok(length) => self.sent += length,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                Err(error) => return Err(error).context("the board is gone"),
            }
            if self.sent == first.len() {
                self.sent = 0;
                self.queue.pop_front();
            }
        }
        Ok(())
    }

    /// Returns the data that has arrived, split at zeros.
    fn receive(&mut self) -> Result<Vec<Vec<u8>>> {
        let mut bytes = [0; 4096];
        match self.stream.read(&mut bytes) {
            Ok(0) => bail!("the board is gone"),
            Ok(length) => {
                self.active = Instant::now();
                self.received.extend_from_slice(&bytes[..length]);
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(Vec::new()),
            Err(error) => return Err(error).context("the board is gone"),
        }
        let mut pieces: Vec<Vec<u8>> = self.received.split(|&byte| byte == 0).map(<[u8]>::to_vec).collect();
        self.received = pieces.pop().unwrap_or_default();
        pieces.retain(|piece| !piece.is_empty());
        Ok(pieces)
    }
}

impl Incoming {
    /// Adds a frame to the answer. Returns the text if this is the last frame and none is missing.
    fn take(&mut self, answer: u8, number: u8, last: u8, text: &[u8]) -> Option<String> {
        if number == 0 {
            *self = Self { answer, ..Self::default() };
        }
        if (answer, number) != (self.answer, self.frames) {
            return None;
        }
        self.text.extend_from_slice(text);
        self.frames += 1;
        (last == 1).then(|| String::from_utf8_lossy(&self.text).into_owned())
    }
}

/// Encodes a frame with its CRC-32C in COBS, between two zeros.
fn encode(frame: &[u8]) -> Vec<u8> {
    [vec![0], cobs::encode_vec(&[frame, &crc32c::crc32c(frame).to_le_bytes()].concat()), vec![0]].concat()
}

/// Decodes the data between two zeros. Returns `None` if it is not a valid frame, which occurs when
/// a board starts.
fn decode(line: &[u8]) -> Option<Vec<u8>> {
    let whole = cobs::decode_vec(line).ok()?;
    let (frame, sum) = whole.split_last_chunk()?;
    (crc32c::crc32c(frame) == u32::from_le_bytes(*sum)).then(|| frame.to_vec())
}
