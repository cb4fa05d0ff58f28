//! What a client does and says while it has no response, and when its session is gone.

use crate::*;

#[test]
fn pauses_grow() {
    let node = with_sessions(&["retry a", "retry a", "retry a", "retry a", "retry a", "retry a", "ok done"]);
    let began = Instant::now();
    assert_eq!(node.run(&["get", "a"], b"").output, "done\n");
    assert!(began.elapsed() >= Duration::from_millis(10 + 20 + 40 + 80 + 160 + 250));
}

#[test]
fn a_client_tells_each_reason_of_the_leader_once_and_names_dead_nodes() {
    let (missing, mut seconds) = (&*leak(AtomicU64::new(3)), 0);
    let leader = MockNode::start(move |_| {
        seconds += 1;
        Some(format!("retry the change waits for node {}, silent for {seconds} s", missing.load(Relaxed)))
    });
    let follower = MockNode::start(|_| Some("retry this node does not lead; ask node 1".into()));
    let dead = MockNode::start(|_| None);
    let peers = [&dead, &leader, &follower].map(|node| &*node.address).join(",");
    let client = Client::start(&peers, 0, MOCK_TOKEN);
    client.send("members 0,1,3");
    // On a very slow machine, the first message can come before the first reply.
    let first = std::iter::repeat_with(|| client.message()).find(|message| message.contains("waits for")).unwrap();
    assert_contains(&first, &["node 3,", &format!("cannot reach node 0 at {}", dead.address)]);
    // These take longer than the shortest time between two messages.
    leader.requests(8);
    missing.store(4, Relaxed);
    assert_contains(&client.message(), &["waits for node 4,"]);
}

/// Starts a node that gives these replies to commands; `lost` stands for an expired session.
fn with_sessions(replies: &'static [&'static str]) -> MockNode {
    let (mut replies, mut sessions) = (replies.iter(), 0);
    MockNode::start(move |request| match request {
        "open" => {
            sessions += 1;
            Some(format!("ok S{sessions}"))
        }
        _ => match *replies.next()? {
            "" => None,
            "lost" => Some(format!("lost {}", quoring::client::Lost::SessionExpired)),
            reply => Some(reply.into()),
        },
    })
}

#[test]
fn a_command_that_was_sent_once_goes_on_in_another_session_which_is_closed_at_the_end() {
    let node = with_sessions(&["ok 1", "lost", "ok 3"]);
    assert_eq!(node.run(&[], b"add a 1\nadd a 2\n").assert(0, &[]).output, "1\n3\n");
    assert_eq!(node.requests(6), ["open", "in S1 1 add a 1", "in S1 2 add a 2", "open", "in S2 1 add a 2", "close S2"]);
}

#[test]
fn a_command_that_may_have_been_applied_is_not_sent_in_another_session() {
    let cases: [&[_]; 3] = [
        &["", "lost"],
        &["retry the request is not complete yet", "lost"],
        &["lost a snapshot came before the response"],
    ];
    for replies in cases {
        let ended = with_sessions(replies).run(&[], b"add a 1\nadd a 2\n");
        assert_eq!(ended.assert(2, &["the outcome of `add a 1` is unknown: see with `get a`"]).output, "");
    }
}
