//! Forwarding of commands from a follower to the leader. The commands reach the log in order, in
//! whole batches, and once. The oracle checks every log for gaps, duplicates and partial batches.

use std::collections::BTreeSet;

use quoring_core::ForwarderState::{Closed, Open, Opening};
use quoring_core::wire::{Forward, ForwardOutcome, ForwardResponse, Item, Message};
use quoring_core::{Capabilities, ClientId, CloseReason, ForwarderStatus, LogIndex, Refused, Rejection, RequestId};
use quoring_ring::{Kind, Record};
use quoring_tests::{Cluster, Id, Settings, THREE, hash, item, node, request, set};

/// Three nodes that reject the command `!`, and the same with small rings.
const CHECKING: Settings =
    Settings { admit: |command| if command == b"!" { Err(Rejection(7)) } else { Ok(()) }, ..THREE };
const SMALL: Settings = Settings { ring: (64, 16), ..CHECKING };

/// Returns a cluster in which node 0 leads and node 1 has an open forwarder.
fn forwarding(settings: Settings) -> Cluster {
    let mut cluster = Cluster::with_leader(settings);
    cluster.play("open-forwarder 1; settle");
    assert_eq!(forwarder(&cluster).state, Open);
    cluster.clear_history();
    cluster
}

fn forwarder(cluster: &Cluster) -> ForwarderStatus {
    cluster[1].raft().forwarder()
}

/// Returns the number of forwarded commands in the log of a node. The oracle knows their order.
fn forwarded(cluster: &Cluster, id: Id) -> u32 {
    cluster[id].running().log.entries.iter().filter(|entry| entry.forwarded.is_some()).count() as u32
}

fn forwarded_to_all(cluster: &Cluster) -> [u32; 3] {
    [0, 1, 2].map(|id| forwarded(cluster, id))
}

/// Proposes a batch at a node, as local clients of a leader do. Returns its last index.
fn propose_batch(cluster: &mut Cluster, id: Id, commands: &[&[u8]]) -> Result<u64, Refused> {
    let requests = (0..).map(|sequence| request(ClientId(1), sequence)).zip(commands.iter().copied());
    cluster.call(id, |raft, now| raft.propose_batch(now, Kind::Session, requests)).map(|entry| entry.index.0)
}

fn propose_request(cluster: &mut Cluster) -> Result<u64, Refused> {
    let request = RequestId { client: ClientId(1), sequence: 0, session: 4 };
    cluster.call(0, |raft, now| raft.propose_request(now, Kind::Session, &request, b"x")).map(|entry| entry.index.0)
}

/// Sends the leader commands in the name of node 1.
fn forge(cluster: &mut Cluster, client: ClientId, first: u32, items: &[u8]) {
    cluster.forge((1, 0), 1, &Message::Forward(Forward { client, first, capabilities: Capabilities::ALL, items }));
}

/// Delivers a late message, which the node must count as stale.
pub(crate) fn assert_stale(cluster: &mut Cluster, id: Id, message: &[u8]) {
    let before = cluster[id].raft().refusals().stale_response;
    cluster.receive(id, message);
    assert_eq!(cluster[id].raft().refusals().stale_response, before + 1);
}

#[test]
fn forwarded_commands_are_in_every_log_in_order() {
    let mut cluster = forwarding(THREE);
    for round in 0..10 {
        assert_eq!(cluster.forward(1, &[b"a", b"", b"ccc"]), Ok(3 * round));
        cluster.settle();
    }
    let ForwarderStatus { accepted, sent, next, client, .. } = forwarder(&cluster);
    assert_eq!((forwarded_to_all(&cluster), [accepted, sent, next], client.node()), ([30; 3], [30; 3], Some(node(1))));
}

/// Catches: a deposed leader opens a forwarder, and the commands are lost.
#[test]
fn a_forwarder_opens_when_a_quorum_has_confirmed_the_leader() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("open-forwarder 1; deliver forward first; timeout 1; deliver forward first");
    assert_eq!((cluster.count("confirm-leadership"), cluster.count("forward-response")), (2, 0));
    cluster.settle();
    assert_eq!(forwarder(&cluster).state, Open);
}

