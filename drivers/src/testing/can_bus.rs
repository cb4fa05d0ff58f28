//! A model of a CAN bus and its controllers: arbitration, acknowledgment, error counters, bus-off,
//! full queues, lost and doubled frames, and the traffic of other devices.

// Only Quoring's own tests use it directly.
#![allow(missing_docs, missing_debug_implementations)]

mod candump;
mod disturbance;
mod fifos;
mod timing;

use std::boxed::Box;
use std::cell::{RefCell, RefMut};
use std::collections::VecDeque;
use std::string::String;
use std::task::{Context, Poll, Waker};
use std::vec::Vec;

use embassy_futures::select::select;
use embassy_sync::signal::Signal;

pub use self::disturbance::Disturbance;
use self::fifos::TwoFifos;
pub use self::timing::{Format, nanoseconds};
use super::{Executor, Random, VirtualClock};
use crate::mutex::NoopRawMutex;
use crate::transport::can::{BusState, CanFrame, CanPort, ExtendedId, Id, StandardId};
use crate::{Clock, Duration, Instant};

/// The most controllers on a bus.
const PLACES: usize = 9;
/// While the bus is jammed, another device keeps this many frames with one identifier.
const DEVICE_MAILBOXES: usize = 3;

pub fn standard(raw: u16) -> Id {
    StandardId::new(raw).unwrap().into()
}

pub fn extended(raw: u32) -> Id {
    ExtendedId::new(raw).unwrap().into()
}

/// Which of its waiting frames a controller sends first.
#[derive(Clone, Copy, Default)]
pub enum Order {
    #[default]
    Fifo,
    /// The lowest identifier; of equal ones the oldest.
    IdThenAge,
    /// The lowest identifier; of equal ones that in the first mailbox. FDCAN does so by default.
    IdThenMailbox,
    /// That in the last mailbox, as the MCP2515.
    LastMailbox,
}

/// A controller with its driver.
#[derive(Default)]
pub struct BusController {
    pub order: Order,
    pub mailboxes: usize,
    /// How many received frames can wait. More are lost.
    pub depth: usize,
    /// The identifiers that it accepts, if not all.
    pub filter: Option<Box<dyn Fn(Id) -> bool>>,
    /// Whether the driver wakes a task that waits for a free mailbox.
    pub wakes_sender: bool,
    /// Whether its transmitter is broken, so that each of its frames has a bit error.
    pub is_broken: bool,
    /// Whether its plug is out: it receives nothing, and nobody acknowledges its frames.
    is_unplugged: bool,
    /// One of so many of its frames has a bit error; 0 for none.
    pub bad_frames: usize,
    /// Until when its interrupts are off, as while flash is erased. It then keeps three frames.
    pub stalled_until: Instant,
    pub overruns: u32,
    /// The transmit error counter.
    errors: u32,
    /// The receive error counter. Only a `Disturbance` raises it.
    receive_errors: u32,
    off_until: Option<Instant>,
    /// The frames in the order of their age, each with its mailbox.
    waiting: Vec<(usize, CanFrame, Format)>,
    /// `None` is a bus error.
    received: VecDeque<Option<CanFrame>>,
    /// With a FIFO for commands, these replace `received` and `depth`.
    fifos: Option<TwoFifos>,
    senders: Vec<Waker>,
    receiver: Option<Waker>,
}

impl BusController {
    pub fn new(filter: impl Fn(Id) -> bool + 'static) -> Self {
        Self { mailboxes: 3, depth: 16, filter: Some(Box::new(filter)), wakes_sender: true, ..Self::default() }
    }

    /// Gives the frames with these identifiers a receive FIFO of their own.
    pub fn with_command_fifo(self, is_command: impl Fn(Id) -> bool + 'static) -> Self {
        Self { fifos: Some(TwoFifos::new(Box::new(is_command))), ..self }
    }

