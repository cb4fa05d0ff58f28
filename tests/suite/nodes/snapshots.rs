//! Snapshots on three nodes with small logs: saving, purging, installing and restoring.

use crate::*;

/// The follower finds the damage when it has the whole snapshot. The leader only sees that it must
/// send it again. It does so more and more rarely, until the next snapshot is saved. The follower
/// then gets that one, and entries after it.
#[test]
fn a_damaged_snapshot_is_sent_with_growing_pauses() {
    on_both_front_ends(|| {
        let (cluster, [leader, away, _]) = Setup::small().elect();
        leader.commit_numbers(0..20);
        away.kill();
        leader.commit_numbers(20..1000);
        let Status { start, snapshot, .. } = leader.status();
        assert!(start.0 > 500 && start <= snapshot && snapshot.0 > 700, "the log was purged: {start}, {snapshot}");
        sleep(ms(5000));
        leader.store.damage_snapshot(0);
        away.reboot();
        sleep(ms(10_000));
        let begun = away.store.snapshots.get();
        assert!((2..10).contains(&begun), "begun {begun} times in ten seconds");
        assert_eq!(away.application().restored.get(), 0, "a damaged snapshot is not restored");
        cluster.commit(1000..1100);
        assert!(away.application().restored.get() > 0 && away.status().snapshot > snapshot);
        cluster.commit(1100..1200);
    });
}

#[test]
fn applications_restore_their_snapshots_after_a_loss_of_power() {
    on_both_front_ends(|| {
        let cluster = Setup::small().start();
        cluster.commit(0..300);
        cluster.reboot();
        for status in cluster.each(|node| node.status()) {
            assert_eq!(status.committed, status.snapshot, "the entries that the snapshot covers are committed");
            assert!(status.committed > LogIndex(200) && status.committed <= status.durable, "{status:?}");
        }
        cluster.agree(300);
        cluster.leader().commit_numbers(300..301);
        assert_eq!(cluster.applied(), numbers(0..301));
        assert_eq!(cluster.each(|node| node.application().restored.get()), [1; 3]);
    });
}

#[test]
fn without_snapshots_the_log_fills_up_and_proposals_are_refused() {
    let (cluster, [leader, ..]) = Setup::small().elect();
    let taken = cluster.fill_log();
    assert!(taken > 100 && leader.leads() && leader.status().start == LogIndex::ZERO, "{taken} entries");
    assert_eq!(leader.waits_for(), Some(Wait::Snapshot));
    // The full log still has space for votes.
    leader.kill();
    let next = cluster.leader();
    leader.reboot();
    sleep(ms(1000));
    // An application that declined is asked again later.
    cluster.iter().for_each(|node| node.application().declines.set(false));
    sleep(ms(20_000));
    cluster.commit(taken..taken + 50);
    assert_eq!(next.applied(), numbers(0..taken + 50));
}

#[test]
fn reads_wait_while_the_application_restores_a_snapshot() {
    let (cluster, [leader, slow, _]) = Setup::small().elect();
    cluster.commit(0..20);
    slow.application().stop();
    leader.commit_numbers(20..21);
    sleep(ms(200));
    let readers = [(); 30].map(|()| slow.read().start());
    sleep(ms(200));
    leader.commit_numbers(21..1000);
    sleep(ms(2000));
    // Any snapshot of the leader covers what the reads wait for. Which one arrives does not matter.
    assert!(slow.status().applied < LogIndex(30) && slow.status().snapshot > LogIndex(100), "{:?}", slow.status());
    slow.application().finish_step();
    sleep(ms(10));
    assert_eq!((slow.applied().len(), slow.application().restored.get()), (21, 0), "it has begun to restore");
    assert!(!readers.iter().any(Client::is_done), "reads ended while the state was being replaced");
    slow.application().resume();
    cluster.agree_with(leader);
    assert!(readers.iter().all(Client::is_done));
}