#[test]
fn opening_a_forwarder_reports_why_it_fails() {
    assert_eq!(Cluster::started(THREE).call(1, |raft, now| raft.open_forwarder(now)), Err(Refused::NoLeader));
    let mut cluster = Cluster::with_leader(Settings { forward_buffer: 0, ..THREE });
    assert_eq!(cluster.call(1, |raft, now| raft.open_forwarder(now)), Err(Refused::Unsupported));
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("halt 2");
    assert_eq!(
        [0, 2].map(|id| cluster.call(id, |raft, now| raft.open_forwarder(now))),
        [Refused::NoLeader, Refused::Halted].map(Err)
    );
    // The leader does not respond.
    cluster.play("restart 2; cut 1>0; open-forwarder 1");
    assert_eq!(cluster.forward(1, &[b"a"]), Err(Refused::Busy), "the forwarder is not open yet");
    cluster.run(2500);
    assert_eq!(forwarder(&cluster).state, Closed(CloseReason::NoResponse));
    assert_eq!(cluster.forward(1, &[b"a"]), Err(Refused::NoLeader));
}

/// One of the three nodes has no capabilities: the leader, the follower, or the third node, which
/// would have to read the entries.
#[test]
fn forwarding_needs_the_capability_on_all_nodes() {
    for incapable in 0..3 {
        let mut cluster = Cluster::with_leader(Settings { without_capabilities: set(&[incapable]), ..THREE });
        cluster.play("open-forwarder 1; run 500");
        if incapable == 2 && forwarder(&cluster).state == Open {
            // The leader was confirmed by a quorum without node 2. Node 2 has responded since then.
            cluster.play("forward 1 a; run 500");
        }
        assert_eq!(forwarder(&cluster).state, Closed(CloseReason::Unsupported), "node {incapable} has none");
        if incapable == 0 {
            assert_eq!(
                cluster.call(1, |raft, now| raft.open_forwarder(now)),
                Err(Refused::Unsupported),
                "the follower knows it now"
            );
        }
        // The leader may ask all peers once more before it refuses, in case one was updated.
        let mut proposed = propose_request(&mut cluster);
        if proposed == Err(Refused::Busy) {
            cluster.run(500);
            proposed = propose_request(&mut cluster);
        }
        assert_eq!(proposed, Err(Refused::Unsupported));
        assert_eq!(cluster.propose(0, b"x").map(|entry| entry.index.0), Ok(2), "plain commands need no capability");
    }
}

#[test]
fn a_new_leader_asks_for_capabilities_before_it_accepts_client_requests() {
    for (incapable, result) in [(&[][..], Ok(2)), (&[2], Err(Refused::Unsupported))] {
        let mut cluster = Cluster::with_leader(Settings { without_capabilities: set(incapable), ..THREE });
        assert_eq!(propose_request(&mut cluster), Err(Refused::Busy), "the leader does not know the capabilities yet");
        cluster.settle();
        assert_eq!((cluster.count("confirm-leadership"), propose_request(&mut cluster)), (2, result));
    }
}

#[test]
fn repeated_reordered_and_lost_messages_leave_no_gap_and_no_duplicate() {
    let mut cluster = forwarding(THREE);
    cluster.play("forward 1 a; forward 1 b; forward 1 c; forward 1 d");
    assert_eq!(cluster.count("forward"), 4, "the follower sends without waiting for responses");
    // The messages arrive in reverse order, and then in order.
    cluster.messages("forward").iter().rev().for_each(|message| cluster.receive(0, &message.bytes));
    assert_eq!(forwarded(&cluster, 0), 1, "only the first message continues the log");
    cluster.run(300);
    assert_eq!(forwarded(&cluster, 0), 4);
    // Two of three messages are lost in both directions.
    for round in 0..30 {
        while cluster.forward(1, &[&[0; 9], &[1; 9]]).is_err() {
            cluster.run(50);
            assert!(cluster.now.0 < 60_000_000, "the forwarder stays full");
        }
        cluster
            .network
            .messages
            .retain(|message| !message.kind.starts_with("forward") || (message.number + round) % 3 == 0);
    }
    cluster.run(3000);
    assert_eq!((forwarder(&cluster).accepted, forwarded_to_all(&cluster)), (64, [64; 3]));
}

