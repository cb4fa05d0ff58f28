//! The procedures of the guide, done twice, by a spare, or with a restart in the middle.

use quoring::store::medium::Geometry;
use quoring::store::mock::MockFlash;
use quoring::store::paged::{Layout, Owner, PagedLog};

use crate::*;

fn config(node: Member) -> Config {
    Config::new(node.id, CLUSTER, NodeSet::first(3))
}

fn continue_alone(node: Member, tag: LogTag) -> Repair {
    continue_log(&mut node.store.clone(), &config(node), tag, set(&[node])).wait().expect("a readable log")
}

/// Loses all logs but that of `survivor`, lets it continue, and adds the others again.
fn lose_majority(cluster: Nodes, survivor: Member, repair: impl Fn(LogTag)) -> LogTag {
    cluster.iter().filter(|node| node.id != survivor.id).for_each(|node| node.erase());
    sleep(ms(3000));
    let tag = survivor.log_tag();
    survivor.kill();
    repair(tag);
    cluster.reboot();
    sleep(ms(10_000));
    assert_eq!(survivor.set_members(Members::voters(set(&cluster))).wait(), Ok(()));
    tag
}

#[test]
fn the_token_rises_after_a_rescue_from_a_node_that_has_missed_many_terms() {
    on_both_front_ends(|| {
        let (cluster, [first, second, survivor]) = Setup::tuned(|config| config.lease_drift = Some(0)).elect();
        let token = |node: Member| {
            until(|| node.output_lease().holds(now()));
            node.output_lease().token(now())
        };
        cluster.commit(0..5);
        let tag = survivor.log_tag();
        survivor.kill();
        for [active, successor] in [[first, second], [second, first]].repeat(3) {
            token(active);
            assert_eq!(active.request_transfer(Some(successor.id)).wait(), Ok(successor.as_successor()));
        }
        let before = token(first);
        cluster.kill();
        assert_eq!(continue_alone(survivor, tag), Repair::Done);
        survivor.reboot();
        assert!(token(survivor) > before);
    });
}

#[test]
fn a_log_is_continued_once_and_no_other_log_is() {
    on_both_front_ends(|| {
        let cluster = Setup::small().start();
        cluster.commit(0..5);
        let tag = lose_majority(cluster, cluster[2], |tag| {
            assert_eq!(continue_alone(cluster[0], tag), Repair::OtherLog(LogTag::NONE));
            assert_eq!([tag; 2].map(|tag| continue_alone(cluster[2], tag)), [Repair::Done, Repair::DoneBefore]);
        });
        for survivor in [cluster[1], cluster[0]] {
            cluster.commit(5..105);
            lose_majority(cluster, survivor, |tag| assert_eq!(continue_alone(survivor, tag), Repair::Done));
            cluster[2].kill();
            let image = cluster[2].store.image();
            assert_ne!(continue_alone(cluster[2], tag), Repair::Done);
            assert!(cluster[2].store.image() == image);
            cluster[2].reboot();
            sleep(ms(3000));
            cluster.kill();
            cluster.each(Slot::replace);
        }
    });
}

/// The entries before the loss have the earlier bootstrap id. With 70 commands, the board gets a
/// snapshot first.
#[test]
fn a_blank_board_that_restarts_while_it_copies_a_continued_log_recovers() {
    on_both_front_ends(|| {
        for (snapshot_after, commands) in [(1000, 40), (400, 700)] {
            let cluster =
                Setup::tuned(move |config| config.snapshot_after = snapshot_after).logs(64 * 1024, 64 * 1024).start();
            cluster.commit(0..commands);
            lose_majority(cluster, cluster[2], |tag| assert_eq!(continue_alone(cluster[2], tag), Repair::Done));
            let (leader, blank) = (cluster[2], cluster[0]);
            blank.replace();
            let is_late = move |message: &Message<'_>| matches!(message, Message::Append(append) if append.prev.0 + 25 > commands);
            cluster
                .links
                .filter(move |_, to, message| to != 0 || blank.status().last == LogIndex::ZERO || !is_late(message));
            sleep(ms(10_000));
            let status = blank.status();
            assert!(status.is_recovering && status.last > status.snapshot && status.last.0 < commands, "{status:?}");
            blank.reboot();
            cluster.links.heal();
            until(|| !blank.status().is_recovering);
            cluster.agree_with(leader);
        }
    });
}

/// Both take the id of the lost cluster from the entries that they have copied, and hear each other
/// before they hear the survivor.
#[test]
fn two_blank_boards_that_restart_while_they_copy_a_continued_log_recover() {
    on_both_front_ends(|| {
        let cluster = Setup::tuned(|config| config.snapshot_after = 1000).logs(64 * 1024, 64 * 1024).start();
        let [blank @ .., survivor] = cluster.starting_at(0);
        cluster.commit(0..40);
        let tag = survivor.log_tag();
        cluster.kill();
        assert_eq!(continue_alone(survivor, tag), Repair::Done);
        survivor.reboot();
        blank.into_iter().for_each(Slot::replace);
        cluster.links.filter(move |_, to, message| {
            let is_late = matches!(message, Message::Append(append) if append.prev.0 > 15);
            !is_late || cluster[to].status().last == LogIndex::ZERO
        });
        sleep(ms(10_000));
        let members = blank.iter().fold(Members::voters(set(&[survivor])), |all, node| all.with_learner(node.id));
        assert_eq!(survivor.set_members(members).wait(), Ok(()));
        sleep(ms(10_000));
        assert!(blank.iter().all(|node| (1..40).contains(&node.status().last.0)));
        cluster.kill();
        cluster.links.heal();
        blank.into_iter().for_each(Slot::reboot);
        sleep(ms(5000));
        survivor.reboot();
        until(|| blank.iter().all(|node| node.status().last.0 > 40));
    });
}

