//! Each state in which an operator must act says for what the node waits.

use crate::*;

/// Long enough for every wait that ends by itself.
const LONG: Duration = ms(10_000);

/// Returns what a node still waits for after a long time.
fn lasting_wait(node: Member) -> Option<Wait> {
    sleep(LONG);
    node.waits_for()
}

/// Checks a condition every 10 ms, for more than the 256 heartbeat intervals that a node counts.
#[track_caller]
fn assert_always(holds: impl Fn() -> bool) {
    for step in 0..3000 {
        assert!(holds(), "after {} ms", step * 10);
        sleep(ms(10));
    }
}

fn set_voters(leader: Member, voters: &[Member]) {
    leader.set_members(Members::voters(set(voters))).wait().unwrap();
}

/// Starts the voters 0, 1 and 2, and the spare 3. Returns the leader, its followers and the spare.
fn with_spare() -> [Member; 4] {
    let (voters, spares) = (NodeSet::first(3), NodeSet::EMPTY.with(node_id(3)));
    let cluster = Setup::tuned(move |config| (config.voters, config.spares) = (voters, spares)).nodes(4).start();
    sleep(LONG);
    let [leader, first, second] = cluster.starting_at(cluster.leader_among(&cluster[..3]).number);
    [leader, first, second, cluster[3]]
}

#[test]
fn a_new_cluster_names_the_node_that_is_missing_and_then_waits_for_nothing() {
    on_both_front_ends(|| {
        let cluster = Setup::new().start();
        cluster[2].kill();
        let wait = lasting_wait(cluster[0]).unwrap();
        assert_eq!(wait, Wait::NewCluster { unanswered: set(&cluster[2..]) });
        assert!(wait.to_string().contains("waits for node 2,"), "{wait}");
        cluster[2].reboot();
        assert_eq!(cluster.each(lasting_wait), [None; 3]);
    });
}

#[test]
fn the_leader_names_a_dead_node_and_the_last_node_names_both() {
    on_both_front_ends(|| {
        let (_, [leader, first, second]) = elect();
        sleep(ms(1000));
        assert!(leader.tolerates_failure() && !first.tolerates_failure());
        first.kill();
        assert_eq!(lasting_wait(leader), Some(Wait::Members { silent: set(&[first]) }));
        assert!(!leader.tolerates_failure());
        second.kill();
        assert_eq!(lasting_wait(leader), Some(Wait::Leader { silent: set(&[first, second]) }));
    });
}

#[test]
fn a_replaced_node_names_what_it_needs_and_counts_no_other_cluster() {
    on_both_front_ends(|| {
        let (cluster, [leader, replaced, other]) = elect();
        leader.commit_numbers(0..5);
        leader.kill();
        replaced.replace();
        assert_eq!(lasting_wait(replaced), Some(Wait::Responses { unanswered: set(&[leader]) }));
        assert!(!other.tolerates_failure());
        leader.reboot();
        sleep(LONG);
        assert!(cluster.leader().tolerates_failure());
        assert_eq!(cluster.each(|node| (node.waits_for(), node.refusals().cluster)), [(None, 0); 3]);
    });
}

#[test]
fn a_majority_without_logs_names_the_way_out() {
    on_both_front_ends(|| {
        let (cluster, [leader, lost @ ..]) = elect();
        leader.commit_numbers(0..5);
        lost.into_iter().for_each(Slot::replace);
        let wait = Some(Wait::LostLogs { recovering: set(&lost) });
        until(|| cluster.iter().all(|node| node.waits_for() == wait));
        sleep(LONG);
        assert_always(|| cluster.iter().all(|node| node.waits_for() == wait));
        leader.reboot();
        assert_eq!(lasting_wait(leader), wait);
    });
}

#[test]
fn the_survivor_names_lost_logs_only_while_it_hears_a_blank_majority() {
    on_both_front_ends(|| {
        let (cluster, [survivor, first, second]) = elect();
        survivor.commit_numbers(0..5);
        [first, second].into_iter().for_each(Slot::kill);
        assert_eq!(lasting_wait(survivor), Some(Wait::Leader { silent: set(&[first, second]) }));
        first.replace();
        assert_eq!(lasting_wait(survivor), Some(Wait::Leader { silent: set(&[second]) }));
        second.replace();
        assert_eq!(lasting_wait(survivor), Some(Wait::LostLogs { recovering: set(&[first, second]) }));
        second.isolate();
        sleep(ms(1000));
        assert_always(|| survivor.waits_for() == Some(Wait::Leader { silent: set(&[second]) }));
        cluster.links.heal();
        assert_eq!(lasting_wait(survivor), Some(Wait::LostLogs { recovering: set(&[first, second]) }));
    });
}

#[test]
fn a_change_of_members_names_the_node_that_never_comes() {
    on_both_front_ends(|| {
        let nodes @ [leader, .., spare] = with_spare();
        spare.kill();
        leader.set_members(Members::voters(set(&nodes))).within(LONG);
        assert_eq!(leader.waits_for(), Some(Wait::NewVoters { silent: set(&[spare]) }));
        set_voters(leader, &nodes[..3]);
        assert_eq!(leader.waits_for(), None);
    });
}