/// A new leader can continue to send a snapshot that the last leader began to send, if both have
/// the same one. So a node that applies many entries at once must not save its snapshot later.
#[test]
fn all_nodes_save_snapshots_after_the_same_entries() {
    on_both_front_ends(|| {
        let (cluster, [leader, ..]) = Setup::small().elect();
        for batch in 1..=60 {
            (0..7).for_each(|_| leader.try_offer(&[7; 8]).unwrap());
            until_every(ms(1), || leader.application().count.get() == 7 * batch);
        }
        cluster.agree(420);
        assert_eq!(cluster.each(|node| node.status().snapshot), [LogIndex(400); 3]);
    });
}

/// The application saves one snapshot, and drops the future as soon as the snapshot is durable.
#[test]
fn a_snapshot_lets_the_log_be_purged_although_its_future_was_dropped() {
    let has_none = |node: Member| node.status().snapshot == LogIndex::ZERO;
    let setup = Setup::tuned(|config| config.snapshot_after = 20).program(async move |node, mut committed| {
        loop {
            if let Step::Save(mut save) = committed.next().await.expect("the node runs")
                && has_none(node)
            {
                save.write(b"state").await.expect("there is space");
                let mut finish = pin!(save.finish());
                while has_none(node) && poll_once(finish.as_mut()).is_pending() {}
            }
        }
    });
    let (_, [leader, ..]) = setup.logs(64 * 1024, 1024).elect();
    leader.commit_numbers(0..30);
    assert!(!has_none(leader) && leader.store.purgeable.get() >= leader.status().snapshot);
}

/// The checksum shows the damage only at the end, and the application must not get the last bytes.
#[test]
fn a_node_halts_if_its_own_snapshot_is_damaged() {
    let (cluster, [_, node, _]) = Setup::small().elect();
    cluster.commit(0..60);
    node.kill();
    node.store.damage_snapshot(node.store.snapshot().unwrap().length - 1);
    let outcome = shared::<Cell<Option<Result<(), RestoreError>>>>();
    node.reboot_with(async move |_, mut committed| {
        let Ok(Step::Restore(mut restore)) = committed.next().await else { panic!("it has a snapshot") };
        let mut state = vec![0; restore.length() as usize];
        outcome.set(Some(restore.fill(&mut state).await));
    });
    idle();
    assert_eq!((outcome.get(), node.halted()), (Some(Err(RestoreError::Halted(Halt::Snapshot))), Some(Halt::Snapshot)));
}

#[test]
fn a_restore_that_is_not_completed_begins_again() {
    let (cluster, [leader, node, _]) = Setup::small().elect();
    cluster.commit(0..60);
    node.reboot_with(async |node, mut committed| {
        for attempt in 0..3 {
            let Ok(Step::Restore(mut restore)) = committed.next().await else { panic!("attempt {attempt}") };
            let mut too_long = vec![0; restore.length() as usize + 1];
            match attempt {
                0 => assert_eq!(restore.finish(), Err(RestoreError::Incomplete)),
                1 => assert_eq!(restore.fill(&mut too_long).await, Err(RestoreError::TooShort)),
                _ => assert_eq!(node.status().applied, LogIndex::ZERO),
            }
        }
        node.apply(committed).await;
    });
    cluster.agree_with(leader);
}

/// Virtual time passes only while all tasks sleep.
#[test]
fn a_restore_that_is_always_dropped_lets_the_processor_sleep() {
    let (cluster, [_, node, _]) = Setup::small().elect();
    cluster.commit(0..60);
    let attempts = shared::<Cell<u32>>();
    node.reboot_with(async move |_, mut committed| {
        while let Ok(Step::Restore(_)) = committed.next().await {
            attempts.update(|count| count + 1);
        }
    });
    sleep(ms(1000));
    assert!((50..=101).contains(&attempts.get()), "{} attempts in a second", attempts.get());
}

#[test]
fn a_refused_snapshot_stops_the_node() {
    let (cluster, [_, node, _]) = Setup::small().elect();
    cluster.commit(0..60);
    node.reboot_with(async |_, mut committed| {
        let Ok(Step::Restore(restore)) = committed.next().await else { panic!("there is no snapshot") };
        restore.refuse();
    });
    idle();
    assert_eq!(node.halted(), Some(Halt::StateRefused));
}

