//! Snapshots that are written while commands are applied.

use crate::*;

/// How long each write to a store takes: a batch of the log, or a piece of a snapshot.
const WRITE: Duration = ms(1);

/// Sends commands in a session until the node has saved a snapshot. Returns the longest response
/// time before that, and while the snapshot was saved.
async fn measure(node: Member) -> [Duration; 2] {
    let (mut session, mut longest) = (node.session().await.unwrap(), [Duration::ZERO; 2]);
    while node.status().snapshot == LogIndex::ZERO {
        let start = now();
        session.propose(&[0; 8]).await.expect("the session goes on");
        let longest = &mut longest[usize::from(node.store.snapshots.get() > 0)];
        *longest = (now() - start).max(*longest);
    }
    longest
}

/// Measures the response times of clients at different nodes, the first one at the leader. The
/// snapshots contain 4 KiB, in pieces of 64 bytes.
fn response_times(clients: usize, detaches: bool) -> Vec<[Duration; 2]> {
    // A no-op, the sessions, and 455 commands of 8 bytes and a length.
    let setup = Setup::tuned(move |config| config.snapshot_after = 1 + clients as u32 + 455);
    let (_, nodes) = setup.logs(256 * 1024, 16 * 1024).elect();
    for node in nodes {
        node.application().detaches.set(detaches);
        node.store.write_time.set(WRITE);
    }
    let clients: Vec<_> = nodes[..clients].iter().map(|node| measure(node).start()).collect();
    until(|| clients.iter().all(Client::is_done));
    assert!(nodes[0].store.snapshot_bytes().len() > 4096);
    clients.iter().map(Client::outcome).collect()
}

#[test]
fn response_times_at_most_double_while_a_detached_snapshot_is_saved() {
    for [usual, saving] in [1, 3].into_iter().flat_map(|clients| response_times(clients, true)) {
        assert!(saving.0 <= 2 * usual.0, "{usual:?} before, {saving:?} while the snapshot is saved");
    }
    // Without `detach`, no command is applied while 64 pieces are written.
    let [_, saving] = response_times(1, false)[0];
    assert!(saving.0 >= 64 * WRITE.0, "{saving:?}");
}

/// The leader saves in the other way, so that its bytes can be compared.
#[test]
fn a_detached_snapshot_has_the_state_and_the_sessions_after_its_entry() {
    let (cluster, [leader, followers @ ..]) = Setup::small().elect();
    cluster.iter().for_each(|node| node.store.write_time.set(WRITE));
    followers.iter().for_each(|node| node.application().detaches.set(true));
    let mut session = followers[0].open_session();
    assert!(numbers(0..70).iter().all(|number| session.propose(number).wait().is_ok()));
    sleep(ms(200));
    for node in followers {
        assert_eq!((node.application().saved.get(), node.store.snapshot()), (1, leader.store.snapshot()));
        assert_eq!(node.store.snapshot_bytes(), leader.store.snapshot_bytes());
    }
    // The entries after the snapshot are applied again, to the state that it contains.
    cluster.reboot();
    cluster.agree(70);
    assert_eq!((followers[0].application().restored.get(), cluster.applied()), (1, numbers(0..70)));
}

/// A detached snapshot that the application does not write.
type Held = &'static RefCell<Option<Save<'static, 'static, TestPlatform>>>;

/// Starts a cluster in which one follower holds its first snapshot. Returns the leader and it, too.
fn start_holding() -> (Nodes, [Member; 2], Held) {
    let ((cluster, [leader, follower, _]), held) = (Setup::small().elect(), shared::<RefCell<Option<_>>>());
    follower.reboot_with(async move |_, mut committed| {
        while let Ok(step) = committed.next().await {
            match step {
                Step::Save(save) => assert!(held.replace(Some(save.detach().await.unwrap())).is_none(), "a second one"),
                Step::Restore(mut restore) => {
                    while restore.read(&mut [0; 64]).await.expect("the store works") > 0 {}
                    restore.finish().expect("it was read to its end");
                }
                _ => {}
            }
        }
    });
    leader.commit_numbers(0..150);
    until(|| follower.status().applied >= LogIndex(150));
    assert!(held.borrow().as_ref().is_some_and(|save| save.index() <= LogIndex(60)), "{held:?}");
    assert_eq!(follower.status().snapshot, LogIndex::ZERO);
    (cluster, [leader, follower], held)
}

#[test]
fn a_dropped_snapshot_is_requested_again_but_not_written_after_a_halt() {
    let (_, [leader, follower], held) = start_holding();
    drop(held.take());
    sleep(ms(10));
    let save = held.take().expect("the next snapshot");
    assert_eq!(save.index(), follower.status().applied);
    save.finish().wait().expect("the store works");
    assert!(follower.status().snapshot >= LogIndex(150));
    leader.commit_numbers(150..210);
    halt(follower, leader);
    assert_eq!(held.take().unwrap().write(b"late").wait(), Err(SaveError::Halted(Halt::Append)));
}

#[test]
fn a_snapshot_from_the_leader_replaces_a_detached_one() {
    let (cluster, [leader, follower], held) = start_holding();
    follower.isolate();
    leader.commit_numbers(150..1000);
    cluster.links.heal();
    until(|| follower.status().applied >= LogIndex(1000));
    let (installed, mut save) = (follower.status().snapshot, held.take().expect("the old snapshot"));
    assert_eq!([save.write(b"late").wait(), save.finish().wait()], [Err(SaveError::Superseded); 2]);
    assert!(installed > LogIndex(500) && follower.status().snapshot == installed, "{installed}");
}

#[test]
fn a_snapshot_is_not_finished_after_a_halt() {
    let (_, [leader, follower], held) = start_holding();
    let mut save = held.take().expect("the first snapshot");
    save.write(b"state").wait().expect("the store works");
    halt(follower, leader);
    assert_eq!(save.finish().wait(), Err(SaveError::Halted(Halt::Append)));
}