    /// Returns whether the FIFO for commands has lost a frame since the last call.
    pub fn take_command_overrun(&mut self) -> bool {
        self.fifos.as_mut().is_some_and(TwoFifos::take_loss)
    }

    pub fn state(&self) -> BusState {
        match self.errors.max(self.receive_errors) {
            ..128 => BusState::Active,
            128..256 => BusState::Passive,
            _ => BusState::Off,
        }
    }

    pub const fn is_sending(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub const fn free_mailboxes(&self) -> usize {
        self.mailboxes - self.waiting.len()
    }

    /// Takes all waiting frames out of the mailboxes, and returns them in the order of their age.
    pub fn take_waiting(&mut self) -> Vec<CanFrame> {
        self.waiting.drain(..).map(|(_, frame, _)| frame).collect()
    }

    /// Returns the place of the frame that it tries to send.
    fn next(&self) -> Option<usize> {
        let key = |at: &usize| match (self.order, &self.waiting[*at]) {
            (Order::Fifo, _) => (None, *at),
            (Order::IdThenAge, (_, frame, _)) => (Some(frame.id()), *at),
            (Order::IdThenMailbox, (mailbox, frame, _)) => (Some(frame.id()), *mailbox),
            (Order::LastMailbox, (mailbox, ..)) => (None, usize::MAX - mailbox),
        };
        (0..self.waiting.len()).min_by_key(key).filter(|_| self.state() != BusState::Off && !self.is_unplugged)
    }

    fn receive(&mut self, now: Instant, frame: Option<CanFrame>) {
        let is_stalled = now < self.stalled_until;
        if let Some(fifos) = &mut self.fifos {
            frame.into_iter().for_each(|frame| fifos.receive(now, self.stalled_until, frame));
        } else if self.received.len() < if is_stalled { 3 } else { self.depth } {
            self.received.push_back(frame);
        } else {
            self.overruns += 1;
        }
        self.receiver.take_if(|_| !is_stalled).into_iter().for_each(Waker::wake);
    }
}

/// One of so many frames has each fault; 0 for none.
#[derive(Clone, Copy, Default, Debug)]
pub struct Noise {
    /// A receiver misses it.
    pub lost: usize,
    /// A receiver gets it twice.
    pub doubled: usize,
    /// A bus error destroys it, and the sender repeats it.
    pub destroyed: usize,
}

/// The frames of the cluster, and their time in nanoseconds.
#[derive(Clone, Copy, Default, Debug)]
pub struct Traffic {
    pub frames: u64,
    pub busy: u64,
}

pub type Tap = Box<dyn Fn(usize, &CanFrame)>;
pub type DeviceTap = Box<dyn Fn(&CanFrame, &[usize])>;

#[derive(Default)]
pub struct Wires {
    pub controllers: [Option<BusController>; PLACES],
    pub noise: Noise,
    disturbance: Disturbance,
    traffic: Traffic,
    /// How often two controllers sent different data with one identifier.
    pub collisions: u32,
    /// Whether all frames of other devices have a higher priority than those of the cluster.
    pub is_foreign_first: bool,
    /// The bit rate for the data of other devices' CAN FD frames, if not the nominal one.
    pub data_bit_rate: Option<u64>,
    /// The frames of other devices that wait for the bus.
    foreign: Vec<CanFrame>,
    /// What `candump -L` has written, error frames included. A test starts it with an empty text.
    pub log: Option<String>,
    /// Gets each frame of a controller that has arrived, with the place of its sender.
    pub tap: Option<Tap>,
    /// Gets each frame of another device, with the places whose controllers have accepted it.
    pub device_tap: Option<DeviceTap>,
}

pub struct Bus {
    pub bit_rate: u64,
    /// The share of the bus that other devices use, in percent.
    foreign: u64,
    clock: VirtualClock,
    wires: RefCell<Wires>,
    random: RefCell<Random>,
    has_frame: Signal<NoopRawMutex, ()>,
}

/// A frame in flight, with each of its senders and its place there.
struct Transmission {
    frame: CanFrame,
    format: Format,
    senders: Vec<(usize, usize)>,
}

impl Bus {
    /// Starts a bus of which other devices use `foreign` percent. Half of their frames have a
    /// higher priority than those of the cluster.
    pub fn start(executor: &Executor, bit_rate: u64, foreign: u64, seed: u64) -> &'static Self {
        let (wires, random) = (RefCell::default(), Random::new(seed + 4711).into());
        let bus = &*Box::leak(Box::new(Self {
            bit_rate,
            foreign,
            clock: executor.clock(),
            wires,
            random,
            has_frame: Signal::new(),
        }));
        executor.spawn(bus.run());
        bus
    }

