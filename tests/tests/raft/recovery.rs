//! How a follower handles a leader whose log conflicts with its own, how a node recovers that has
//! lost its log, and how two nodes with the same id are found.

use quoring_core::wire::{Append, AppendRefusal, ConfirmLeadership, Envelope, Message, Recover};
use quoring_core::{
    Bootstrap, Capabilities, Config, EntryId, Event, Fingerprint, HardState, Instant, LogIndex, Members, NodeId,
    NodeSet, Role, Status, StepDownReason, Term,
};
use quoring_ring::{DEFAULT_CRC32C, Kind, Record};
use quoring_tests::cluster::{BOOTSTRAP_ID, CLUSTER, Cluster, Settings};
use quoring_tests::disk::Disk;
use quoring_tests::memory::RingSize;
use quoring_tests::node::{ForwardBuffer, Node};
use quoring_tests::short::{append, encode, envelope, ms, node, record, vote_record};

const VOTERS: NodeSet = NodeSet::first(3);
const CONFIRM: Message<'_> =
    Message::ConfirmLeadership(ConfirmLeadership { round: 1, capabilities: Capabilities::ALL, promise: 0 });

fn command(term: u32, index: u64, text: &str) -> Vec<u8> {
    record(Kind::Command, term, index, text.as_bytes())
}

fn fingerprint(record: &[u8]) -> Fingerprint {
    let header = Record::parse(record).expect("a whole record").header;
    Fingerprint { term: Term(header.term), checksum: header.checksum }
}

/// Returns a heartbeat whose previous entry, 2, was acknowledged by the node.
fn heartbeat_after_acknowledged(second: &[u8]) -> Message<'static> {
    Message::Append(Append { prev_fingerprint: fingerprint(second), is_acknowledged: true, ..append(2, 1, &[]) })
}

/// Node 2 as a follower. The test plays its leader, node 1.
struct Follower {
    node: Node<'static>,
    now: Instant,
}

impl Follower {
    /// Starts the node with this log on its disk.
    fn new(log: &[Vec<u8>]) -> Self {
        let mut disk = Disk::after(EntryId::ZERO, VOTERS);
        disk.push(vote_record(1, 0, &HardState { is_voter: true, ..HardState::BLANK }));
        log.iter().for_each(|record| disk.push(record.clone()));
        Self::on(disk)
    }

    fn on(disk: Disk) -> Self {
        let mut follower = Self { node: Node::new(node(2), disk), now: Instant(1) };
        follower.start();
        follower
    }

    fn start(&mut self) {
        let (size, buffer) = (RingSize { units: 1024, slots: 256 }, ForwardBuffer { bytes: 0, pipelines: false });
        self.node.start(Config::new(node(2), CLUSTER, VOTERS), size, 512, buffer, self.now);
    }

    fn receive(&mut self, from: u8, term: u32, message: &Message<'_>) {
        self.receive_from(from, 0, term, message);
    }

    /// Receives a frame from the instance of a node with this number.
    fn receive_from(&mut self, from: u8, instance: u8, term: u32, message: &Message<'_>) {
        self.node.receive(self.now, &encode(Envelope { instance, ..envelope(from) }, 2, term, message));
        self.node.flush(self.now, usize::MAX);
    }

    /// Receives entries of the leader of term 1 after entry `prev`.
    fn append(&mut self, prev: u64, prev_fingerprint: Fingerprint, commit: u64, records: &[Vec<u8>]) {
        let records = records.concat();
        let append = Append { prev_fingerprint, commit: LogIndex(commit), ..append(prev, 1, &records) };
        self.receive(1, 1, &Message::Append(append));
    }

    /// Returns the messages that the node sends.
    fn sent(&mut self, to: u8) -> Vec<(Term, String, Option<AppendRefusal>)> {
        let (now, mut frame) = (self.now, vec![0; 512]);
        let running = self.node.running.as_mut().expect("the node runs");
        let mut sent = Vec::new();
        while let Some(quoring_core::Transmit::Frame(len)) = running.raft.poll_transmit(now, node(to), &mut frame) {
            let envelope = Envelope::for_receiver(CLUSTER, DEFAULT_CRC32C, &frame).expect("a header");
            let opened = envelope.decode(&frame[..len]).expect("a whole frame");
            let refusal = if let Message::AppendRefusal(refusal) = opened.message { Some(refusal) } else { None };
            sent.push((opened.term, format!("{:?}", opened.message), refusal));
        }
        sent
    }

    /// Lets the node wait for a leader until it asks for what it needs to recover. Returns the
    /// number of the request.
    fn recovery_request(&mut self) -> u32 {
        (0..2).for_each(|_| self.node.time_out(self.now));
        let asked = self.sent(1);
        let nonce = asked.iter().find_map(|(_, text, _)| text.split_once("nonce: ")?.1.split(',').next()?.parse().ok());
        nonce.expect("a recovery request")
    }