/// The link loses all messages with more than two of the commands.
#[test]
fn forwarded_messages_get_shorter_until_they_arrive() {
    let mut cluster = forwarding(THREE);
    cluster.play(&"forward 1 sixteen-of-bytes; drop *;".repeat(6));
    cluster.run_losing(1500, |message| message.from == 1 && message.bytes.len() > 128);
    assert_eq!(forwarded(&cluster, 0), 6);
}

/// Catches: each read postpones the deadline at which the follower would repeat a lost message.
#[test]
fn a_lost_message_is_repeated_while_reads_follow_each_other() {
    let mut cluster = forwarding(THREE);
    // The time without commands does not count as time without a response.
    cluster.play("run 3000; forward 1 a; drop forward");
    cluster.play(&"read 1; run 20;".repeat(30));
    assert_eq!((cluster.clients.completed, forwarded(&cluster, 0)), (30, 1));
}

#[test]
fn late_messages_of_an_earlier_forwarder_are_ignored() {
    for restarts in [false, true] {
        let mut cluster = Cluster::with_leader(THREE);
        cluster.play("open-forwarder 1; settle; forward 1 late; drop *");
        let (first, late) = (forwarder(&cluster).client, cluster.sent.clone());
        match restarts {
            true => cluster.play("restart 1; run 300"),
            false => cluster.call(1, |raft, _| raft.close_forwarder(CloseReason::ByClient)),
        }
        cluster.play("open-forwarder 1; settle");
        let second = forwarder(&cluster).client;
        assert!(second > first && (second.incarnation() > first.incarnation()) == restarts, "{first} {second}");
        late.iter()
            .rev()
            .filter(|message| message.is("forward"))
            .for_each(|message| assert_stale(&mut cluster, 0, &message.bytes));
        cluster.play("forward 1 new; settle");
        assert_eq!((forwarded(&cluster, 0), forwarder(&cluster).accepted), (1, 1));
    }
}

/// The request makes the leader forget what the node has acknowledged, but not what it has
/// forwarded.
#[test]
fn a_late_recovery_request_lets_no_command_be_appended_twice() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("replace 1; run 5000; open-forwarder 1; settle");
    cluster.call(1, |raft, _| raft.close_forwarder(CloseReason::ByClient));
    cluster.play("open-forwarder 1; settle; forward 1 a b; settle");
    let request =
        cluster.sent.iter().find(|message| message.is("recover 1>0")).expect("the node has recovered").clone();
    cluster.receive(0, &request.bytes);
    cluster.run(500);
    repeat_forwarded(&mut cluster);
    assert_eq!(forwarded(&cluster, 0), 2);
}

/// Lets all messages with forwarded commands arrive once more, and those that open a forwarder.
fn repeat_forwarded(cluster: &mut Cluster) {
    for message in cluster.sent.clone().iter().filter(|message| message.is("forward")) {
        cluster.receive(0, &message.bytes);
        cluster.settle();
    }
}

/// A new board continues at a random incarnation, so its client ids can be below the old ones. The
/// messages of all boards arrive again.
#[test]
fn a_replaced_board_forwards_commands_once_although_its_client_ids_are_lower() {
    let mut cluster = forwarding(THREE);
    let has_lower_id = (1..=20).any(|board| {
        let old = forwarder(&cluster).client;
        cluster.play("replace 1; run 5000; open-forwarder 1");
        let is_lower = forwarder(&cluster).client < old;
        cluster.play("settle; forward 1 x; settle");
        repeat_forwarded(&mut cluster);
        assert_eq!(forwarded(&cluster, 0), board);
        is_lower && board > 1
    });
    assert!(has_lower_id, "the situation has not occurred");
}

