//! Foreign devices that send with the cluster's identifiers.

use quoring::transport::can::CanFrame;
use quoring_kit::can_bus::standard;
use quoring_kit::{Random, ms, sleep};

use crate::bench::{CLASSIC, Setup, assert_frames};
use crate::pair::{Ends, PAIR};

/// Lets a device send with some identifiers for ten seconds, while node 0 leads. Then checks that
/// the cluster works as before.
fn assert_recovers(setup: Setup, ids: &[u16], mut data: impl FnMut(u8) -> Vec<u8>) {
    let bench = setup.start();
    bench.led_by_first();
    for round in 0..200 {
        ids.iter().for_each(|id| bench.bus.inject(CanFrame::new(standard(*id), &data(round))));
        sleep(ms(50));
    }
    // A hello can ask for messages in full for a minute.
    sleep(ms(65_000));
    assert_eq!(bench.each(|node| node.halted()), [None; 3], "{ids:x?}: {:x?}", data(0));
    bench.commit(0..3);
    assert_frames(bench.idle_traffic().0, setup.idle_frames());
}

/// Returns an identifier of the leader, one of a follower, and all of the cluster.
fn targets() -> [Vec<u16>; 3] {
    [vec![0x680], vec![0x689], Vec::from_iter(0x680..0x6A0)]
}

#[test]
fn no_data_of_another_device_stops_a_node_for_good() {
    let mut random = Random::new(1);
    for setup in [CLASSIC.with_lease(), CLASSIC.sealed()] {
        for ids in targets() {
            assert_recovers(setup, &ids, |round| vec![round; usize::from(round % 9)]);
            assert_recovers(setup, &ids, |round| vec![round, 0, 0, 0, 0, 0, 0, 0]);
            assert_recovers(setup, &ids, |_| random.bytes(8));
        }
    }
}

#[test]
fn nor_do_frames_that_look_like_those_of_a_node() {
    let heartbeat = [0x3E, 0x06, 0x09, 0x05, 1, 2, 3, 4];
    let response = [0x43, 0x92, 0x00, 0x05, 1, 2, 3, 4];
    let hello_with_tags = [0x12, 1, 0, 0, 0, 0, 0, 0];
    for data in [heartbeat, response, hello_with_tags] {
        for ids in targets() {
            assert_recovers(CLASSIC.with_lease(), &ids, |_| data.to_vec());
        }
    }
}

#[test]
fn one_frame_that_looks_like_a_hello_does_not_end_the_short_forms() {
    let bench = CLASSIC.start();
    bench.commit(0..1);
    bench.bus.inject(CanFrame::new(standard(0x681), &[0x12, 1, 0, 0]));
    assert_frames(bench.idle_traffic().0, CLASSIC.idle_frames());
}

#[test]
fn frames_that_no_peer_can_have_sent_are_counted() {
    let ends = Ends::running(PAIR);
    let too_short = CanFrame::new(standard(0x681), &[0x31, 0]);
    let of_unlisted_node = CanFrame::new(standard(0x685), &[2, 1, 0, 0]);
    ends.ends[0].receive(&[too_short, of_unlisted_node]);
    assert_eq!(ends.ends[0].status().foreign_frames, 2);
}
