//! Proposals, stores and applications of three nodes.

use embassy_sync::signal::Signal;

use crate::*;

type Proposals = Vec<Proposal<'static, TestPlatform>>;

/// Proposes commands until the log is full.
fn fill(leader: Member) -> Proposals {
    let proposals = (0..).map(|number: u32| leader.try_propose(number.to_string().as_bytes()).inspect(|_| idle()));
    proposals.map_while(|proposal| proposal.inspect_err(|error| assert_eq!(*error, Refused::Busy)).ok()).collect()
}

/// Checks the outcome of each proposal. `outcome` gets its number, from 1.
fn assert_outcomes(proposals: Proposals, outcome: fn(usize) -> Result<Response, Lost>) {
    (1..).zip(proposals).for_each(|(count, proposal)| assert_eq!(proposal.wait(), outcome(count)));
    idle();
}

/// Each value that changes wakes the task that watches it.
#[test]
fn a_command_is_applied_everywhere_without_waiting_for_a_timeout() {
    let (cluster, [leader, ..]) = elect();
    assert_eq!(leader.propose(b"one").at_once(), Ok(response(1)));
    let proposal = leader.try_propose(b"two").unwrap();
    assert_eq!((proposal.index(), proposal.term()), (leader.status().last, leader.status().term));
    assert_eq!(proposal.at_once(), Ok(response(2)));
    assert_eq!(cluster.history(), "one, two");
}

#[test]
fn a_follower_refuses_a_proposal_and_names_the_leader() {
    let cluster = Setup::new().clients::<1>().start();
    assert_eq!(cluster[0].propose(b"early").wait(), Err(Refused::NoLeader.into()));
    let [leader, followers @ ..] = cluster.roles();
    let refused = Err(Refused::NotLeader { leader: leader.id }.into());
    assert_eq!(followers.map(|follower| follower.propose(b"late").wait()), [refused; 2]);
    let limit = leader.command_limit();
    assert_eq!(leader.propose(&vec![0; limit + 1]).wait(), Err(Refused::TooLarge { limit }.into()));
    assert_eq!(leader.commit(&vec![0; limit]), response(1));
}

/// The table of waiters is full. More clients wait for space in the log than it can take at once.
#[test]
fn clients_that_wait_for_space_get_their_responses() {
    let (_, [leader, ..]) = Setup::new().clients::<64>().elect();
    leader.store.set_fault(Fault::Hangs);
    let accepted = fill(leader);
    let clients: Vec<_> = (accepted.len()..64).map(|_| leader.propose(&[0; 100]).start_waiting()).collect();
    assert!(clients.len() > 10);
    assert_eq!(leader.propose(b"too many").at_once(), Err(Refused::TooManyPending.into()));
    leader.store.set_fault(Fault::None);
    idle();
    let responses: Vec<_> = clients.iter().map(Client::outcome).collect();
    assert!((accepted.len() + 1..=64).all(|count| responses.contains(&Ok(response(count)))), "{responses:?}");
    assert_eq!(leader.applied().len(), 64);
    assert_outcomes(accepted, |count| Ok(response(count)));
}

#[test]
fn dropping_a_proposal_frees_its_slot_but_does_not_withdraw_the_command() {
    let (_, [leader, ..]) = Setup::new().clients::<1>().elect();
    // A proposal keeps its slot until it is dropped, also if it has an outcome.
    for (has_outcome, count) in [(false, 2), (true, 4)] {
        let given_up = leader.try_propose(b"given up").unwrap();
        has_outcome.then(idle);
        assert_eq!(leader.try_propose(b"no slot").err(), Some(Refused::TooManyPending));
        drop(given_up);
        assert_eq!(leader.commit(b"next"), response(count));
    }
    assert_eq!(leader.history(), "given up, next, given up, next");
}

/// Scenario 33, on the leader.
#[test]
fn a_stalled_application_stops_new_proposals_and_loses_none() {
    let (cluster, [leader, ..]) = Setup::new().clients::<64>().elect();
    leader.application().stop();
    let accepted = fill(leader);
    assert_eq!((accepted.len(), leader.refusals().busy), (48, 1), "three quarters of 64 slots");
    sleep(ms(30_000));
    assert_eq!((cluster.leader(), leader.status().term), (leader, accepted[0].term()), "the leader stays");
    assert_eq!(leader.try_propose(b"no").err(), Some(Refused::Busy));
    let waiting = leader.propose(b"last").start_waiting();
    leader.application().resume();
    assert_outcomes(accepted, |count| Ok(response(count)));
    assert_eq!((waiting.outcome(), cluster.applied().len()), (Ok(response(49)), 49));
}

