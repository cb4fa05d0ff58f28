//! A controller that leaves the bus, and comes back.

use quoring::Transport;
use quoring::transport::can::BusState;
use quoring_kit::{Drive, ms, reset_time, sleep};

use crate::pair::{End, Ends, PAIR, Queues, append, confirm, response};

/// Sets the state of a controller, and lets its transport see it.
fn set_state(end: &End, state: BusState) {
    end.controls().state = state;
    end.receive(&[]);
}

/// Keeps a controller off the bus for half an election timeout.
fn leave_bus(end: &End) {
    set_state(end, BusState::Off);
    sleep(ms(500));
    set_state(end, BusState::Off);
}

/// This port, as many, would take frames during bus-off, and drop them.
#[test]
fn messages_wait_for_the_end_of_a_short_bus_off() {
    for setup in [PAIR, PAIR.sealed()] {
        let ends = Ends::running(setup);
        let [leader, follower] = [&ends.ends[0], &ends.ends[1]];
        let messages = [append(1, 1, 9, 9, &[&[7; 40]]), confirm(1, 5)];
        leader.controls().space = Some(1);
        let mut frames = leader.send(&messages[..1]);
        set_state(leader, BusState::Off);
        leader.controls().space = None;
        sleep(ms(499));
        assert!(leader.send(&messages[1..]).is_empty());
        leader.controls().state = BusState::Active;
        frames.extend(leader.send(&[]));
        assert_eq!(follower.receive(&frames), messages);
        assert!(follower.send(&[]).is_empty(), "nobody has asked for a hello");
    }
}

/// On a shorted bus, the controller recovers again and again, but no frame leaves.
#[test]
fn short_bus_offs_add_up_only_while_no_frame_leaves() {
    for (space, unsent) in [(Some(0), 1), (None, 0)] {
        let ends = Ends::running(PAIR);
        let leader = &ends.ends[0];
        leader.controls().space = space;
        leader.send(&[confirm(1, 5), confirm(1, 6)]);
        for state in [BusState::Off, BusState::Active].repeat(40) {
            set_state(leader, state);
            sleep(ms(10));
        }
        assert_eq!(leader.status().unsent, unsent);
        leader.controls().space = None;
        leader.send(&[]);
        leader.controls().state = BusState::Off;
        leader.send(&[confirm(1, 7)]);
        assert_eq!(leader.status().unsent, unsent, "the next one is short again");
    }
}

/// One message is partly sent, one waits, and one comes while the controller is off the bus.
#[test]
fn messages_that_would_be_late_are_dropped_and_counted() {
    let ends = Ends::running(PAIR);
    let leader = &ends.ends[0];
    leader.controls().space = Some(1);
    leader.send(&[append(1, 1, 9, 9, &[&[7; 40]]), confirm(1, 5)]);
    leave_bus(leader);
    leader.send(&[confirm(1, 6)]);
    leader.controls().space = None;
    leader.controls().state = BusState::Active;
    assert_eq!(leader.send(&[]).len(), 1, "nothing but a hello");
    assert_eq!(leader.status().unsent, 2);
}

#[test]
fn one_time_off_the_bus_is_counted_once() {
    let ends = Ends::running(PAIR);
    for state in [BusState::Off, BusState::Off, BusState::Active] {
        set_state(&ends.ends[0], state);
        sleep(ms(500));
    }
    assert_eq!(ends.ends[0].status().bus_offs, 1);
}

/// Both have lost messages that their short forms would build on.
#[test]
fn the_first_messages_after_a_long_bus_off_arrive_in_both_directions() {
    for off in [0, 1] {
        let ends = Ends::running(PAIR);
        let _lost = ends.ends[0].send(&[append(1, 1, 9, 9, &[b"on"])]);
        leave_bus(&ends.ends[off]);
        ends.ends[off].controls().state = BusState::Active;
        ends.settle();
        ends.check(0, &[append(1, 1, 10, 9, &[])]);
    }
}

/// It cannot have heard another node with its id meanwhile.
#[test]
fn a_node_that_was_off_the_bus_while_it_listened_listens_again() {
    reset_time();
    let end = End::listening(PAIR, 0, 2);
    set_state(&end, BusState::Off);
    sleep(ms(5000));
    end.controls().state = BusState::Active;
    assert!(end.send(&[]).is_empty());
    assert!(end.status().is_listening);
}

/// Linux may not say that the fault is over, and all peers may wait for a frame, too.
#[test]
fn a_node_without_messages_tries_a_frame_now_and_then_during_a_fault() {
    for state in [BusState::Off, BusState::Failed] {
        reset_time();
        let port = Queues::default();
        let can = PAIR.can(0, port.clone());
        can.receive(&mut [0; 272]).within(ms(1000));
        port.controls().sent.clear();
        port.controls().state = state;
        can.receive(&mut [0; 272]).within(ms(10_000));
        let frames = port.controls().sent.len();
        assert!((10..=25).contains(&frames), "{state:?}: {frames} frames in ten seconds");
    }
}

#[test]
fn a_controller_that_takes_no_frames_shows_in_the_status_until_it_does() {
    let ends = Ends::running(PAIR);
    let node = &ends.ends[0];
    node.controls().space = Some(0);
    node.send(&[confirm(1, 5)]);
    assert!(!node.status().is_blocked);
    sleep(ms(1000));
    assert!(node.status().is_blocked);
    node.controls().space = None;
    node.send(&[]);
    assert!(!node.status().is_blocked);
}

#[test]
fn frames_that_are_missed_in_bus_offs_never_end_the_short_tags() {
    let ends = Ends::running(PAIR.sealed());
    let [leader, follower] = [&ends.ends[0], &ends.ends[1]];
    for last in 9..49 {
        set_state(follower, BusState::Off);
        leader.send(&[append(1, 1, last, last, &[b"missed"])]);
        set_state(follower, BusState::Active);
        let heartbeat = [append(1, 1, last + 1, last, &[])];
        assert!(ends.carry(0, &heartbeat).concat().is_empty(), "the history is stale");
        // Without a history, one number in 16 looks like a repeat, which delays the hello.
        for _ in 0..2 {
            ends.carry(0, &heartbeat);
            ends.check(1, &[response(1, 1, last + 1, 4096)]);
        }
        assert_eq!(ends.check(0, &heartbeat).len(), 1, "after entry {last}");
    }
    assert_eq!(follower.status().wrong_tags, 8);
}
