//! The program's own frames are withdrawn before their end, and only if they still wait.

use embedded_can::Frame;
use quoring::transport::can::{NotSent, PolledPort, SharedPort, Withdraw};

use crate::*;

pub const BUS: CanConfig = CanConfig::standard(0x680, 250_000);
const LATENCY: Duration = ms(5);
const LEASE: Duration = ms(100);
/// The places of the two controllers.
const BOARD: usize = 0;
const DRIVE: usize = 1;

/// A board whose plug is loose: the drive is not on the bus, so nobody acknowledges a frame.
struct Board<P> {
    bus: &'static Bus,
    port: SharedPort<NoopRawMutex, P, quoring::testing::VirtualClock>,
}

impl<P: CanPort + Withdraw> Board<P> {
    fn new(open: &impl Fn(Port) -> P) -> Self {
        reset_time();
        let bus = Bus::start(executor(), BUS.bit_rate().into(), 0, 1);
        let port = open(bus.attach(BOARD, Controller::new(|_| true), Format::Classic));
        Self { bus, port: SharedPort::new(port, clock(), BUS, LATENCY) }
    }

    fn send_for(&self, span: Duration) -> Result<(), NotSent> {
        self.port.send_until(&CanFrame::new(standard(0x202), &[0; 8]), now() + span)
    }

    fn send_for_cluster(&self) {
        let frame = CanFrame::new(standard(0x680), &[]);
        assert!((&self.port).poll_send(&mut Context::from_waker(Waker::noop()), &frame).is_ready());
    }

    /// Lets time pass, in which only the interrupt runs.
    fn hang(&self, span: Duration) {
        let end = now() + span;
        while now() < end {
            self.port.withdraw_if_due();
            sleep(LATENCY.min(end - now()));
        }
    }

    /// Lets the plug make contact for a moment, and returns how many frames the drive gets.
    fn touch(&self) -> usize {
        let drive = self.bus.attach(DRIVE, Controller::new(|_| true), Format::Classic);
        sleep(LATENCY);
        let context = Context::from_waker(Waker::noop());
        let frames = std::iter::from_fn(|| drive.poll_read(&context).is_ready().then_some(())).count();
        self.bus.wires().controllers[DRIVE] = None;
        frames
    }
}

/// Checks the port that `open` makes, in which `depth` frames can wait.
pub fn check<P: CanPort + Withdraw>(depth: usize, open: impl Fn(Port) -> P) {
    // Whatever the phase of the interrupt, no frame is left that would end on the bus too late.
    for phase in 0..50 {
        let board = Board::new(&open);
        let lease = Duration(LEASE.0 + 100 * phase);
        (0..depth).for_each(|_| board.send_for(lease).unwrap());
        assert_eq!(board.send_for(lease), Err(NotSent::Full));
        board.hang(Duration(lease.0 - 500));
        assert_eq!(board.touch(), 0);
    }

    let board = Board::new(&open);
    assert_eq!(board.send_for(LATENCY), Err(NotSent::Expired));
    board.send_for(LEASE).unwrap();
    board.hang(Duration(LEASE.0 - 3 * LATENCY.0));
    assert_eq!(board.touch(), 1);

    // A frame that has left takes no others with it.
    board.send_for_cluster();
    board.hang(LEASE);
    assert_eq!(board.touch(), 1);

    for spans in [[LEASE, ms(900)], [ms(900), LEASE]] {
        spans.into_iter().for_each(|span| board.send_for(span).unwrap());
        board.hang(LEASE);
        assert_eq!(board.touch(), 0, "the earliest end counts");
    }

    // The controller keeps its frames through each bus-off, and sends them when it has recovered.
    for (span, arrivals) in [(Duration(LEASE.0 / 2), 1), (LEASE, 0)] {
        let board = Board::new(&open);
        board.bus.controller(BOARD).is_broken = true;
        board.send_for(LEASE).unwrap();
        let end = now() + span;
        while board.bus.controller(BOARD).state() != BusState::Off {
            assert!(now() < end);
            board.hang(ms(1));
        }
        board.hang(end - now());
        board.bus.controller(BOARD).is_broken = false;
        assert_eq!((0..4).map(|_| board.touch()).sum::<usize>(), arrivals);
    }
}

/// A driver without interrupts.
struct Driver(Port);

struct DriverFrame(CanFrame);

impl Frame for DriverFrame {
    fn new(id: impl Into<Id>, data: &[u8]) -> Option<Self> {
        Some(Self(CanFrame::new(id.into(), data)))
    }

    fn new_remote(_: impl Into<Id>, _: usize) -> Option<Self> {
        None
    }

    fn is_extended(&self) -> bool {
        matches!(self.0.id(), Id::Extended(_))
    }

    fn is_remote_frame(&self) -> bool {
        false
    }

    fn id(&self) -> Id {
        self.0.id()
    }

    fn dlc(&self) -> usize {
        self.0.data().len()
    }

    fn data(&self) -> &[u8] {
        self.0.data()
    }
}

impl embedded_can::nb::Can for Driver {
    type Frame = DriverFrame;
    type Error = embedded_can::ErrorKind;

    fn transmit(&mut self, frame: &DriverFrame) -> nb::Result<Option<DriverFrame>, Self::Error> {
        let sent = self.0.poll_send(&mut Context::from_waker(Waker::noop()), &frame.0);
        if sent.is_ready() { Ok(None) } else { Err(nb::Error::WouldBlock) }
    }

    fn receive(&mut self) -> nb::Result<DriverFrame, Self::Error> {
        match self.0.poll_receive(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(frame) => Ok(DriverFrame(frame)),
            Poll::Pending => Err(nb::Error::WouldBlock),
        }
    }
}

impl Withdraw for Driver {
    fn is_sending(&mut self) -> bool {
        self.0.bus.controller(self.0.place).is_sending()
    }

    fn withdraw(&mut self) {
        self.0.bus.controller(self.0.place).take_waiting();
    }
}

fn polled(port: Port) -> PolledPort<Driver> {
    PolledPort::new(Driver(port), |_| BusState::Active)
}

#[test]
fn a_polled_port_withdraws_frames() {
    check(3, polled);
}

#[test]
fn the_listener_gets_only_the_frames_of_other_devices() {
    thread_local!(static HEARD: RefCell<Vec<Id>> = RefCell::default());
    let Board { bus, port } = Board::new(&polled);
    let port = port.with_listener(|frame| HEARD.with_borrow_mut(|heard| heard.push(frame.id())));
    let ids = [standard(0x181), extended(0x680), standard(0x69F)];
    for id in ids {
        bus.inject(CanFrame::new(id, &[]));
        sleep(LATENCY);
        let received = (&port).poll_receive(&mut Context::from_waker(Waker::noop()));
        assert_eq!(received.map(|frame| frame.id()), Poll::Ready(id));
    }
    assert_eq!(HEARD.take(), ids[..2]);
}
