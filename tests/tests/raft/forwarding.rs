//! Forwarding of commands from a follower to the leader. The commands reach the log in order, in
//! whole batches, and once. The oracle checks every log for gaps, duplicates and partial batches.

use quoring_core::wire::{Forward, ForwardOutcome, ForwardResponse, Item, Message};
use quoring_core::{
    Capabilities, ClientId, CloseReason, ForwarderState, ForwarderStatus, LogIndex, NodeSet, Raft, Refused, Rejection,
    RequestId,
};
use quoring_ring::Kind;
use quoring_tests::cluster::{CLUSTER, Cluster, Settings};
use quoring_tests::memory::RingSize;
use quoring_tests::network::InFlight;
use quoring_tests::node::ForwardBuffer;
use quoring_tests::short::{ms, node, refusals, send, settle, status, three_nodes};

/// Returns a cluster in which node 0 leads and node 1 has an open forwarder.
fn forwarding_cluster(settings: Settings) -> Cluster {
    let mut cluster = Cluster::with_leader(settings);
    cluster.open_forwarder(node(1)).expect("there is a leader");
    settle(&mut cluster);
    assert_eq!(forwarder(&mut cluster).state, ForwarderState::Open);
    cluster.clear_history();
    cluster
}

fn forwarder(cluster: &mut Cluster) -> ForwarderStatus {
    cluster.with_raft(node(1), |raft, _| raft.forwarder()).expect("the node runs")
}

/// Proposes a batch at a node, as local clients of a leader do.
fn propose_batch(cluster: &mut Cluster, id: u8, commands: &[&[u8]]) -> Result<LogIndex, Refused> {
    let request = |sequence| RequestId { client: ClientId(1), sequence, session: 0 };
    let requests = (0..).map(request).zip(commands.iter().copied());
    let proposed = cluster.with_raft(node(id), |raft, now| raft.propose_batch(now, Kind::Session, requests));
    proposed.expect("the node runs").map(|entry| entry.index)
}

/// Returns the numbers of the forwarded commands in the log of a node.
fn forwarded(cluster: &Cluster, id: u8) -> Vec<u32> {
    let log = cluster.nodes[&node(id)].running.as_ref().expect("the node runs").log();
    log.iter().filter_map(|(_, entry)| entry.forwarded).map(|item| item.1).collect()
}

fn frame(cluster: &Cluster, kind: &str) -> InFlight {
    let frames = &cluster.network.frames;
    frames.iter().find(|frame| frame.kind(CLUSTER) == kind).cloned().unwrap_or_else(|| panic!("no {kind} is in flight"))
}

fn admit(command: &[u8]) -> Result<(), Rejection> {
    if command.first() == Some(&b'!') { Err(Rejection(7)) } else { Ok(()) }
}

fn stale(cluster: &Cluster, id: u8) -> u32 {
    refusals(cluster, id).stale_response
}

/// covers: C1, C2, C10
#[test]
fn forwarded_commands_are_in_every_log_in_order() {
    let mut cluster = forwarding_cluster(three_nodes());
    for round in 0..10 {
        assert_eq!(cluster.forward(node(1), &[b"a", b"", b"ccc"]), Ok(3 * round));
        settle(&mut cluster);
    }
    cluster.run(ms(200));
    let expected: Vec<u32> = (0..30).collect();
    assert!((0..3).all(|id| forwarded(&cluster, id) == expected));
    let status = forwarder(&mut cluster);
    assert_eq!((status.accepted, status.sent, status.next), (30, 30, 30));
    assert_eq!(status.client.node(), Some(node(1)));
}

/// Catches: a deposed leader opens a forwarder, and the commands are lost.
/// covers: C1, C3
#[test]
fn a_forwarder_opens_when_a_quorum_has_confirmed_the_leader() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.open_forwarder(node(1)).expect("there is a leader");
    let number = cluster.of_kind("forward")[0];
    cluster.deliver(number).expect("a frame in flight");
    let again = cluster.time_out(node(1)).and_then(|()| cluster.of_kind("forward").first().copied());
    cluster.deliver(again.expect("the follower repeats its request")).expect("a frame in flight");
    assert_eq!((cluster.count_sent("confirm-leadership"), cluster.count_sent("forward-response")), (2, 0));
    settle(&mut cluster);
    assert_eq!(forwarder(&mut cluster).state, ForwarderState::Open);
}

