//! Tests of forwarding that need a node's private state.

use std::vec;

use crate::raft::tests::{MESSAGE, NOW, follower, id};
use crate::{CloseReason, Duration, ForwarderState};

/// Returns the instance numbers of a follower: at first, and after each of two forwarders that a
/// leader with this instance number has ignored.
fn instances_under(leader_instance: u8) -> [u8; 3] {
    let raft = follower(2);
    raft.set_forward_buffer(vec![0; MESSAGE].leak(), true);
    raft.handle_new_instance(id(1), leader_instance);
    let first = raft.state.envelope.instance;
    let mut now = NOW;
    let [second, third] = [(); 2].map(|()| {
        raft.open_forwarder(now).unwrap();
        now = now + raft.config.election_timeout.times(2) + Duration(1);
        raft.at(now).retry_requests_to_leader();
        assert_eq!(raft.forwarder().state, ForwarderState::Closed(CloseReason::NoResponse));
        raft.state.envelope.instance
    });
    [first, second, third]
}

#[test]
fn a_follower_changes_its_instance_number_once_if_a_leader_with_0_1_0_ignores_it() {
    let [first, second, third] = instances_under(0x41);
    assert_ne!(second, first);
    assert_eq!(third, second);
}

#[test]
fn a_follower_keeps_its_instance_number_if_a_later_version_ignores_it() {
    let [first, second, third] = instances_under(0x42);
    assert_eq!([second, third], [first; 2]);
}
