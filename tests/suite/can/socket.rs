//! SocketCAN on a pair of local sockets, which carry the structures of `linux/can.h`. And a driver
//! without interrupts, which has the frames of that crate.

use std::os::unix::net::UnixDatagram;

use embassy_futures::join::join;
use embedded_can::Frame;
use futures_lite::future::block_on;
use quoring::clock::system::SystemClock;
use quoring::transport::can::{PolledPort, SocketCan};

use crate::*;

// The flags in the identifier of a frame of Linux.
const EXTENDED_FLAG: u32 = 1 << 31;
const REMOTE_FLAG: u32 = 1 << 30;
const ERROR_FLAG: u32 = 1 << 29;

#[test]
fn the_futures_can_move_between_threads() {
    fn is_send(_: impl Send) {}
    let port = SocketCan::from_socket(UnixDatagram::unbound().unwrap().into(), FD.can_config()).unwrap();
    let mut buffers = CanBuffers::<256, 2>::new();
    let can = Can::new(port, SystemClock::new(), &FD.config(0), FD.can_config(), &mut buffers);
    let can: Can<quoring::mutex::CriticalSectionRawMutex, _, _> = can.unwrap();
    is_send(join(can.send(node_id(1), &[]), can.receive(&mut [])));
}

#[test]
fn the_port_writes_frames_of_linux_and_reads_its_error_frames() {
    let (own, kernel) = UnixDatagram::pair().unwrap();
    let mut port = SocketCan::from_socket(own.into(), FD.can_config()).unwrap();
    block_on(poll_fn(|cx| port.poll_send(cx, &CanFrame::new(extended(0x18FF_0001), &[7; 9]))));
    let mut bytes = [0; 100];
    assert_eq!(kernel.recv(&mut bytes).unwrap(), 72);
    // The identifier with the flag for 29 bits, the length, and the flag for the faster rate.
    assert_eq!((&bytes[..4], bytes[4], bytes[5] & 1), (&0x98FF_0001_u32.to_ne_bytes()[..], 12, 1));
    let changes = [
        (0x004, 0x20, BusState::Passive),
        (0x004, 0x01, BusState::Passive),
        (0x004, 0x40, BusState::Active),
        (0x040, 0, BusState::Off),
        (0x100, 0, BusState::Active),
    ];
    for (class, problem, state) in changes {
        let frame = [(ERROR_FLAG | class).to_ne_bytes(), [8, 0, 0, 0], [0, problem, 0, 0], [0; 4]];
        kernel.send(frame.as_flattened()).unwrap();
        assert!(port.poll_receive(&mut Context::from_waker(Waker::noop())).is_pending());
        assert_eq!(port.state(), state);
    }
}

#[test]
fn the_short_frames_of_the_program_are_classic_if_the_port_is_told_so() {
    for is_told in [false, true] {
        let (own, kernel) = UnixDatagram::pair().unwrap();
        let port = SocketCan::from_socket(own.into(), FD.can_config()).unwrap();
        let mut port = if is_told { port.with_classic_frames() } else { port };
        for (id, len, may_be_classic) in crate::ports::FORMATS {
            block_on(poll_fn(|cx| port.poll_send(cx, &CanFrame::new(standard(id), &vec![0; len]))));
            assert_eq!(kernel.recv(&mut [0; 100]).unwrap(), if is_told && may_be_classic { 16 } else { 72 });
        }
    }
}

/// Returns a port for classic CAN, and the other end of its socket.
fn classic_port() -> (SocketCan, UnixDatagram) {
    let (own, kernel) = UnixDatagram::pair().unwrap();
    (SocketCan::from_socket(own.into(), CLASSIC.can_config()).unwrap(), kernel)
}

/// Returns a `can_frame` with this identifier and its flags.
fn classic_frame(id: u32, data: [u8; 8]) -> Vec<u8> {
    [&id.to_ne_bytes()[..], &[8, 0, 0, 0], &data].concat()
}