/// A response to an earlier forwarder has no effect, nor has a response that acknowledges more than
/// was sent.
#[test]
fn responses_to_an_earlier_forwarder_are_ignored() {
    let mut cluster = forwarding(THREE);
    cluster.play("forward 1 a b; deliver forward; duplicate forward-response");
    let late = cluster.message("forward-response");
    cluster.settle();
    assert_eq!(forwarder(&cluster).accepted, 2, "a repeated response has no effect");
    cluster.play("open-forwarder 1");
    assert_stale(&mut cluster, 1, &late);
    assert_eq!(forwarder(&cluster).state, Opening);
    cluster.play("settle; forward 1 c d");
    cluster.receive(1, &late);
    for next in [3, 4, u32::MAX, 0x8000_0000] {
        let response = ForwardResponse { client: forwarder(&cluster).client, next, state: ForwardOutcome::Open };
        cluster.forge((0, 1), 1, &Message::ForwardResponse(response));
        assert_eq!(forwarder(&cluster).accepted, 0, "two were sent, not {next}");
    }
}

/// A command of a stream must name the client and the number of its place. A command of a session
/// may name any client.
#[test]
fn commands_with_a_wrong_client_or_number_are_refused() {
    let mut cluster = forwarding(THREE);
    let own = forwarder(&cluster).client;
    let (other, of_node_3, of_no_node) = (ClientId(own.0 + 1), ClientId(own.0 | 1 << 57), ClientId(u64::MAX));
    for (client, kind, request, last, invalid) in [
        (own, Kind::Stream, request(other, 0), 1, 1),
        (own, Kind::Stream, request(own, 1), 1, 2),
        (own, Kind::Session, request(of_no_node, 0), 1, 3),
        (of_node_3, Kind::Stream, request(own, 0), 1, 4),
        (own, Kind::Session, request(other, 9), 2, 4),
    ] {
        forge(&mut cluster, client, 0, &item(kind, false, request, b"x"));
        assert_eq!((cluster[0].status().last.0, cluster[0].raft().refusals().invalid), (last, invalid));
    }
}

/// Batches wait as a whole, even if there is space for a part of one.
#[test]
fn a_full_leader_tells_the_follower_when_to_continue() {
    let resumes = |cluster: &Cluster| cluster.sent.iter().any(|message| message.to_string().contains("Resume"));
    for (batch, calm) in [(&[&b"a"[..]][..], 300), (&[b"a", b"b", b"c"], 0)] {
        let mut cluster = forwarding(SMALL);
        cluster.play("hold application");
        while cluster.forward(1, batch).is_ok() {
            cluster.settle();
        }
        let (full, next) = (forwarded(&cluster, 0), forwarder(&cluster).next);
        assert!(2 < full && full < next.min(12) && cluster[0].raft().refusals().busy > 0, "{full} of {next} fit");
        cluster.run(calm);
        assert!(!resumes(&cluster), "the follower is told to continue while there is no space");
        cluster.play(&"apply; settle;".repeat(100));
        assert!(forwarded(&cluster, 0) == next && resumes(&cluster), "the leader does not tell the follower at once");
    }
}

/// The follower repeats its commands by itself, before the leader can tell it to continue.
#[test]
fn the_request_to_continue_does_not_hide_a_rejection() {
    let mut cluster = forwarding(SMALL);
    cluster.play("hold application 0");
    while cluster.propose(0, b"x").is_ok() {
        cluster.settle();
    }
    cluster.play("forward 1 a; forward 1 !");
    let messages = cluster.messages("forward");
    cluster.play("settle; hold replicator 0>1; apply 0");
    messages.iter().for_each(|message| cluster.receive(0, &message.bytes));
    cluster.play("plan 0>1; finish 0>1; settle");
    assert_eq!(forwarder(&cluster).state, Closed(CloseReason::Rejected(Rejection(7))));
}

