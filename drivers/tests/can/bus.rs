//! A model of a CAN bus and its controllers: arbitration, acknowledgement, error counters, bus-off,
//! full queues, lost and doubled frames, and the traffic of other devices.

use std::cell::RefMut;

use embassy_futures::select::select;
use quoring::transport::can::{ExtendedId, StandardId};

use crate::timing::nanoseconds;
use crate::*;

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
}

/// A controller with its driver.
#[derive(Default)]
pub struct Controller {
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
    /// Until when its interrupts are off, as while flash is erased. It then keeps three frames.
    pub stalled_until: Instant,
    pub overruns: u32,
    /// The transmit error counter.
    errors: u32,
    off_until: Option<Instant>,
    /// The frames in the order of their age, each with its mailbox.
    waiting: Vec<(usize, CanFrame, Format)>,
    /// `None` is a bus error.
    received: VecDeque<Option<CanFrame>>,
    senders: Vec<Waker>,
    receiver: Option<Waker>,
}

impl Controller {
    pub fn new(filter: impl Fn(Id) -> bool + 'static) -> Self {
        Self { mailboxes: 3, depth: 16, filter: Some(Box::new(filter)), wakes_sender: true, ..Self::default() }
    }

    pub fn state(&self) -> BusState {
        match self.errors {
            ..128 => BusState::Active,
            128..256 => BusState::Passive,
            _ => BusState::Off,
        }
    }

    /// Returns the place of the frame that it tries to send.
    fn next(&self) -> Option<usize> {
        let key = |at: &usize| match (self.order, &self.waiting[*at]) {
            (Order::Fifo, _) => (None, *at),
            (Order::IdThenAge, (_, frame, _)) => (Some(frame.id()), *at),
            (Order::IdThenMailbox, (mailbox, frame, _)) => (Some(frame.id()), *mailbox),
        };
        (0..self.waiting.len()).min_by_key(key).filter(|_| self.state() != BusState::Off)
    }

    fn receive(&mut self, now: Instant, frame: Option<CanFrame>) {
        let is_stalled = now < self.stalled_until;
        if self.received.len() < if is_stalled { 3 } else { self.depth } {
            self.received.push_back(frame);
        } else {
            self.overruns += 1;
        }
        self.receiver.take_if(|_| !is_stalled).into_iter().for_each(Waker::wake);
    }

    fn wake(&mut self) {
        self.senders.drain(..).chain(self.receiver.take()).for_each(Waker::wake);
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

pub struct Wires {
    pub controllers: [Option<Controller>; 9],
    pub noise: Noise,
    traffic: Traffic,
    /// How often two controllers sent different data with one identifier.
    pub collisions: u32,
    /// The frames of other devices that wait for the bus.
    pub foreign: Vec<CanFrame>,
    random: Random,
    idle: Option<Waker>,
}

#[derive(Clone)]
pub struct Bus {
    pub bit_rate: u64,
    wires: Rc<RefCell<Wires>>,
}

/// A frame on its way, with each of its senders and its place there.
struct Transmission {
    frame: CanFrame,
    format: Format,
    senders: Vec<(usize, usize)>,
}

impl Bus {
    /// Starts a bus of which other devices use `foreign` percent. Half of their frames have a
    /// higher priority than those of the cluster.
    pub fn start(bit_rate: u64, foreign: u64, seed: u64) -> Self {
        let wires = Wires {
            controllers: Default::default(),
            noise: Noise::default(),
            traffic: Traffic::default(),
            collisions: 0,
            foreign: Vec::new(),
            random: Random::new(seed + 4711),
            idle: None,
        };
        let bus = Self { bit_rate, wires: Rc::new(RefCell::new(wires)) };
        executor().spawn(bus.clone().run(foreign));
        bus
    }

    pub fn wires(&self) -> RefMut<'_, Wires> {
        self.wires.borrow_mut()
    }

    pub fn controller(&self, place: usize) -> RefMut<'_, Controller> {
        RefMut::map(self.wires(), |wires| wires.controllers[place].as_mut().expect("it has power"))
    }

    /// Returns the traffic since the last call.
    pub fn take_traffic(&self) -> Traffic {
        std::mem::take(&mut self.wires().traffic)
    }

    /// Powers a controller on, and returns its port.
    pub fn attach(&self, place: usize, controller: Controller, format: Format) -> Port {
        self.wires().controllers[place] = Some(controller);
        Port { bus: self.clone(), place, format }
    }

    /// Lets another device send a frame.
    pub fn inject(&self, frame: CanFrame) {
        let mut wires = self.wires();
        wires.foreign.push(frame);
        wires.idle.take().into_iter().for_each(Waker::wake);
    }

    async fn run(self, foreign: u64) {
        let (mut rest, mut foreign_at) = (0, if foreign > 0 { Instant(0) } else { Instant(u64::MAX) });
        loop {
            while foreign_at <= now() {
                foreign_at = foreign_at + self.add_foreign_frame(foreign);
            }
            let recovery = self.wires().recover(now());
            let Some(transmission) = self.wires().arbitrate() else {
                let mut has_waited = false;
                let woken = poll_fn(|cx| {
                    self.wires().idle = Some(cx.waker().clone());
                    if std::mem::replace(&mut has_waited, true) { Poll::Ready(()) } else { Poll::Pending }
                });
                select(woken, clock().sleep_until(foreign_at.min(recovery).min(now() + ms(1000)))).await;
                continue;
            };
            let time = nanoseconds(&transmission.frame, transmission.format, self.bit_rate);
            executor().sleep(Duration((rest + time) / 1000)).await;
            rest = (rest + time) % 1000;
            // On a busy bus, the recovery takes as long as 128 frames.
            let off_until = now() + Duration(128 * (11 + foreign) * 1_000_000 / self.bit_rate);
            self.wires().finish(now(), transmission, time, foreign > 0, off_until);
        }
    }

