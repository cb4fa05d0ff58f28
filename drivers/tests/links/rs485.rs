//! A model of an RS-485 line. The boards of `benches/standby` use it, too.

use std::cell::Cell;

use embedded_io_async::{Read, Write};
use quoring::Duration;
use quoring::mutex::NoopRawMutex;
use quoring::transport::serial::{LineAccess, Serial};
use quoring_kit::{Random, executor, leak, reset_time};

use super::uart::{Receiver, Transmitter, Wire, wire};

/// A model of a pair of wires with the transceivers of all nodes.
#[derive(Default)]
pub(crate) struct Bus {
    pub(crate) baud: u32,
    pub(crate) seed: u64,
    /// Whether nodes receive what they send.
    pub(crate) echoes: bool,
    /// Whether the transmitters enable themselves for each byte. Otherwise pins enable them.
    pub(crate) is_automatic: bool,
    pub(crate) transceivers: Vec<Transceiver>,
    pub(crate) sent: Cell<u64>,
    /// The number of bytes that were sent while another transmitter was enabled.
    pub(crate) collided: Cell<u64>,
    /// The number of bytes that were sent while the own transmitter was disabled for a time.
    pub(crate) truncated: Cell<u64>,
}

pub(crate) struct Transceiver {
    /// The buffers in the UART.
    outgoing: Wire,
    incoming: Wire,
    pub(crate) is_enabled: Cell<bool>,
    /// Whether another transmitter was enabled during the current byte.
    is_disturbed: Cell<bool>,
    /// Whether this transmitter was disabled during the current byte.
    is_truncated: Cell<bool>,
}

pub(crate) fn bus(baud: u32) -> Bus {
    Bus { baud, ..Bus::default() }
}

impl Bus {
    /// Resets the time, and connects transceivers.
    pub(crate) fn start(mut self, nodes: usize) -> &'static Self {
        reset_time();
        self.transceivers.resize_with(nodes, || {
            let (is_enabled, is_disturbed, is_truncated) = Default::default();
            Transceiver { outgoing: wire(), incoming: wire(), is_enabled, is_disturbed, is_truncated }
        });
        let bus = &*leak(self);
        (0..nodes).for_each(|id| _ = executor().spawn(bus.carry(id)));
        bus
    }

    pub(crate) fn characters(&self, count: u64) -> Duration {
        Duration((count * 10_000_000).div_ceil(self.baud.into()))
    }

    pub(crate) fn enable(&self, id: usize) {
        self.transceivers[id].is_enabled.set(true);
        let others = self.transceivers.iter().enumerate().filter(|&(other, at)| other != id && at.is_enabled.get());
        let disturbed = others.map(|(_, other)| other.is_disturbed.set(true)).count() > 0;
        self.transceivers[id].is_disturbed.set(disturbed);
    }

    pub(crate) fn disable(&self, id: usize) {
        self.transceivers[id].is_enabled.set(false);
        self.transceivers[id].is_truncated.set(true);
    }

    /// Sends the bytes of a node to the others.
    async fn carry(&self, id: usize) {
        let (own, mut random, mut byte) = (&self.transceivers[id], Random::new(id as u64 + 99), [0]);
        loop {
            own.outgoing.read(&mut byte).await;
            own.is_truncated.set(!own.is_enabled.get() && !self.is_automatic);
            if !own.is_truncated.get() {
                self.enable(id);
            }
            executor().sleep(self.characters(1)).await;
            self.sent.update(|count| count + 1);
            self.collided.update(|count| count + u64::from(own.is_disturbed.get()));
            self.truncated.update(|count| count + u64::from(own.is_truncated.get()));
            if own.is_disturbed.get() || own.is_truncated.get() {
                byte[0] = random.below(256) as u8;
            }
            if self.is_automatic {
                self.disable(id);
            }
            for (_, other) in self.transceivers.iter().enumerate().filter(|&(to, _)| to != id || self.echoes) {
                // If the buffer of a UART is full, the byte is lost.
                _ = other.incoming.try_write(&byte);
            }
        }
    }

    /// Returns the transport of a node. Its UART reports bytes after four characters, and the task
    /// that reads them is delayed by others. It reports bytes as flushed before they are sent.
    pub(crate) fn line<A: LineAccess>(
        &'static self,
        id: usize,
        access: A,
    ) -> Serial<NoopRawMutex, impl Read, impl Write, A> {
        let (own, mut random) = (&self.transceivers[id], Random::new(id as u64 + 5));
        let receiver = Receiver(async move |buffer: &mut [u8]| {
            let len = own.incoming.read(&mut buffer[..1]).await;
            executor().sleep(self.characters(3)).await;
            executor().sleep(Duration(random.below(150) as u64)).await;
            Ok(len + own.incoming.try_read(&mut buffer[1..]).unwrap_or(0))
        });
        Serial::shared(receiver, Transmitter(async move |bytes: &[u8]| own.outgoing.write(bytes).await), access)
    }
}
