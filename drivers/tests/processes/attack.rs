//! An attacker on the network between the nodes.

use crate::*;

/// A vote response with the last possible term. Without authentication, a few such frames end a
/// cluster for good.
const FORGED: [u8; 24] = [0, 0, 0, 0, 0x44, 0, 0, 0, 0, 0, 0, 0, 255, 255, 255, 255, 255, 255, 255, 255, 0, 0, 0, 0];

/// The attacker records the heartbeats of the leader, and replays them when the leader is dead.
///
/// covers: T4
#[test]
fn forged_and_recorded_frames_have_no_effect_and_show_in_the_status() {
    let mut cluster = Cluster::start();
    let leader = cluster.leader();
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    let taps = followers.map(|follower| {
        let tap = UdpSocket::bind("127.0.0.1:0").unwrap();
        cluster.redirect(leader, follower, tap.local_addr().unwrap());
        (tap, cluster.addresses[follower].clone())
    });
    // Both at the same time, because a follower that hears nothing asks for votes.
    let recorded = thread::scope(|scope| {
        let recorders = taps.each_ref().map(|(tap, address)| scope.spawn(|| record(tap, address)));
        recorders.map(|recorder| recorder.join().unwrap())
    });
    let counts = recorded.each_ref().map(Vec::len);
    assert!(counts.iter().all(|count| *count > 2), "the leader sends heartbeats: {counts:?}");

    cluster.kill(leader);
    let has_ended = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            while !has_ended.load(Relaxed) {
                for ((tap, address), frames) in taps.iter().zip(&recorded) {
                    for frame in frames.iter().map(Vec::as_slice).chain([&FORGED[..]]) {
                        tap.send_to(frame, address).unwrap();
                    }
                }
                sleep(10);
            }
        });
        let next = cluster.leader();
        let statuses = followers.map(|follower| (cluster.status(follower), cluster.number(follower, "term")));
        has_ended.store(true, Relaxed);
        assert!(followers.contains(&next));
        for (status, term) in statuses {
            assert_contains(&status, &["messages that were sent again", "messages without a seal"]);
            assert!(term.unwrap() < 50, "{status}");
        }
    });
}

/// Forwards what arrives within a second, and returns it.
fn record(tap: &UdpSocket, address: &str) -> Vec<Vec<u8>> {
    tap.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
    let (end, mut frames) = (Instant::now() + Duration::from_secs(1), Vec::new());
    while Instant::now() < end {
        let mut frame = vec![0; 2048];
        if let Ok(len) = tap.recv(&mut frame) {
            frame.truncate(len);
            tap.send_to(&frame, address).unwrap();
            frames.push(frame);
        }
    }
    frames
}