#[test]
fn a_blank_spare_and_a_removed_node_say_that_they_are_no_members() {
    on_both_front_ends(|| {
        let nodes @ [leader, kept, removed, spare] = with_spare();
        set_voters(leader, &[leader, kept]);
        assert_eq!([removed, spare].map(lasting_wait), [Some(Wait::Membership); 2]);
        set_voters(leader, &nodes);
        assert_eq!(nodes.map(lasting_wait), [None; 4]);
    });
}

#[test]
fn a_removed_node_sends_its_clients_away() {
    on_both_front_ends(|| {
        let [leader, kept, removed, _] = with_spare();
        set_voters(leader, &[leader, kept]);
        sleep(LONG);
        assert_eq!(removed.request_read().wait(), Err(Refused::NotMember));
        assert_eq!(removed.offer(b"one").wait(), Err(Refused::NotMember.into()));
        if has_streams() {
            assert_eq!(removed.stream().wait().err(), Some(Refused::NotMember));
        }
        removed.reboot();
        sleep(LONG);
        assert_eq!(removed.request_read().wait(), Err(Refused::NotMember));
    });
}

#[test]
fn a_spare_lets_its_clients_try_again_until_it_is_added() {
    on_both_front_ends(|| {
        let nodes @ [leader, .., spare] = with_spare();
        let refused = spare.request_read().wait().unwrap_err();
        match front_end() {
            FrontEnd::Asynchronous => assert!(matches!(refused, Refused::NoLeader | Refused::Recovering)),
            // The read of a polled node would wait for a leader, perhaps forever.
            FrontEnd::Plain => assert_eq!(refused, Refused::NotMember),
        }
        assert_eq!(spare.offer(b"one").wait(), Err(Refused::NoLeader.into()));
        if has_streams() {
            assert_eq!(spare.stream().wait().err(), Some(Refused::NoLeader));
        }
        let mut session = Box::pin(spare.request_session());
        assert!(session.as_mut().within(LONG).is_none(), "the session waits");
        set_voters(leader, &nodes);
        sleep(LONG);
        assert!(session.wait().is_ok());
        assert!(spare.request_read().wait().is_ok());
    });
}

/// No leader sends entries to it, so its log still names it as a member.
#[test]
fn a_node_that_was_removed_while_it_was_off_names_this_as_a_possible_cause() {
    on_both_front_ends(|| {
        let (cluster, [leader, kept, removed]) = elect();
        sleep(ms(1000));
        removed.isolate();
        set_voters(leader, &[leader, kept]);
        sleep(LONG);
        cluster.links.heal();
        removed.reboot();
        assert!(lasting_wait(removed).unwrap().to_string().contains("was removed"), "{:?}", removed.waits_for());
    });
}

/// Each of the three nodes fails at the first moment at which the leader says that one may.
#[test]
fn a_new_pair_with_a_witness_tells_when_it_survives_a_failure() {
    on_both_front_ends(|| {
        for victim in 0..3 {
            let (witness, mut has_waited) = (node_id(2), false);
            let cluster = Setup::tuned(move |config| (config.witness, config.seed) = (Some(witness), 5)).start();
            until_every(ms(1), || {
                has_waited |= cluster[..2].iter().any(|node| node.waits_for() == Some(Wait::Witness { witness }));
                cluster[..2].iter().any(|node| node.tolerates_failure())
            });
            assert!(has_waited);
            cluster[victim].kill();
            sleep(LONG);
            cluster.leader().commit(b"on");
        }
    });
}

#[test]
fn a_wait_is_reported_again_as_soon_as_it_names_other_nodes() {
    on_both_front_ends(|| {
        let cluster = Setup::new().start();
        cluster[1].kill();
        cluster[2].kill();
        let mut watch = cluster[0].report_waits();
        // The next report of the same wait would come after a minute.
        while watch.next().wait().duration < ms(60_000) {}
        cluster[1].reboot();
        let report = watch.next().within(LONG).expect("a report");
        assert_eq!(report.wait, Some(Wait::NewCluster { unanswered: set(&cluster[2..]) }));
    });
}

#[test]
fn a_long_wait_is_reported_with_growing_pauses_until_it_ends() {
    on_both_front_ends(|| {
        let ((_, [leader, dead, _]), reports) = (elect(), shared::<RefCell<Vec<String>>>());
        let mut watch = leader.report_waits();
        leader.spawn(async move {
            loop {
                let report = watch.next().await;
                reports.borrow_mut().push(report.to_string());
            }
        });
        sleep(LONG);
        dead.kill();
        sleep(ms(20_000));
        dead.reboot();
        sleep(LONG);
        let wait = Wait::Members { silent: set(&[dead]) };
        let [first, second, third] = [3, 6, 12].map(|seconds| format!("{wait} (for {seconds} s)"));
        assert_eq!(reports.take(), [&first, &second, &third, "is no longer waiting"]);
    });
}
