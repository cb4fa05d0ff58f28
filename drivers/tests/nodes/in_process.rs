//! Proposals, stores and applications of three nodes in one process, in virtual time.

use std::array::from_fn;
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, Waker};

use embassy_futures::poll_once;
use quoring::{Bootstrap, Duration, Halt, LogStore, Lost, NodeSet, Proposal, ProposeError, Refused, Response, Role};
use quoring_core::wire::Message;
use quoring_kit::{CLUSTER, Client, Cluster, Fault, Mailboxes, TestPlatform, commands, node_id, response};
use quoring_ring::DEFAULT_CRC32C;

/// A cluster with space for `CLIENTS` waiting clients on each node.
fn with_waiters<const CLIENTS: usize>() -> Cluster {
    Cluster::sized::<256, 64, CLIENTS, 8>(|_| {})
}

/// Proposes commands until the log is full.
async fn fill(cluster: &Cluster, leader: usize) -> Vec<Proposal<'static, TestPlatform>> {
    let mut accepted = Vec::new();
    loop {
        match cluster.node(leader).try_propose(accepted.len().to_string().as_bytes()) {
            Ok(proposal) => accepted.push(proposal),
            Err(error) => {
                assert_eq!(error, Refused::Busy);
                return accepted;
            }
        }
        cluster.idle().await;
    }
}

/// Starts a client, which waits if the log is full.
async fn client(cluster: &Cluster, leader: usize, command: &'static [u8]) -> Client<Result<Response, ProposeError>> {
    let node = cluster.node(leader);
    let client = cluster.client(async move { node.propose(command).await });
    cluster.idle().await;
    client
}

/// No task waits for a timeout: each value that changes wakes the task that watches it.
///
/// covers: P1, P2, P5, P14, P15, L13, R9
#[test]
fn a_command_is_applied_everywhere_without_waiting_for_a_timeout() {
    let cluster = Cluster::new();
    cluster.run(async {
        let leader = cluster.leader().await;
        let before = cluster.now();
        assert_eq!(cluster.node(leader).propose(b"one").await, Ok(response(1)));
        let proposal = cluster.node(leader).try_propose(b"two").unwrap();
        let status = cluster.node(leader).status();
        assert_eq!((proposal.index(), proposal.term()), (status.last, status.term));
        assert_eq!(proposal.await, Ok(response(2)));
        cluster.idle().await;
        (0..3).for_each(|node| assert_eq!(cluster.applied(node), commands(&["one", "two"])));
        assert_eq!(cluster.now(), before);
    });
}

/// covers: P15, L10
#[test]
fn a_follower_refuses_a_proposal_and_names_the_leader() {
    let cluster = with_waiters::<1>();
    cluster.run(async {
        let refused = |error| Err(ProposeError::Refused(error));
        assert_eq!(cluster.node(0).propose(b"early").await, refused(Refused::NoLeader));
        let (leader, followers) = cluster.roles().await;
        for follower in followers {
            let error = Refused::NotLeader { leader: node_id(leader) };
            assert_eq!(cluster.node(follower).propose(b"late").await, refused(error));
        }
        let limit = cluster.node(leader).command_limit();
        let too_large = cluster.node(leader).propose(&vec![0; limit + 1]).await;
        assert_eq!(too_large, refused(Refused::TooLarge { limit }));
        assert_eq!(cluster.node(leader).propose(&vec![0; limit]).await, Ok(response(1)));
    });
}

/// The table of waiters is full. More clients wait for space in the log than it can take at once.
///
/// covers: P10, P15, R7, R9
#[test]
fn clients_that_wait_for_space_get_their_responses() {
    let cluster = with_waiters::<64>();
    cluster.run(async {
        let leader = cluster.leader().await;
        let before = cluster.now();
        cluster.store(leader).set_fault(Fault::Hangs);
        let accepted = fill(&cluster, leader).await;
        let mut clients = Vec::new();
        for _ in accepted.len()..64 {
            clients.push(client(&cluster, leader, &[0; 100]).await);
        }
        assert!(clients.iter().all(|client| !client.is_done()) && clients.len() > 10, "{}", accepted.len());
        let one_more = client(&cluster, leader, b"too many").await;
        assert_eq!(one_more.outcome(), Err(ProposeError::Refused(Refused::TooManyPending)));

        cluster.store(leader).set_fault(Fault::None);
        cluster.idle().await;
        let applied = cluster.applied(leader).len();
        assert_eq!((applied, cluster.now()), (64, before));
        for (count, proposal) in (1..).zip(accepted) {
            assert_eq!(proposal.await, Ok(response(count)));
        }
        let answers: Vec<_> = clients.iter().map(|client| client.outcome().unwrap()).collect();
        assert!((applied - answers.len()..applied).all(|count| answers.contains(&response(count + 1))), "{answers:?}");
    });
}