/// covers: C3
#[test]
fn opening_a_forwarder_reports_why_it_fails() {
    let mut cluster = Cluster::started(three_nodes());
    assert_eq!(cluster.open_forwarder(node(1)), Err(Refused::NoLeader));
    let mut cluster = Cluster::with_leader(three_nodes());
    assert_eq!(cluster.open_forwarder(node(0)), Err(Refused::NoLeader));
    cluster.halt(node(2));
    assert_eq!(cluster.open_forwarder(node(2)), Err(Refused::Halted));
    let mut cluster =
        Cluster::with_leader(Settings { forward_buffer: ForwardBuffer { bytes: 0, pipelines: true }, ..three_nodes() });
    assert_eq!(cluster.open_forwarder(node(1)), Err(Refused::Unsupported));
    // The leader does not respond.
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.network.set_cut(node(1), node(0), true);
    cluster.network.set_cut(node(2), node(0), false);
    cluster.open_forwarder(node(1)).expect("there is a leader");
    assert_eq!(cluster.forward(node(1), &[b"a"]), Err(Refused::Busy), "the forwarder is not open yet");
    cluster.run(ms(2500));
    assert_eq!(forwarder(&mut cluster).state, ForwarderState::Closed(CloseReason::NoResponse));
    assert_eq!(cluster.forward(node(1), &[b"a"]), Err(Refused::NoLeader));
}

/// One of the three nodes has no capabilities: the leader, the follower, or the third node, which
/// would have to read the entries.
/// covers: C3, C9
#[test]
fn forwarding_needs_the_capability_on_all_nodes() {
    for incapable in [0, 1, 2].map(node) {
        let mut cluster =
            Cluster::with_leader(Settings { without_capabilities: NodeSet::EMPTY.with(incapable), ..three_nodes() });
        cluster.open_forwarder(node(1)).expect("the node still believes that it leads");
        cluster.run(ms(500));
        if incapable == node(2) && forwarder(&mut cluster).state == ForwarderState::Open {
            // The leader was confirmed by a quorum without node 2. Node 2 has responded since then.
            cluster.forward(node(1), &[b"a"]).expect("the forwarder has space");
            cluster.run(ms(500));
        }
        assert_eq!(
            forwarder(&mut cluster).state,
            ForwarderState::Closed(CloseReason::Unsupported),
            "node {incapable} has no capabilities"
        );
        if incapable == node(0) {
            assert_eq!(cluster.open_forwarder(node(1)), Err(Refused::Unsupported), "the follower knows the reason now");
        }
        let propose = |cluster: &mut Cluster| {
            let request = RequestId { client: ClientId(1), sequence: 0, session: 4 };
            let proposed =
                cluster.with_raft(node(0), |raft, now| raft.propose_request(now, Kind::Session, &request, b"x"));
            proposed.expect("the node runs")
        };
        // The leader asks all peers once more before it refuses, because a node may have been
        // updated.
        let mut proposed = propose(&mut cluster);
        if proposed == Err(Refused::Busy) {
            cluster.run(ms(500));
            proposed = propose(&mut cluster);
        }
        assert_eq!(proposed, Err(Refused::Unsupported));
        assert!((0..3).all(|id| cluster.nodes[&node(id)].status().expect("the node runs").last == LogIndex(1)));
        cluster.propose(node(0), b"x").expect("commands without a client need no capability");
    }
}

/// covers: C9
#[test]
fn a_new_leader_asks_for_capabilities_before_it_accepts_client_requests() {
    for incapable in [NodeSet::EMPTY, NodeSet::EMPTY.with(node(2))] {
        let mut cluster = Cluster::with_leader(Settings { without_capabilities: incapable, ..three_nodes() });
        let request = RequestId { client: ClientId(1), sequence: 0, session: 4 };
        let propose = |cluster: &mut Cluster| {
            cluster
                .with_raft(node(0), |raft, now| raft.propose_request(now, Kind::Session, &request, b"x"))
                .expect("the node runs")
                .map(|id| id.index)
        };
        assert_eq!(propose(&mut cluster), Err(Refused::Busy), "the leader does not know the capabilities yet");
        settle(&mut cluster);
        assert_eq!(cluster.count_sent("confirm-leadership"), 2);
        let expected = if incapable.is_empty() { Ok(LogIndex(2)) } else { Err(Refused::Unsupported) };
        assert_eq!(propose(&mut cluster), expected);
    }
}

