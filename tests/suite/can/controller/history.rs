//! The frames and the pin edges that a machine lists.

use super::*;

#[test]
fn the_frames_of_an_output_show_a_failover() {
    let (machine, [first, ..]) = running(1);
    let start = machine.now();
    machine.run_for(seconds(1));
    machine.cut_power(first);
    failover(&machine, first);

    let frames = machine.frames_after(0x202, start);
    assert!(frames.iter().all(|it| (it.id(), it.bus, it.data()) == (0x202, 0, &[it.board as u8, 7])));
    let (last, earlier) = frames.split_last().unwrap();
    assert!((19..=21).contains(&earlier.len()) && earlier.iter().all(|frame| frame.board == first));
    assert_eq!(Some(last.board), machine.active());
    assert!(machine.frames(0x202).ends_with(&frames) && machine.frames(0x202).is_sorted_by_key(|frame| frame.time));
    assert_eq!(machine.frames(SWITCH), [], "a tool has sent it");
}

#[test]
fn a_test_that_polls_in_each_microsecond_gets_each_frame_once() {
    let (machine, _) = running(3);
    let (start, mut frames) = (machine.now(), Vec::new());
    while frames.is_empty() && machine.now() < start + ms(60) {
        let last = machine.now();
        machine.run_for(Duration(1));
        frames.extend(machine.frames_after(0x202, last));
    }
    assert!(frames.len() == 1 && frames == machine.frames_after(0x202, start));
}

#[test]
fn each_edge_of_a_pin_is_listed_once() {
    let (machine, [first, ..]) = running(2);
    let [(on, board, true)] = machine.take_edges(Pin::new(0))[..] else { panic!("the pin has gone on once") };
    let cut = machine.now();
    machine.cut_power(first);
    failover(&machine, first);
    let (second, edges) = (machine.active().unwrap(), machine.take_edges(Pin::new(0)));
    assert_eq!((board, &edges[..]), (first, &[(cut, first, false), (edges[1].0, second, true)][..]));

    machine.send(SWITCH, &[0]);
    machine.run_for(seconds(1));
    let [(off, _, false)] = machine.take_edges(Pin::new(0))[..] else { panic!("the pin has gone off once") };
    assert_eq!(machine.pin_time().0, (cut - on).0 + (off - edges[1].0).0);
}