/// covers: P10, P15, R7
#[test]
fn dropping_a_proposal_frees_its_slot_but_does_not_withdraw_the_command() {
    let cluster = with_waiters::<1>();
    cluster.run(async {
        let leader = cluster.leader().await;
        let node = cluster.node(leader);
        let given_up = node.try_propose(b"given up").unwrap();
        assert!(matches!(node.try_propose(b"no slot"), Err(Refused::TooManyPending)));
        drop(given_up);
        assert_eq!(node.propose(b"next").await, Ok(response(2)));
        assert_eq!(cluster.applied(leader), commands(&["given up", "next"]));
        // A proposal with an outcome keeps its slot until it is dropped.
        let proposal = node.try_propose(b"done").unwrap();
        cluster.idle().await;
        assert!(matches!(node.try_propose(b"no slot"), Err(Refused::TooManyPending)));
        drop(proposal);
        assert_eq!(node.propose(b"last").await, Ok(response(4)));
    });
}

/// Scenario 20.
///
/// covers: P15, E5, R7
#[test]
fn clients_of_a_leader_without_a_quorum_learn_that_leadership_was_lost() {
    let cluster = with_waiters::<64>();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        followers.into_iter().for_each(|follower| cluster.kill(follower));
        let accepted = fill(&cluster, leader).await;
        let waiting = client(&cluster, leader, b"for space").await;
        for proposal in accepted {
            assert_eq!(proposal.await, Err(Lost::LeadershipLost));
        }
        cluster.idle().await;
        let refused = ProposeError::Refused(Refused::NoLeader);
        assert_eq!(waiting.outcome(), Err(refused));
        assert!(cluster.applied(leader).is_empty());

        followers.into_iter().for_each(|follower| cluster.reboot(follower));
        let leader = cluster.leader().await;
        cluster.node(leader).propose(b"again").await.unwrap();
        cluster.idle().await;
        (0..3).for_each(|node| assert!(cluster.applied(node).ends_with(&commands(&["again"]))));
    });
}

/// Scenario 33, on the leader.
///
/// covers: P10, R6, R7
#[test]
fn a_stalled_application_stops_new_proposals_and_loses_none() {
    let cluster = with_waiters::<64>();
    cluster.run(async {
        let leader = cluster.leader().await;
        let (node, application) = (cluster.node(leader), cluster.application(leader));
        application.stop();
        let accepted = fill(&cluster, leader).await;
        assert_eq!((accepted.len(), node.refusals().busy), (48, 1), "three quarters of 64 slots");
        cluster.sleep(Duration::from_millis(30_000)).await;
        assert_eq!((cluster.leader().await, node.status().term), (leader, accepted[0].term()), "the leader stays");
        assert!(matches!(node.try_propose(b"no"), Err(Refused::Busy)));

        let waiting = client(&cluster, leader, b"last").await;
        assert!(!waiting.is_done());
        application.resume();
        for (count, proposal) in (1..).zip(accepted) {
            assert_eq!(proposal.await, Ok(response(count)));
        }
        cluster.idle().await;
        assert_eq!(waiting.outcome(), Ok(response(49)));
        (0..3).for_each(|other| assert_eq!(cluster.applied(other), cluster.applied(leader)));
    });
}

