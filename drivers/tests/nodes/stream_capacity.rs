//! Streams that wait for space, for a free slot or for a lost message.

use std::cell::Cell;
use std::rc::Rc;

use quoring::{CloseReason, Duration, Refused, SendError};
use quoring_core::wire::Message;
use quoring_kit::{Cluster, Fault, Mailboxes, commands, response};

/// covers: P15, C6, R9
#[test]
fn a_stream_waits_for_a_free_slot_in_the_table_of_waiters() {
    let cluster: Cluster = Cluster::sized::<256, 64, 2, 8>(|_| {});
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower] {
            let mut stream = cluster.node(node).stream().await.unwrap();
            cluster.application(node).stop();
            let [one, two] = stream.try_send_batch([&b"one"[..], b"two"]).unwrap();
            assert_eq!(stream.try_send(b"three").unwrap_err(), SendError::NotReady);
            let before = cluster.now();
            let was_sent = Rc::<Cell<bool>>::default();
            let accepted = Rc::clone(&was_sent);
            let three = cluster.client(async move {
                let sent = stream.send(b"three").await.unwrap();
                accepted.set(true);
                sent.await
            });
            cluster.idle().await;
            assert!(!was_sent.get());
            drop(one);
            cluster.idle().await;
            assert!(was_sent.get() && !three.is_done());
            cluster.application(node).resume();
            cluster.idle().await;
            assert!(three.is_done() && three.outcome().is_ok() && two.await.is_ok());
            assert_eq!(cluster.now(), before);
        }
        cluster.idle().await;
        assert_eq!(cluster.applied(leader), commands(&["one", "two", "three", "one", "two", "three"]));
    });
}

/// The log is full until the store works again. All commands keep their slots meanwhile, so no
/// other event wakes the sender.
///
/// covers: P10, C6, R9
#[test]
fn a_stream_waits_for_space_in_the_log() {
    let cluster: Cluster = Cluster::sized::<256, 64, 64, 8>(|_| {});
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower] {
            let mut stream = cluster.node(node).stream().await.unwrap();
            cluster.store(leader).set_fault(Fault::Hangs);
            let mut accepted = Vec::new();
            while let Ok(sent) = stream.try_send(&[1; 100]) {
                accepted.push(sent);
                cluster.idle().await;
            }
            assert!(accepted.len() > 3 && accepted.len() < 60, "{}", accepted.len());
            let before = cluster.now();
            let more = cluster.client(async move { stream.send(&[2; 100]).await.map(|sent| (sent, stream)) });
            cluster.idle().await;
            assert!(!more.is_done());
            cluster.store(leader).set_fault(Fault::None);
            cluster.idle().await;
            assert!(more.is_done());
            let (sent, _stream) = more.outcome().unwrap();
            assert!(sent.await.is_ok());
            for sent in accepted {
                assert!(sent.await.is_ok());
            }
            assert_eq!(cluster.now(), before);
        }
    });
}

/// Such a batch never fits. `send_batch` must not wait forever.
///
/// covers: C4, R6
#[test]
fn a_batch_with_more_commands_than_slots_is_refused() {
    let cluster: Cluster = Cluster::sized::<256, 64, 2, 8>(|_| {});
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower] {
            let mut stream = cluster.node(node).stream().await.unwrap();
            let batch = cluster.client(async move { stream.send_batch([&b"x"[..]; 3]).await.map(|_| ()) });
            cluster.sleep(Duration::from_millis(5000)).await;
            assert!(batch.is_done(), "the sender hangs");
            assert_eq!(batch.outcome(), Err(CloseReason::TooLarge));
        }
    });
}

/// A forwarded command is lost while the node sends other requests to the leader all the time.
///
/// covers: C6, R7
#[test]
fn a_lost_command_is_sent_again_by_a_busy_node() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (_, [follower, _]) = cluster.roles().await;
        let mut stream = cluster.node(follower).stream().await.unwrap();
        cluster.idle().await;
        let mut lost = false;
        cluster
            .links()
            .filter(move |_, _, message| !matches!(message, Message::Forward(_)) || std::mem::replace(&mut lost, true));
        let sent = cluster.client(stream.try_send(b"lost").unwrap());
        for _ in 0..40 {
            assert!(cluster.node(follower).read().await.is_ok());
            cluster.sleep(Duration::from_millis(50)).await;
        }
        assert!(sent.is_done(), "not in two seconds");
    });
}

/// The forwarder has space for two commands, so each waits until the leader has an earlier one.
///
/// covers: C1, C6, R6
#[test]
fn a_forwarder_with_space_for_two_commands_sends_all_in_order() {
    let cluster = Cluster::<Mailboxes<112>>::sized::<256, 64, 16, 8>(|_| {});
    cluster.run(async {
        let (_, [follower, _]) = cluster.roles().await;
        let mut stream = cluster.node(follower).stream().await.unwrap();
        let long = vec![1; stream.command_limit()];
        let first = stream.try_send(&long).unwrap();
        let second = stream.try_send(&long).unwrap();
        assert_eq!(stream.try_send(&long).unwrap_err(), SendError::NotReady);
        let before = cluster.now();
        let rest = cluster.client(async move {
            let mut last = None;
            for _ in 0..100 {
                last = Some(stream.send(&long).await.unwrap());
            }
            last.unwrap().await
        });
        assert_eq!((first.await, second.await), (Ok(response(1)), Ok(response(2))));
        cluster.idle().await;
        assert_eq!((rest.outcome(), cluster.now()), (Ok(response(102)), before));
    });
}

/// One future is dropped while it opens a stream, and one while it waits for space.
///
/// covers: C1, C4, R7
#[test]
fn a_dropped_future_leaves_no_stream_and_no_command() {
    let cluster: Cluster = Cluster::sized::<256, 64, 1, 8>(|_| {});
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower] {
            cluster.links().isolate(leader);
            let handle = cluster.node(node);
            let opening = cluster.client(async move { handle.stream().await.is_ok() });
            cluster.idle().await;
            assert!(!opening.is_done());
            assert_eq!(cluster.node(node).stream().await.unwrap_err(), Refused::InUse);
            cluster.cancel(&opening);
            cluster.links().heal();
            let mut stream = cluster.node(node).stream().await.unwrap();
            cluster.application(node).stop();
            let pending = cluster.client(stream.try_send(b"pending").unwrap());
            cluster.idle().await;
            {
                let mut waiting = Box::pin(stream.send(b"dropped"));
                assert!(embassy_futures::poll_once(waiting.as_mut()).is_pending());
            }
            cluster.application(node).resume();
            cluster.idle().await;
            assert!(pending.outcome().is_ok());
            assert!(stream.send(b"accepted").await.unwrap().await.is_ok());
        }
        cluster.idle().await;
        assert_eq!(cluster.applied(leader), commands(&["pending", "accepted", "pending", "accepted"]));
    });
}