    pub fn wires(&self) -> RefMut<'_, Wires> {
        self.wires.borrow_mut()
    }

    pub fn controller(&self, place: usize) -> RefMut<'_, BusController> {
        RefMut::map(self.wires(), |wires| wires.controllers[place].as_mut().expect("it has power"))
    }

    /// Returns the traffic since the last call.
    pub fn take_traffic(&self) -> Traffic {
        std::mem::take(&mut self.wires().traffic)
    }

    /// Powers a controller on, and returns its port.
    pub fn attach(&'static self, place: usize, controller: BusController, format: Format) -> BusPort {
        self.wires().controllers[place] = Some(controller);
        BusPort { bus: self, place, format }
    }

    /// Pulls the plug of a controller.
    pub fn unplug(&self, place: usize) {
        let mut controller = self.controller(place);
        // Frames without an acknowledgment soon make it error-passive.
        (controller.is_unplugged, controller.errors) = (true, controller.errors.max(128));
    }

    /// Puts the plug of a controller back.
    pub fn plug(&self, place: usize) {
        self.controller(place).is_unplugged = false;
        self.has_frame.signal(());
    }

    /// Lets another device send a frame.
    pub fn inject(&self, frame: CanFrame) {
        let wires = &mut *self.wires();
        let is_waiting = |other: &&CanFrame| other.id() == frame.id();
        if !wires.disturbance.jams() || wires.foreign.iter().filter(is_waiting).count() < DEVICE_MAILBOXES {
            wires.foreign.push(frame);
            self.has_frame.signal(());
        }
    }

    /// Replaces the electrical faults.
    pub fn disturb(&self, disturbance: Disturbance) {
        self.wires().disturbance = disturbance;
        self.has_frame.signal(());
    }

    async fn run(&self) {
        let (mut rest, mut foreign_at) = (0, if self.foreign > 0 { Instant(0) } else { Instant(u64::MAX) });
        loop {
            while foreign_at <= self.clock.now() {
                foreign_at = foreign_at + self.add_foreign_frame();
            }
            let recovery = self.wires().recover(self.clock.now());
            let Some(transmission) = self.wires().arbitrate(self.bit_rate) else {
                self.has_frame.reset();
                let next = foreign_at.min(recovery).min(self.clock.now() + Duration::from_millis(1000));
                select(self.has_frame.wait(), self.clock.sleep_until(next)).await;
                continue;
            };
            let time = nanoseconds(&transmission.frame, transmission.format, self.bit_rate);
            self.clock.sleep(Duration((rest + time) / 1000)).await;
            rest = (rest + time) % 1000;
            self.finish(transmission, time);
        }
    }

    /// Adds a frame of 8 random bytes, and returns the time until the next one.
    fn add_foreign_frame(&self) -> Duration {
        let random = &mut *self.random.borrow_mut();
        let blocks = if self.wires().is_foreign_first { [0x100, 0x200] } else { [0x100, 0x700] };
        let id = blocks[random.below(2)] + random.below(0xF0) as u16;
        let frame = CanFrame::new(standard(id), &random.bytes(8));
        let mean = nanoseconds(&frame, Format::Classic, self.bit_rate) / 10 / self.foreign;
        self.wires().foreign.push(frame);
        Duration(random.below(2 * mean as usize + 1) as u64)
    }

    /// Ends a transmission, which has taken `time`, in all controllers.
    fn finish(&self, Transmission { frame, format, senders }: Transmission, time: u64) {
        let Wires { controllers, noise, traffic, collisions, log, tap, device_tap, disturbance, foreign, .. } =
            &mut *self.wires();
        let now = self.clock.now();
        let damage = disturbance.damage(controllers, &senders, &mut self.random.borrow_mut());
        let one_in = |count| self.random.borrow_mut().one_in(count);
        // Each controller that has power, and the place of its frame if it has sent one.
        let parts = controllers.iter_mut().enumerate().filter_map(|(place, controller)| {
            let (controller, sent) = (controller.as_mut()?, senders.iter().find(|(sender, _)| *sender == place));
            let at = sent.map(|(_, at)| *at).filter(|at| *at < controller.waiting.len());
            (!controller.is_unplugged).then_some((at, controller, place))
        });
        let parts: Vec<_> = parts.filter(|(at, it, _)| at.is_some() || it.state() != BusState::Off).collect();
        let is_acknowledged =
            self.foreign > 0 || parts.iter().any(|(at, _, place)| at.is_none() && !damage.has_missed[*place]);
        let is_own = !senders.is_empty();
        let mut is_destroyed = is_own && (parts.iter().all(|(at, ..)| at.is_none()) || one_in(noise.destroyed));
        is_destroyed |= damage.is_destroyed;
        if is_destroyed && !is_own {
            foreign.insert(0, frame);
        }
        for (at, sender) in parts.iter().filter_map(|(at, sender, _)| Some(((*at)?, sender))) {
            // The error flag of a passive controller does not disturb the other frame.
            let differs = sender.waiting[at].1 != frame;
            *collisions += u32::from(differs);
            is_destroyed |=
                sender.is_broken || one_in(sender.bad_frames) || differs && sender.state() == BusState::Active;
        }
        let (mut receivers, mut count) = ([0; PLACES], 0);
        for (at, controller, place) in parts {
            match at {
                Some(at) if is_destroyed || controller.waiting[at].1 != frame => controller.errors += 8,
                Some(_) if !is_acknowledged => controller.errors += 8 * u32::from(controller.errors < 128),
                Some(at) => {
                    controller.errors = controller.errors.saturating_sub(1);
                    controller.waiting.remove(at);
                    controller.senders.drain(..).for_each(Waker::wake);
                }
                None if is_destroyed || damage.has_missed[place] => controller.receive(now, None),
                None if controller.filter.iter().all(|accepts| accepts(frame.id())) => {
                    let (copies, is_lost) = (1 + usize::from(one_in(noise.doubled)), one_in(noise.lost));
                    (0..copies).filter(|_| !is_lost).for_each(|_| controller.receive(now, Some(frame)));
                    receivers[count] = place;
                    count += usize::from(!is_lost);
                }
                None => {}
            }
            if controller.state() == BusState::Off {
                // On a busy bus, the recovery takes as long as 128 frames.
                controller.off_until = Some(now + Duration(128 * (11 + self.foreign) * 1_000_000 / self.bit_rate));
                controller.senders.drain(..).chain(controller.receiver.take()).for_each(Waker::wake);
            }
        }
        if is_own && is_acknowledged && !is_destroyed {
            *traffic = Traffic { frames: traffic.frames + 1, busy: traffic.busy + time };
            tap.iter().for_each(|tap| senders.iter().for_each(|(sender, _)| tap(*sender, &frame)));
        }
        if let Some(tap) = device_tap.as_ref().filter(|_| !is_own && !is_destroyed) {
            tap(&frame, &receivers[..count]);
        }
        match log {
            Some(log) if is_destroyed => candump::write_error(log, now),
            Some(log) if is_acknowledged => candump::write_frame(log, now, &frame, format),
            _ => {}
        }
    }
}

