//! Authenticated links between two nodes: what an attacker can send, and how sessions begin.

use quoring::Transport;
use quoring::transport::sealed::{Ascon, Cipher, SealCounts, SealError, SipMac};
use quoring_core::wire::{FrameError, Message};
use quoring_tests::{encode, envelope, node};

use crate::elections::candidacy;
use crate::sealed_rig::{HEARTBEAT, HELLO, KEY, Pair, Wire, flipped};

/// The size of the trailer of a message in bytes.
const TRAILER: usize = 12;
const OTHER_KEY: [u8; 16] = *b"another one of16";

/// The vote response of WIRE.md in the last possible term. One such message ends a cluster without
/// authentication for good.
const LAST_TERM: [u8; 24] =
    [0x1a, 0x8e, 0xb6, 0x5b, 0x44, 0, 0, 1, 7, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0];

#[test]
fn a_forged_message_with_the_last_term_does_not_arrive() {
    for (mut pair, expected) in [(Pair::new(), (1, 1, 0)), (Pair::connected(), (1, 0, 1))] {
        // Plain, and with a number and a tag.
        pair.refuses([(1, LAST_TERM.into()), (1, [&LAST_TERM[..], &[9; TRAILER]].concat())]);
        let SealCounts { unsealed, no_session, forged, .. } = pair.nodes[1].counts();
        assert_eq!((unsealed, no_session, forged), expected);
        assert_eq!(pair.connect(), Some(0));
    }
}

fn every_flipped_bit_is_detected_with<K: Cipher + Copy>(cipher: K) {
    let mut pair = Pair::with(cipher, 5, None);
    assert_eq!(pair.connect(), Some(0));
    for _ in 0..5 {
        let (number, original) = pair.message(0);
        pair.refuses((0..original.1.len() * 8).map(|bit| flipped(original.clone(), bit)));
        pair.refuses((0..original.1.len()).map(|len| (1, original.1[..len].to_vec())));
        pair.assert_arrives((number, original));
    }
}

#[test]
fn every_flipped_bit_and_every_truncated_message_is_detected() {
    every_flipped_bit_is_detected_with(SipMac);
    every_flipped_bit_is_detected_with(Ascon);
}

#[test]
fn every_flipped_bit_of_a_hello_is_detected() {
    let mut pair = Pair::new();
    assert_eq!(pair.send(0), None);
    assert_eq!(pair.refuses((0..HELLO * 8).map(|bit| flipped(pair.datagram(0), bit))), 0);
    assert_eq!(pair.refuses([pair.datagram(0)]), 1, "the intact hello gets a response");
}

/// Each message is replayed after every later one, and after each kind of restart.
#[test]
fn no_message_arrives_twice_after_any_restart() {
    // In the last cases, the nodes have new media and forget their incarnations. Their clocks have
    // a random seed then.
    let restarts: [&[(usize, u64)]; 6] =
        [&[], &[(0, 0)], &[(1, 0)], &[(0, 0), (1, 0)], &[(1, 0x1234_5678_9abc_def0)], &[(0, 7 << 40), (1, 8 << 40)]];
    for restart in restarts {
        let mut pair = Pair::connected();
        for from in [0, 1].repeat(40) {
            let message = pair.message(from);
            pair.assert_arrives(message);
            pair.refuses(pair.tape());
        }
        for &(id, seed) in restart {
            (pair.wire.seed, pair.incarnations[id]) = (seed, u32::from(seed == 0));
            pair.restart(id);
        }
        let recorded = pair.tape();
        for _ in 0..2 {
            pair.refuses(recorded.clone());
            pair.pass(HEARTBEAT);
        }
        assert!(pair.connect().is_some(), "{restart:?}");
        pair.refuses(recorded);
        assert!(!pair.sessions().contains(&0));
    }
}

/// This is why a cluster needs a new key if new media are installed in boards without a source of
/// random numbers.
#[test]
fn new_media_without_random_numbers_repeat_earlier_sessions() {
    let mut pair = Pair::connected();
    let recorded = pair.sent();
    pair.incarnations = [0; 2];
    (0..2).for_each(|id| pair.restart(id));
    assert!((0..recorded).any(|at| pair.deliver(pair.datagram(at)).is_some()));
}

#[test]
fn a_message_may_be_63_messages_late_but_not_64() {
    for late in [63, 64] {
        let mut pair = Pair::connected();
        let (number, datagram) = pair.message(0);
        let newer: Vec<_> = (0..late).map(|_| pair.message(0)).collect();
        newer.into_iter().rev().for_each(|message| pair.assert_arrives(message));
        assert_eq!(pair.deliver(datagram), (late == 63).then_some(number));
        assert_eq!(pair.nodes[1].counts().replayed, u32::from(late == 64));
    }
}

