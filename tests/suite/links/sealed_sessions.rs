//! The sessions of authenticated transports without nodes. The tests carry each message.

use std::rc::Rc;

use quoring::mutex::NoopRawMutex;
use quoring::transport::sealed::{SealCounts, SealError, Sealed, SipMac};
use quoring::{Config, Instant, NodeSet, Transport};
use quoring_kit::{BoardClock, CLUSTER, Mailboxes, SealedLink, clock, mailboxes, ms, node_id, reset_time, seal, sleep};

use crate::{receive_all, send};

/// The key with which the transports begin.
const OLD_KEY: [u8; 16] = *b"a key for tests!";
const NEW_KEY: [u8; 16] = *b"a new key: b....";

/// The size of a message. No hello has it.
const MESSAGE: usize = 40;

type Link = Mailboxes<256, 64>;

/// The transports of three nodes, and the network below them.
struct Ends {
    sealed: [SealedLink<Link, SipMac>; 3],
    plain: [Link; 3],
}

impl Ends {
    /// Creates transports whose nodes have no durable incarnation yet.
    fn starting() -> Self {
        reset_time();
        let plain = [0, 1, 2].map(mailboxes());
        Self { sealed: [0, 1, 2].map(|node| seal(plain[node], node, SipMac, 7)), plain }
    }

    fn new() -> Self {
        let ends = Self::starting();
        ends.sealed.iter().for_each(|end| end.set_incarnation(2));
        ends
    }

    /// Creates them with all sessions, which one message from node 0 to node 1 starts.
    fn connected() -> Self {
        let ends = Self::new();
        ends.deliver(1, &ends.message(0, 1).expect("a hello"));
        ends.settle();
        assert!(ends.arrives(0, 1));
        ends
    }

    /// Returns a sealed message, or the hello that takes its place.
    fn message(&self, from: usize, to: usize) -> Option<Vec<u8>> {
        let mut buffer = [0x45; 256];
        buffer[6..8].copy_from_slice(&[from as u8, to as u8]);
        let len = self.sealed[from].seal(node_id(to), &mut buffer, MESSAGE)?;
        Some(buffer[..len].to_vec())
    }

    /// Passes a message or a hello to a transport, and returns whether its node gets a message.
    fn deliver(&self, to: usize, message: &[u8]) -> bool {
        send(&self.plain[to], to, message);
        !receive_all(&self.sealed[to], 256).is_empty()
    }

    fn arrives(&self, from: usize, to: usize) -> bool {
        self.message(from, to).is_some_and(|message| self.deliver(to, &message))
    }

    /// Carries the hellos.
    fn settle(&self) {
        for end in self.sealed.iter().cycle().take(12) {
            receive_all(end, 256);
        }
    }

    /// Returns whether no transport has sent a message that still waits.
    fn is_quiet(&self) -> bool {
        self.plain.iter().all(|link| receive_all(link, 256).is_empty())
    }

    fn counts(&self, node: usize) -> SealCounts {
        self.sealed[node].counts()
    }
}

/// On a bus, each node gets the messages for all others.
#[test]
fn a_hello_for_another_node_gets_no_response() {
    let ends = Ends::new();
    ends.deliver(2, &ends.message(0, 1).expect("a hello"));
    assert!(ends.is_quiet());
    assert_eq!(ends.counts(2), SealCounts { address: 1, ..SealCounts::default() });
}

#[test]
fn a_message_for_another_node_gets_no_response() {
    let ends = Ends::connected();
    let before = ends.counts(2);
    assert!(!ends.deliver(2, &ends.message(0, 1).expect("a message")));
    assert!(ends.is_quiet());
    assert_eq!(ends.counts(2), SealCounts { address: before.address + 1, ..before });
}

/// A node with a blank medium begins with 1, and gets a higher one after its recovery.
#[test]
fn a_transport_asks_for_an_incarnation_until_it_has_more_than_the_first() {
    let end = &Ends::starting().sealed[0];
    for (incarnation, asks) in [(1, true), (2, false)] {
        end.set_incarnation(incarnation);
        assert_eq!(end.needs_incarnation(), asks);
    }
}