impl Wires {
    /// Ends bus-off where it is time, and returns when that is next.
    fn recover(&mut self, now: Instant) -> Instant {
        let ends = self.controllers.iter_mut().flatten().filter_map(|controller| {
            controller
                .off_until
                .take_if(|end| *end <= now)
                .inspect(|_| (controller.errors, controller.receive_errors) = (0, 0));
            controller.off_until
        });
        ends.min().unwrap_or(Instant(u64::MAX))
    }

    fn arbitrate(&mut self, bit_rate: u64) -> Option<Transmission> {
        let offered = self.controllers.iter().enumerate().filter_map(|(place, controller)| {
            let (controller, at) = controller.as_ref().and_then(|controller| Some((controller, controller.next()?)))?;
            Some((controller.waiting[at].1, controller.waiting[at].2, (place, at)))
        });
        let offered: Vec<_> = offered.collect();
        let own = offered.iter().min_by_key(|(frame, ..)| (frame.id(), frame.data()));
        // Other devices would soon be bus-off, and leave a jammed bus to the controllers.
        let foreign =
            (0..self.foreign.len()).min_by_key(|at| self.foreign[*at].id()).filter(|_| !self.disturbance.jams());
        if let Some(at) = foreign.filter(|at| own.is_none_or(|(frame, ..)| self.foreign[*at].id() < frame.id())) {
            let frame = self.foreign.remove(at);
            let data_bit_rate = self.data_bit_rate.unwrap_or(bit_rate);
            let format = if frame.data().len() > 8 { Format::Fd(data_bit_rate) } else { Format::Classic };
            return Some(Transmission { frame, format, senders: Vec::new() });
        }
        let &(frame, format, _) = own?;
        let senders = offered.iter().filter(|(other, ..)| other.id() == frame.id()).map(|(.., sender)| *sender);
        Some(Transmission { frame, format, senders: senders.collect() })
    }
}

