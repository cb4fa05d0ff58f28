//! The test vectors of `LINKS.md`.

use quoring::transport::can::{CanFrame, Id};

use crate::pair::{Ends, append, confirm, confirm_response, message, response};

/// Checks that `LINKS.md` has these frames, each after its identifier, under a title.
fn documented(vectors: &[(&str, Vec<CanFrame>)]) {
    let line = |frame: &CanFrame| {
        let Id::Standard(id) = frame.id() else { unreachable!() };
        format!("{:03x}:{}\n", id.as_raw(), String::from_iter(frame.data().iter().map(|byte| format!(" {byte:02x}"))))
    };
    let lines = |frames: &[CanFrame]| String::from_iter(frames.iter().map(line));
    let blocks = vectors.iter().map(|(title, frames)| format!("```vector {title}\n{}```\n", lines(frames)));
    let missing: Vec<_> = blocks.filter(|block| !include_str!("../../LINKS.md").contains(block)).collect();
    assert!(missing.is_empty(), "not in LINKS.md:\n{}", missing.join("\n"));
}

#[test]
fn frames_have_the_documented_bytes() {
    let ends = Ends::<0>::running(3, None);
    let hello = ends.carried.borrow()[0].1;
    let to_both = |message: fn(u8) -> Vec<Vec<u8>>| ends.check(0, &[message(1), message(2)].concat());
    documented(&[
        ("CAN: the first hello of node 0", vec![hello]),
        (
            "CAN: round 5 and a heartbeat with commit index 9, for nodes 1 and 2",
            to_both(|to| vec![confirm(to, 5), append(to, 1, 9, 9, &[])]),
        ),
        ("CAN: both responses of node 1", ends.check(1, &[confirm_response(1, 5), response(1, 1, 9, 4096)])),
        ("CAN: entry 10, the command \"on\", for nodes 1 and 2", to_both(|to| vec![append(to, 1, 9, 9, &[b"on"])])),
        ("CAN: node 1 has entry 10, and a credit of 4064", ends.check(1, &[response(1, 1, 10, 4064)])),
        ("CAN: in full, node 1 grants node 2 a pre-vote for term 8", ends.check(1, &[message(3, [1, 2], &[8, 1])])),
        ("CAN: as changes, the same for term 9", ends.check(1, &[message(3, [1, 2], &[9, 1])])),
    ]);
}

#[test]
fn frames_with_tags_have_the_documented_bytes() {
    let ends = Ends::<12>::running(3, None);
    documented(&[
        (
            "CAN with tags: round 5 and the heartbeat, numbers 3 and 4, for node 1",
            ends.check(0, &[confirm(1, 5), append(1, 1, 9, 9, &[])]),
        ),
        (
            "CAN with tags: entry 10, number 5 for node 1 and number 3 for node 2",
            ends.check(0, &[1, 2].map(|to| append(to, 1, 9, 9, &[b"on"]))),
        ),
    ]);
}