/// Scenario 33, on a follower: the leader appends more than the log buffer in RAM holds.
///
/// covers: P1, P8, P10
#[test]
fn a_stalled_application_catches_up_from_the_store() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        cluster.application(follower).stop();
        for count in 1..=500_usize {
            assert_eq!(cluster.node(leader).propose(&count.to_le_bytes()).await, Ok(response(count)));
        }
        assert!(cluster.applied(follower).is_empty());
        let (reads, before) = (cluster.store(follower).counts().reads, cluster.now());
        cluster.application(follower).resume();
        cluster.idle().await;
        assert_eq!(cluster.applied(follower), cluster.applied(leader));
        assert!(cluster.store(follower).counts().reads >= reads + 400, "the log buffer holds 64 entries");
        assert_eq!(cluster.now(), before);
    });
}

/// The leader's clients send their next command as soon as they have a response. They begin when
/// the peer gets its first entries. If the replicator took the lock of the store for each entry,
/// the clients would be faster, and the peer would never catch up.
///
/// covers: P1, P7, P8, L12
#[test]
fn a_lagging_peer_catches_up_from_the_store_under_full_load() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [away, _]) = cluster.roles().await;
        let node = cluster.node(leader);
        cluster.links().isolate(away);
        for count in 1..=164 {
            assert_eq!(node.propose(b"without it").await, Ok(response(count)));
        }
        cluster.links().heal();
        let (begun, waiting) = (Rc::<Cell<bool>>::default(), Rc::<RefCell<Vec<Waker>>>::default());
        let begin = || {
            let (begun, waiting) = (Rc::clone(&begun), Rc::clone(&waiting));
            poll_fn(move |cx| {
                waiting.borrow_mut().push(cx.waker().clone());
                if begun.get() { Poll::Ready(()) } else { Poll::Pending }
            })
        };
        let clients: [_; 8] = from_fn(|_| {
            let begin = begin();
            cluster.client(async move {
                begin.await;
                while node.propose(b"load").await.is_ok() {}
            })
        });
        let began = begin();
        cluster.links().filter(move |from, to, message| {
            if matches!(message, Message::Append(append) if (from, to) == (leader, away) && append.bytes > 0) {
                begun.set(true);
                waiting.take().into_iter().for_each(Waker::wake);
            }
            true
        });
        let reads = cluster.store(leader).counts().reads;
        began.await;
        let behind = || node.status().last.0 - cluster.node(away).status().durable.0;
        let mut own = 0;
        while behind() > 40 {
            own += 1;
            assert!(own < 200, "still {} entries behind", behind());
            node.propose(b"own").await.unwrap();
        }
        assert!(cluster.store(leader).counts().reads >= reads + 100, "from the store");
        clients.iter().for_each(|client| cluster.cancel(client));
    });
}

/// Scenario 38, the store fails: on the leader.
///
/// covers: D6, P15, R7
#[test]
fn a_leader_whose_store_fails_halts_and_the_others_go_on() {
    let cluster = with_waiters::<64>();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        let node = cluster.node(leader);
        assert_eq!(node.propose(b"kept").await, Ok(response(1)));
        let durable = node.status().durable;
        cluster.store(leader).set_fault(Fault::Hangs);
        let accepted = fill(&cluster, leader).await;
        let waiting = client(&cluster, leader, b"for space").await;
        cluster.store(leader).set_fault(Fault::Fails);
        for proposal in accepted {
            assert_eq!(proposal.await, Err(Lost::Halted));
        }
        cluster.idle().await;
        assert_eq!(waiting.outcome(), Err(ProposeError::Refused(Refused::Halted)));
        assert!(matches!(node.try_propose(b"no"), Err(Refused::Halted)));
        assert_eq!((node.halted(), node.status().role), (Some(Halt::Append), Role::Halted));
        assert_eq!(cluster.application(leader).halted(), Some(Halt::Append));

        let next = cluster.leader().await;
        assert!(followers.contains(&next));
        cluster.node(next).propose(b"others").await.unwrap();
        cluster.sleep(Duration::from_millis(5_000)).await;
        assert_eq!(cluster.applied(followers[0]), cluster.applied(followers[1]));
        assert!(cluster.applied(next).starts_with(&commands(&["kept"])));
        assert!(cluster.applied(next).ends_with(&commands(&["others"])));
        assert_eq!((cluster.applied(leader), node.status().durable), (commands(&["kept"]), durable));

        cluster.store(leader).set_fault(Fault::None);
        cluster.reboot(leader);
        cluster.sleep(Duration::from_millis(1_000)).await;
        assert_eq!(cluster.applied(leader), cluster.applied(next), "it works again with a good medium");
    });
}