#[test]
fn a_full_socket_makes_the_port_wait_and_loses_no_frame() {
    let (mut port, kernel) = classic_port();
    let frame = CanFrame::new(standard(0x680), &[7; 8]);
    let is_taken = |_: &usize| port.poll_send(&mut Context::from_waker(Waker::noop()), &frame).is_ready();
    let taken = (0..100_000).take_while(is_taken).count();
    kernel.set_nonblocking(true).unwrap();
    let mut bytes = [0; 100];
    for _ in 0..taken {
        let len = kernel.recv(&mut bytes).expect("each frame that the port has taken");
        assert_eq!(bytes[..len], classic_frame(0x680, [7; 8]));
    }
}

#[test]
fn a_received_frame_ends_bus_off_but_not_the_passive_state() {
    for (class, problem, state) in [(0x040, 0, BusState::Active), (0x004, 0x20, BusState::Passive)] {
        let (mut port, kernel) = classic_port();
        kernel.send(&classic_frame(ERROR_FLAG | class, [0, problem, 0, 0, 0, 0, 0, 0])).unwrap();
        kernel.send(&classic_frame(0x680, [7; 8])).unwrap();
        assert!(port.poll_receive(&mut Context::from_waker(Waker::noop())).is_pending());
        assert!(port.poll_receive(&mut Context::from_waker(Waker::noop())).is_ready());
        assert_eq!(port.state(), state);
    }
}

#[test]
fn a_write_that_fails_is_counted_and_shows_in_the_state() {
    let (mut port, kernel) = classic_port();
    drop(kernel);
    block_on(poll_fn(|cx| port.poll_send(cx, &CanFrame::new(standard(0x680), &[7; 8]))));
    assert_eq!(port.state(), BusState::Failed);
    assert_eq!(port.failed_writes(), 1);
}

#[test]
fn the_port_skips_remote_frames() {
    let (mut port, kernel) = classic_port();
    kernel.send(&classic_frame(REMOTE_FLAG | 0x680, [0; 8])).unwrap();
    assert!(port.poll_receive(&mut Context::from_waker(Waker::noop())).is_pending());
}

#[test]
fn the_port_tells_identifiers_of_both_lengths_apart() {
    let (mut port, kernel) = classic_port();
    for (raw, id) in [(0x680, standard(0x680)), (0x680 | EXTENDED_FLAG, extended(0x680))] {
        kernel.send(&classic_frame(raw, [7; 8])).unwrap();
        assert_eq!(block_on(poll_fn(|cx| port.poll_receive(cx))), CanFrame::new(id, &[7; 8]));
    }
}

/// A driver without interrupts.
struct Driver(Port);

impl embedded_can::nb::Can for Driver {
    type Frame = socketcan::CanDataFrame;
    type Error = embedded_can::ErrorKind;

    fn transmit(&mut self, frame: &Self::Frame) -> nb::Result<Option<Self::Frame>, Self::Error> {
        if self.0.bus.controller(self.0.place).is_broken {
            return Err(nb::Error::Other(embedded_can::ErrorKind::Other));
        }
        let sent = self.0.poll_send(&mut Context::from_waker(Waker::noop()), &CanFrame::new(frame.id(), frame.data()));
        sent.is_ready().then_some(None).ok_or(nb::Error::WouldBlock)
    }

    fn receive(&mut self) -> nb::Result<Self::Frame, Self::Error> {
        let Poll::Ready(frame) = self.0.poll_read(&Context::from_waker(Waker::noop())) else {
            return Err(nb::Error::WouldBlock);
        };
        frame.and_then(|it| Frame::new(it.id(), it.data())).ok_or(nb::Error::Other(embedded_can::ErrorKind::Crc))
    }
}

/// Returns the transport of a node on that driver.
pub fn polled(setup: Setup, node: usize, port: Port) -> Link {
    setup.link(node, PolledPort::new(Driver(port), |driver| driver.0.state()))
}

