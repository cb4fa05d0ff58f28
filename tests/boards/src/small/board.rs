//! One board with the image `small`. `tests/firmware/small/src/host.rs` lists its messages.

use std::io::{BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use fastrand::Rng;

use crate::microbit::unused_memory;
use crate::wait::TIMEOUT;
use crate::{QEMU_ARM, Qemu, RAM_SIZE, Socket};

/// A frame of CAN as it is on the line: identifier, length and data.
type CanFrame = Vec<u8>;

/// A running board. Its flash survives a [reset](Self::reset), but not the end of QEMU.
#[derive(Debug)]
pub struct SmallBoard {
    qemu: Qemu,
    line: BufReader<UnixStream>,
    node: u8,
    chip: u64,
    random: Rng,
    /// The command that it submits in the next step.
    pub(super) command: Option<u8>,
    /// The frames that it receives in the next step.
    pub(super) arriving: Vec<CanFrame>,
    pub(super) response: Option<Vec<u8>>,
    pub(super) sum: u64,
    pub(super) has_lease: bool,
    /// The commands that it has applied since its start, without those that came in a snapshot.
    pub applied: u32,
    /// The bytes of its statics and of the deepest stack during its last start.
    pub ram_at_start: u64,
}

impl SmallBoard {
    /// Bytes of the chip's flash.
    pub const FLASH: u64 = 128 << 10;

    /// Bytes at the end of the flash that hold the log and the snapshots.
    pub const STORE: u64 = 12 << 10;

    /// Starts a board with erased flash, and waits until its node has started.
    pub(super) fn start(image: &Path, node: u8, mut random: Rng) -> Result<Self> {
        let socket = Socket::new()?;
        let flash = format!("-global nrf51-soc.flash-size={}", Self::FLASH);
        let devices = ["-M microbit", &flash, "-serial chardev:line", &socket.chardev("line")];
        let mut qemu = Qemu::start(QEMU_ARM, image, &devices, &[])?;
        let line = qemu.accept(&socket)?;
        line.set_read_timeout(Some(TIMEOUT))?;
        let mut board = Self {
            qemu,
            line: BufReader::new(line),
            node,
            chip: random.u64(..),
            random,
            command: None,
            arriving: Vec::new(),
            response: None,
            sum: 0,
            has_lease: false,
            applied: 0,
            ram_at_start: 0,
        };
        board.start_node()?;
        Ok(board)
    }

    /// Resets the board, so that it loses its RAM, and waits until its node has started again.
    pub fn reset(&mut self) -> Result<()> {
        self.qemu.order("system_reset")?;
        self.arriving.clear();
        self.start_node()
    }

    /// Returns the bytes of its statics and of the deepest stack since the end of its start.
    pub fn ram(&mut self) -> Result<u64> {
        Ok(RAM_SIZE - unused_memory(&mut self.qemu)?)
    }

    /// Returns the flash of the log and the snapshots.
    pub fn store(&mut self) -> Result<Vec<u8>> {
        self.qemu.memory(Self::FLASH - Self::STORE, Self::STORE)
    }

    pub(super) fn begin_step(&mut self) -> Result<()> {
        let mut step = vec![self.command.take().unwrap_or(0), self.arriving.len().try_into()?];
        step.extend(self.arriving.drain(..).flatten());
        self.send(&step)
    }

    /// Waits for the end of the step, and returns the frames that the board has sent in it.
    pub(super) fn end_step(&mut self) -> Result<Vec<CanFrame>> {
        let mut frames = Vec::new();
        loop {
            match self.next_message()? {
                b'F' => frames.push(self.receive_frame()?),
                b'R' => self.response = Some(self.receive_counted()?),
                b'E' => break,
                other => bail!("the message {:?} within a step", char::from(other)),
            }
        }
        self.sum = u64::from_le_bytes(self.receive()?);
        self.applied = u32::from_le_bytes(self.receive()?);
        self.has_lease = self.receive()? == [1];
        Ok(frames)
    }

    fn start_node(&mut self) -> Result<()> {
        ensure!(self.next_message()? == b'H', "the board does not say hello");
        // QEMU notices only at its next event that the UART now receives.
        self.qemu.order("query-status")?;
        let random = self.random.u64(1..);
        self.send(&[&[self.node][..], &self.chip.to_le_bytes(), &random.to_le_bytes()].concat())?;
        ensure!(self.next_message()? == b'S', "the node does not start");
        self.ram_at_start = self.ram()?;
        self.send(&[0])?;
        ensure!(self.next_message()? == b'L', "the main loop does not begin");
        Ok(())
    }

    /// Returns the letter with which the next message begins.
    fn next_message(&mut self) -> Result<u8> {
        match self.receive()? {
            [b'X'] => bail!("the board reports the failure {:?} of its `host.rs`", self.receive::<1>()?),
            [letter] => Ok(letter),
        }
    }

    fn receive_frame(&mut self) -> Result<CanFrame> {
        let id = self.receive::<2>()?;
        let data = self.receive_counted()?;
        ensure!(data.len() <= 8, "a frame is too long for classic CAN");
        Ok([&id[..], &[data.len() as u8], &data].concat())
    }

    /// Receives a length, and so many bytes.
    fn receive_counted(&mut self) -> Result<Vec<u8>> {
        let [len] = self.receive()?;
        (0..len).map(|_| self.receive().map(|[byte]| byte)).collect()
    }

    fn receive<const LEN: usize>(&mut self) -> Result<[u8; LEN]> {
        let mut bytes = [0; LEN];
        self.line.read_exact(&mut bytes).context("the board does not answer")?;
        Ok(bytes)
    }

    fn send(&mut self, bytes: &[u8]) -> Result<()> {
        Ok(self.line.get_mut().write_all(bytes)?)
    }
}