/// Scenario 38: the store of one follower fails, and that of the other hangs. The second one still
/// responds to heartbeats, so the leader stays for a while.
///
/// covers: D6, P6, L4, R7
#[test]
fn a_command_is_not_acknowledged_before_it_is_durable_on_a_quorum() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [fails, hangs]) = cluster.roles().await;
        let (node, committed) = (cluster.node(leader), cluster.node(leader).status().committed);
        cluster.store(fails).set_fault(Fault::Fails);
        cluster.store(hangs).set_fault(Fault::Hangs);
        let mut proposal = pin!(node.try_propose(b"open").unwrap());
        cluster.sleep(Duration::from_millis(6_000)).await;
        assert!(poll_once(proposal.as_mut()).is_pending());
        assert_eq!(cluster.node(fails).halted(), Some(Halt::Append));
        assert_eq!((cluster.node(hangs).halted(), cluster.store(hangs).counts().unfinished), (None, 1));
        assert_eq!((0..3).map(|other| cluster.node(other).status().committed).max(), Some(committed));

        cluster.store(hangs).set_fault(Fault::None);
        assert_eq!(proposal.await, Ok(response(1)));
        cluster.idle().await;
        assert_eq!((cluster.applied(hangs), cluster.applied(fails)), (commands(&["open"]), commands(&[])));

        cluster.store(hangs).set_fault(Fault::Fails);
        assert_eq!(node.propose(b"alone").await, Err(ProposeError::Lost(Lost::LeadershipLost)));
        assert_eq!(cluster.applied(leader), commands(&["open"]));
    });
}

/// Scenario 38, the store hangs: on a follower. The committed entry is in its RAM, but its
/// application must not see it yet.
///
/// covers: P2, P5, P6, R9
#[test]
fn a_follower_applies_an_entry_only_when_it_is_durable_there() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, other]) = cluster.roles().await;
        cluster.store(follower).set_fault(Fault::Hangs);
        assert_eq!(cluster.node(leader).propose(b"one").await, Ok(response(1)));
        cluster.sleep(Duration::from_millis(5_000)).await;
        assert_eq!(cluster.leader().await, leader, "there was no election");
        assert_eq!((cluster.applied(other), cluster.applied(follower)), (commands(&["one"]), commands(&[])));
        let before = cluster.now();
        cluster.store(follower).set_fault(Fault::None);
        cluster.idle().await;
        assert_eq!((cluster.applied(follower), cluster.now()), (commands(&["one"]), before));
    });
}

/// The followers are a quorum without the leader. But the leader's application must wait for its
/// own store.
///
/// covers: P2, P5, P6, R9
#[test]
fn a_leader_commits_an_entry_before_it_is_durable_there_and_applies_it_afterwards() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let (node, before) = (cluster.node(leader), cluster.now());
        cluster.store(leader).set_fault(Fault::Hangs);
        let mut proposal = pin!(node.try_propose(b"one").unwrap());
        cluster.idle().await;
        assert_eq!(node.status().committed, proposal.index());
        assert!(poll_once(proposal.as_mut()).is_pending());
        assert_eq!((cluster.applied(leader), cluster.applied(follower)), (commands(&[]), commands(&["one"])));
        cluster.store(leader).set_fault(Fault::None);
        assert_eq!(proposal.await, Ok(response(1)));
        assert_eq!(cluster.now(), before);
    });
}

/// Scenarios 38, the store hangs, and 39: on the leader. The followers commit an entry that is not
/// durable on the leader.
///
/// covers: P5, P6, P7, R7
#[test]
fn a_leader_whose_store_hangs_steps_down() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        cluster.store(leader).set_fault(Fault::Hangs);
        let lost = cluster.node(leader).propose(b"open").await;
        assert_eq!(lost, Err(ProposeError::Lost(Lost::LeadershipLost)));
        let next = cluster.leader().await;
        assert!(followers.contains(&next));
        cluster.node(next).propose(b"others").await.unwrap();
        cluster.idle().await;
        assert_eq!(cluster.applied(next), commands(&["open", "others"]));
        assert_eq!(cluster.applied(leader), commands(&[]), "the entry is not durable there");
        cluster.store(leader).set_fault(Fault::None);
        cluster.sleep(Duration::from_millis(5_000)).await;
        (0..3).for_each(|node| assert_eq!(cluster.applied(node), cluster.applied(next)));
    });
}