/// Node 0 is the leader. Without this, the first pre-vote request would be lost to a handshake.
#[test]
fn a_restarted_follower_has_a_session_with_the_other_one_before_a_failover() {
    let mut ends = Ends::connected();
    ends.sealed[2] = seal(ends.plain[2], 2, SipMac, 7);
    ends.sealed[2].set_incarnation(3);
    sleep(ms(1000));
    assert!(!ends.arrives(0, 2));
    ends.settle();
    assert!(ends.arrives(1, 2) && ends.arrives(2, 1));
}

/// No message has moved the session of two followers to the new key.
#[test]
fn an_idle_session_is_replaced_when_its_key_is_removed() {
    let ends = Ends::connected();
    ends.sealed.iter().for_each(|end| end.set_keys(NEW_KEY, Some(OLD_KEY)).unwrap());
    for end in &ends.sealed {
        sleep(ms(1000));
        end.set_keys(NEW_KEY, None).unwrap();
        ends.settle();
    }
    assert!(ends.arrives(1, 2) && ends.arrives(2, 1));
}

#[test]
fn a_session_ends_when_its_key_is_removed() {
    let ends = Ends::connected();
    ends.sealed[1].set_keys(NEW_KEY, None).unwrap();
    assert!(!ends.arrives(0, 1));
}

#[test]
fn a_session_goes_on_while_its_key_is_the_other_one() {
    let ends = Ends::connected();
    ends.sealed[1].set_keys(NEW_KEY, Some(OLD_KEY)).unwrap();
    assert!(ends.arrives(0, 1));
}

/// So no message is lost when the old key is removed.
#[test]
fn a_session_is_replaced_as_soon_as_there_is_a_better_key() {
    let ends = Ends::connected();
    ends.sealed.iter().for_each(|end| end.set_keys(NEW_KEY, Some(OLD_KEY)).unwrap());
    sleep(ms(200));
    assert!(ends.arrives(0, 1));
    ends.settle();
    ends.sealed.iter().for_each(|end| end.set_keys(NEW_KEY, None).unwrap());
    assert!(ends.arrives(0, 1));
}

#[test]
fn a_session_is_replaced_as_soon_as_there_is_a_higher_incarnation() {
    let ends = Ends::connected();
    let before = ends.counts(1).sessions;
    ends.sealed[1].set_incarnation(3);
    sleep(ms(200));
    assert!(ends.arrives(0, 1));
    ends.settle();
    assert_eq!(ends.counts(1).sessions, before + 1);
}

#[test]
fn a_transport_for_too_few_peers_is_refused() {
    let config = Config::new(node_id(0), CLUSTER, NodeSet::first(3));
    let created = Sealed::<NoopRawMutex, _, _, 1>::new((), clock(), &config, SipMac, OLD_KEY);
    assert_eq!(created.err(), Some(SealError::Peers));
}

/// A witness has no clock of its own, so nothing stops it when that of its link wraps around.
#[test]
fn a_link_whose_clock_has_wrapped_still_begins_sessions() {
    let mut ends = Ends::new();
    let config = Config::new(node_id(2), CLUSTER, NodeSet::first(3));
    let counter = BoardClock(Rc::new(|now| Instant(now.0 % ms(100_000).0)));
    let witness = Sealed::<NoopRawMutex, _, _, 2>::new(ends.plain[2], counter, &config, SipMac, OLD_KEY).unwrap();
    witness.set_incarnation(2);
    sleep(ms(80_000));
    // The second board is a blank one, which comes after the wrap.
    for incarnation in [5, 1] {
        ends.sealed[0] = seal(ends.plain[0], 0, SipMac, incarnation.into());
        ends.sealed[0].set_incarnation(incarnation);
        let mut messages = 0;
        for _ in 0..100 {
            ends.message(0, 2).inspect(|message| send(&ends.plain[0], 2, message));
            messages += receive_all(&witness, 256).len();
            receive_all(&ends.sealed[0], 256);
            sleep(ms(100));
        }
        assert!(messages > 0, "incarnation {incarnation}");
        sleep(ms(20_000));
    }
}