#[test]
fn a_message_ends_with_a_whole_batch_and_half_a_batch_is_not_stored() {
    let mut cluster = forwarding(Settings { message_size: 160, ..THREE });
    let client = forwarder(&cluster).client;
    forge(&mut cluster, client, 0, &item(Kind::Stream, true, request(client, 0), b"a"));
    assert_eq!(forwarded(&cluster, 0), 0);
    // Both batches are lost, and are repeated together. One and a half would fit a message.
    cluster.play("forward 1 a b c; forward 1 a b c; drop *; timeout 1; settle");
    assert_eq!(forwarded(&cluster, 0), 6);
}

#[test]
fn a_batch_that_can_never_fit_is_refused_at_once() {
    // The batch is larger than a message, or a command is larger than any record.
    let mut cluster = forwarding(Settings { message_size: 128, forward_buffer: 512, ..THREE });
    for batch in [&[&[1; 40][..], &[2; 40]][..], &[&[1; 60]], &[&[1; 100]], &[&[1; 1000]]] {
        assert!(matches!(cluster.forward(1, batch), Err(Refused::TooLarge { .. })));
    }
    assert_eq!(cluster.forward(1, &[&[1; 40]]), Ok(0));
    // The batch is larger than half of a ring buffer, for the follower and for the leader.
    let (mut cluster, batch) = (forwarding(Settings { ring: (32, 8), forward_buffer: 512, ..THREE }), [&b"a"[..]; 6]);
    cluster.play("forward 1 before");
    assert_eq!(cluster.forward(1, &batch), Err(Refused::TooLarge { limit: 96 }));
    cluster.settle();
    assert_eq!((forwarded(&cluster, 0), forwarder(&cluster).accepted), (1, 1));
    assert_eq!(propose_batch(&mut cluster, 0, &batch), Err(Refused::TooLarge { limit: 96 }));
}

#[test]
fn a_batch_may_fill_the_buffer_of_the_forwarder() {
    let limit = 2 * Item::size(RequestId::SIZE, 8);
    let mut cluster = forwarding(Settings { forward_buffer: limit, ..THREE });
    let fits = |lengths: &[usize]| cluster[1].raft().fits_batch(lengths.iter().copied());
    // A leader takes a single command of any valid size.
    assert_eq!([&[8, 8][..], &[8, 24], &[200]].map(fits), [true, false, true]);
    assert_eq!(cluster.forward(1, &[&[1; 200]]), Err(Refused::TooLarge { limit }));
    assert_eq!(cluster.forward(1, &[&[1; 8], &[2; 8]]), Ok(0));
}

#[test]
fn commands_that_were_accepted_meanwhile_are_not_repeated() {
    let mut cluster = forwarding(THREE);
    cluster.play("forward 1 a; deliver forward; hold replicator 1>0; timeout 1; deliver forward-response");
    cluster.play("release replicator 1>0; forward 1 b");
    assert!(cluster.messages("forward last")[0].to_string().contains(" 1 commands from number 1"));
}

/// In the entry that opens a session, this field says how many sessions each node keeps.
#[test]
fn only_the_request_that_opens_a_session_is_limited_to_the_capacity() {
    let mut cluster = forwarding(THREE);
    let requests = [0, 1].map(|sequence| (RequestId { client: ClientId(1), sequence, session: u32::MAX }, &b""[..]));
    for (kind, first) in [(Kind::Command, u32::MAX), (Kind::Session, Capabilities::ALL.sessions())] {
        let last = cluster.call(0, |raft, now| raft.propose_batch(now, kind, requests.into_iter())).unwrap().index.0;
        let payload = |index| Record::parse(cluster[0].disk.read(LogIndex(index)).unwrap()).unwrap().payload;
        assert_eq!([last - 1, last].map(|at| RequestId::decode(payload(at)).unwrap().0.session), [first, u32::MAX]);
    }
}

