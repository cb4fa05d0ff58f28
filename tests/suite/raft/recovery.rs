//! How a follower handles a leader whose log conflicts with its own, how a node recovers that has
//! lost its log, and how two nodes with the same id are found.

use quoring_core::wire::{Append, ConfirmLeadership, Envelope, Message, Recover, VoteResponse};
use quoring_core::{
    Capabilities, ClusterId, EntryId, Event, Fingerprint, Instant, LogIndex, Members, NodeSet, Refused, Role, Status,
    StepDownReason, Term,
};
use quoring_ring::Kind;
use quoring_tests::disk::{Disk, fingerprint};
use quoring_tests::node::Node;
use quoring_tests::replicator::MessageBuilder;
use quoring_tests::*;

use crate::elections::candidacy;

/// Where a message has the instance number of its sender.
const INSTANCE_BYTE: usize = 5;

const CONFIRM: Message<'_> =
    Message::ConfirmLeadership(ConfirmLeadership { round: 1, capabilities: Capabilities::ALL, promise: 0 });

/// What a blank node and a voter with one entry say in a recovery.
const BLANK: Recover = Recover {
    nonce: 5,
    bootstrap_id: BOOTSTRAP_ID,
    members: Members::voters(THREE.voters),
    last: EntryId::ZERO,
    is_recovering: true,
};
const VOTER: Recover = Recover { last: EntryId { term: Term(1), index: LogIndex(1) }, is_recovering: false, ..BLANK };

fn command(term: u32, index: u64, text: &str) -> Vec<u8> {
    record(Kind::Command, term, index, text.as_bytes())
}

/// Node 2 without an oracle. The test plays the other nodes, and node 1 leads.
struct Follower {
    node: Node,
    now: Instant,
}

impl Follower {
    /// Starts a voter of term 1 with this log.
    fn new(log: &[Vec<u8>]) -> Self {
        let mut disk = Disk::after(EntryId::ZERO, THREE.voters);
        [term_record(1, true)].iter().chain(log).for_each(|record| disk.push(record.clone()));
        Self::on(disk)
    }

    fn on(disk: Disk) -> Self {
        let mut node = Node { id: 2, disk, ..Node::default() };
        node.start(&THREE, Instant(1));
        Self { node, now: Instant(1) }
    }

    fn receive(&mut self, from: Id, term: u32, message: &Message<'_>) {
        self.node.receive(self.now, &encode(envelope(from), 2, term, message));
        self.node.flush(self.now, usize::MAX);
    }