#[test]
fn the_first_records_are_written_only_to_a_store_that_no_node_has_used() {
    on_both_front_ends(|| {
        let cluster = Setup::new().start();
        let bootstrap = Bootstrap { id: 0x1234_5677, voters: NodeSet::first(3) };
        let begin = |node: Member| begin_log(&mut node.store.clone(), &config(node), &bootstrap).wait().unwrap();
        cluster.each(Slot::erase);
        // Power fails between the two records.
        cluster[0].store.write(&bootstrap.records(CLUSTER, DEFAULT_CRC32C)[..32]);
        assert_eq!([cluster.each(begin), cluster.each(begin)], [[Repair::Done; 3], [Repair::DoneBefore; 3]]);
        cluster[0].reboot();
        cluster[1].reboot();
        cluster.leader().commit(b"one");
        cluster.kill();
        assert_eq!(cluster.each(begin), [Repair::DoneBefore; 3]);
        cluster.reboot();
        until(|| cluster[2].history() == "one");
    });
}

#[test]
fn formatting_erases_other_data_and_the_named_log_only() {
    let geometry = Geometry { word: 1, page: 2048, pages: 4, erased: None, ordered: true };
    let (config, medium) =
        (Config::new(node_id(0), CLUSTER, NodeSet::first(3)), MockFlash::from_image(geometry, &[7; 8192]));
    let (owner, layout) = (Owner { cluster: CLUSTER, node: config.id }, Layout { log_pages: 4, snapshot_pages: 0 });
    let mut log = PagedLog::<_, 4, 1, 128>::new(medium, owner, layout).unwrap();
    let format = |log: &mut _, tag| embassy_futures::block_on(format_log(log, &config, tag)).unwrap();
    assert_eq!([(); 2].map(|()| format(&mut log, LogTag::NONE)), [Repair::Done, Repair::DoneBefore]);
    let bootstrap = Bootstrap { id: 1, voters: config.voters };
    assert_eq!(embassy_futures::block_on(begin_log(&mut log, &config, &bootstrap)), Ok(Repair::Done));
    let Repair::OtherLog(tag) = format(&mut log, LogTag::NONE) else { panic!("the log is erased") };
    assert_eq!([tag; 2].map(|tag| format(&mut log, tag)), [Repair::Done, Repair::DoneBefore]);
}

fn first_firmware(config: &mut Config) {
    config.voters = NodeSet::first(1);
}

/// The spare is blank, or has the records of the factory.
#[test]
fn a_spare_with_the_first_configuration_begins_no_second_cluster() {
    on_both_front_ends(|| {
        for has_records in [false, true] {
            let cluster = Setup::new().start();
            let records = Bootstrap { id: 7, voters: NodeSet::first(1) }.records(CLUSTER, DEFAULT_CRC32C);
            let grown =
                |config: &mut Config| (config.voters, config.spares) = (NodeSet::first(1), NodeSet::from_bits(0b110));
            cluster.each(Slot::erase);
            cluster[0].store.write(&records);
            cluster.each(|node| node.install(grown));
            sleep(ms(5000));
            assert_eq!(cluster[0].set_members(Members::voters(set(&cluster))).wait(), Ok(()));
            cluster[0].erase();
            if has_records {
                cluster[0].store.write(&records);
            }
            // With the records, a lone voter leads after one election timeout.
            sleep(ms(if has_records { 5000 } else { 0 }));
            cluster[0].install(first_firmware);
            sleep(ms(60_000));
            assert!(matches!(cluster[0].waits_for(), Some(Wait::Configuration { .. })), "{:?}", cluster[0].status());
            cluster[0].install(grown);
            until(|| !cluster[0].status().is_recovering);
        }
    });
}

/// The pages with the first vote records are erased before the timeout changes.
#[test]
fn the_promise_survives_the_purge_of_the_log_and_a_shorter_timeout() {
    on_both_front_ends(|| {
        let (cluster, [leader, one, other]) =
            Setup::small().tune(|config| (config.lease_drift, config.snapshot_after) = (Some(0), 50)).elect();
        leader.commit_numbers(0..1000);
        let lease = leader.output_lease();
        until(|| lease.holds(now()));
        leader.isolate();
        for node in [one, other] {
            node.install(|config| (config.election_timeout, config.heartbeat_interval) = (ms(100), ms(10)));
        }
        cluster.leader_among(&[one, other]);
        assert!(!lease.holds(now()));
    });
}

/// No entry follows the second call, so nothing else wakes the first caller.
#[test]
fn a_change_of_members_returns_when_it_is_canceled() {
    on_both_front_ends(|| {
        let (_, [leader, _, absent]) = elect();
        let before = Members::voters(set(&[leader])).with_learner(absent.id);
        assert_eq!(leader.set_members(before).wait(), Ok(()));
        absent.kill();
        sleep(ms(3000));
        let result = shared::<Cell<Option<Result<(), MembersError>>>>();
        leader
            .spawn(async move { result.set(Some(leader.set_members(Members::voters(set(&[leader, absent]))).await)) });
        sleep(ms(3000));
        assert_eq!((result.get(), leader.set_members(before).wait()), (None, Ok(())));
        sleep(ms(3000));
        assert_eq!(result.get(), Some(Err(MembersError::Replaced)));
    });
}
