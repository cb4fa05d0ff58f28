//! An emulated mps2-an385 board: Cortex-M3, Ethernet, flash and a client line.

use std::os::unix::net::UnixStream;
use std::path::Path;

use anyhow::{Result, bail};

use crate::flash::Flash;
use crate::line::{Line, Message};
use crate::qemu::{Qemu, Socket};
use crate::setup::QEMU_ARM;

/// A running board. Dropping it cuts its power.
#[derive(Debug)]
pub struct Board {
    /// The emulator.
    pub qemu: Qemu,
    /// The client line. Its first message tells whether the node has started.
    pub line: Line,
    /// The other end of its Ethernet cable, for a [switch](crate::switch).
    pub cable: UnixStream,
}

impl Board {
    /// Starts `node` of a cluster of this many `boards`, with more options for QEMU. It does not
    /// wait for the node.
    pub fn start(image: &Path, node: u8, boards: u8, flash: &Flash, options: &[String]) -> Result<Self> {
        let (line, cable) = (Socket::new()?, Socket::new()?);
        let chip = format!("-net nic,model=lan9118,netdev=cable,macaddr=02:51:55:00:{boards:02x}:{node:02x}");
        let devices = [&*line.chardev("line"), "-serial chardev:line", &cable.netdev("cable"), &chip];
        let mut qemu = Qemu::start(QEMU_ARM, image, &devices, &[&flash.machine(), options].concat())?;
        Ok(Self { line: Line::new(qemu.accept(&line)?)?, cable: qemu.accept(&cable)?, qemu })
    }

    /// Waits until the node has started and answers requests.
    pub fn ready(&mut self) -> Result<()> {
        match self.line.wait()? {
            Message::Ready(_) => Ok(()),
            other => bail!("the node does not start: {other:?}"),
        }
    }
}
