//! Clusters on ports other than that of the model: the example for the STM32G474, a driver without
//! interrupts, and SocketCAN.

use std::task::{Context, Poll, Waker};

use quoring::transport::can::PolledPort;

use crate::can::CanConfigurator;
use crate::*;

quoring::transport::can::fdcan_port!(fdcan);

/// Replaces the port of the model by that for FDCAN.
fn fdcan_port(setup: Setup, port: Port) -> fdcan::Port {
    let driver = CanConfigurator::new(leak(port.bus), port.place);
    fdcan::Port::start(driver, leak(fdcan::queues()), setup.can_config(), 2_000_000)
}

#[test]
fn the_port_for_fdcan_works_on_classic_can_and_with_29_bits() {
    let setup = Setup { is_extended: true, ..CLASSIC };
    let bench = setup.start(|setup, node, port| setup.plain_link(node, fdcan_port(setup, port)));
    assert_eq!(bench.frames_of_command(16, Role::Leader), 7.0);
}

#[test]
fn the_port_of_the_stm32g474_runs_on_a_model_of_its_driver() {
    let (setup, usual) = (Setup { foreign: 30, is_one_future: true, ..FD }, FD.sealed().idle().1);
    let example = include_str!("../../examples/chips/stm32g474/src/main.rs");
    assert_eq!(setup.can_config(), CanConfig::standard(0x680, 500_000).with_fd());
    assert!(example.contains("CanConfig::standard(0x680, 500_000).with_fd()") && example.contains("BUS, 2_000_000)"));
    let bench = setup.start(|setup, node, port| setup.sealed_link(node, fdcan_port(setup, port)));
    // As short as on the port of the model, so the frames switch to the faster bit rate.
    let (frames, share) = bench.idle();
    assert!(frames == 20.0 && share < 1.1 * usual, "{frames}, {share}");
    // Long commands take several frames, which must stay in order.
    (0..20).for_each(|number| _ = bench.leader().commit(&[number; 170]));
    let statuses = bench.each(|node| bench.can_status(node));
    assert!(statuses.iter().all(|status| status.incomplete + status.wrong_tags == 0), "{statuses:?}");
    bench.bus.wires().noise.destroyed = 50;
    let commands = bench.with_clients(|| {
        for node in bench.iter() {
            // The chip erases a page of its flash.
            bench.bus.controller(node.number).stalled_until = now() + ms(25);
            sleep(ms(500));
            bench.bus.controller(node.number).is_broken = true;
            sleep(ms(500));
            assert!(bench.can_status(node).bus_offs > 0);
            bench.power_off(node);
            sleep(ms(1500));
            node.reboot();
        }
    });
    assert!(commands > 100);
}

/// As the port for `esp-hal`: one mailbox, and the transport must use its clock to fill it.
#[test]
fn a_port_that_wakes_no_sender_is_almost_as_fast() {
    let bench = Setup { bit_rate: 250_000, ..CLASSIC }.plain();
    for mut controller in (0..3).map(|node| bench.bus.controller(node)) {
        (controller.mailboxes, controller.wakes_sender) = (1, false);
    }
    assert_eq!(bench.idle().0, 15.0);
    assert!(bench.speed::<1>() > 0.7 * bench.setup.plain().speed::<1>());
}

/// A driver without interrupts.
struct Driver(Port);

struct DriverFrame(CanFrame);

impl embedded_can::Frame for DriverFrame {
    fn new(id: impl Into<Id>, data: &[u8]) -> Option<Self> {
        (data.len() <= 8).then(|| Self(CanFrame::new(id.into(), data)))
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
        sent.is_ready().then_some(None).ok_or(nb::Error::WouldBlock)
    }

    fn receive(&mut self) -> nb::Result<DriverFrame, Self::Error> {
        let Poll::Ready(frame) = self.0.poll_read(&Context::from_waker(Waker::noop())) else {
            return Err(nb::Error::WouldBlock);
        };
        frame.map(DriverFrame).ok_or(nb::Error::Other(embedded_can::ErrorKind::Crc))
    }
}

/// As bxCAN: the lowest identifier leaves first, and three received frames can wait.
#[test]
fn a_driver_without_interrupts_loses_nothing() {
    let setup = Setup { bit_rate: 125_000, timeout: Some(250), ..CLASSIC };
    let bench = setup
        .start(|setup, node, port| setup.plain_link(node, PolledPort::new(Driver(port), |driver| driver.0.state())));
    for mut controller in (0..3).map(|node| bench.bus.controller(node)) {
        (controller.order, controller.depth) = (Order::IdThenAge, 3);
    }
    bench.bus.wires().noise.destroyed = 200;
    assert!(bench.frames_of_command(16, Role::Leader) <= 10.0 && bench.speed::<8>() > 250.0);
    for (node, status) in bench.each(|node| (node.number, bench.can_status(node))) {
        assert_eq!((bench.bus.controller(node).overruns, status.incomplete, status.not_rebuilt), (0, 0, 0));
    }
}

/// A pair of local sockets stands for the interface. They carry the structures of `linux/can.h`.
#[cfg(target_os = "linux")]
mod socket {
    use std::future::poll_fn;
    use std::os::unix::net::UnixDatagram;

    use embassy_futures::join::join;
    use embassy_futures::select::{Either3, select3};
    use futures_lite::future::block_on;
    use quoring::Clock;
    use quoring::clock::system::SystemClock;
    use quoring::transport::can::{CanBuffers, SocketCan};

    use super::*;
    use crate::bus::extended;

    #[test]
    fn messages_cross_a_socket() {
        for setup in [CLASSIC, FD].map(|setup| Setup { nodes: 2, timeout: Some(5000), ..setup }) {
            let (sockets, clock) = (<[_; 2]>::from(UnixDatagram::pair().unwrap()), SystemClock::new());
            let mut nodes = 0..;
            let [a, b] = sockets.map(|socket| {
                let port = SocketCan::from_socket(socket.into(), setup.can_config()).unwrap();
                let mut config = setup.config(nodes.next().unwrap());
                config.heartbeat_interval = ms(10);
                let buffers = leak(CanBuffers::<256, 1>::new());
                Can::<NoopRawMutex, _, _>::new(port, clock, &config, setup.can_config(), buffers).unwrap()
            });
            let sending = async {
                while a.status().peers.is_empty() {
                    clock.sleep_until(clock.now() + ms(5)).await;
                }
                for number in 0..50 {
                    a.send(node_id(1), &[number; 256]).await.unwrap();
                }
            };
            let receiving = async {
                for number in 0..50 {
                    let mut buffer = [0; 256];
                    assert_eq!((b.receive(&mut buffer).await, buffer), (Ok(256), [number; 256]));
                }
            };
            let (mut buffer, timeout) = ([0; 256], clock.sleep_until(clock.now() + ms(60_000)));
            let result = block_on(select3(join(sending, receiving), a.receive(&mut buffer), timeout));
            assert!(matches!(result, Either3::First(_)));
        }
    }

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
            let frame = [(0x2000_0000_u32 | class).to_ne_bytes(), [8, 0, 0, 0], [0, problem, 0, 0], [0; 4]];
            kernel.send(frame.as_flattened()).unwrap();
            assert!(port.poll_receive(&mut Context::from_waker(Waker::noop())).is_pending());
            assert_eq!(port.state(), state);
        }
    }
}
