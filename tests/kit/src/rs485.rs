//! A model of an RS-485 line.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

use embassy_sync::signal::Signal;
use embedded_io_async::{Read, Write};
use quoring::mutex::NoopRawMutex;
use quoring::plain::Sending;
use quoring::transport::half_duplex::SerialPort;
use quoring::transport::serial::{LineAccess, Serial};
use quoring::{Clock, Duration, Instant};

use crate::uart::{Receiver, Transmitter, Wire, wire};
use crate::{Processor, Random, clock, executor, leak, reset_time, shared};

/// A model of a pair of wires with the transceivers of all nodes.
#[derive(Default)]
pub struct Rs485Bus {
    pub baud: u32,
    pub seed: u64,
    /// Whether nodes receive what they send.
    pub echoes: bool,
    /// Whether the transmitters enable themselves for each byte. Otherwise pins enable them.
    pub is_automatic: bool,
    pub transceivers: Vec<Transceiver>,
    pub sent: Cell<u64>,
    /// The number of bytes that were sent while another transmitter was enabled.
    pub collided: Cell<u64>,
    /// The number of bytes that were sent while the own transmitter was disabled for a time.
    pub truncated: Cell<u64>,
}

pub struct Transceiver {
    /// The buffers in the UART.
    outgoing: Wire,
    incoming: Wire,
    pub is_enabled: Cell<bool>,
    /// Whether another transmitter was enabled during the current byte.
    is_disturbed: Cell<bool>,
    /// Whether this transmitter was disabled during the current byte.
    is_truncated: Cell<bool>,
}

pub fn bus(baud: u32) -> Rs485Bus {
    Rs485Bus { baud, ..Rs485Bus::default() }
}

impl Rs485Bus {
    /// Resets the time, and connects transceivers.
    pub fn start(mut self, nodes: usize) -> &'static Self {
        reset_time();
        self.transceivers.resize_with(nodes, || {
            let (is_enabled, is_disturbed, is_truncated) = Default::default();
            Transceiver { outgoing: wire(), incoming: wire(), is_enabled, is_disturbed, is_truncated }
        });
        let bus = &*leak(self);
        (0..nodes).for_each(|id| _ = executor().spawn(bus.carry(id)));
        bus
    }

    pub fn characters(&self, count: u64) -> Duration {
        Duration((count * 10_000_000).div_ceil(self.baud.into()))
    }

    pub fn enable(&self, id: usize) {
        self.transceivers[id].is_enabled.set(true);
        let others = self.transceivers.iter().enumerate().filter(|&(other, at)| other != id && at.is_enabled.get());
        let disturbed = others.map(|(_, other)| other.is_disturbed.set(true)).count() > 0;
        self.transceivers[id].is_disturbed.set(disturbed);
    }

    pub fn disable(&self, id: usize) {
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

    /// Returns the transport of a node. Its UART reports bytes as flushed before they are sent.
    pub fn line<A: LineAccess>(&'static self, id: usize, access: A) -> Serial<NoopRawMutex, impl Read, impl Write, A> {
        let (own, mut random) = (&self.transceivers[id], Random::new(id as u64 + 5));
        let receiver = Receiver(async move |buffer: &mut [u8]| Ok(self.read(id, buffer, &mut random).await));
        Serial::shared(receiver, Transmitter(async move |bytes: &[u8]| own.outgoing.write(bytes).await), access)
    }

    /// Returns the same UART for a polled node, which is interrupted when bytes are reported.
    pub fn port(&'static self, id: usize, processor: &'static Processor) -> impl SerialPort {
        let uart = PolledUart { processor, received: shared(), frame: shared() };
        executor().spawn(async move {
            let (mut buffer, mut random) = ([0; 64], Random::new(id as u64 + 5));
            loop {
                let len = self.read(id, &mut buffer, &mut random).await;
                uart.received.borrow_mut().extend(&buffer[..len]);
                processor.interrupt().wake();
            }
        });
        executor().spawn(async move {
            loop {
                let (begin, bytes) = uart.frame.wait().await;
                clock().sleep_until(begin).await;
                self.transceivers[id].outgoing.write_all(&bytes).await;
            }
        });
        uart
    }

    /// Waits for bytes. A UART reports them after four characters, and other work delays that.
    async fn read(&self, id: usize, buffer: &mut [u8], random: &mut Random) -> usize {
        let incoming = self.transceivers[id].incoming;
        let len = incoming.read(&mut buffer[..1]).await;
        executor().sleep(self.characters(3)).await;
        executor().sleep(Duration(random.below(150) as u64)).await;
        len + incoming.try_read(&mut buffer[1..]).unwrap_or(0)
    }
}

#[derive(Clone, Copy)]
struct PolledUart {
    processor: &'static Processor,
    received: &'static RefCell<VecDeque<u8>>,
    /// The next frame, with the time of the processor at which it was written.
    frame: &'static Signal<NoopRawMutex, (Instant, Vec<u8>)>,
}

impl SerialPort for PolledUart {
    fn try_read(&mut self) -> Option<u8> {
        self.received.borrow_mut().pop_front()
    }

    fn try_write(&mut self, bytes: &[u8]) -> Sending {
        if self.frame.signaled() {
            return Sending::Busy;
        }
        self.frame.signal((self.processor.now(), bytes.to_vec()));
        Sending::Taken
    }
}
