//! The test vectors of `LINKS.md`.

use crate::*;

/// Checks that `LINKS.md` has these frames, each after its identifier, under a title.
#[track_caller]
fn documented(title: &str, frames: Vec<CanFrame>) {
    let lines = String::from_iter(frames.iter().map(|frame| {
        let Id::Standard(id) = frame.id() else { unreachable!() };
        format!("{:03x}:{}\n", id.as_raw(), String::from_iter(frame.data().iter().map(|byte| format!(" {byte:02x}"))))
    }));
    assert_published(include_str!("../../../drivers/LINKS.md"), &format!("```vector {title}\n{lines}```\n"));
}

#[test]
fn frames_have_the_documented_bytes() {
    let ends = Ends::running(CLASSIC);
    documented("CAN: the first hello of node 0", vec![ends.carried.borrow()[0].1]);
    let heartbeats = [1, 2].map(|to| [confirm(to, 5), append(to, 1, 9, 9, &[])]).concat();
    documented("CAN: round 5 and a heartbeat with commit index 9, for nodes 1 and 2", ends.check(0, &heartbeats));
    documented("CAN: both responses of node 1", ends.check(1, &[confirm_response(1, 5), response(1, 1, 9, 4096)]));
    let entries = [1, 2].map(|to| append(to, 1, 9, 9, &[b"on"]));
    documented("CAN: entry 10, the command \"on\", for nodes 1 and 2", ends.check(0, &entries));
    documented("CAN: node 1 has entry 10, and a credit of 4064", ends.check(1, &[response(1, 1, 10, 4064)]));
    let pre_vote = |term| ends.check(1, &[message(3, [1, 2], &[term, 1])]);
    documented("CAN: in full, node 1 grants node 2 a pre-vote for term 8", pre_vote(8));
    documented("CAN: as changes, the same for term 9", pre_vote(9));

    let (ends, heartbeat) = (Ends::running(CLASSIC.sealed()), &heartbeats[..2]);
    documented("CAN with tags: round 5 and the heartbeat, numbers 3 and 4, for node 1", ends.check(0, heartbeat));
    documented("CAN with tags: entry 10, number 5 for node 1 and number 3 for node 2", ends.check(0, &entries));
}
