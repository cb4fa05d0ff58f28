//! Single frames that are lost, doubled or damaged.

use quoring::transport::can::{BusState, CanFrame};
use quoring_kit::{ms, reset_time, sleep};

use crate::bench::Setup;
use crate::pair::{End, Ends, PAIR, append, confirm, flipped, message};

/// Returns a message that is always sent in full, in many segments.
fn chunk(number: u32) -> Vec<u8> {
    message(8, [0, 1], &[number; 16])
}

/// Sends two messages, and changes the frames of the first. Returns what arrives, and how many
/// messages the receiver counts as incomplete.
fn disturb_first(change: impl FnOnce(&mut Vec<CanFrame>)) -> (Vec<Vec<u8>>, u32) {
    let ends = Ends::running(PAIR);
    let mut frames = ends.ends[0].send(&[chunk(1)]);
    change(&mut frames);
    frames.extend(ends.ends[0].send(&[chunk(2)]));
    (ends.ends[1].receive(&frames), ends.ends[1].status().incomplete)
}

fn segments() -> usize {
    Ends::running(PAIR).ends[0].send(&[chunk(1)]).len()
}

#[test]
fn a_segment_that_arrives_twice_costs_nothing() {
    for place in 0..segments() {
        let outcome = disturb_first(|frames| frames.insert(place, frames[place]));
        assert_eq!(outcome, (vec![chunk(1), chunk(2)], 0), "segment {place}");
    }
}

#[test]
fn a_lost_segment_costs_its_own_message_only() {
    for place in 0..segments() {
        let (received, incomplete) = disturb_first(|frames| _ = frames.remove(place));
        assert_eq!(received, [chunk(2)], "segment {place}");
        // Without its first segment, a message has never begun.
        assert_eq!(incomplete, u32::from(place > 0), "segment {place}");
    }
}

#[test]
fn a_message_with_a_wrong_checksum_is_counted() {
    let outcome = disturb_first(|frames| frames[2] = flipped(&frames[2], 3, 1));
    assert_eq!(outcome, (vec![chunk(2)], 1));
}

#[test]
fn a_message_that_is_longer_than_the_buffer_is_counted_once() {
    // The length of a message follows the first byte of its first segment.
    let outcome = disturb_first(|frames| frames[0] = flipped(&frames[0], 1, 0x80));
    assert_eq!(outcome, (vec![chunk(2)], 1));
}

/// A hello that asks only some nodes makes them slow down. That helps behind a gateway, but not
/// with a bad receiver.
#[test]
fn a_node_that_was_error_passive_asks_nobody_to_slow_down() {
    let slows_down = |frames: Vec<CanFrame>| frames.iter().any(|hello| hello.data()[3] == 1);
    for state in [BusState::Active, BusState::Passive] {
        let ends = Ends::running(PAIR);
        let follower = &ends.ends[1];
        let mut frames = ends.ends[0].send(&[chunk(1)]);
        frames.remove(2);
        follower.controls().state = state;
        follower.receive(&[]);
        follower.controls().state = BusState::Active;
        follower.receive(&frames);
        assert_eq!(slows_down(follower.send(&[])), state == BusState::Active, "after a lost segment");

        follower.send(&[message(3, [1, 0], &[8, 1])]);
        sleep(ms(2000));
        follower.controls().state = state;
        follower.receive(&[]);
        let hello = follower.send(&[message(3, [1, 0], &[9, 1])]);
        assert_eq!(hello.len(), 1);
        assert_eq!(slows_down(hello), state == BusState::Active, "after a silence");
    }
}

/// Entries wait for another follower to get in step, so that one message serves both.
#[test]
fn a_follower_that_never_gets_in_step_does_not_hold_the_lease_up() {
    let ends = Ends::running(Setup { nodes: 3, ..PAIR.with_lease() });
    sleep(ms(300));
    let refusals = [8, 9, 10].map(|term| message(3, [0, 2], &[term, 0]));
    let frames = ends.ends[0].send(&[&refusals[..], &[append(1, 1, 9, 9, &[b"on"])]].concat());
    let before_entries = frames.iter().take_while(|frame| ends.ends[1].receive(&[**frame]).is_empty());
    let overtaking = ends.ends[2].receive(&Vec::from_iter(before_entries.copied()));
    assert!(overtaking.len() <= 1, "{} messages", overtaking.len());
}

/// Returns two transports whose first hellos were lost.
fn strangers() -> Ends {
    reset_time();
    let ends = Ends { ends: vec![End::new(PAIR, 0, 2), End::new(PAIR, 1, 2)], carried: Default::default() };
    for end in &ends.ends {
        assert!(!end.send(&[]).is_empty());
    }
    ends
}

#[test]
fn a_node_with_messages_for_a_peer_repeats_its_hello() {
    let ends = strangers();
    let arrives = |round| {
        sleep(ms(100));
        !ends.carry(0, &[confirm(1, round)])[1].is_empty()
    };
    assert!((0..20).any(arrives), "nothing arrives within two election timeouts");
}

/// The follower has got a hello of the leader, but its own was lost again.
#[test]
fn a_node_that_hears_a_peer_without_its_hello_asks_for_one() {
    let ends = strangers();
    sleep(ms(2000));
    ends.ends[1].receive(&ends.ends[0].send(&[confirm(1, 1)]));
    let _lost = ends.ends[1].send(&[]);
    sleep(ms(200));
    ends.check(1, &[message(3, [1, 0], &[8, 1])]);
    ends.check(0, &[confirm(1, 2)]);
}
