//! Stores and transports that fail. No error of a store is ignored, and no transport keeps the
//! other tasks from running.

use std::cell::Cell;

use embassy_futures::yield_now;
use quoring::repair::continue_log;
use quoring::{ByteState, Config, Halt, NodeSet, Response, StartError, Transport};
use quoring_kit::{CLUSTER, Drive, Fault, Member, Round, Setup, Steps};
use quoring_kit::{idle, leak, ms, on_both_front_ends, shared, sleep, until};

/// An application whose state takes several pieces.
const STATE: ByteState<600> = ByteState::new([7; 600], |_, _| Response::EMPTY);

/// Runs it until the first error.
async fn update(_: Member, mut committed: Steps) {
    let mut state = STATE;
    while committed.update(&mut state).await.is_ok() {}
}

fn poll(node: Member) -> Round {
    let mut state = STATE;
    Box::new(move || node.main_loop().poll(&mut state))
}

/// Starts a single node with sessions, which will save its first snapshot after the next command.
fn before_snapshot() -> Member {
    const SNAPSHOT_AFTER: u32 = 10;
    let setup = Setup::small().tune(|config| config.snapshot_after = SNAPSHOT_AFTER);
    let node = setup.nodes(1).program(update).plain_program(poll).start().leader();
    node.begin_session().propose(b"one").wait().expect("it leads");
    while node.status().last.0 + 1 < SNAPSHOT_AFTER.into() {
        node.commit(b"more");
    }
    node
}

#[test]
fn a_node_halts_if_any_write_of_a_snapshot_fails() {
    on_both_front_ends(|| {
        for (worn_pages, halt) in [(0, Halt::Snapshot), (1, Halt::WornOut)] {
            for failing in 0.. {
                let node = before_snapshot();
                node.store.worn.set(worn_pages);
                node.store.snapshot_calls_left.set(Some(failing));
                node.commit(b"last");
                idle();
                if node.store.snapshot_calls_left.get().is_some() {
                    assert!(failing > 3, "a snapshot takes only {failing} calls");
                    break;
                }
                assert_eq!(node.halted(), Some(halt), "call {failing}");
                assert_eq!(node.status().snapshot.0, 0, "call {failing}");
            }
        }
    });
}

#[test]
fn a_node_halts_if_any_read_of_its_snapshot_fails() {
    on_both_front_ends(|| {
        let node = before_snapshot();
        node.commit(b"last");
        until(|| node.status().snapshot.0 > 0);
        for failing in 0.. {
            node.store.snapshot_calls_left.set(Some(failing));
            node.reboot();
            idle();
            if node.store.snapshot_calls_left.get().is_some() {
                return assert!(failing > 3, "a snapshot takes only {failing} calls");
            }
            assert_eq!(node.halted(), Some(Halt::Snapshot), "call {failing}");
            assert_eq!(node.status().applied.0, 0, "call {failing}");
        }
    });
}

/// A start is followed by maintenance, because some may be left from before.
#[test]
fn a_node_halts_if_the_maintenance_of_its_store_fails() {
    on_both_front_ends(|| {
        let [_, node, _] = Setup::new().start().roles();
        node.store.fails_maintenance.set(true);
        node.reboot();
        sleep(ms(1000));
        assert_eq!(node.halted(), Some(Halt::Maintenance));
    });
}

#[test]
fn a_node_does_not_start_if_its_log_cannot_be_replayed() {
    on_both_front_ends(|| {
        let node = Setup::new().start()[0];
        node.kill();
        node.store.set_image(&vec![0x5A; node.store.image().len()]);
        assert!(matches!(node.try_install(|_| {}), Err(StartError::Store(_))));
    });
}

#[test]
fn a_survivor_does_not_continue_if_its_store_fails() {
    let cluster = Setup::new().start();
    cluster.commit(0..3);
    let (node, tag) = (cluster[0], cluster[0].log_tag());
    cluster.kill();
    node.store.set_fault(Fault::Fails);
    let config = Config::new(node.id, CLUSTER, NodeSet::first(3));
    let continued = continue_log(&mut node.store.clone(), &config, tag, NodeSet::first(1)).wait();
    assert!(matches!(continued, Err(StartError::Store(_))), "{continued:?}");
}

#[test]
fn a_node_pauses_after_its_transport_has_failed_to_receive() {
    /// One in each millisecond.
    const MOST_ATTEMPTS: u32 = 1000;
    let attempts = shared::<Cell<u32>>();
    let setup: Setup = Setup::wrapped::<256, 16>(move |link, _| {
        link.receiving(async move |_, _| {
            attempts.update(|count| count + 1);
            assert!(attempts.get() <= MOST_ATTEMPTS, "it does not pause");
            Err("the link is down".into())
        })
    });
    let node = setup.nodes(1).start()[0];
    sleep(ms(1000));
    assert!(attempts.get() > 1, "it tries again");
    assert!(node.runs());
}

#[test]
fn a_transport_that_always_has_another_message_lets_other_tasks_run() {
    /// Far more than a node receives in a row.
    const MESSAGES: u32 = 1000;
    let left = &*leak(Cell::new(MESSAGES));
    let setup: Setup = Setup::wrapped::<256, 16>(move |link, _| {
        link.receiving(async move |link, buffer| {
            let Some(rest) = left.get().checked_sub(1) else { return link.receive(buffer).await };
            left.set(rest);
            Ok(0)
        })
    });
    setup.nodes(1).start();
    let mut turns = 0;
    let count_turns = async {
        while left.get() > 0 {
            turns += 1;
            yield_now().await;
        }
    };
    count_turns.wait();
    assert!(turns >= 10, "{turns} turns in {MESSAGES} messages");
}