/// covers: C1, C4
#[test]
fn repeated_reordered_and_lost_frames_leave_no_gap_and_no_duplicate() {
    let mut cluster = forwarding_cluster(three_nodes());
    for command in [b"a", b"b", b"c", b"d"] {
        cluster.forward(node(1), &[command]).expect("the forwarder has space");
    }
    let numbers = cluster.of_kind("forward");
    assert_eq!(numbers.len(), 4, "the follower sends without waiting for responses");
    // The frames arrive in reverse order, so the leader waits for the first one.
    for &number in numbers.iter().rev() {
        cluster.network.duplicate(number);
        cluster.deliver(number).expect("a frame in flight");
    }
    assert_eq!(forwarded(&cluster, 0), [0], "only the first frame continues the log");
    settle(&mut cluster);
    // The copies arrive in order.
    let seen = forwarded(&cluster, 0);
    assert_eq!(seen, (0..seen.len() as u32).collect::<Vec<_>>());
    cluster.run(ms(300));
    assert_eq!(forwarded(&cluster, 0), [0, 1, 2, 3]);

    // Two of three frames are lost in both directions.
    let start = cluster.now;
    for (round, command) in (0..30_u32).zip(std::iter::repeat([b'x'; 9])) {
        while cluster.forward(node(1), &[&command, &command]).is_err() {
            cluster.run(ms(50));
            assert!(cluster.now - start < ms(60_000), "the forwarder stays full");
        }
        for number in cluster.of_kind("forward").into_iter().chain(cluster.of_kind("forward-response")) {
            if (number + round) % 3 != 0 {
                cluster.network.take(number);
            }
        }
    }
    cluster.run(ms(3000));
    assert_eq!(forwarder(&mut cluster).accepted, 64);
    assert!((0..3).all(|id| forwarded(&cluster, id) == (0..64).collect::<Vec<_>>()));
}

/// The link loses all frames with more than two of the commands.
/// covers: T8
#[test]
fn forwarded_frames_get_shorter_until_they_arrive() {
    let mut cluster = forwarding_cluster(three_nodes());
    for _ in 0..6 {
        cluster.forward(node(1), &[&[0; 16]]).expect("the forwarder has space");
    }
    cluster.network.frames.clear();
    cluster.run_with_losses(ms(1500), |frame| frame.from == node(1) && frame.bytes.len() > 128);
    assert_eq!(forwarded(&cluster, 0).len(), 6);
}

/// Catches: each read postpones the deadline at which the follower would repeat a lost frame.
/// covers: C1, C12
#[test]
fn a_lost_frame_is_repeated_while_reads_follow_each_other() {
    let mut cluster = forwarding_cluster(three_nodes());
    // The time without commands does not count as time without a response.
    cluster.run(ms(3000));
    cluster.forward(node(1), &[b"a"]).expect("the forwarder has space");
    for number in cluster.of_kind("forward") {
        cluster.network.take(number);
    }
    for _ in 0..30 {
        cluster.read(node(1)).expect("there is a leader");
        cluster.run(ms(20));
    }
    assert_eq!((cluster.clients.completed, forwarded(&cluster, 0).len()), (30, 1));
}

/// covers: C1, R15
#[test]
fn late_frames_of_an_earlier_forwarder_are_ignored() {
    for restarts in [false, true] {
        let mut cluster = Cluster::with_leader(three_nodes());
        let first = cluster.open_forwarder(node(1)).expect("there is a leader");
        let opening = frame(&cluster, "forward");
        settle(&mut cluster);
        cluster.forward(node(1), &[b"late"]).expect("the forwarder has space");
        let late = frame(&cluster, "forward");
        cluster.network.frames.clear();
        if restarts {
            cluster.restart(node(1));
            cluster.run(ms(300));
        } else {
            cluster.with_raft(node(1), |raft, _| raft.close_forwarder(CloseReason::ByClient));
        }
        let second = cluster.open_forwarder(node(1)).expect("there is a leader");
        assert!(second > first && (second.incarnation() > first.incarnation()) == restarts, "{first} {second}");
        settle(&mut cluster);
        let before = stale(&cluster, 0);
        cluster.deliver_bytes(node(0), &late.bytes);
        cluster.deliver_bytes(node(0), &opening.bytes);
        assert_eq!((stale(&cluster, 0), forwarded(&cluster, 0).len()), (before + 2, 0), "restarts: {restarts}");
        cluster.forward(node(1), &[b"new"]).expect("the forwarder is open");
        settle(&mut cluster);
        assert_eq!((forwarded(&cluster, 0), forwarder(&mut cluster).accepted), (vec![0], 1));
    }
}

