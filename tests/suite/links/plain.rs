//! The memory network and authenticated links in a main loop. Their peer is an asynchronous
//! transport.

use quoring::mutex::NoopRawMutex;
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{Config, NodeId, NodeSet};
use quoring_kit::{CLUSTER, Mailboxes, VirtualClock, clock, mailboxes, ms, node_id, now, reset_time, sleep};
use quoring_ports::{Link, Received, Sending};

use crate::{receive_all, send};

const FRAME: usize = 64;
const KEY: [u8; 16] = *b"a key for tests!";

type Mailbox = Mailboxes<FRAME, 64>;
type SealedEnd<T> = Sealed<NoopRawMutex, T, VirtualClock, 1>;

/// A link that is no transport, and that can be busy.
struct Wire {
    mailbox: Mailbox,
    is_busy: bool,
}

impl Link for Wire {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        if self.is_busy { Sending::Busy } else { self.mailbox.try_send(peer, message) }
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        self.mailbox.try_receive(buffer)
    }
}

/// Node 0 on a `Link`, and node 1 on a `Transport`.
struct Pair {
    link: SealedEnd<Wire>,
    transport: SealedEnd<Mailbox>,
}

impl Pair {
    /// Creates both. The transport has sent its first hello.
    fn new() -> Self {
        reset_time();
        let network = mailboxes();
        let mut link = sealed(0, Wire { mailbox: network(0), is_busy: false });
        assert!(link.needs_incarnation());
        link.set_incarnation(2);
        assert!(!link.needs_incarnation());
        let pair = Self { link, transport: sealed(1, network(1)) };
        quoring::Transport::set_incarnation(&pair.transport, 2);
        pair.send_to_link();
        pair
    }

    /// Sends a message, or a hello if there is no session. Returns its bytes.
    fn send_to_link(&self) -> Vec<u8> {
        let mut buffer = message(1, 0);
        let len = quoring::Transport::seal(&self.transport, node_id(0), &mut buffer, LEN).unwrap();
        send(&self.transport, 0, &buffer[..len]);
        buffer[..len].to_vec()
    }

    fn poll(&mut self) -> Received {
        self.link.try_receive(&mut [0; FRAME])
    }

    /// Carries the hellos.
    fn settle(&mut self) {
        for _ in 0..4 {
            assert_eq!(self.poll(), Received::Nothing);
            assert!(receive_all(&self.transport, FRAME).is_empty());
        }
    }

    fn assert_messages_arrive(&mut self) {
        let mut buffer = message(0, 1);
        let len = self.link.seal(node_id(1), &mut buffer, LEN).unwrap();
        assert_eq!(len, LEN + self.link.trailer());
        assert_eq!(self.link.try_send(node_id(1), &buffer[..len]), Sending::Taken);
        assert_eq!(receive_all(&self.transport, FRAME), [&message(0, 1)[..LEN]]);
        self.send_to_link();
        assert_eq!(self.link.try_receive(&mut buffer), Received::Frame(LEN));
        assert_eq!(buffer[..LEN], message(1, 0)[..LEN]);
    }
}

fn sealed<T>(node: usize, link: T) -> SealedEnd<T> {
    let config = Config::new(node_id(node), CLUSTER, NodeSet::first(2));
    Sealed::new(link, clock(), &config, SipMac, KEY).unwrap()
}

/// The length of each message.
const LEN: usize = 28;

/// Returns a buffer that begins with a message.
fn message(from: u8, to: u8) -> [u8; FRAME] {
    let mut buffer = [7; FRAME];
    buffer[6..8].copy_from_slice(&[from, to]);
    buffer
}

#[test]
fn a_message_in_memory_fails_if_it_is_too_long_or_for_no_peer() {
    let mut link: Mailbox = mailboxes()(0);
    assert_eq!(link.try_send(node_id(1), &[0; FRAME + 1]), Sending::Failed);
    assert_eq!(link.try_send(node_id(4), b"frame"), Sending::Failed);
}

#[test]
fn a_link_and_a_transport_begin_a_new_session_with_a_new_key() {
    const NEW_KEY: [u8; 16] = *b"a new key: b....";
    let mut pair = Pair::new();
    pair.settle();
    pair.assert_messages_arrive();
    pair.link.set_keys(NEW_KEY, None).unwrap();
    pair.transport.set_keys(NEW_KEY, None).unwrap();
    sleep(ms(1000));
    pair.send_to_link();
    pair.settle();
    pair.assert_messages_arrive();
    assert_eq!(pair.link.counts().sessions, 2);
}

#[test]
fn a_hello_waits_for_a_busy_link() {
    let mut pair = Pair::new();
    pair.link.link_mut().is_busy = true;
    assert!(matches!(pair.poll(), Received::NothingUntil(end) if end > now()));
    pair.link.link_mut().is_busy = false;
    pair.settle();
    pair.assert_messages_arrive();
}

#[test]
fn many_refused_messages_are_counted_and_do_not_hold_up_the_main_loop() {
    const COPIES: u32 = 20;
    let mut pair = Pair::new();
    pair.settle();
    let bytes = pair.send_to_link();
    assert_eq!(pair.poll(), Received::Frame(LEN));
    (0..COPIES).for_each(|_| send(&pair.transport, 0, &bytes));
    assert_eq!(pair.poll(), Received::NothingUntil(now()));
    assert_eq!(pair.poll(), Received::Nothing);
    assert_eq!(pair.link.counts().replayed, COPIES);
}

#[test]
fn a_sealed_link_reports_an_unlisted_node_once() {
    let mut pair = Pair::new();
    send(&pair.transport, 0, &message(3, 0));
    pair.settle();
    assert_eq!(pair.link.take_unlisted_node(), Some(node_id(3)));
    assert_eq!(pair.link.take_unlisted_node(), None);
}
