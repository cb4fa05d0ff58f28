//! CAN as the link of a main loop. Its peer is an asynchronous transport.

use std::task::{Context, Poll};

use quoring::Duration;
use quoring::transport::can::{BusState, CanFrame, CanPort, SealedCan};
use quoring::transport::sealed::SipMac;
use quoring_kit::{clock, node_id, now, reset_time, sleep};
use quoring_ports::{Link, Received, Sending};

use crate::bench::Setup;
use crate::link::KEY;
use crate::pair::{End, PAIR, Queues, append, confirm, confirm_response, response};

/// A leader on a `Link`, and its follower on a `Transport`.
struct Pair<L> {
    leader: L,
    queues: Queues,
    follower: End,
}

impl<L: Link> Pair<L> {
    /// Creates both, and carries their hellos.
    fn new(setup: Setup, create: impl FnOnce(Queues) -> L) -> Self {
        reset_time();
        let queues = Queues::default();
        let mut leader = create(queues.clone());
        leader.set_incarnation(2);
        let listening = leader.try_receive(&mut [0; 272]);
        assert!(matches!(listening, Received::NothingUntil(end) if end > now()));
        let mut pair = Self { leader, queues, follower: End::new(setup, 1, 2) };
        pair.settle();
        pair
    }

    fn offer(&mut self, message: &[u8]) -> Sending {
        let mut buffer = [message, &vec![0; self.leader.trailer()]].concat();
        let len = self.leader.seal(node_id(1), &mut buffer, message.len()).unwrap();
        self.leader.try_send(node_id(1), &buffer[..len])
    }

    /// Returns the messages that the leader receives until it has no more work.
    fn poll(&mut self) -> Vec<Vec<u8>> {
        let mut messages = Vec::new();
        let mut buffer = [0; 272];
        for _ in 0..100 {
            match self.leader.try_receive(&mut buffer) {
                Received::Frame(len) => messages.push(buffer[..len].to_vec()),
                Received::NothingUntil(end) if end <= now() => {}
                _ => return messages,
            }
        }
        panic!("the link never rests");
    }

    /// Checks that messages of the leader arrive. Returns the number of their frames.
    fn lead(&mut self, messages: &[Vec<u8>]) -> usize {
        for message in messages {
            assert_eq!(self.offer(message), Sending::Taken);
        }
        assert!(self.poll().is_empty());
        let frames = std::mem::take(&mut self.queues.controls().sent);
        assert_eq!(self.follower.receive(&frames), messages);
        frames.len()
    }

    /// Does the same for the follower.
    fn respond(&mut self, messages: &[Vec<u8>]) -> usize {
        let frames = self.follower.send(messages);
        self.queues.controls().received.extend(&frames);
        assert_eq!(self.poll(), messages);
        frames.len()
    }

    fn settle(&mut self) {
        while self.lead(&[]) + self.respond(&[]) > 0 {}
    }

    fn assert_short_forms(&mut self) {
        let heartbeat = |round| [confirm(1, round), append(1, 1, 9, 9, &[])];
        let responses = |round| [confirm_response(1, round), response(1, 1, 9, 4096)];
        assert!(self.lead(&heartbeat(4)) > 1);
        assert!(self.respond(&responses(4)) > 1);
        assert_eq!(self.lead(&heartbeat(5)), 1);
        assert_eq!(self.respond(&responses(5)), 1);
        assert!(self.lead(&[append(1, 1, 9, 9, &[&[7; 170]])]) > 16, "more than one call sends");
    }
}

#[test]
fn a_link_and_a_transport_exchange_short_forms() {
    Pair::new(PAIR, |port| PAIR.can(0, port)).assert_short_forms();
}

#[test]
fn a_sealed_link_and_a_sealed_transport_exchange_short_forms() {
    let create = |port| SealedCan::<_, _, _, 1>::new(PAIR.can(0, port), clock(), &PAIR.config(0), SipMac, KEY).unwrap();
    let mut pair = Pair::new(PAIR.sealed(), create);
    // A hello of the seal takes the place of this message.
    assert_eq!(pair.offer(&confirm(1, 0)), Sending::Taken);
    pair.settle();
    assert_eq!(pair.leader.sealed().counts().sessions, 1);
    pair.assert_short_forms();
}

