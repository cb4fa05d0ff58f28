//! Two of three nodes are lost for good, and the third one continues the cluster. And a node hears
//! two clusters with the same id.

use crate::*;

/// Lets a node that does not run continue the cluster with these voters.
fn survive(node: Member, voters: &[Member]) -> Result<Repair, NotStarted> {
    // The call for a blank log changes nothing, and returns the tag.
    match continue_with(node, LogTag::NONE, voters)? {
        Repair::OtherLog(tag) => continue_with(node, tag, voters),
        other => Ok(other),
    }
}

fn continue_with(node: Member, tag: LogTag, voters: &[Member]) -> Result<Repair, NotStarted> {
    let config = Config::new(node.id, CLUSTER, NodeSet::first(3));
    continue_log(&mut node.store.clone(), &config, tag, set(voters)).wait()
}

/// Commits commands, and stops all nodes. Then the last one continues, with the voters from node
/// `first_voter` on. Returns the nodes in the order of their ids, too.
fn after_loss(commands: u64, first_voter: usize) -> (Nodes, [Member; 3]) {
    let cluster = Setup::small().start();
    cluster.commit(0..commands);
    cluster.kill();
    assert_eq!(survive(cluster[2], &cluster[first_voter..]), Ok(Repair::Done));
    cluster[2].reboot();
    sleep(ms(10_000));
    (cluster, cluster.starting_at(0))
}

fn reports_loss(node: Member) -> bool {
    node.events().contains(&Event::ContinuesAfterLoss)
}

/// With 500 commands, the log begins after a snapshot that names the old members.
#[test]
fn the_last_node_goes_on_alone_and_blank_nodes_become_members_again() {
    on_both_front_ends(|| {
        for commands in [5, 500] {
            let (cluster, [lost @ .., survivor]) = after_loss(commands, 2);
            assert!(reports_loss(survivor) && survivor.store.snapshot().is_some() == (commands > 50));
            survivor.commit_numbers(commands..commands + 10);
            lost.into_iter().for_each(Slot::replace);
            assert_eq!(survivor.set_members(Members::voters(set(&cluster))).wait(), Ok(()));
            cluster.commit(commands + 10..commands + 100);
            assert_eq!(cluster.applied(), numbers(0..commands + 100));
            // The new members are a majority without the survivor, and they know about the loss.
            survivor.kill();
            lost.into_iter().for_each(Slot::reboot);
            let leader = cluster.leader();
            leader.commit_numbers(0..10);
            survivor.reboot();
            assert_eq!(cluster.each(reports_loss), [true; 3]);
            cluster.agree_with(leader);
        }
    });
}

/// Both lost nodes come back with their logs and go on as the old cluster. The two clusters ignore
/// each other, and a blank node joins the one that adds it.
#[test]
fn lost_nodes_that_come_back_neither_disturb_the_cluster_nor_join_it() {
    on_both_front_ends(|| {
        let (cluster, [first, second, survivor]) = after_loss(5, 2);
        let before = survivor.status();
        first.reboot();
        sleep(ms(20_000));
        // One old node alone elects nobody.
        assert_eq!((first.status().leader, first.status().members), (None, Members::voters(set(&cluster))));
        second.reboot();
        let old = cluster.leader_among(&[first, second]);
        survivor.commit_numbers(5..10);
        old.commit_numbers(70..75);
        sleep(ms(20_000));
        let after = survivor.status();
        assert_eq!((after.term, after.role, after.members), (before.term, before.role, before.members));
        assert_eq!([survivor.applied(), old.applied()], [numbers(0..10), numbers((0..5).chain(70..75))]);
        assert!(survivor.refusals().cluster > 0);

        // A lost node with its old log is not added.
        let target = Members::voters(set(&[first, survivor]));
        survivor.set_members(target).start();
        sleep(ms(20_000));
        assert_eq!(survivor.members(), Members::voters(set(&[survivor])).with_learner(first.id));
        // Its blank replacement is, though the other lost node still runs.
        first.replace();
        assert_eq!(survivor.set_members(target).wait(), Ok(()));
        survivor.commit_numbers(10..15);
        sleep(ms(1000));
        assert_eq!(first.applied(), numbers(0..15));
    });
}