/// Scenario 33, on a follower: the leader appends more than the log buffer in RAM holds.
#[test]
fn a_stalled_application_catches_up_from_the_store() {
    let (cluster, [leader, follower, _]) = elect();
    follower.application().stop();
    leader.commit_numbers(0..500);
    assert_eq!(follower.history(), "");
    follower.store.reads.set(0);
    follower.application().resume();
    assert_eq!(cluster.applied(), numbers(0..500));
    assert!(follower.store.reads.get() >= 400, "the log buffer holds 64 entries");
}

/// The leader's clients send their next command as soon as they have a response. They begin when
/// the peer gets its first entries. If the replicator took the lock of the store for each entry,
/// the clients would be faster, and the peer would never catch up.
#[test]
fn a_lagging_peer_catches_up_from_the_store_under_full_load() {
    let (cluster, [leader, away, _]) = elect();
    away.isolate();
    (0..164).for_each(|_| _ = leader.commit(b"without it"));
    cluster.links.heal();
    let begun = shared::<Signal<mutex::NoopRawMutex, ()>>();
    cluster.links.filter(move |_, to, message| {
        if to == away.number && matches!(message, Message::Append(append) if append.bytes > 0) {
            begun.signal(());
        }
        true
    });
    leader.store.reads.set(0);
    Signal::wait(begun).wait();
    (0..8).for_each(|_| leader.spawn(async move { while leader.propose(b"load").await.is_ok() {} }));
    let behind = || leader.status().last.0 - away.status().durable.0;
    let own = (0..200).take_while(|_| behind() > 40).map(|_| leader.commit(b"own"));
    assert!(own.count() < 200, "still {} entries behind", behind());
    assert!(leader.store.reads.get() >= 100, "from the store");
}

/// Scenario 38, the store fails: on the leader.
#[test]
fn a_leader_whose_store_fails_halts_and_the_others_go_on() {
    let (cluster, [leader, first, second]) = Setup::new().clients::<64>().elect();
    leader.commit(b"kept");
    let durable = leader.status().durable;
    leader.store.set_fault(Fault::Hangs);
    let (accepted, waiting) = (fill(leader), leader.propose(b"for space").start_waiting());
    leader.store.set_fault(Fault::Fails);
    assert_outcomes(accepted, |_| Err(Lost::Halted));
    assert_eq!(waiting.outcome(), Err(Refused::Halted.into()));
    assert_eq!((leader.try_propose(b"no").err(), leader.status().role), (Some(Refused::Halted), Role::Halted));
    assert_eq!([leader.halted(), leader.application().halt.get()], [Some(Halt::Append); 2]);

    cluster.leader().commit(b"others");
    sleep(ms(5_000));
    let history = first.history();
    assert!(history.starts_with("kept") && history.ends_with("others") && history == second.history(), "{history}");
    assert_eq!((&*leader.history(), leader.status().durable), ("kept", durable));

    leader.store.set_fault(Fault::None);
    leader.reboot();
    sleep(ms(1_000));
    assert_eq!(leader.history(), history, "it works again with a good medium");
}

/// Scenario 38: the store of one follower fails, and that of the other hangs. The second one still
/// responds to heartbeats, so the leader stays for a while.
#[test]
fn a_command_is_not_acknowledged_before_it_is_durable_on_a_quorum() {
    let (cluster, [leader, fails, hangs]) = elect();
    let committed = leader.status().committed;
    fails.store.set_fault(Fault::Fails);
    hangs.store.set_fault(Fault::Hangs);
    let mut proposal = leader.try_propose(b"open").unwrap();
    assert_eq!((&mut proposal).within(ms(6_000)), None);
    assert_eq!((fails.halted(), hangs.halted(), hangs.store.unfinished.get()), (Some(Halt::Append), None, 1));
    assert!(cluster.iter().all(|node| node.status().committed <= committed));

    hangs.store.set_fault(Fault::None);
    assert_eq!(proposal.wait(), Ok(response(1)));
    idle();
    assert_eq!([hangs.history(), fails.history()], ["open", ""]);

    hangs.store.set_fault(Fault::Fails);
    assert_eq!((leader.propose(b"alone").wait(), &*leader.history()), (Err(Lost::LeadershipLost.into()), "open"));
}