#[test]
fn an_empty_batch_does_nothing() {
    let mut cluster = forwarding(THREE);
    assert_eq!((cluster.forward(1, &[]), propose_batch(&mut cluster, 0, &[])), (Ok(0), Ok(1)));
    assert_eq!(propose_batch(&mut cluster, 1, &[]), Err(Refused::NotLeader { leader: node(0) }));
    assert_eq!((cluster.sent.len(), forwarder(&cluster).next, cluster[0].status().last.0), (0, 0, 1));
}

/// Scenario 49. The leader appends the commands before a rejected one. It appends neither the
/// rejected command nor any command after it, in the same batch or in later ones, even if messages
/// are repeated.
#[test]
fn nothing_after_a_rejected_command_is_appended() {
    let mut cluster = forwarding(CHECKING);
    cluster.play("forward 1 a b; forward 1 c ! d; forward 1 e");
    cluster.play(&"duplicate forward first; deliver forward first;".repeat(3));
    // The first response with the rejection is lost.
    cluster.play("drop forward-response; run 300");
    assert_eq!(forwarder(&cluster).state, Closed(CloseReason::Rejected(Rejection(7))));
    assert_eq!((forwarder(&cluster).accepted, forwarded_to_all(&cluster)), (2, [2; 3]));
    assert_eq!(cluster.forward(1, &[b"f"]), Err(Refused::NoLeader));
    // The leader rejects the same command of a local client, alone or in a batch.
    assert_eq!(cluster.propose(0, b"!"), Err(Refused::Rejected(Rejection(7))));
    assert_eq!(propose_batch(&mut cluster, 0, &[b"x", b"!"]), Err(Refused::Rejected(Rejection(7))));
    let proposed = [0, 1].map(|id| cluster.call(id, |raft, now| raft.propose_all(now, &[b"x", b"!"])));
    assert_eq!(proposed, [Refused::Rejected(Rejection(7)), Refused::NotLeader { leader: node(0) }].map(Err));
    // A new forwarder accepts commands again.
    cluster.play("open-forwarder 1; settle; forward 1 g; run 200");
    assert_eq!((forwarded_to_all(&cluster), cluster[0].status().last.0), ([3; 3], 4));
}

#[test]
fn a_closed_forwarder_keeps_its_reason_until_the_leader_is_lost() {
    let mut cluster = forwarding(THREE);
    let closed = |cluster: &Cluster| (forwarder(cluster).state, forwarder(cluster).accepted);
    cluster.play("forward 1 a");
    for reason in [CloseReason::ByClient, CloseReason::NoResponse] {
        cluster.call(1, |raft, _| raft.close_forwarder(reason));
        assert_eq!(closed(&cluster), (Closed(CloseReason::ByClient), 0));
        // The command is in flight and still arrives. The client does not know.
        cluster.settle();
        assert_eq!(forwarded(&cluster, 0), 1);
    }
    // The result of the command may never be known.
    cluster.play("halt 1");
    assert_eq!(closed(&cluster), (Closed(CloseReason::Halted), 0));
}

/// Scenario 48. The committed commands are the first ones that were sent.
#[test]
fn a_leader_change_closes_the_forwarder_and_keeps_the_first_commands() {
    for delivered in 0..4 {
        let mut cluster = forwarding(THREE);
        cluster.play("forward 1 a a; forward 1 b b; forward 1 c c");
        cluster.play(&"deliver forward first;".repeat(delivered));
        // Node 2 gets at most one of the batches before the leader is isolated.
        cluster.messages("0>2").iter().take(1).for_each(|message| cluster.deliver(message.number));
        let late = cluster.messages("forward");
        cluster.play("drop *; cut 0; run 5000");
        assert_eq!(forwarder(&cluster).state, Closed(CloseReason::LeaderLost));
        cluster.play("heal; run 3000");
        late.iter().for_each(|message| cluster.receive(0, &message.bytes));
        cluster.run(500);
        let kept = forwarded_to_all(&cluster);
        assert!(kept == [kept[0]; 3] && kept[0] as usize <= 2 * delivered, "{kept:?} of {delivered} batches");
    }
}