#[test]
fn a_message_leaves_in_the_next_call() {
    let mut pair = Pair::new(PAIR, |port| PAIR.can(0, port));
    assert_eq!(pair.offer(&confirm(1, 4)), Sending::Taken);
    assert_eq!(pair.leader.try_receive(&mut [0; 272]), Received::Nothing);
    assert_eq!(pair.follower.receive(&pair.queues.controls().sent), [confirm(1, 4)]);
}

#[test]
fn a_link_is_busy_for_an_election_timeout_at_most() {
    let mut pair = Pair::new(PAIR, |port| PAIR.can(0, port));
    pair.queues.controls().space = Some(0);
    assert_eq!(pair.offer(&confirm(1, 0)), Sending::Taken);
    let waiting = pair.leader.try_receive(&mut [0; 272]);
    assert!(matches!(waiting, Received::NothingUntil(end) if end > now()));
    assert!((1..10).any(|round| pair.offer(&confirm(1, round)) == Sending::Busy));
    sleep(PAIR.config(0).election_timeout);
    assert_eq!(pair.offer(&confirm(1, 10)), Sending::Failed);
    assert_eq!(pair.leader.status().unsent, 1);
    pair.queues.controls().space = None;
    pair.poll();
    assert_eq!(pair.offer(&confirm(1, 11)), Sending::Taken);
}

#[test]
fn a_message_fails_if_it_is_too_long_or_for_no_peer() {
    let mut link = PAIR.can(0, Queues::default());
    assert_eq!(link.try_send(node_id(1), &[0; 273]), Sending::Failed);
    assert_eq!(link.try_send(node_id(2), &confirm(2, 0)), Sending::Failed);
}

#[test]
fn a_port_without_interrupts_is_asked_twice_in_the_time_of_a_frame() {
    const HALF_FRAME: Duration = Duration(130);
    let mut pair = Pair::new(PAIR, |port| PAIR.can(0, WithoutInterrupts(port)));
    pair.assert_short_forms();
    assert_eq!(pair.leader.try_receive(&mut [0; 272]), Received::NothingUntil(now() + HALF_FRAME));
}

/// A port with the properties of `PolledPort`.
struct WithoutInterrupts(Queues);

impl CanPort for WithoutInterrupts {
    const KEEPS_ORDER: bool = false;
    const WAKES: bool = false;

    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        self.0.poll_send(cx, frame)
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        self.0.poll_receive(cx)
    }

    fn state(&mut self) -> BusState {
        self.0.state()
    }
}

#[test]
fn a_link_keeps_its_share_and_says_when_its_pause_ends() {
    let mut pair = Pair::new(PAIR, |port| Setup { share: None, ..PAIR }.can(0, port));
    let entries = append(1, 1, 9, 9, &[&[7; 170]]);
    assert_eq!(pair.offer(&entries), Sending::Taken);
    let begin = now();
    while let Received::NothingUntil(end) = pair.leader.try_receive(&mut [0; 272]) {
        sleep(end - now());
    }
    let frames = std::mem::take(&mut pair.queues.controls().sent);
    assert_eq!(pair.follower.receive(&frames), [entries]);
    // A quarter of this bus is about a frame in each millisecond.
    assert!((now() - begin).0.abs_diff(1000 * frames.len() as u64) < 6000, "{:?}", now() - begin);
}

#[test]
fn a_link_that_is_polled_late_catches_up() {
    let mut pair = Pair::new(PAIR, |port| Setup { share: None, ..PAIR }.can(0, WithoutInterrupts(port)));
    pair.queues.controls().sent.clear();
    assert_eq!(pair.offer(&append(1, 1, 9, 9, &[&[7; 170]])), Sending::Taken);
    for _ in 0..6 {
        sleep(Duration::from_millis(5));
        pair.poll();
    }
    assert!(pair.queues.controls().sent.len() >= 24);
}