/// A response to an earlier forwarder has no effect, nor has a response that acknowledges more than
/// was sent.
/// covers: C1, R12
#[test]
fn responses_to_an_earlier_forwarder_are_ignored() {
    let mut cluster = forwarding_cluster(three_nodes());
    cluster.forward(node(1), &[b"a", b"b"]).expect("the forwarder has space");
    let number = cluster.of_kind("forward")[0];
    cluster.deliver(number);
    let late = frame(&cluster, "forward-response");
    settle(&mut cluster);
    cluster.deliver_bytes(node(1), &late.bytes);
    assert_eq!(forwarder(&mut cluster).accepted, 2, "a repeated response has no effect");
    cluster.open_forwarder(node(1)).expect("there is a leader");
    let before = stale(&cluster, 1);
    cluster.deliver_bytes(node(1), &late.bytes);
    assert_eq!((forwarder(&mut cluster).state, stale(&cluster, 1)), (ForwarderState::Opening, before + 1));
    settle(&mut cluster);
    let client = forwarder(&mut cluster).client;
    cluster.forward(node(1), &[b"c", b"d"]).expect("the forwarder is open");
    cluster.deliver_bytes(node(1), &late.bytes);
    assert_eq!(forwarder(&mut cluster).accepted, 0, "the response belongs to the earlier forwarder");
    for next in [3, 4, u32::MAX, 0x8000_0000] {
        let message = Message::ForwardResponse(ForwardResponse { client, next, state: ForwardOutcome::Open });
        send(&mut cluster, (0, 1), 1, &message);
        assert_eq!(forwarder(&mut cluster).accepted, 0, "two were sent, not {next}");
    }
}

/// A command of a stream must name the client and the number of its place. A command of a session
/// may name any client.
/// covers: C4, C10
#[test]
fn commands_with_a_wrong_client_or_number_are_refused() {
    let mut cluster = forwarding_cluster(three_nodes());
    let own = forwarder(&mut cluster).client;
    let deliver_bytes = |cluster: &mut Cluster, client: ClientId, kind: Kind, request: RequestId| {
        let mut bytes = [0; 64];
        let len = Item::encode(kind, false, &request.encode(), b"x", &mut bytes).expect("it fits");
        let forward = Forward { client, first: 0, capabilities: Capabilities::ALL, items: &bytes[..len] };
        send(cluster, (1, 0), 1, &Message::Forward(forward));
        let status = cluster.nodes[&node(0)].status().expect("the node runs");
        (status.last.0, cluster.nodes[&node(0)].refusals().expect("the node runs").invalid)
    };
    let request = |client, sequence| RequestId { client, sequence, session: 0 };
    let (other, impossible) = (ClientId(own.0 + 1), ClientId(u64::MAX));
    assert_eq!(deliver_bytes(&mut cluster, own, Kind::Stream, request(other, 0)), (1, 1), "another client");
    assert_eq!(deliver_bytes(&mut cluster, own, Kind::Stream, request(own, 1)), (1, 2), "another number");
    assert_eq!(
        deliver_bytes(&mut cluster, own, Kind::Session, request(impossible, 0)),
        (1, 3),
        "a client of an impossible node"
    );
    assert_eq!(
        deliver_bytes(&mut cluster, ClientId(own.0 | 1 << 57), Kind::Stream, request(own, 0)),
        (1, 4),
        "the forwarder of node 3"
    );
    assert_eq!(deliver_bytes(&mut cluster, own, Kind::Session, request(other, 9)), (2, 4));
}