/// Scenario 38, the store hangs. The other nodes are a quorum. The committed entry is in the node's
/// RAM, but its application must not see it yet. Scenario 39: a leader steps down meanwhile.
#[test]
fn a_node_applies_a_committed_entry_only_when_it_is_durable_there() {
    for (role, hangs_for) in [(0, 0), (0, 10_000), (1, 5000)] {
        let (cluster, nodes @ [leader, ..]) = elect();
        let (node, steps_down) = (nodes[role], role == 0 && hangs_for > 0);
        node.store.set_fault(Fault::Hangs);
        let proposal = leader.propose(b"one").start();
        idle();
        assert_eq!((leader.status().committed, proposal.is_done()), (leader.status().last, node != leader));
        sleep(ms(hangs_for));
        assert_eq!(cluster.leader() != leader, steps_down);
        let history = if steps_down { "one, two" } else { "one" };
        if steps_down {
            cluster.leader().commit(b"two");
            idle();
        }
        assert_eq!(cluster.each(Slot::history), cluster.each(|other| if other == node { "" } else { history }));
        node.store.set_fault(Fault::None);
        let outcome = if steps_down { Err(Lost::LeadershipLost.into()) } else { Ok(response(1)) };
        assert_eq!((&*cluster.history(), proposal.outcome()), (history, outcome));
    }
}

/// Scenarios 38, the append is canceled, and 40: all nodes are dropped during an append, 20 times.
/// In every second round the batch is torn.
#[test]
fn acknowledged_commands_survive_canceled_appends_on_all_nodes() {
    let cluster = Setup::new().clients::<64>().start();
    for (round, fault) in (0..20).zip([Fault::Hangs, Fault::Tears].into_iter().cycle()) {
        let leader = cluster.leader();
        leader.commit_numbers(round..round + 1);
        cluster.iter().for_each(|node| node.store.set_fault(fault));
        let _open = [b"open"; 5].map(|command| leader.try_propose(command).unwrap());
        idle();
        assert!(cluster.iter().all(|node| node.store.unfinished.take() > 0));
        assert!(leader.applied().ends_with(&numbers([round])), "the new commands were not applied");
        cluster.kill();
        cluster.iter().for_each(|node| node.store.set_fault(Fault::None));
        cluster.reboot();
    }
    cluster.leader().commit_numbers(20..21);
    let acknowledged = cluster.applied().into_iter().filter(|command| command != b"open");
    assert_eq!(acknowledged.collect::<Vec<_>>(), numbers(0..21));
}

/// Describes nodes with one append in flight, and mailboxes for one message of 128 bytes.
fn tiny() -> Setup {
    Setup::wrapped::<128, 1>(|link, _| link).tune(|config| config.max_in_flight = 1)
}

fn assert_replicates(cluster: Nodes, lengths: impl IntoIterator<Item = usize>) {
    let (leader, proposed) = (cluster.leader(), Vec::from_iter(lengths.into_iter().map(|len| vec![0; len])));
    (1..).zip(&proposed).for_each(|(count, command)| assert_eq!(leader.commit(command), response(count)));
    sleep(ms(10_000));
    assert_eq!(cluster.applied(), proposed);
}

/// Scenario 32: one waiting client, and a log buffer of 128 bytes for 4 entries.
#[test]
fn a_cluster_with_minimal_resources_replicates() {
    let start = || tiny().memory(sized::<_, 16, 4, 128, 1, 8, 128, 128>()).start();
    assert_replicates(start(), [16; 100]);
    assert_replicates(start(), (1..=300).map(|count| count * 7 % 49));
}

/// Scenario 32, with the smallest possible log buffer: four records without payload. The first
/// entry of a cluster has a payload, so the nodes find it in their logs when they start.
#[test]
fn a_log_buffer_for_four_empty_records_replicates() {
    let first = Bootstrap { id: 7, voters: NodeSet::first(3) }.records(CLUSTER, DEFAULT_CRC32C);
    assert_replicates(tiny().memory(sized::<_, 8, 4, 128, 1, 8, 128, 128>()).start().with_records(&first), [0; 100]);
}
