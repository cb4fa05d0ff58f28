//! Applications that save and restore their state in several pieces.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::iter;

use quoring::state::OnDifference;
use quoring::{Application, Event, Halt, Response, RestoreError, SaveError};
use quoring::{StateReader, StateWriter, UpdateError};
use quoring_kit::{Drive, Member, Nodes, Setup, idle, ms, shared, sleep, until};

/// The size of a message, and of the buffer through which a node copies a snapshot.
const BUFFER: usize = 256;

/// The number of entries after which the nodes of [`Setup::small`] save a snapshot.
const SNAPSHOT_AFTER: u64 = 50;

/// A state of which each command changes all bytes.
#[derive(Clone)]
struct Table {
    bytes: Vec<u8>,
    /// The size of the pieces in which it is saved and restored.
    piece: usize,
    /// The results of `restore` once it has read the snapshot. They repeat.
    results: VecDeque<Result<(), RestoreError>>,
}

impl Table {
    fn new(size: usize, piece: usize) -> Self {
        Self { bytes: vec![0; size], piece, results: [Ok(())].into() }
    }

    /// Lets `restore` fail this often before each success.
    fn failing(self, failures: usize, error: RestoreError) -> Self {
        Self { results: iter::repeat_n(Err(error), failures).chain([Ok(())]).collect(), ..self }
    }
}

impl Application for Table {
    fn apply(&mut self, command: &[u8]) -> Response {
        for (place, byte) in self.bytes.iter_mut().enumerate() {
            *byte = byte.wrapping_add(command[0] ^ (place % 251) as u8);
        }
        Response::EMPTY
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        for piece in self.bytes.chunks(self.piece) {
            // An empty piece is not the end.
            snapshot.write(&[]).await?;
            snapshot.write(piece).await?;
        }
        Ok(())
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        for piece in self.bytes.chunks_mut(self.piece) {
            snapshot.fill(piece).await?;
        }
        let result = self.results[0];
        self.results.rotate_left(1);
        result
    }
}

/// What a test sees of a running application.
#[derive(Default)]
struct View {
    bytes: RefCell<Vec<u8>>,
    /// The error of the last update.
    error: Cell<Option<UpdateError>>,
    failed_restores: Cell<usize>,
}

/// Restarts a node with this application. The nodes compare their states after each 10 entries.
fn start(node: Member, initial: Table) -> &'static View {
    let view = shared::<View>();
    node.reboot_with(async move |_, mut committed| {
        let mut table = initial.clone();
        committed.compare_states(10, OnDifference::Report);
        while let None | Some(UpdateError::Restore(_)) = view.error.get() {
            let error = committed.update(&mut table).await.err();
            view.error.set(error);
            view.failed_restores.update(|count| count + usize::from(matches!(error, Some(UpdateError::Restore(_)))));
            view.bytes.replace(table.bytes.clone());
        }
    });
    view
}

/// Starts a cluster, and commits commands until each node has a snapshot and entries after it.
/// Returns the state of the leader, too.
fn with_snapshots(table: &Table) -> (Nodes, Vec<u8>) {
    let cluster = Setup::small().start();
    let views = cluster.each(|node| start(node, table.clone()));
    let leader = cluster.leader();
    leader.commit_numbers(0..SNAPSHOT_AFTER + 5);
    until(|| cluster.iter().all(|node| node.status().snapshot.0 > 0));
    (cluster, views[leader.number].bytes.take())
}

/// Waits until a node has applied all that is committed.
fn catch_up(node: Member) {
    sleep(ms(5000));
    node.read().wait().expect("it has a leader");
    idle();
}

fn has_reported_difference(cluster: &Nodes) -> bool {
    cluster.iter().flat_map(|node| node.events()).any(|event| matches!(event, Event::StateDiffers { .. }))
}

#[test]
fn a_state_is_restored_whole_whatever_the_sizes_of_its_pieces() {
    const PIECES: [usize; 6] = [1, 7, BUFFER - 1, BUFFER, BUFFER + 1, 3 * BUFFER];
    for size in [0, 1, BUFFER - 1, BUFFER, BUFFER + 1, 2 * BUFFER, 5000] {
        for saved_in in PIECES {
            let (cluster, expected) = with_snapshots(&Table::new(size, saved_in));
            let [_, node, _] = cluster.roles();
            for restored_in in PIECES {
                let view = start(node, Table::new(size, restored_in));
                catch_up(node);
                assert_eq!(view.bytes.take(), expected, "{size} bytes, pieces of {saved_in} and {restored_in}");
            }
        }
    }
}

/// The sizes are close together, so that the last message of a snapshot is sometimes nearly empty.
#[test]
fn a_follower_gets_the_whole_state_whatever_its_size() {
    for size in (0..2 * BUFFER).step_by(5).chain([5000]) {
        let table = Table::new(size, BUFFER + 1);
        let cluster = Setup::small().logs(8192, 8192).start();
        let views = cluster.each(|node| start(node, table.clone()));
        let [leader, away, _] = cluster.roles();
        away.kill();
        while leader.status().start <= away.status().last {
            leader.commit(&[leader.status().last.0 as u8; 150]);
        }
        away.reboot();
        catch_up(away);
        assert_eq!(views[away.number].bytes, views[leader.number].bytes, "{size} bytes");
    }
}