#[test]
fn a_state_may_fill_the_limit_of_a_snapshot_but_not_exceed_it() {
    let outcomes = shared::<RefCell<Vec<_>>>();
    let setup = Setup::small().nodes(1).program(async move |_, mut committed| {
        loop {
            let Ok(Step::Save(mut save)) = committed.next().await else { continue };
            // The first attempt has one byte too many.
            let (limit, more) = (save.limit(), outcomes.borrow().is_empty());
            let written = save.write(&vec![7; limit as usize + usize::from(more)]).await;
            let outcome = if written.is_ok() { save.finish().await } else { written };
            outcomes.borrow_mut().push(outcome.map_err(|error| error == SaveError::TooLarge(limit)));
        }
    });
    let node = setup.start().leader();
    while outcomes.borrow().len() < 2 {
        node.commit(b"more");
        sleep(ms(100));
    }
    assert_eq!((&outcomes.borrow()[..], node.halted()), (&[Err(true), Ok(())][..], None));
}

/// The snapshot would lack a part of the state, and its entries would be purged.
#[test]
fn a_snapshot_cannot_be_finished_after_an_ignored_error() {
    let outcomes = shared::<RefCell<Vec<_>>>();
    let setup = Setup::small().nodes(1).program(async move |_, mut committed| {
        loop {
            let Ok(Step::Save(mut save)) = committed.next().await else { continue };
            let too_large = vec![7; save.limit() as usize + 1];
            let steps = [save.write(&too_large).await, save.write(&[7]).await, save.finish().await];
            outcomes.borrow_mut().extend(steps);
        }
    });
    let node = setup.start().leader();
    while outcomes.borrow().is_empty() {
        node.commit(b"more");
        sleep(ms(100));
    }
    node.kill();
    assert_eq!(node.store.snapshot(), None);
    assert!(outcomes.borrow().iter().all(|outcome| matches!(outcome, Err(SaveError::TooLarge(_)))), "{outcomes:?}");
}

/// The application saves no bytes, but the snapshot must still have the sessions.
#[test]
fn an_empty_state_is_saved_with_its_sessions() {
    let setup = Setup::small().nodes(1).program(async |_, mut committed| {
        loop {
            match committed.next().await.expect("the node runs") {
                Step::Apply(entry) => entry.respond(&[7; RESPONSE_LIMIT + 1]),
                Step::Save(save) => save.finish().await.expect("there is space"),
                Step::Restore(restore) => restore.finish().expect("there is nothing to read"),
                Step::Timer(_) => {}
            }
        }
    });
    let node = setup.start().leader();
    let session = node.open_session().id();
    node.commit_numbers(0..60);
    node.reboot();
    let response = node.resume_session(session, 1).propose(b"one").wait().expect("the session is known");
    assert_eq!((&*response, node.status().snapshot), (&[7; RESPONSE_LIMIT][..], LogIndex(50)), "it is cut");
}

#[test]
fn a_node_halts_instead_of_applying_an_entry_that_its_store_has_damaged() {
    on_both_front_ends(|| {
        let (cluster, [leader, node, _]) = elect();
        cluster.commit(0..3);
        node.reboot();
        node.store.set_fault(Fault::FlipsBits);
        leader.commit_numbers(3..4);
        sleep(ms(1000));
        assert!(matches!(node.halted(), Some(Halt::Corrupt(_))) && node.applied().is_empty(), "{:?}", node.halted());
    });
}

/// The application has begun to restore a snapshot, and goes on when its bytes are gone.
#[test]
fn a_snapshot_from_the_leader_replaces_one_that_is_being_restored() {
    let (cluster, [leader, slow, _]) = Setup::small().elect();
    cluster.commit(0..60);
    slow.reboot();
    slow.application().stop();
    idle();
    for missed in [60..500, 500..1000] {
        slow.isolate();
        leader.commit_numbers(missed);
        cluster.links.heal();
        until(|| slow.status().last == leader.status().last);
    }
    slow.application().resume();
    sleep(ms(1000));
    assert_eq!(slow.halted(), None);
    assert_eq!(slow.applied(), numbers(0..1000));
}
