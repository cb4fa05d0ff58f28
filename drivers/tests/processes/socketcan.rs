//! The transport for CAN in real time, over SocketCAN on a pair of local sockets.

use std::os::unix::net::UnixDatagram;

use embassy_futures::join::join;
use embassy_futures::select::{Either3, select3};
use futures_lite::future::block_on;
use quoring::clock::system::SystemClock;
use quoring::mutex::NoopRawMutex;
use quoring::transport::can::{Can, CanBuffers, CanConfig, SocketCan};
use quoring::{Clock, Config, Duration, NodeSet, Transport};
use quoring_kit::{CLUSTER, leak, ms, node_id};

/// It is also the election timeout. The receiver never responds, so with a shorter one, the sender
/// would take it for absent on a busy host, and drop the remaining messages.
const TIME_LIMIT: Duration = Duration::from_millis(60_000);

#[test]
fn messages_cross_a_socket() {
    let classic = CanConfig::standard(0x680, 500_000);
    for bus in [classic, classic.with_fd().with_data_bit_rate(2_000_000)] {
        let ((first, second), clock) = (UnixDatagram::pair().unwrap(), SystemClock::new());
        let [a, b] = [(0, first), (1, second)].map(|(node, socket)| {
            let port = SocketCan::from_socket(socket.into(), bus).unwrap();
            let config = Config::new(node_id(node), CLUSTER, NodeSet::first(2));
            let config = Config { election_timeout: TIME_LIMIT, heartbeat_interval: ms(10), ..config };
            let buffers = leak(CanBuffers::<256, 1>::new());
            Can::<NoopRawMutex, _, _>::new(port, clock, &config, bus, buffers).unwrap()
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
        let (mut buffer, timeout) = ([0; 256], clock.sleep_until(clock.now() + TIME_LIMIT));
        let result = block_on(select3(join(sending, receiving), a.receive(&mut buffer), timeout));
        assert!(matches!(result, Either3::First(_)));
    }
}