#[test]
fn sessions_begin_although_any_hello_is_lost() {
    for lost in 0..6 {
        let (mut pair, mut at) = (Pair::new(), 0);
        for node in [0, 1, 0, 1] {
            pair.send(node);
            while at < pair.sent() {
                if at != lost {
                    pair.deliver(pair.datagram(at));
                }
                at += 1;
            }
            pair.pass(HEARTBEAT);
        }
        assert_eq!(pair.connect(), Some(0), "hello {lost} was lost");
    }
}

#[test]
fn sessions_begin_although_both_nodes_send_a_hello_at_once() {
    let mut pair = Pair::new();
    assert_eq!((pair.send(0), pair.send(1)), (None, None));
    // Each takes the hello of the other before the responses.
    pair.settle(0);
    assert_eq!(pair.connect(), Some(0));
    assert_eq!(pair.sessions(), [1, 1]);
    // The same if they prefer different keys.
    let mut pair = Pair::new();
    pair.nodes[0].set_keys(KEY, Some(OTHER_KEY)).unwrap();
    pair.nodes[1].set_keys(OTHER_KEY, Some(KEY)).unwrap();
    pair.pass(HEARTBEAT);
    assert_eq!((pair.send(0), pair.send(1)), (None, None));
    pair.settle(0);
    assert_eq!(pair.connect(), Some(0));
}

/// Two followers have had nothing to tell each other for some time. Damaged messages make one of
/// them send a hello. Its last message of the earlier session arrives during the exchange.
#[test]
fn a_late_message_of_the_earlier_session_does_not_prevent_the_next_one() {
    for late in 0..3 {
        let mut pair = Pair::connected();
        let (number, message) = pair.message(0);
        let damaged = [0, 1].map(|id| flipped(pair.message(id).1, 72));
        pair.refuses(damaged.clone());
        pair.pass(3 * HEARTBEAT);
        let first = pair.sent();
        assert_eq!(pair.refuses([damaged[1].clone()]), 1, "a hello");
        for step in 0..3 {
            if step == late {
                assert_eq!(pair.deliver(message.clone()), Some(number), "before hello {step}");
            }
            // Hellos that are ignored have no response.
            if first + step < pair.sent() {
                pair.deliver(pair.datagram(first + step));
            }
        }
        pair.assert_connected();
    }
}

#[test]
fn a_restarted_node_is_heard_at_once() {
    let mut pair = Pair::connected();
    for (restarted, sender) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
        pair.restart(restarted);
        // The message is lost, but leads to a session.
        pair.exchange(sender);
        pair.assert_connected();
        pair.pass(HEARTBEAT);
    }
}

/// Another board with the id of node 1 takes the session. Without a hello, the first one would not
/// learn that it must stop (seed 96015160).
#[test]
fn a_node_notices_that_it_has_lost_its_session_however_long_that_was() {
    for messages in [0, 30, 1000] {
        let mut pair = Pair::connected();
        assert!((0..messages).all(|_| pair.exchange(0)));
        let other_board = pair.wire.start(1, SipMac, KEY).unwrap();
        other_board.set_incarnation(9);
        let first_board = std::mem::replace(&mut pair.nodes[1], other_board);
        pair.pass(HEARTBEAT);
        assert!(pair.connect().is_some());
        pair.nodes[1] = first_board;
        let hellos = [(); 4].map(|()| {
            pair.pass(HEARTBEAT);
            let (_, message) = pair.message(0);
            pair.refuses([message])
        });
        assert_eq!(hellos, [0, 0, 0, 1], "after {messages} messages");
    }
}

/// Neither recorded hellos nor forged ones end a session. They cause at most one answer for each
/// message of the session, or in a heartbeat interval without one.
#[test]
fn a_storm_of_hellos_changes_nothing() {
    let mut pair = Pair::connected();
    pair.restart(0);
    assert!(pair.connect().is_some());
    let hellos = Vec::from_iter(pair.tape().into_iter().filter(|sent| sent.1.len() == HELLO));
    assert!(hellos.len() >= 6);
    let (sessions, storm) = (pair.sessions(), |count| hellos.iter().cloned().cycle().take(count));
    for round in 0..50 {
        for node in 0..2 {
            let message = pair.message(node);
            assert!(pair.refuses(storm(30)) <= 2, "round {round}, one from each node");
            pair.assert_arrives(message);
        }
        pair.pass(HEARTBEAT);
    }
    assert_eq!(pair.sessions(), sessions);
    assert!(pair.nodes[0].counts().ignored_hellos > 0);
    // A node without a session answers once in an interval.
    pair.restart(0);
    assert_eq!(pair.refuses(storm(30 * hellos.len())), 1);
}