    /// Returns the instance of node 1 that the node tells to stop.
    fn told_to_stop(&mut self) -> Option<u8> {
        let (sent, events) = (self.sent(1), self.node.running.as_mut().expect("the node runs").events());
        let instance =
            sent.iter().find_map(|(_, text, _)| text.strip_prefix("DuplicateId(")?.strip_suffix(')')?.parse().ok());
        assert_eq!(instance.is_some(), events.contains(&Event::DuplicateId { node: node(1) }));
        instance
    }

    fn status(&self) -> Status {
        self.node.status().expect("the node runs")
    }
}

/// A node that has lost its log, or got an old copy, can lead the same term twice. Then two entries
/// have equal terms and indices, but different contents.
///
/// covers: N3, L2
#[test]
fn entries_with_equal_terms_and_different_contents_are_replaced() {
    let (first, old, new) = (command(1, 1, "first"), command(1, 2, "old"), command(1, 2, "new"));
    // Once with the entries in the ring buffer, and once with the entries only on the disk.
    for restarts in [false, true] {
        let mut follower = Follower::new(&[]);
        follower.append(0, Fingerprint::default(), 0, &[first.clone(), old.clone()]);
        follower.sent(1);
        if restarts {
            follower.node.crash(0, 0);
            follower.start();
        }
        // After the restart, the node accepts another leader of term 1.
        follower.node.crash(0, 0);
        follower.start();
        follower.append(2, fingerprint(&new), 0, &[command(1, 3, "next")]);
        let refusal = follower.sent(1).into_iter().find_map(|(.., refusal)| refusal).expect("a refusal");
        assert_eq!((refusal.refused, follower.status().last), (LogIndex(2), LogIndex(2)));
        follower.append(1, fingerprint(&first), 0, &[new.clone(), command(1, 3, "next")]);
        assert_eq!(follower.status().last, LogIndex(3));
        assert_eq!(follower.node.disk.read(LogIndex(2)), Some(&new[..]));
    }
}

/// covers: N6, R7
#[test]
fn a_conflict_with_a_committed_entry_halts_the_node() {
    let (first, second, other) = (command(1, 1, "first"), command(1, 2, "second"), command(1, 2, "other"));
    for overlaps in [false, true] {
        let mut follower = Follower::new(&[]);
        follower.append(0, Fingerprint::default(), 2, &[first.clone(), second.clone()]);
        assert_eq!(follower.status().committed, LogIndex(2));
        follower.sent(1);
        // The leader is of a later term, so no entry is known to match.
        let records = if overlaps { other.clone() } else { command(2, 3, "third") };
        let (prev, prev_fingerprint) = if overlaps { (1, fingerprint(&first)) } else { (2, fingerprint(&other)) };
        let append = Append { prev_fingerprint, ..append(prev, 1, &records) };
        follower.receive(1, 2, &Message::Append(append));
        assert_eq!(follower.status().role, Role::Halted);
        assert_eq!(follower.sent(1), vec![]);
    }
}

/// The leader knows that this node has acknowledged entry 2, but the node does not have it.
///
/// covers: N2
#[test]
fn a_node_that_lacks_an_acknowledged_entry_does_not_vote_until_it_has_recovered() {
    let (first, second) = (command(1, 1, "first"), command(1, 2, "second"));
    let mut follower = Follower::new(std::slice::from_ref(&first));
    assert!(!follower.status().is_recovering);
    follower.receive(1, 1, &heartbeat_after_acknowledged(&second));
    assert!(
        follower.status().is_recovering && !follower.node.disk.hard_state().is_voter,
        "a restart must not end the recovery"
    );
    follower.node.crash(0, 0);
    follower.start();
    assert!(follower.status().is_recovering);
    assert_eq!(follower.status().unanswered, VOTERS.without(node(2)));
}

/// The node may have elected a later leader and forgotten it. It also grants no lease, because that
/// would prevent the others from responding to its recovery requests.
///
/// covers: N2, C12
#[test]
fn a_recovering_node_confirms_no_leader() {
    let (first, second) = (command(1, 1, "first"), command(1, 2, "second"));
    let confirm = ConfirmLeadership { round: 7, capabilities: Capabilities::default(), promise: 0 };
    let confirms = |follower: &mut Follower| {
        follower.receive(1, 1, &Message::ConfirmLeadership(confirm));
        follower.sent(1).iter().any(|(_, text, _)| text.contains("ConfirmLeadershipResponse"))
    };
    let mut follower = Follower::new(std::slice::from_ref(&first));
    assert!(confirms(&mut follower));
    // The same if a confirmation was scheduled before.
    follower.receive(1, 1, &Message::ConfirmLeadership(confirm));
    follower.receive(1, 1, &heartbeat_after_acknowledged(&second));
    let sent = follower.sent(1);
    assert!(sent.iter().all(|(_, text, _)| !text.contains("ConfirmLeadershipResponse")), "{sent:?}");
    assert!(follower.status().is_recovering && !confirms(&mut follower));
}