/// Bug: the blank node first heard a lost one, whose log is newer than that of the survivor. It
/// then waited for these entries, also after the lost node had stopped.
#[test]
fn the_last_node_can_continue_with_a_blank_one_as_the_second_voter() {
    on_both_front_ends(|| {
        let (cluster, [lost, blank, survivor]) = after_loss(5, 1);
        assert_eq!(survivor.status().leader, None, "one of two voters decides nothing alone");
        [lost, blank].into_iter().for_each(Slot::reboot);
        cluster.leader_among(&[lost, blank]).commit_numbers(70..75);
        blank.replace();
        sleep(ms(10_000));
        lost.kill();
        cluster.leader().commit_numbers(5..10);
        sleep(ms(1000));
        assert_eq!([blank.applied(), survivor.applied()], [numbers(0..10), numbers(0..10)]);
    });
}

#[test]
fn a_repeated_or_impossible_request_writes_nothing() {
    on_both_front_ends(|| {
        let cluster = Setup::small().start();
        cluster.commit(0..5);
        let (lost, survivor, tag) = (cluster[0], cluster[2], cluster[2].log_tag());
        cluster.kill();
        assert_eq!(continue_with(survivor, tag, &[survivor]), Ok(Repair::Done));
        survivor.reboot();
        sleep(ms(10_000));
        survivor.kill();
        let image = survivor.store.image();
        assert_eq!(continue_with(survivor, tag, &[survivor]), Ok(Repair::DoneBefore));
        assert_eq!(survive(survivor, &cluster), Ok(Repair::Impossible), "a majority would be blank");
        assert_eq!(survive(survivor, &[lost]), Err(StartError::Config(ConfigError::UnknownId)));
        assert!(survivor.store.image() == image);
        lost.erase();
        assert_eq!(survive(lost, &[lost]), Ok(Repair::Impossible), "there is no log to continue");
        assert!(survive(survivor, &[survivor]) == Ok(Repair::Done) && survivor.store.image() != image, "another loss");
    });
}

/// The firmware of a node makes the call at every start. Its board is replaced, and the new one
/// restarts while it copies the log.
#[test]
fn a_node_that_is_recovering_does_not_continue_the_cluster() {
    on_both_front_ends(|| {
        let (_, [leader, silent, replaced]) = Setup::small().elect();
        leader.commit_numbers(0..5);
        silent.kill();
        replaced.replace();
        until(|| replaced.status().durable > LogIndex::ZERO);
        assert!(replaced.status().is_recovering);
        replaced.kill();
        let image = replaced.store.image();
        assert_eq!(survive(replaced, &[replaced]), Ok(Repair::Impossible));
        assert!(replaced.store.image() == image);
    });
}

/// After the restart, the application takes snapshots.
#[test]
fn a_node_with_a_full_log_can_continue() {
    let cluster = Setup::small().start();
    let (taken, survivor) = (cluster.fill_log(), cluster[2]);
    cluster.agree(taken as usize);
    cluster.kill();
    assert_eq!(survive(survivor, &[survivor]), Ok(Repair::Done));
    survivor.reboot();
    sleep(ms(20_000));
    survivor.commit_numbers(taken..taken + 50);
    assert_eq!(survivor.applied(), numbers(0..taken + 50));
}

/// A blank node hears nodes of two clusters with the same id: one has the flash of an earlier
/// cluster. The blank node joins the cluster that stays.
///
/// Bug: each response made it change to the other cluster, and ask again at once.
#[test]
fn a_blank_node_between_two_clusters_does_not_change_forever() {
    on_both_front_ends(|| {
        let cluster = Setup::small().start();
        let [earlier, current] = [0..5, 5..15].map(|values| {
            cluster.each(Slot::replace);
            cluster.commit(values);
            cluster[0].store.image()
        });
        let reboot_with_image = |image| {
            cluster[0].store.set_image(image);
            cluster[0].reboot();
        };
        reboot_with_image(&earlier);
        cluster[1].replace();
        let messages = cluster.links.count(|message| matches!(message, Message::Recover(_)));
        sleep(ms(20_000));
        assert!(messages.get() < 1000, "{} messages", messages.get());
        reboot_with_image(&current);
        cluster.leader().commit_numbers(15..20);
        sleep(ms(20_000));
        assert_eq!(cluster[1].applied(), numbers(5..20));
    });
}