/// covers: C4
#[test]
fn a_full_leader_tells_the_follower_when_to_continue() {
    let settings = Settings { ring: RingSize { units: 64, slots: 16 }, ..three_nodes() };
    let mut cluster = forwarding_cluster(settings);
    (0..3).for_each(|id| cluster.held_applications.insert(node(id)));
    let mut next = 0;
    while cluster.forward(node(1), &[b"a"]).is_ok() {
        next += 1;
        settle(&mut cluster);
    }
    let full = forwarded(&cluster, 0).len() as u32;
    assert!(full > 2 && full < next, "{full} of {next} commands fit");
    let busy = cluster.nodes[&node(0)].refusals().expect("the node runs").busy;
    assert!(busy > 0);
    cluster.run(ms(300));
    let resumes = |cluster: &Cluster| cluster.sent.iter().any(|frame| frame.describe(CLUSTER).contains("Resume"));
    assert!(!resumes(&cluster), "the follower is told to continue while there is no space");
    // The applications apply entries, and no time passes.
    for _ in 0..100 {
        (0..3).for_each(|id| cluster.apply(node(id)));
        settle(&mut cluster);
    }
    assert_eq!(forwarded(&cluster, 0).len() as u32, next);
    assert!(resumes(&cluster), "the leader does not tell the follower at once");
}

/// The follower repeats its commands by itself, before the leader can tell it to continue.
/// covers: C4
#[test]
fn the_request_to_continue_does_not_hide_a_rejection() {
    let mut cluster = forwarding_cluster(Settings { ring: RingSize { units: 64, slots: 16 }, admit, ..three_nodes() });
    cluster.held_applications.insert(node(0));
    while cluster.propose(node(0), b"x").is_ok() {
        settle(&mut cluster);
    }
    for command in [b"a", b"!"] {
        cluster.forward(node(1), &[command]).expect("the forwarder has space");
    }
    let frames = cluster.network.frames.clone();
    settle(&mut cluster);
    cluster.held_replicators.insert((node(0), node(1)));
    cluster.apply(node(0));
    frames.iter().for_each(|frame| cluster.deliver_bytes(node(0), &frame.bytes));
    cluster.plan(node(0), node(1));
    cluster.finish(node(0), node(1));
    settle(&mut cluster);
    assert_eq!(forwarder(&mut cluster).state, ForwarderState::Closed(CloseReason::Rejected(Rejection(7))));
}

/// covers: C4, C15
#[test]
fn a_frame_ends_with_a_whole_batch_and_half_a_batch_is_not_stored() {
    let mut cluster = forwarding_cluster(Settings { frame: 160, ..three_nodes() });
    let client = forwarder(&mut cluster).client;
    let (request, mut bytes) = (RequestId { client, sequence: 0, session: 0 }, [0; 64]);
    let len = Item::encode(Kind::Stream, true, &request.encode(), b"a", &mut bytes).expect("it fits");
    let half = Forward { client, first: 0, capabilities: Capabilities::ALL, items: &bytes[..len] };
    send(&mut cluster, (1, 0), 1, &Message::Forward(half));
    assert_eq!(forwarded(&cluster, 0), []);
    // Both batches are lost, and are repeated together. One and a half would fit a frame.
    for _ in 0..2 {
        cluster.forward(node(1), &[b"a", b"b", b"c"]).expect("the forwarder has space");
    }
    cluster.network.frames.clear();
    cluster.time_out(node(1));
    settle(&mut cluster);
    assert_eq!(forwarded(&cluster, 0), [0, 1, 2, 3, 4, 5]);
}

/// covers: C4
#[test]
fn a_batch_is_accepted_as_a_whole_when_there_is_space() {
    let mut cluster = forwarding_cluster(Settings { ring: RingSize { units: 64, slots: 16 }, ..three_nodes() });
    (0..3).for_each(|id| cluster.held_applications.insert(node(id)));
    while cluster.forward(node(1), &[b"a", b"b", b"c"]).is_ok() {
        settle(&mut cluster);
    }
    let before = forwarded(&cluster, 0).len();
    assert!(before.is_multiple_of(3) && before > 0);
    let status = cluster.nodes[&node(0)].status().expect("the node runs");
    let space = 12 - (status.last.0 - status.applied.0);
    assert!(space > 0, "there is space for one command, and a batch has three: {status:?}");
    for _ in 0..100 {
        (0..3).for_each(|id| cluster.apply(node(id)));
        settle(&mut cluster);
        assert!(forwarded(&cluster, 0).len().is_multiple_of(3));
    }
    assert_eq!(forwarded(&cluster, 0).len() as u32, forwarder(&mut cluster).next);
}