/// covers: N2, N3, N4
#[test]
fn recovery_responses_of_other_instances_voters_and_clusters_do_not_count() {
    let mut follower = Follower::on(Disk::default());
    follower.now = Instant(2_000_000);
    let response = Recover {
        nonce: follower.recovery_request(),
        bootstrap_id: BOOTSTRAP_ID,
        members: Members::voters(VOTERS),
        last: EntryId { term: Term(1), index: LogIndex(1) },
        is_recovering: false,
        may_be_joint: false,
    };
    let unanswered = |follower: &Follower| follower.status().unanswered;
    let unknown_members = Members::voters(NodeSet::first(5));
    for refused in [Recover { nonce: response.nonce ^ 2, ..response }, Recover { members: unknown_members, ..response }]
    {
        follower.receive(1, 1, &Message::RecoverResponse(refused));
        assert_eq!(unanswered(&follower), VOTERS.without(node(2)), "{refused:?}");
    }
    // An empty node of another cluster responds, too. When all have responded, the node asks again.
    let other_cluster = BOOTSTRAP_ID ^ 1;
    let blank = Recover { bootstrap_id: other_cluster, last: EntryId::ZERO, is_recovering: true, ..response };
    follower.receive(0, 1, &Message::RecoverResponse(blank));
    assert_eq!(unanswered(&follower), NodeSet::EMPTY.with(node(1)));
    follower.receive(1, 1, &Message::RecoverResponse(response));
    assert_eq!(unanswered(&follower), VOTERS.without(node(2)));
    let response = Recover { nonce: follower.recovery_request(), ..response };

    // The node accepts the log of that cluster, and then responses from that cluster only. The
    // leader must respond once more.
    follower.append(
        0,
        Fingerprint::default(),
        0,
        &[record(Kind::Configuration, 1, 1, &Bootstrap { id: BOOTSTRAP_ID, voters: VOTERS }.encode())],
    );
    assert_eq!(follower.status().last, LogIndex(1));
    assert_eq!(unanswered(&follower), VOTERS.without(node(2)));
    follower.receive(1, 1, &Message::RecoverResponse(response));
    follower.receive(0, 1, &Message::RecoverResponse(Recover { bootstrap_id: other_cluster, ..response }));
    assert_eq!(unanswered(&follower), NodeSet::EMPTY.with(node(0)));
    assert_eq!(follower.node.refusals().expect("the node runs").voters, 2);
    follower.receive(0, 1, &Message::RecoverResponse(response));
    assert!(!follower.status().is_recovering);
}

/// covers: N5
#[test]
fn the_later_of_two_nodes_with_one_id_is_told_to_stop() {
    let mut follower = Follower::new(&[]);
    let heartbeat = ms(100);
    // Each restart is followed by some seconds with delayed frames of the previous instance.
    for start in 1..200 {
        for _ in 0..40 {
            follower.now = follower.now + heartbeat;
            follower.receive_from(1, start, 1, &CONFIRM);
            follower.receive_from(1, start - 1, 1, &CONFIRM);
        }
        assert_eq!(follower.told_to_stop(), None, "start {start}");
    }
    // Two instances send at the same time.
    let mut instance = None;
    for _ in 0..100 {
        follower.now = follower.now + heartbeat;
        follower.receive_from(1, 201, 1, &CONFIRM);
        follower.receive_from(1, 202, 1, &CONFIRM);
        instance = instance.or(follower.told_to_stop());
    }
    assert_eq!(instance, Some(202));
}

/// A node has restarted without its log, and hears the later instance first, which has no log
/// either.
///
/// covers: N5
#[test]
fn of_two_nodes_with_one_id_the_one_without_a_log_is_told_to_stop() {
    let mut follower = Follower::on(Disk::default());
    follower.now = Instant(2_000_000);
    let response = Recover {
        nonce: follower.recovery_request(),
        bootstrap_id: BOOTSTRAP_ID,
        members: Members::voters(VOTERS),
        last: EntryId::ZERO,
        is_recovering: true,
        may_be_joint: false,
    };
    // The node learns to which cluster it belongs.
    let last = EntryId { term: Term(1), index: LogIndex(1) };
    follower.receive(0, 1, &Message::RecoverResponse(Recover { last, is_recovering: false, ..response }));
    let mut instance = None;
    for _ in 0..100 {
        follower.now = follower.now + ms(100);
        follower.receive_from(1, 202, 1, &Message::RecoverResponse(response));
        follower.receive_from(1, 201, 1, &CONFIRM);
        instance = instance.or(follower.told_to_stop());
    }
    assert_eq!(instance, Some(202));
}