#[test]
fn nothing_leaves_before_the_incarnation_is_durable() {
    let mut pair = Pair::connected();
    let (hellos, before) = (pair.tape().into_iter().filter(|sent| sent.0 == 0), pair.sent());
    // Power is cut twice before the record is durable.
    for _ in 0..2 {
        pair.nodes[0] = pair.wire.start(0, SipMac, KEY).unwrap();
        assert_eq!((pair.send(0), pair.refuses(hellos.clone()), pair.sent()), (None, 0, before));
    }
    pair.nodes[0].set_incarnation(2);
    assert_eq!(pair.connect(), Some(0));
}

#[test]
fn keys_are_replaced_without_a_lost_message() {
    let mut pair = Pair::connected();
    for (key, other) in [(KEY, Some(OTHER_KEY)), (OTHER_KEY, Some(KEY)), (OTHER_KEY, None)] {
        for node in 0..2 {
            pair.nodes[node].set_keys(key, other).unwrap();
            for round in 0..6 {
                assert!(pair.exchange(0) && pair.exchange(1), "round {round}");
                pair.pass(HEARTBEAT / 2);
            }
        }
    }
    assert_eq!(pair.sessions(), [2, 2]);
    // The old key is worth nothing now.
    pair.nodes[1].set_keys(KEY, None).unwrap();
    pair.pass(HEARTBEAT);
    assert_eq!(pair.connect(), None);
    assert!(pair.nodes[0].counts().unknown_key > 0);
}

#[test]
fn keys_that_are_no_secret_and_encryption_without_random_numbers_are_refused() {
    let seal = |key| Wire::default().start(0, SipMac, key).err();
    assert_eq!(Wire::default().start(0, Ascon, KEY).err(), Some(SealError::NoRandomness));
    assert_eq!((seal([0; 16]), seal([0xff; 16])), (Some(SealError::BlankKey), Some(SealError::BlankKey)));
    let pair = Pair::new();
    assert_eq!(pair.nodes[0].set_keys(KEY, Some([0; 16])), Err(SealError::BlankKey));
    assert!(!format!("{:?}", pair.nodes[0]).contains("115"), "keys are not printed");
}

#[test]
fn encrypted_messages_reveal_only_the_ids() {
    let mut pair = Pair::with(Ascon, 9, None);
    assert_eq!(pair.connect(), Some(0));
    let mut message = [7; 64];
    message[6..8].copy_from_slice(&[0, 1]);
    let sealed = [message; 2].map(|mut buffer| {
        let len = pair.nodes[0].seal(node(1), &mut buffer, 40).unwrap();
        buffer[..len].to_vec()
    });
    assert!(sealed.iter().all(|sealed| sealed.len() == 40 + TRAILER && sealed[6..8] == [0, 1]));
    let equal = sealed[0][..40].iter().zip(&sealed[1]).filter(|(a, b)| a == b).count();
    assert!(equal < 8, "{equal} bytes of two equal messages are equal");
    assert_eq!(pair.receive((1, sealed[1].clone())).unwrap(), message[..40]);
}

#[test]
fn nodes_with_and_without_seals_count_each_other() {
    let mut pair = Pair::new();
    assert_eq!(pair.deliver((1, encode(envelope(0), 1, 0, &Message::PreVote(candidacy(1, 0))))), None);
    assert_eq!(pair.nodes[1].counts().unsealed, 1);
    // A hello arrives at a node without seals.
    assert_eq!(pair.send(0), None);
    assert!(matches!(envelope(1).decode(&pair.datagram(0).1), Err(FrameError::Version(_))));
}

#[test]
fn random_datagrams_do_no_harm() {
    let mut random = quoring_kit::Random::new(3);
    let mut pair = Pair::new();
    for round in 0..20_000 {
        let len = if random.below(3) == 0 { HELLO } else { random.below(96) };
        let mut bytes = random.bytes(len);
        if len > 8 && random.below(4) > 0 {
            bytes[4..8].copy_from_slice(&[1, 0, 0, 1]);
        }
        assert_eq!(pair.receive((1, bytes)), None);
        if round == 10_000 {
            pair.pass(1_000_000);
            assert_eq!(pair.connect(), Some(0));
        }
    }
    pair.assert_connected();
}