/// covers: C4, L10
#[test]
fn a_batch_that_can_never_fit_is_refused_at_once() {
    // The batch is larger than a frame, or a command is larger than any record.
    let buffer_of = |bytes| ForwardBuffer { bytes, pipelines: true };
    let mut cluster = forwarding_cluster(Settings { frame: 128, forward_buffer: buffer_of(512), ..three_nodes() });
    for batch in [&[&[1; 40][..], &[2; 40]][..], &[&[1; 60]], &[&[1; 100]], &[&[1; 1000]]] {
        assert!(matches!(cluster.forward(node(1), batch), Err(Refused::TooLarge { .. })));
    }
    assert_eq!(cluster.forward(node(1), &[&[1; 40]]), Ok(0));
    // The batch is larger than half of the leader's ring buffer, if that is as large as the
    // follower's.
    let mut cluster = forwarding_cluster(Settings {
        ring: RingSize { units: 32, slots: 8 },
        forward_buffer: buffer_of(512),
        ..three_nodes()
    });
    assert_eq!(cluster.forward(node(1), &[b"before"]), Ok(0));
    let batch = [&b"a"[..]; 6];
    assert_eq!(cluster.forward(node(1), &batch), Err(Refused::TooLarge { limit: 96 }));
    settle(&mut cluster);
    assert_eq!((forwarded(&cluster, 0), forwarder(&mut cluster).accepted), (vec![0], 1));
    // The leader refuses the same batch of a local client.
    let proposed = propose_batch(&mut cluster, 0, &batch);
    assert_eq!(proposed, Err(Refused::TooLarge { limit: 96 }));
}

/// covers: C8
#[test]
fn an_empty_batch_does_nothing() {
    let mut cluster = forwarding_cluster(three_nodes());
    let last = status(&cluster, 0).last;
    assert_eq!(cluster.forward(node(1), &[]), Ok(0));
    assert_eq!(propose_batch(&mut cluster, 0, &[]), Ok(last));
    assert_eq!(propose_batch(&mut cluster, 1, &[]), Err(Refused::NotLeader { leader: node(0) }));
    assert_eq!((cluster.sent.len(), forwarder(&mut cluster).next), (0, 0));
    settle(&mut cluster);
    assert_eq!(status(&cluster, 0).last, last);
}

/// Scenario 49. The leader appends the commands before a rejected one. It appends neither the
/// rejected command nor any command after it, in the same batch or in later ones, even if frames
/// are repeated.
/// covers: C4
#[test]
fn nothing_after_a_rejected_command_is_appended() {
    let mut cluster = forwarding_cluster(Settings { admit, ..three_nodes() });
    cluster.forward(node(1), &[b"a", b"b"]).expect("the forwarder has space");
    cluster.forward(node(1), &[b"c", b"!", b"d"]).expect("the forwarder has space");
    cluster.forward(node(1), &[b"e"]).expect("the forwarder has space");
    for _ in 0..3 {
        let number = cluster.of_kind("forward")[0];
        cluster.network.duplicate(number);
        cluster.deliver(number).expect("a frame in flight");
    }
    // The first response with the rejection is lost.
    cluster.of_kind("forward-response").into_iter().for_each(|number| drop(cluster.network.take(number)));
    cluster.run(ms(300));
    assert_eq!(forwarder(&mut cluster).state, ForwarderState::Closed(CloseReason::Rejected(Rejection(7))));
    assert_eq!(forwarder(&mut cluster).accepted, 2);
    assert!((0..3).all(|id| forwarded(&cluster, id) == [0, 1]));
    assert_eq!(cluster.forward(node(1), &[b"f"]), Err(Refused::NoLeader));
    // The leader rejects the same command of a local client, alone or in a batch.
    assert_eq!(cluster.propose(node(0), b"!"), Err(Refused::Rejected(Rejection(7))));
    let proposed = propose_batch(&mut cluster, 0, &[b"x", b"!"]);
    assert_eq!(proposed, Err(Refused::Rejected(Rejection(7))));
    assert!((0..3).all(|id| status(&cluster, id).last == LogIndex(3)));
    // A new forwarder accepts commands again.
    cluster.open_forwarder(node(1)).expect("there is a leader");
    settle(&mut cluster);
    assert_eq!(cluster.forward(node(1), &[b"g"]), Ok(0));
    cluster.run(ms(200));
    assert_eq!(forwarded(&cluster, 2), [0, 1, 0]);
}