    /// Adds a frame of 8 random bytes, and returns the time until the next one.
    fn add_foreign_frame(&self, percent: u64) -> Duration {
        let wires = &mut *self.wires();
        let id = [0x100, 0x700][wires.random.below(2)] + wires.random.below(0xF0) as u16;
        let frame = CanFrame::new(standard(id), &wires.random.bytes(8));
        let mean = nanoseconds(&frame, Format::Classic, self.bit_rate) / 10 / percent;
        wires.foreign.push(frame);
        Duration(wires.random.below(2 * mean as usize + 1) as u64)
    }
}

impl Wires {
    /// Ends bus-off where it is time, and returns when that is next.
    fn recover(&mut self, now: Instant) -> Instant {
        for controller in self.controllers.iter_mut().flatten() {
            if controller.off_until.take_if(|end| *end <= now).is_some() {
                controller.errors = 0;
            }
        }
        let ends = self.controllers.iter().flatten().filter_map(|controller| controller.off_until);
        ends.min().unwrap_or(Instant(u64::MAX))
    }

    fn arbitrate(&mut self) -> Option<Transmission> {
        let offered = self.controllers.iter().enumerate().filter_map(|(place, controller)| {
            let (controller, at) = controller.as_ref().and_then(|controller| Some((controller, controller.next()?)))?;
            Some((controller.waiting[at].1, controller.waiting[at].2, (place, at)))
        });
        let offered: Vec<_> = offered.collect();
        let own = offered.iter().min_by_key(|(frame, ..)| (frame.id(), frame.data()));
        let foreign = (0..self.foreign.len()).min_by_key(|at| self.foreign[*at].id());
        if let Some(at) = foreign.filter(|at| own.is_none_or(|(frame, ..)| self.foreign[*at].id() < frame.id())) {
            return Some(Transmission { frame: self.foreign.remove(at), format: Format::Classic, senders: Vec::new() });
        }
        let &(frame, format, _) = own?;
        let senders = offered.iter().filter(|(other, ..)| other.id() == frame.id()).map(|(.., sender)| *sender);
        Some(Transmission { frame, format, senders: senders.collect() })
    }

    fn finish(&mut self, now: Instant, sent: Transmission, time: u64, has_others: bool, off_until: Instant) {
        let Transmission { frame, mut senders, .. } = sent;
        let is_own = !senders.is_empty();
        // A board may have lost power meanwhile.
        senders
            .retain(|(place, at)| self.controllers[*place].as_ref().is_some_and(|sender| *at < sender.waiting.len()));
        let is_sender = |place: usize| senders.iter().any(|(sender, _)| *sender == place);
        let listens = |place: usize, other: &Controller| !is_sender(place) && other.state() != BusState::Off;
        let mut others = self.controllers.iter().enumerate();
        let is_acknowledged =
            has_others || others.any(|(place, other)| other.as_ref().is_some_and(|c| listens(place, c)));
        let mut is_destroyed = is_own && (senders.is_empty() || self.random.one_in(self.noise.destroyed));
        for (place, at) in &senders {
            let sender = self.controllers[*place].as_ref().unwrap();
            // The error flag of a passive controller does not disturb the other frame.
            let differs = sender.waiting[*at].1 != frame;
            self.collisions += u32::from(differs);
            is_destroyed |= sender.is_broken || differs && sender.state() == BusState::Active;
        }
        for (place, controller) in self.controllers.iter_mut().enumerate() {
            let Some(controller) = controller else { continue };
            if let Some(&(_, at)) = senders.iter().find(|(sender, _)| *sender == place) {
                if is_destroyed || controller.waiting[at].1 != frame {
                    controller.errors += 8;
                } else if !is_acknowledged {
                    controller.errors += if controller.state() == BusState::Active { 8 } else { 0 };
                } else {
                    controller.errors = controller.errors.saturating_sub(1);
                    controller.waiting.remove(at);
                    controller.senders.drain(..).for_each(Waker::wake);
                }
                if controller.state() == BusState::Off {
                    controller.off_until = Some(off_until);
                    controller.wake();
                }
            } else if is_destroyed && listens(place, controller) {
                controller.receive(now, None);
            } else if listens(place, controller) && controller.filter.iter().all(|accepts| accepts(frame.id())) {
                let copies = 1 + usize::from(self.random.one_in(self.noise.doubled));
                let copies = if self.random.one_in(self.noise.lost) { 0 } else { copies };
                (0..copies).for_each(|_| controller.receive(now, Some(frame)));
            }
        }
        if is_own && is_acknowledged && !is_destroyed {
            self.traffic = Traffic { frames: self.traffic.frames + 1, busy: self.traffic.busy + time };
        }
    }
}

/// The driver of a controller.
#[derive(Clone)]
pub struct Port {
    pub bus: Bus,
    pub place: usize,
    pub format: Format,
}

impl Port {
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
        let mut wires = self.bus.wires();
        let waiting = &mut wires.controllers[self.place].as_mut().unwrap().waiting;
        let mailbox = (0..).find(|mailbox| waiting.iter().all(|(other, ..)| other != mailbox)).unwrap();
        waiting.push((mailbox, *frame, format));
        wires.idle.take().into_iter().for_each(Waker::wake);
        Poll::Ready(())
    }

    /// Returns the next frame, or `None` for a bus error.
    pub fn poll_read(&self, cx: &Context<'_>) -> Poll<Option<CanFrame>> {
        let mut controller = self.bus.controller(self.place);
        controller.receiver = Some(cx.waker().clone());
        if now() < controller.stalled_until {
            return Poll::Pending;
        }
        controller.received.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}

impl CanPort for Port {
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