#[test]
fn without_pipelining_one_batch_is_in_flight() {
    let mut cluster = forwarding(Settings { pipelines_forwarding: false, ..THREE });
    for script in ["forward 1 a b", "forward 1 c"] {
        cluster.play(script);
        assert_eq!(cluster.forward(1, &[b"d"]), Err(Refused::Busy));
        cluster.settle();
    }
    assert_eq!((forwarded(&cluster, 0), forwarder(&cluster).pipelines), (3, false));
}

#[test]
fn all_clients_of_a_node_have_different_ids() {
    let (mut cluster, mut seen) = (Cluster::with_leader(THREE), BTreeSet::new());
    for _ in 0..5 {
        seen.extend((0..5).map(|_| cluster.call(1, |raft, _| raft.new_client_id())));
        cluster.play("restart 1");
    }
    assert!(seen.len() == 25 && seen.iter().all(|client| client.node() == Some(node(1))), "{seen:?}");
    assert_eq!(BTreeSet::from_iter(seen.iter().map(|client| client.incarnation())).len(), 5);
}

#[test]
fn a_node_takes_a_new_incarnation_when_its_client_ids_are_used_up() {
    let mut cluster = Cluster::with_leader(THREE);
    let [first, next, after] = cluster.call(1, |raft, _| {
        [1, (1 << 24) - 1, 1].map(|count| (0..count).fold(ClientId(0), |_, _| raft.new_client_id()))
    });
    assert_eq!([next.0, after.0], [first.0 + (1 << 24), first.0 + (1 << 24) + 1]);
    assert_eq!(cluster[1].disk.hard_state().incarnation, next.incarnation());
}

/// If an incarnation is not durable, no message contains it, so the next incarnation may have the
/// same number.
#[test]
fn no_message_contains_an_incarnation_that_is_not_durable() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("hold disk 1; open-forwarder 1; read 1; timeout 1; settle");
    assert_eq!((cluster.count("forward"), cluster.count("read-index")), (0, 0));
    assert_eq!(cluster.call(1, |raft, _| raft.incarnation()), None);
    cluster.play("release disk 1; settle");
    assert_eq!((cluster.clients.completed, forwarder(&cluster).state), (1, Open), "no deadline is needed");
}

/// Followers could keep the entry although the leader loses its incarnation in a power cut. It
/// would then give the same client id to another client.
#[test]
fn a_leader_appends_no_request_before_its_incarnation_is_durable() {
    let mut cluster = forwarding(THREE);
    cluster.play("hold disk 0");
    cluster.call(0, |raft, _| raft.new_client_id());
    assert_eq!(propose_request(&mut cluster), Err(Refused::Busy));
    cluster.play("release disk 0");
    assert_eq!(propose_request(&mut cluster), Ok(2));
}

/// The next number of the forwarder is 0. The messages begin two numbers before it, far ahead, as
/// far behind as possible, and before it again.
#[test]
fn command_numbers_are_compared_across_the_wrap() {
    let mut cluster = forwarding(THREE);
    let client = forwarder(&cluster).client;
    cluster.oracle.submitted.extend((0..8).map(|number| ((client, number), (hash(b"x"), false))));
    for (first, count, taken) in [(!1_u32, 2, 0), (!1, 3, 1), (0x8000_0001, 1, 1), (0x8000_0002, 1, 1), (!0, 4, 3)] {
        let items = (0..count).map(|more| item(Kind::Stream, false, request(client, first.wrapping_add(more)), b"x"));
        forge(&mut cluster, client, first, &Vec::from_iter(items.flatten()));
        assert_eq!(forwarded(&cluster, 0), taken, "{count} commands from {first}");
    }
}