/// covers: C5
#[test]
fn a_closed_forwarder_keeps_its_reason_until_the_leader_is_lost() {
    let close = |raft: &mut Raft<'_>, reason| raft.close_forwarder(reason);
    let mut cluster = forwarding_cluster(three_nodes());
    cluster.forward(node(1), &[b"a"]).expect("the forwarder has space");
    let changes = |cluster: &Cluster| cluster.nodes[&node(1)].running.as_ref().map(|running| running.forwarder_changes);
    let before = changes(&cluster);
    cluster.with_raft(node(1), |raft, _| close(raft, CloseReason::ByClient));
    assert_ne!(changes(&cluster), before, "waiting clients are not notified");
    let closed = |cluster: &mut Cluster| (forwarder(cluster).state, forwarder(cluster).accepted);
    assert_eq!(closed(&mut cluster), (ForwarderState::Closed(CloseReason::ByClient), 0));
    // The command is in flight and may still arrive. The client does not know.
    settle(&mut cluster);
    assert_eq!(forwarded(&cluster, 0), [0]);
    cluster.with_raft(node(1), |raft, _| close(raft, CloseReason::NoResponse));
    assert_eq!(closed(&mut cluster), (ForwarderState::Closed(CloseReason::ByClient), 0));
    // The result of the command may never be known.
    cluster.halt(node(1));
    assert_eq!(closed(&mut cluster), (ForwarderState::Closed(CloseReason::Halted), 0));
}

/// Scenario 48. The committed commands are the first ones that were sent.
/// covers: C1
#[test]
fn a_leader_change_closes_the_forwarder_and_keeps_the_first_commands() {
    for delivered in 0..4 {
        let mut cluster = forwarding_cluster(three_nodes());
        for command in [b"a", b"b", b"c"] {
            cluster.forward(node(1), &[command, command]).expect("the forwarder has space");
        }
        for number in cluster.of_kind("forward").into_iter().take(delivered) {
            cluster.deliver(number).expect("a frame in flight");
        }
        // Node 2 gets at most one of the entries before the leader is isolated.
        let number = cluster.network.frames.iter().find(|frame| frame.to == node(2)).map(|frame| frame.number);
        number.and_then(|number| cluster.deliver(number));
        let late = cluster.of_kind("forward").first().copied();
        let late = late.and_then(|number| cluster.network.frames.iter().find(|frame| frame.number == number)).cloned();
        cluster.network.frames.clear();
        cluster.set_isolated(node(0), true);
        cluster.run(ms(5000));
        assert_eq!(forwarder(&mut cluster).state, ForwarderState::Closed(CloseReason::LeaderLost));
        cluster.set_isolated(node(0), false);
        cluster.run(ms(3000));
        // A late frame arrives at the old leader.
        if let Some(late) = late {
            cluster.deliver_bytes(late.to, &late.bytes);
        }
        cluster.run(ms(500));
        let kept = forwarded(&cluster, 2);
        assert_eq!(kept, (0..kept.len() as u32).collect::<Vec<_>>(), "{delivered} delivered");
        assert!((0..3).all(|id| forwarded(&cluster, id) == kept) && kept.len() <= 2 * delivered, "{kept:?}");
    }
}

/// covers: C3
#[test]
fn without_pipelining_one_batch_is_in_flight() {
    let mut cluster = forwarding_cluster(Settings {
        forward_buffer: ForwardBuffer { bytes: 256, pipelines: false },
        ..three_nodes()
    });
    assert_eq!(cluster.forward(node(1), &[b"a", b"b"]), Ok(0));
    assert_eq!(cluster.forward(node(1), &[b"c"]), Err(Refused::Busy));
    assert!(!forwarder(&mut cluster).pipelines);
    settle(&mut cluster);
    assert_eq!(cluster.forward(node(1), &[b"c"]), Ok(2));
    assert_eq!(cluster.forward(node(1), &[b"d"]), Err(Refused::Busy));
    settle(&mut cluster);
    assert_eq!(forwarded(&cluster, 0), [0, 1, 2]);
}