/// The driver of a controller.
#[derive(Clone, Copy)]
pub struct BusPort {
    pub bus: &'static Bus,
    pub place: usize,
    pub format: Format,
}

impl BusPort {
    /// Returns whether a mailbox is free.
    pub fn poll_space(&self, cx: &Context<'_>) -> Poll<()> {
        let mut controller = self.bus.controller(self.place);
        if controller.waiting.len() < controller.mailboxes {
            return Poll::Ready(());
        }
        if controller.wakes_sender && !controller.senders.iter().any(|waker| waker.will_wake(cx.waker())) {
            controller.senders.push(cx.waker().clone());
        }
        Poll::Pending
    }

    pub fn poll_write(&self, cx: &Context<'_>, frame: &CanFrame, format: Format) -> Poll<()> {
        std::task::ready!(self.poll_space(cx));
        let waiting = &mut self.bus.controller(self.place).waiting;
        let mailbox = (0..).find(|mailbox| waiting.iter().all(|(other, ..)| other != mailbox)).unwrap();
        waiting.push((mailbox, *frame, format));
        self.bus.has_frame.signal(());
        Poll::Ready(())
    }

    /// Returns the next frame, or `None` for a bus error.
    pub fn poll_read(&self, cx: &Context<'_>) -> Poll<Option<CanFrame>> {
        let mut controller = self.bus.controller(self.place);
        if !controller.receiver.as_ref().is_some_and(|waker| waker.will_wake(cx.waker())) {
            controller.receiver = Some(cx.waker().clone());
        }
        if self.bus.clock.now() < controller.stalled_until {
            return Poll::Pending;
        }
        if let Some(fifos) = &mut controller.fifos {
            return fifos.read().map(Some);
        }
        controller.received.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}

impl CanPort for BusPort {
    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        self.poll_write(cx, frame, self.format)
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        loop {
            if let Some(frame) = std::task::ready!(self.poll_read(cx)) {
                return Poll::Ready(frame);
            }
        }
    }

    fn state(&mut self) -> BusState {
        self.bus.controller(self.place).state()
    }
}