/// As bxCAN: the lowest identifier leaves first, and three received frames can wait.
#[test]
fn a_driver_without_interrupts_loses_nothing() {
    let setup = Setup { bit_rate: 125_000, timeout: Some(250), ..CLASSIC.without_pauses() };
    let bench = setup.start_with(polled);
    for mut controller in (0..3).map(|node| bench.bus.controller(node)) {
        (controller.order, controller.depth) = (Order::IdThenAge, 3);
    }
    bench.bus.wires().noise.destroyed = 200;
    assert!(bench.frames_of_command(16, Role::Leader) <= 10.0 && bench.speed::<8>() > 250.0);
    for (node, status) in bench.each(|node| (node.number, bench.can_status(node))) {
        assert_eq!((bench.bus.controller(node).overruns, status.incomplete, status.not_rebuilt), (0, 0, 0));
    }
}

/// Starts nodes on the MCP2515, and lets them commit long commands. Returns the losses of those.
fn losses_on_mcp2515(foreign: u64, link: fn(Setup, usize, Port) -> Link) -> u32 {
    let bench = Setup { bit_rate: 125_000, foreign, ..CLASSIC }.start_with(link);
    for mut controller in (0..3).map(|node| bench.bus.controller(node)) {
        controller.order = Order::LastMailbox;
        controller.depth = 2;
    }
    let leader = bench.leader();
    let incomplete = || bench.iter().map(|node| bench.can_status(node).incomplete).sum::<u32>();
    sleep(ms(1000));
    let of_election = incomplete();
    (0..30).for_each(|number| _ = leader.commit(&[number; 100]));
    bench.agree_with(leader);
    incomplete() - of_election
}

#[test]
fn the_mcp2515_loses_nothing_on_a_free_bus_and_works_on_a_busy_one() {
    assert_eq!(losses_on_mcp2515(0, polled), 0);
    assert!(losses_on_mcp2515(60, polled) > 0);
}

#[test]
fn with_one_frame_at_a_time_the_mcp2515_loses_nothing_on_a_busy_bus() {
    let link = |setup: Setup, node, port| {
        let port = PolledPort::new(Driver(port), |driver| driver.0.state());
        setup.link(node, port.one_at_a_time(|Driver(port)| port.bus.controller(port.place).is_sending()))
    };
    assert_eq!(losses_on_mcp2515(60, link), 0);
}

#[test]
fn errors_of_a_driver_show_in_the_status_until_it_works_again() {
    let bench = Setup { bit_rate: 125_000, ..CLASSIC }.start_with(polled);
    let [leader, node, _] = bench.roles();
    until(|| !bench.bus.controller(node.number).is_sending());
    bench.bus.controller(node.number).is_broken = true;
    sleep(ms(5000));
    assert_eq!(bench.can_status(node).bus, BusState::Failed);
    assert!(bench.can_status(node).failed_writes > 0);
    bench.bus.controller(node.number).is_broken = false;
    leader.commit(b"on");
    bench.agree_with(leader);
    assert_eq!(bench.can_status(node).bus, BusState::Active);
}

/// A driver that receives nothing but remote frames.
struct Remote;

impl embedded_can::nb::Can for Remote {
    type Frame = socketcan::CanRemoteFrame;
    type Error = embedded_can::ErrorKind;

    fn transmit(&mut self, _: &Self::Frame) -> nb::Result<Option<Self::Frame>, Self::Error> {
        Ok(None)
    }

    fn receive(&mut self) -> nb::Result<Self::Frame, Self::Error> {
        Ok(Frame::new_remote(standard(0x680), 8).expect("a length of classic CAN"))
    }
}

#[test]
fn a_driver_without_interrupts_passes_on_no_remote_frames() {
    let mut port = PolledPort::new(Remote, |_| BusState::Active);
    assert!(port.poll_receive(&mut Context::from_waker(Waker::noop())).is_pending());
}