/// covers: C10, R15
#[test]
fn all_clients_of_a_node_have_different_ids() {
    let mut cluster = Cluster::with_leader(three_nodes());
    let mut seen = std::collections::BTreeSet::new();
    for _ in 0..5 {
        for _ in 0..5 {
            let client = cluster.with_raft(node(1), |raft, _| raft.new_client_id()).expect("the node runs");
            assert!(seen.insert(client) && client.node() == Some(node(1)), "{client}");
        }
        // The incarnation must be durable before any frame or entry contains the id.
        cluster.restart(node(1));
    }
    assert_eq!(seen.iter().map(|client| client.incarnation()).collect::<std::collections::BTreeSet<_>>().len(), 5);
}

/// covers: C10
#[test]
fn a_node_takes_a_new_incarnation_when_its_client_ids_are_used_up() {
    let mut cluster = Cluster::with_leader(three_nodes());
    let ids = |raft: &mut Raft<'_>, _| {
        let first = raft.new_client_id();
        for _ in 2..1 << 24 {
            raft.new_client_id();
        }
        [first, raft.new_client_id(), raft.new_client_id()]
    };
    let [first, next, after] = cluster.with_raft(node(1), ids).expect("the node runs");
    assert_eq!([next.0, after.0], [first.0 + (1 << 24), first.0 + (1 << 24) + 1]);
    assert_eq!(cluster.nodes[&node(1)].disk.hard_state().incarnation, next.incarnation());
}

/// If an incarnation is not durable, no message contains it, so the next incarnation may have the
/// same number.
/// covers: R15
#[test]
fn no_message_contains_an_incarnation_that_is_not_durable() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.held_disks.insert(node(1));
    cluster.open_forwarder(node(1)).expect("there is a leader");
    cluster.read(node(1)).expect("there is a leader");
    cluster.time_out(node(1)).expect("a deadline");
    settle(&mut cluster);
    assert_eq!((cluster.count_sent("forward"), cluster.count_sent("read-index")), (0, 0));
    assert_eq!(cluster.with_raft(node(1), |raft, _| raft.incarnation()), Some(None));
    cluster.held_disks.remove(node(1));
    cluster.flush(node(1), usize::MAX);
    settle(&mut cluster);
    assert_eq!(
        (cluster.clients.completed, forwarder(&mut cluster).state),
        (1, ForwarderState::Open),
        "no deadline is needed"
    );
}

/// Command numbers wrap. The next number of the forwarder is 0, and the frame begins two numbers
/// before it.
/// covers: L15
#[test]
fn command_numbers_are_compared_across_the_wrap() {
    let mut cluster = forwarding_cluster(three_nodes());
    let client = forwarder(&mut cluster).client;
    let item = |number: u32| {
        let request = RequestId { client, sequence: number, session: 0 };
        let mut bytes = [0; 64];
        let len = Item::encode(Kind::Stream, false, &request.encode(), b"x", &mut bytes).expect("it fits");
        bytes[..len].to_vec()
    };
    let mut deliver_bytes = |first: u32, count: u32| {
        let items: Vec<u8> = (0..count).flat_map(|more| item(first.wrapping_add(more))).collect();
        let forward = Forward { client, first, capabilities: Capabilities::ALL, items: &items };
        (0..8).for_each(|number| {
            cluster.oracle.record_forwarded(client, number, quoring_tests::disk::digest(b"x"), false)
        });
        send(&mut cluster, (1, 0), 1, &Message::Forward(forward));
        self::forwarded(&cluster, 0)
    };
    // All commands of the frame were accepted before; then one of them is new.
    assert_eq!(deliver_bytes(u32::MAX - 1, 2), []);
    assert_eq!(deliver_bytes(u32::MAX - 1, 3), [0]);
    // The numbers are far ahead, and as far behind as possible.
    assert_eq!(deliver_bytes(0x8000_0001, 1), [0]);
    assert_eq!(deliver_bytes(0x8000_0002, 1), [0]);
    assert_eq!(deliver_bytes(u32::MAX, 4), [0, 1, 2]);
}