#[test]
fn a_slice_gives_back_the_pieces_that_a_vector_took() {
    let mut saved = Table::new(100, 7);
    saved.apply(&[1]);
    let mut snapshot = Vec::new();
    saved.save(&mut snapshot).wait().unwrap();
    let mut restored = Table::new(100, 30);
    restored.restore(&mut &snapshot[..]).wait().unwrap();
    assert_eq!(restored.bytes, saved.bytes);
}

#[test]
fn data_that_the_application_leaves_over_halts_the_node() {
    let (cluster, _) = with_snapshots(&Table::new(1000, 100));
    let [_, node, _] = cluster.roles();
    let view = start(node, Table::new(300, 100));
    idle();
    assert_eq!(view.error.get(), Some(UpdateError::Halted(Halt::StateRefused)));
}

/// Only the checksum at the end of the snapshot shows the damage.
#[test]
fn damage_is_found_although_the_application_leaves_pieces_over() {
    let (cluster, _) = with_snapshots(&Table::new(1000, 100));
    let [_, node, _] = cluster.roles();
    node.kill();
    node.store.damage_snapshot(200);
    let view = start(node, Table::new(300, 100));
    idle();
    assert_eq!(view.error.get(), Some(UpdateError::Halted(Halt::Snapshot)));
}

#[test]
fn a_missing_last_piece_stops_the_node_until_firmware_can_read_it() {
    let (cluster, _) = with_snapshots(&Table::new(1000, 100));
    let view = start(cluster[0], Table::new(1001, 100));
    idle();
    assert_eq!(view.error.get(), Some(UpdateError::Restore(RestoreError::TooShort)));
    sleep(ms(1100));
    assert_eq!(view.error.get(), Some(UpdateError::Halted(Halt::StateRefused)));
    assert_eq!(cluster[0].halted(), Some(Halt::StateRefused));
    let view = start(cluster[0], Table::new(1000, 100));
    idle();
    assert_eq!((view.error.get(), cluster[0].halted()), (None, None));
}

#[test]
fn a_restore_that_fails_for_a_while_is_retried() {
    let (cluster, expected) = with_snapshots(&Table::new(1000, 100));
    let [_, node, _] = cluster.roles();
    for error in [RestoreError::TooShort, RestoreError::Incomplete] {
        for failures in [1, 2, 99] {
            let view = start(node, Table::new(1000, 100).failing(failures, error));
            catch_up(node);
            assert_eq!(view.bytes.take(), expected, "{error:?}, {failures} times");
        }
    }
}

#[test]
fn each_snapshot_gets_all_attempts_of_a_restore() {
    let (cluster, _) = with_snapshots(&Table::new(1000, 100));
    let [leader, node, _] = cluster.roles();
    let view = start(node, Table::new(1000, 100).failing(99, RestoreError::TooShort));
    catch_up(node);
    let applied = node.status().applied;
    node.isolate();
    while leader.status().start <= node.status().last.next() {
        leader.commit(&[1; 150]);
    }
    cluster.links.heal();
    sleep(ms(2000));
    catch_up(node);
    assert!(node.status().applied > applied);
    assert_eq!(view.failed_restores.get(), 2 * 99);
}

#[test]
fn a_restore_that_refuses_is_not_retried() {
    let (cluster, _) = with_snapshots(&Table::new(1000, 100));
    let view = start(cluster[0], Table::new(1000, 100).failing(1, RestoreError::Refused));
    idle();
    assert_eq!(view.error.get(), Some(UpdateError::Halted(Halt::StateRefused)));
}

#[test]
fn a_state_whose_last_pieces_do_not_fit_is_not_saved() {
    let node = Setup::small().nodes(1).start()[0];
    let view = start(node, Table::new(20_000, 1000));
    until(|| node.leads());
    while view.error.get().is_none() {
        node.commit(&[1]);
        idle();
    }
    assert!(matches!(view.error.get(), Some(UpdateError::Save(SaveError::TooLarge(_)))), "{:?}", view.error);
    node.kill();
    assert_eq!(node.store.snapshot(), None);
}

#[test]
fn equal_states_have_equal_digests_whatever_their_pieces() {
    let cluster = Setup::new().start();
    cluster.each(|node| start(node, Table::new(1000, [1, 100, 1000][node.number])));
    cluster.leader().commit_numbers(0..30);
    sleep(ms(3000));
    assert!(!has_reported_difference(&cluster));
}

#[test]
fn a_difference_in_any_piece_is_reported() {
    for place in [0, 99, 100, 500, 999] {
        let cluster = Setup::new().start();
        for node in cluster.iter() {
            let mut table = Table::new(1000, 100);
            table.bytes[place] = u8::from(node.number == 2);
            start(node, table);
        }
        cluster.leader().commit_numbers(0..30);
        sleep(ms(3000));
        assert!(has_reported_difference(&cluster), "byte {place}");
    }
}
