//! The argument for short tags in `LINKS.md`. Each test runs with its rule, and without it.

use crate::*;

/// The byte of a leader's single frame that has the commit index.
const COMMIT: usize = 2;

fn sealed(fault: Option<CanFault>) -> Ends {
    Ends::running(Setup { fault, ..PAIR.sealed() })
}

#[test]
fn a_changed_short_message_is_refused_also_if_it_is_the_second_one_in_its_frame() {
    let both = [confirm(1, 5), append(1, 1, 9, 9, &[])];
    for (sent, fault) in [(&both[1..], CanFault::NoCheck), (&both[..], CanFault::FirstTagOnly)] {
        for (fault, accepted) in [(None, 0), (Some(fault), sent.len())] {
            let ends = sealed(fault);
            let [frame] = ends.ends[0].send(sent)[..] else { panic!("one frame") };
            assert_eq!(ends.ends[1].receive(&[flipped(&frame, COMMIT, 1)]).len(), accepted);
        }
    }
}

#[test]
fn a_frame_for_one_follower_is_refused_by_another() {
    let ends = Ends::running(CLASSIC.sealed());
    let [frame] = ends.ends[0].send(&[append(1, 1, 9, 9, &[])])[..] else { panic!("one frame") };
    assert!(ends.ends[2].receive(&[flipped(&frame, 1, 0b110)]).is_empty());
    assert_eq!(ends.ends[2].status().wrong_tags, 1);
}

/// After 16 messages the low bits of a number fit again, but the tag covers all of its bits.
#[test]
fn a_short_message_is_accepted_once() {
    for fault in [None, Some(CanFault::OldNumbers)] {
        for later in 0..24 {
            let (ends, heartbeat) = (sealed(fault), [append(1, 1, 9, 9, &[])]);
            let frames = ends.check(0, &heartbeat);
            (0..later).for_each(|_| assert_eq!(ends.check(0, &heartbeat).len(), 1));
            // The window of `Sealed` refuses an old number, too. Only that feature can remove it.
            assert_eq!(ends.ends[1].receive(&frames).len(), usize::from(fault.is_some() && later <= 4));
            let is_checked = later % 16 > 4 || fault.is_some() && later > 4;
            assert_eq!(ends.ends[1].status().wrong_tags, u32::from(is_checked), "after {later}");
        }
    }
}

#[test]
fn a_recording_is_refused_after_a_restart() {
    // A node takes a new incarnation at each start. With the old one, the recording works.
    for (incarnation, accepted) in [(3, 0), (2, 3)] {
        let ends = sealed(None);
        assert_eq!(ends.check(0, &[append(1, 1, 9, 9, &[])]).len(), 1);
        let restarted = End::new(PAIR.sealed(), 1, incarnation);
        let recording = ends.carried.take().into_iter().filter(|(from, _)| *from == 0);
        assert_eq!(recording.flat_map(|(_, frame)| restarted.receive(&[frame])).count(), accepted);
    }
}

/// Sends a wrong tag every 100 ms for three minutes. Before each one, an earlier message in full
/// restores the history. Returns how many tags were checked.
fn wrong_tags(ends: Ends) -> u32 {
    let full: Vec<CanFrame> = ends.check(0, &[append(1, 2, 9, 9, &[])]);
    ends.check(1, &[response(1, 2, 9, 4096)]);
    let [short] = ends.check(0, &[append(1, 2, 9, 9, &[])])[..] else { panic!("one frame") };
    for round in 0..1800 {
        assert!(ends.ends[1].receive(&[&full[..], &[flipped(&short, 4, round as u8 | 1)]].concat()).is_empty());
        sleep(ms(100));
    }
    ends.ends[1].status().wrong_tags
}

#[test]
fn a_node_checks_16_wrong_tags_a_minute() {
    assert_eq!([None, Some(CanFault::NoTagLimit)].map(|fault| wrong_tags(sealed(fault))), [3 * 16, 1800]);
}

#[test]
fn short_tags_are_refused_for_a_whole_minute_after_the_last_wrong_one() {
    let ends = sealed(None);
    let full = ends.check(0, &[append(1, 2, 9, 9, &[])]);
    ends.check(1, &[response(1, 2, 9, 4096)]);
    let [short] = ends.check(0, &[append(1, 2, 9, 9, &[])])[..] else { panic!("one frame") };
    let follower = &ends.ends[1];
    for _ in 0..16 {
        sleep(ms(3000));
        follower.receive(&[&full[..], &[flipped(&short, 4, 1)]].concat());
    }
    sleep(ms(59_000));
    assert!(follower.status().refuses_short_tags);
    sleep(ms(2000));
    assert!(!follower.status().refuses_short_tags);
}

#[test]
fn a_cluster_goes_on_in_full_while_short_tags_are_refused() {
    let bench = CLASSIC.with_lease().sealed().start();
    let [leader, follower, _] = bench.roles();
    let (term, mut numbers) = (leader.status().term, (0..16).cycle());
    // Heartbeats with each number in turn, and a wrong tag.
    while !bench.can_status(follower).refuses_short_tags {
        let data = [0x36, 1 << follower.number, 0, numbers.next().unwrap() << 4, 1, 2, 3, 4];
        bench.bus.inject(CanFrame::new(standard(0x688 + leader.number as u16), &data));
        sleep(ms(250));
    }
    assert!(bench.idle_traffic().0 > 100.0);
    bench.commit(0..5);
    sleep(ms(53_000));
    assert_frames(bench.idle_traffic().0, bench.setup.idle_frames());
    assert_eq!(leader.status().term, term);
}