/// Scenarios 38, the append is cancelled, and 40: all nodes are dropped during an append, 20 times.
/// In every second round the batch is torn.
///
/// covers: P5, P15, L4, E2
#[test]
fn acknowledged_commands_survive_cancelled_appends_on_all_nodes() {
    let cluster = with_waiters::<64>();
    cluster.run(async {
        let mut acknowledged = commands(&[]);
        for round in 0..20_usize {
            let leader = cluster.leader().await;
            let node = cluster.node(leader);
            let kept = format!("kept {round}").into_bytes();
            node.propose(&kept).await.unwrap();
            acknowledged.push(kept);

            let fault = if round % 2 == 0 { Fault::Hangs } else { Fault::Tears };
            (0..3).for_each(|other| cluster.store(other).set_fault(fault));
            let open: Vec<_> =
                (0..5).map(|i| node.try_propose(format!("open {round}.{i}").as_bytes()).unwrap()).collect();
            cluster.idle().await;
            (0..3).for_each(|other| assert!(cluster.store(other).counts().unfinished > 0, "an append is unfinished"));
            assert!(cluster.applied(leader).ends_with(&acknowledged[round..]), "the new commands were not applied");
            let free = (0..3).map(|other| cluster.store(other).capacity().free).collect::<Vec<_>>();
            (0..3).for_each(|other| cluster.kill(other));
            drop(open);

            (0..3).for_each(|other| cluster.store(other).set_fault(Fault::None));
            assert_eq!(free, (0..3).map(|other| cluster.store(other).capacity().free).collect::<Vec<_>>());
            (0..3).for_each(|other| cluster.reboot(other));
        }
        let leader = cluster.leader().await;
        cluster.node(leader).propose(b"last").await.unwrap();
        acknowledged.push(b"last".to_vec());
        cluster.idle().await;
        let applied = cluster.applied(leader);
        (0..3).for_each(|node| assert_eq!(cluster.applied(node), applied));
        let mut rest = applied.iter();
        assert!(acknowledged.iter().all(|command| rest.any(|other| other == command)), "{applied:?}");
    });
}

/// Nodes with frames of 128 bytes and mailboxes for one frame.
type Tiny = Cluster<Mailboxes<128, 1>>;

/// Scenario 32: one waiting client, one frame in a mailbox, one append in flight, and a log buffer
/// of 128 bytes for 4 entries.
///
/// covers: R6, R7, P10, P11, P12
#[test]
fn a_cluster_with_minimal_resources_replicates() {
    let cluster = || Tiny::sized::<16, 4, 1, 8>(|config| config.max_in_flight = 1);
    replicate(&cluster(), 100, |_| vec![0; 16]);
    replicate(&cluster(), 300, |count| vec![0; count * 7 % 49]);
}

/// Scenario 32, with the smallest possible log buffer: four records without payload. The first
/// entry of a cluster has a payload, so the nodes find it in their logs when they start.
///
/// covers: R6, R7, P12, R13
#[test]
fn a_log_buffer_for_four_empty_records_replicates() {
    let cluster = Tiny::sized::<8, 4, 1, 8>(|config| config.max_in_flight = 1);
    cluster.write_and_reboot(&Bootstrap { id: 7, voters: NodeSet::first(3) }.records(CLUSTER, DEFAULT_CRC32C));
    replicate(&cluster, 100, |_| Vec::new());
}

fn replicate(cluster: &Tiny, count: usize, command: impl Fn(usize) -> Vec<u8>) {
    cluster.run(async {
        let proposed: Vec<_> = (1..=count).map(command).collect();
        let leader = cluster.leader().await;
        for (count, command) in (1..).zip(&proposed) {
            assert_eq!(cluster.node(leader).propose(command).await, Ok(response(count)));
        }
        cluster.sleep(Duration::from_millis(10_000)).await;
        (0..3).for_each(|node| assert_eq!(cluster.applied(node), proposed));
    });
}