    /// Receives messages from instances of node 1 after a heartbeat interval.
    fn hear(&mut self, messages: &[(u8, Message<'_>)]) {
        self.now = self.now + ms(100);
        self.hear_at_once(messages);
    }

    fn hear_at_once(&mut self, messages: &[(u8, Message<'_>)]) {
        for &(instance, message) in messages {
            self.node.receive(self.now, &encode(Envelope { instance, ..envelope(1) }, 2, 1, &message));
            self.node.flush(self.now, usize::MAX);
        }
    }

    fn append(&mut self, term: u32, (prev, prev_fingerprint): (u64, Fingerprint), commit: u64, records: &[u8]) {
        let append = Append { prev_fingerprint, commit: LogIndex(commit), ..append(prev, 1, records) };
        self.receive(1, term, &Message::Append(append));
    }

    /// Receives a heartbeat that says that the node has acknowledged entry 2.
    fn hear_of_acknowledged_entry(&mut self) {
        self.receive(1, 1, &Message::Append(Append { is_acknowledged: true, ..append(2, 1, &[]) }));
    }

    /// Returns the messages that the node sends to node 1.
    fn sent(&mut self) -> Vec<InFlight> {
        self.sent_to(1)
    }

    fn sent_to(&mut self, peer: Id) -> Vec<InFlight> {
        let next = || MessageBuilder::plan(&mut self.node, self.now, peer, 512)?.finish(&mut self.node, self.now).ok();
        std::iter::from_fn(next).map(|bytes| InFlight::new(2, peer, bytes)).collect()
    }

    /// Takes these messages, and returns the first result for their messages.
    fn sends<T>(&mut self, find: fn(Message<'_>) -> Option<T>) -> Option<T> {
        self.sent().iter().find_map(|message| find(message.decode().message))
    }

    /// Lets the node wait until it asks for what it needs to recover. Returns the number of the
    /// request.
    fn nonce(&mut self) -> u32 {
        self.now = Instant(2_000_000).max(self.now + ms(200));
        (0..2).for_each(|_| self.node.call(|raft| raft.handle_timeout(self.now)));
        let nonce =
            |sent: &InFlight| if let Message::Recover(it) = sent.decode().message { Some(it.nonce) } else { None };
        [0, 1].map(|peer| self.sent_to(peer)).iter().flatten().find_map(nonce).expect("a request")
    }

    /// Hears the messages in each of many intervals. Returns the first instance of node 1 that the
    /// node tells to stop.
    fn stops(&mut self, intervals: usize, messages: &[(u8, Message<'_>)]) -> Option<u8> {
        (0..intervals).find_map(|_| {
            self.hear(messages);
            let instance =
                self.sends(|sent| if let Message::DuplicateId(instance) = sent { Some(instance) } else { None });
            let events = self.node.call(|raft| Vec::from_iter(std::iter::from_fn(|| raft.poll_event())));
            assert_eq!(instance.is_some(), events.contains(&Event::DuplicateId { node: node(1) }));
            instance
        })
    }

    fn status(&self) -> Status {
        self.node.status()
    }
}

/// A node that has lost its log, or got an old copy, can lead the same term twice. Then two entries
/// have equal terms and indices, but different contents.
#[test]
fn entries_with_equal_terms_and_different_contents_are_replaced() {
    let [first, old, new, next] =
        [(1, "first"), (2, "old"), (2, "new"), (3, "next")].map(|(at, text)| command(1, at, text));
    let (stored, mut in_ring) = (Follower::new(&[first.clone(), old.clone()]), Follower::new(&[]));
    in_ring.append(1, Default::default(), 0, &[&first[..], &old].concat());
    // A follower trusts what its leader has sent, until that leader has been silent.
    in_ring.now = Instant(5_000_000);
    in_ring.node.call(|raft| raft.handle_timeout(in_ring.now));
    assert_eq!((in_ring.sent().is_empty(), in_ring.status().leader), (false, None));
    for mut follower in [stored, in_ring] {
        follower.append(1, (2, fingerprint(&new)), 0, &next);
        let refused =
            follower.sends(|sent| if let Message::AppendRefusal(it) = sent { Some(it.refused.0) } else { None });
        assert_eq!((refused, follower.status().last.0), (Some(2), 2));
        follower.append(1, (1, fingerprint(&first)), 0, &[&new[..], &next].concat());
        assert_eq!((follower.status().last.0, follower.node.disk.read(LogIndex(2))), (3, Some(&new[..])));
    }
}

#[test]
fn an_invalid_record_replaces_no_entry() {
    let log = [command(1, 1, "first"), command(2, 2, "second"), command(2, 3, "third")];
    // The record has the checksum of another index, or a term above the leader's, or one below that
    // of the entry before it, whatever the leader says about that entry.
    let records = [command(3, 4, "x"), command(4, 3, "x"), command(1, 3, "x")];
    for (record, counted) in records.iter().zip([(1, 0), (0, 1), (0, 1)]) {
        let mut follower = Follower::new(&log);
        follower.append(3, (2, fingerprint(&log[1])), 0, &[]);
        follower.append(3, (2, fingerprint(&log[0])), 0, record);
        let (refusals, third) = (follower.node.raft().refusals(), follower.node.disk.read(LogIndex(3)));
        assert_eq!(((refusals.record, refusals.invalid), third), (counted, Some(&log[2][..])));
    }
}

#[test]
fn a_conflict_with_a_committed_entry_halts_the_node() {
    let (first, second, other) = (command(1, 1, "first"), command(1, 2, "second"), command(1, 2, "other"));
    for (prev, records) in [((2, fingerprint(&other)), &command(2, 3, "third")), ((1, fingerprint(&first)), &other)] {
        let mut follower = Follower::new(&[]);
        follower.append(1, Default::default(), 2, &[&first[..], &second].concat());
        assert_eq!((follower.status().committed.0, follower.sent().len()), (2, 1));
        // The leader is of a later term, so no entry is known to match.
        follower.append(2, prev, 0, records);
        assert_eq!((follower.status().role, follower.sent()), (Role::Halted, vec![]));
    }
}

#[test]
fn a_node_that_lacks_an_acknowledged_entry_does_not_vote_until_it_has_recovered() {
    let mut follower = Follower::new(&[command(1, 1, "first")]);
    assert!(!follower.status().is_recovering);
    follower.hear_of_acknowledged_entry();
    assert!(follower.status().is_recovering && !follower.node.disk.hard_state().is_voter);
    // It may have used the next client ids before.
    assert_eq!(follower.node.call(|raft| raft.open_forwarder(follower.now)), Err(Refused::NoLeader));
    let restarted = Follower::on(follower.node.disk).status();
    assert_eq!((restarted.is_recovering, restarted.unanswered), (true, set(&[0, 1])));
}

/// If it took itself for a spare after the restart, a majority of the first boards could do so, and
/// none of them would ever recover.
#[test]
fn a_board_from_the_factory_remembers_in_later_terms_that_it_has_voted() {
    for has_voted in [false, true] {
        let mut board = Follower::on(Disk::from_the_factory(THREE.voters));
        if has_voted {
            board.receive(1, 2, &Message::Vote(candidacy(2, 1)));
        }
        board.receive(0, 3, &Message::VoteResponse(VoteResponse { term: Term(3), granted: false }));
        let mut board = Follower::on(board.node.disk);
        assert_eq!((board.status().term, board.node.disk.hard_state().vote), (Term(3), None));
        board.append(3, Default::default(), 0, &[]);
        assert_eq!(board.status().is_recovering, !has_voted);
    }
}

/// The node may have elected a later leader and forgotten it. It also grants no lease, because that
/// would prevent the others from responding to its recovery requests.
#[test]
fn a_recovering_node_confirms_no_leader() {
    let mut follower = Follower::new(&[command(1, 1, "first")]);
    // The second confirmation is scheduled before the node finds that it has lost an entry.
    for (finds_loss, confirms) in [(false, true), (true, false), (false, false)] {
        follower.receive(1, 1, &CONFIRM);
        if finds_loss {
            follower.hear_of_acknowledged_entry();
        }
        assert_eq!(follower.sent().iter().any(|message| message.is("leadership-confirmed")), confirms);
    }
}

#[test]
fn recovery_responses_of_other_instances_voters_and_clusters_do_not_count() {
    let respond = |follower: &mut Follower, from, response, unanswered: &[Id]| {
        follower.receive(from, 1, &Message::RecoverResponse(response));
        assert_eq!(follower.status().unanswered, set(unanswered), "{response:?}");
    };
    let (follower, other_cluster) = (&mut Follower::on(Disk::default()), BOOTSTRAP_ID ^ 2);
    let nonce = follower.nonce();
    respond(follower, 1, Recover { nonce: nonce ^ 2, ..VOTER }, &[0, 1]);
    respond(follower, 1, Recover { nonce, members: Members::voters(NodeSet::first(5)), ..VOTER }, &[0, 1]);
    respond(follower, 1, Recover { nonce, ..VOTER }, &[0]);
    // The node now knows the log of its cluster, and counts responses from that cluster only.
    let nonce = follower.nonce();
    respond(follower, 0, Recover { nonce, bootstrap_id: other_cluster, ..VOTER }, &[0]);
    respond(follower, 0, Recover { nonce, ..VOTER }, &[]);
    assert_eq!(follower.node.raft().refusals().voters, 2);
}

/// Its old board may have voted in that term.
#[test]
fn a_node_that_has_recovered_grants_no_vote_in_the_term_that_it_has_learned() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("replace 2; run 5000; crash 0; restart 2; wait 2000");
    cluster.clear_history();
    cluster.forge((1, 2), 1, &Message::Vote(candidacy(1, 1)));
    assert_eq!((cluster.count("vote-granted"), cluster.count("vote-refused")), (0, 1));
}

/// Between its two responses, the node that restarts may have had the only log.
#[test]
fn blank_nodes_begin_no_cluster_if_one_of_them_has_restarted_between_its_responses() {
    for restarts in [false, true] {
        // Node 0 has the first response. It asks again after an election timeout.
        let mut cluster = Cluster::scripted("cluster 0..1; erase-disk; start; run 1500 losing recover 1>0");
        if restarts {
            cluster.settings.seed += 1;
            cluster.play("replace 1");
        }
        cluster.play("run 1400 losing recover 1>0");
        assert_eq!(cluster[0].status().is_recovering, restarts);
    }
}

#[test]
fn a_board_from_the_factory_grants_nothing_to_a_candidate_with_a_longer_log() {
    for request in [Message::PreVote, Message::Vote, Message::TransferVote] {
        let mut board = Follower::on(Disk::from_the_factory(THREE.voters));
        board.receive(1, 2, &request(candidacy(2, 2)));
        assert!(board.status().is_recovering && !board.node.disk.hard_state().is_voter);
        assert!(!board.sent().iter().any(|message| message.kind.ends_with("granted")));
    }
}

/// Otherwise it would count its own vote, although it has no seat.
#[test]
fn a_board_from_the_factory_ends_its_own_candidacy_when_it_begins_to_recover() {
    let mut cluster = Cluster::new(THREE);
    (0..3).for_each(|id| cluster[id].disk = Disk::from_the_factory(THREE.voters));
    cluster.play("start; timeout 2");
    cluster.forge((1, 2), 1, &Message::PreVote(candidacy(2, 2)));
    cluster.settle();
    assert!(cluster[2].status().is_recovering);
    assert_eq!(cluster.count("2>0 request-vote"), 0);
}

#[test]
fn the_later_of_two_nodes_with_one_id_is_told_to_stop() {
    let mut follower = Follower::new(&[]);
    // Each restart is followed by some seconds with delayed messages of the previous instance.
    for start in 1..200 {
        assert_eq!(follower.stops(40, &[(start, CONFIRM), (start - 1, CONFIRM)]), None, "start {start}");
    }
    assert_eq!(follower.stops(100, &[(201, CONFIRM), (202, CONFIRM)]), Some(202));
}

/// A node has restarted without its log, and hears the later instance first, which has no log
/// either.
#[test]
fn of_two_nodes_with_one_id_the_one_without_a_log_is_told_to_stop() {
    let mut follower = Follower::on(Disk::default());
    let nonce = follower.nonce();
    // The node learns to which cluster it belongs.
    follower.receive(0, 1, &Message::RecoverResponse(Recover { nonce, ..VOTER }));
    let response = Message::RecoverResponse(Recover { nonce, ..BLANK });
    assert_eq!(follower.stops(100, &[(202, response), (198, CONFIRM)]), Some(202));
}

/// The first board has recovered shortly before the second one starts, and its requests still
/// arrive.
#[test]
fn late_recovery_requests_of_the_board_with_the_log_do_not_make_it_the_one_that_stops() {
    let mut follower = Follower::new(&[command(1, 1, "x")]);
    follower.hear(&[(202, CONFIRM)]);
    let request = Message::Recover(BLANK);
    assert_eq!(follower.stops(100, &[(100, request), (202, request)]), Some(100));
}

#[test]
fn a_node_does_not_recover_while_another_one_with_its_id_is_active() {
    let (mut follower, both) = (Follower::new(&[command(1, 1, "x")]), [(1, CONFIRM), (2, Message::Recover(BLANK))]);
    // It gets responses from the fourth heartbeat interval of silence on.
    for (interval, messages) in [&both[..]; 50].into_iter().chain([&both[1..]; 10]).enumerate() {
        follower.hear(messages);
        let response =
            follower.sends(|sent| matches!(sent, Message::RecoverResponse(Recover { nonce: 5, .. })).then_some(()));
        assert_eq!(response.is_some(), interval >= 53, "interval {interval}");
    }
}

/// An idle node sends a message in every second heartbeat interval. If its clock is slow, that is
/// every third one here.
#[test]
fn a_second_board_does_not_recover_while_the_first_one_is_idle() {
    let mut follower = Follower::new(&[command(1, 1, "x")]);
    let both = [(2, Message::Recover(BLANK)), (1, CONFIRM), (2, Message::Recover(BLANK))];
    follower.hear(&both);
    follower.sent();
    for interval in 1..30 {
        follower.hear(&both[..1]);
        let response =
            follower.sends(|sent| matches!(sent, Message::RecoverResponse(Recover { nonce: 5, .. })).then_some(()));
        assert_eq!(response, None, "interval {interval}");
        if interval % 3 == 0 {
            follower.hear_at_once(&both[1..]);
        }
    }
}

/// Only the leader has the first entry. If the others said that they have none, the second board
/// would take the cluster for a new one, and vote.
#[test]
fn a_node_without_entries_does_not_respond_to_a_second_board_with_the_id_of_its_leader() {
    let mut follower = Follower::new(&[]);
    for _ in 0..10 {
        follower.hear(&[(1, CONFIRM), (2, Message::Recover(BLANK))]);
        assert!(!follower.sent().iter().any(|message| message.is("recover-response")));
    }
}

/// The first board may have entries that this node has acknowledged.
#[test]
fn a_blank_second_board_does_not_respond_in_the_name_of_the_first_one() {
    let mut follower = Follower::on(Disk::default());
    let nonce = follower.nonce();
    follower.receive(0, 1, &Message::RecoverResponse(Recover { nonce, ..VOTER }));
    for _ in 0..10 {
        follower.hear(&[(1, CONFIRM), (2, Message::RecoverResponse(Recover { nonce, ..BLANK }))]);
        assert_eq!(follower.status().unanswered, set(&[1]));
    }
}

/// Node 3 is a learner. With a voter down, only the leader can end its recovery (seed 94098709).
#[test]
fn a_blank_board_stops_although_it_was_heard_before_a_recovered_one_with_its_id() {
    const BLANK_INSTANCE: u8 = 0b100;
    for (id, repair) in [(1, "replace 1"), (3, "replace 3"), (3, "crash 2; replace 3")] {
        let mut cluster = Cluster::with_leader(Settings::of(3, 1));
        cluster.play("change-to 0 1 2 learners 3; run 3000");
        cluster.play(repair);
        let mut recovered_instance = 0;
        cluster.run_losing(20_000, |message| {
            if message.from == id {
                recovered_instance = message.bytes[INSTANCE_BYTE];
            }
            false
        });
        assert!(!cluster[id].status().is_recovering, "{repair}");
        let both = [(BLANK_INSTANCE, Message::Recover(BLANK)), (recovered_instance, CONFIRM)];
        assert_eq!(Follower::new(&[]).stops(100, &both), Some(BLANK_INSTANCE), "{repair}");
    }
}

#[test]
fn a_node_halts_only_if_its_own_instance_is_told_to_stop() {
    for instance in 0..=u8::MAX {
        let mut follower = Follower::new(&[]);
        follower.append(1, Default::default(), 0, &[]);
        let own = follower.sent()[0].bytes[INSTANCE_BYTE];
        // The message counts in any term.
        follower.receive(1, 0, &Message::DuplicateId(instance));
        assert_eq!(follower.status().role == Role::Halted, instance == own);
    }
}

#[test]
fn status_shows_silent_peers_foreign_clusters_and_swapped_addresses() {
    let (mut follower, now) = (Follower::new(&[]), Instant(700_001));
    follower.receive(1, 1, &CONFIRM);
    let (own, foreign) = (envelope(0), Envelope { cluster: ClusterId(CLUSTER.0 + 1), ..envelope(0) });
    let mut messages = [(own, 2), (own, 1), (own, 1), (foreign, 2)].map(|(from, to)| encode(from, to, 1, &CONFIRM));
    messages[0][9] ^= 1;
    messages.iter().for_each(|message| follower.node.receive(now, message));
    follower.node.call(|raft| raft.handle_send_failure(node(0)));
    let (raft, refusals) = (follower.node.raft(), follower.node.raft().refusals());
    assert_eq!((refusals.receiver, refusals.cluster, refusals.damaged, refusals.version), (2, 1, 1, 0));
    let peer = |id| raft.peer_status(now, node(id)).map(|peer| (peer.silence, peer.send_failures));
    assert_eq!([0, 1, 2].map(peer), [Some((None, 1)), Some((Some(ms(700)), 0)), None]);
}

/// Catches: with slow stores everywhere, leaders replace each other so fast that none can commit.
#[test]
fn a_leader_with_a_slow_store_stays_unless_a_follower_is_faster() {
    for (slow, stays) in [("0 1 2", true), ("0 2", false)] {
        let mut cluster = Cluster::with_leader(THREE);
        cluster.play(&format!("hold disk {slow}; propose 0 x; run 3000"));
        assert_eq!(cluster[0].is_leader(), stays);
    }
}

/// The followers respond, but make nothing durable.
#[test]
fn a_leader_that_commits_nothing_for_eight_timeouts_steps_down() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("hold disk 1 2; propose 0 x; run 8000");
    assert_eq!((cluster.leader(), cluster.events.len()), (Some(0), 0));
    cluster.run(1900);
    assert!(
        cluster.events.iter().any(|event| matches!(event, Event::SteppedDown { reason: StepDownReason::NoCommit, .. }))
    );
}