/// covers: N5
#[test]
fn a_node_does_not_recover_while_another_one_with_its_id_is_active() {
    let request = Message::Recover(Recover {
        nonce: 5,
        bootstrap_id: BOOTSTRAP_ID,
        members: Members::voters(VOTERS),
        last: EntryId::ZERO,
        is_recovering: true,
        may_be_joint: false,
    });
    let mut follower = Follower::new(&[command(1, 1, "x")]);
    let heartbeat = ms(100);
    let mut answers_after = |beats: usize, is_heard: bool| {
        let responses = (0..beats).filter(|_| {
            follower.now = follower.now + heartbeat;
            if is_heard {
                follower.receive_from(1, 1, 1, &CONFIRM);
            }
            follower.receive_from(1, 2, 1, &request);
            follower.sent(1).iter().any(|(_, text, _)| text.contains("nonce: 5,"))
        });
        responses.count()
    };
    assert_eq!(answers_after(50, true), 0);
    assert_eq!(answers_after(10, false), 7, "from the fourth heartbeat interval on");
}

/// covers: N5
#[test]
fn a_node_halts_only_if_its_own_instance_is_told_to_stop() {
    let mut follower = Follower::new(&[]);
    let stops: Vec<u8> = (0..=u8::MAX)
        .filter(|&start| {
            let mut follower = Follower::new(&[]);
            // The message counts in any term.
            follower.receive(1, 0, &Message::DuplicateId(start));
            follower.status().role == Role::Halted
        })
        .collect();
    follower.append(0, Fingerprint::default(), 0, &[]);
    let mut frame = vec![0; 512];
    let running = follower.node.running.as_mut().expect("the node runs");
    let sent = running.raft.poll_transmit(follower.now, node(1), &mut frame);
    assert!(matches!(sent, Some(quoring_core::Transmit::Frame(_))));
    assert_eq!(stops, [frame[5]], "the number in its frames");
}

/// covers: N8
#[test]
fn status_shows_silent_peers_foreign_clusters_and_swapped_addresses() {
    let mut follower = Follower::new(&[]);
    follower.receive(1, 1, &CONFIRM);
    follower.now = Instant(700_001);
    let own = Envelope { instance: 1, ..envelope(0) };
    let frame = |envelope, to| encode(envelope, to, 1, &CONFIRM);
    let mut damaged = frame(own, 2);
    damaged[9] ^= 1;
    let foreign = Envelope { cluster: quoring_core::ClusterId(CLUSTER.0 + 1), ..own };
    for frame in [frame(own, 1), frame(own, 1), frame(foreign, 2), damaged] {
        follower.node.receive(follower.now, &frame);
    }
    let refusals = follower.node.refusals().expect("the node runs");
    assert_eq!((refusals.receiver, refusals.cluster, refusals.damaged, refusals.version), (2, 1, 1, 0));
    let raft = &mut follower.node.running.as_mut().expect("the node runs").raft;
    raft.handle_send_failure(node(0));
    let peer = |id| raft.peer_status(follower.now, node(id)).map(|peer| (peer.silence, peer.send_failures));
    assert_eq!(peer(0), Some((None, 1)));
    assert_eq!(peer(1), Some((Some(quoring_core::Duration(700_000)), 0)));
    assert_eq!(peer(2), None, "itself");
}

/// Catches: with slow stores everywhere, leaders replace each other so fast that none can commit.
///
/// covers: N7, E5
#[test]
fn a_leader_with_a_slow_store_stays_unless_a_follower_is_faster() {
    for slow in [VOTERS, VOTERS.without(node(1))] {
        let mut cluster = Cluster::with_leader(Settings::new(VOTERS));
        cluster.held_disks = slow;
        cluster.propose(node(0), b"x").expect("the node leads");
        cluster.run(ms(3000));
        assert_eq!(cluster.nodes[&node(0)].is_leader(), slow == VOTERS);
    }
}

/// The followers respond, but make nothing durable.
///
/// covers: N7, R7
#[test]
fn a_leader_that_commits_nothing_for_eight_timeouts_steps_down() {
    let mut cluster = Cluster::with_leader(Settings::new(VOTERS));
    cluster.held_disks = VOTERS.without(node(0));
    cluster.propose(node(0), b"x").expect("the node leads");
    let began = cluster.now;
    while cluster.nodes[&node(0)].is_leader() {
        cluster.run(ms(100));
        assert!(cluster.now.0 - began.0 < 10_000_000, "the leader does not step down");
    }
    assert!(cluster.now.0 - began.0 > 8_000_000);
    let reason =
        |event: &(NodeId, Event)| matches!(event.1, Event::SteppedDown { reason: StepDownReason::NoCommit, .. });
    assert!(cluster.events.iter().any(reason));
}
