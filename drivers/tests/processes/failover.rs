//! The time from the failure of the leader to the next acknowledged write.

use std::fs::File;
use std::io::Seek;

use quoring::{ClusterId, Config, NodeId, NodeSet};

use crate::*;

/// The election timeout of the nodes.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(50);

/// Kills the leader in the middle of a client's commands.
///
/// covers: K2
#[test]
fn another_node_acknowledges_a_write_soon_after_the_leader_was_killed() {
    let kills = short_or_full(10, 50);
    let mut cluster = Cluster::start_with(&["--timeout", "50"]);
    let client = cluster.client(0);
    let session = cluster.open(0);
    let (mut times, mut counts) = (Vec::new(), 1..);
    for kill in 1..=kills {
        let leader = cluster.leader();
        let survivor = (leader + 1) % 3;
        (0..100).for_each(|_| client.send("add count 1"));
        let mut expect_responses = |number| {
            counts.by_ref().take(number).for_each(|count| assert_eq!(client.response(), count.to_string()));
        };
        expect_responses(10);
        let (mut link, folder) = (cluster.link(survivor), cluster.folder.clone());
        let round_trip = thread::spawn(move || longest(|| assert!(link.ask("status").is_some())));
        let write = thread::spawn(move || longest_write(&folder));
        let killed = Instant::now();
        cluster.kill(leader);
        let reply = cluster.ask(survivor, &format!("in {session} {kill} add kills 1"));
        let time = killed.elapsed();
        assert_eq!(reply, format!("ok {kill}"));
        times.push((time, bound(round_trip.join().unwrap(), write.join().unwrap())));
        expect_responses(90);
        cluster.restart(leader);
        // The read waits until the node has caught up.
        assert_eq!(cluster.ask(leader, "get kills"), format!("ok value {kill}"));
    }
    times.sort_unstable();
    let (median, longest) = (times[times.len() / 2], times[times.len() - 1]);
    let late = times.iter().filter(|(time, bound)| time > bound).count();
    println!("{kills} kills, time and bound: median {median:.1?}, longest {longest:.1?}; {late} above the bound");
    // On a busy machine, single failovers can take much longer.
    assert!(median.0 < 10 * ELECTION_TIMEOUT, "{times:?}");
}

/// Returns [`Config::failover_bound`] for the nodes of this test.
fn bound(round_trip: Duration, write: Duration) -> Duration {
    let [election_timeout, heartbeat_interval, round_trip, write] =
        [ELECTION_TIMEOUT, ELECTION_TIMEOUT / 10, round_trip, write]
            .map(|time| quoring::Duration(time.as_micros() as u64));
    let config = Config::new(NodeId::default(), ClusterId(0), NodeSet::first(3));
    let config = Config { election_timeout, heartbeat_interval, ..config };
    Duration::from_micros(config.failover_bound(round_trip, write).0)
}

/// Measures small writes to a file of constant size, such as the log of a node.
fn longest_write(folder: &Path) -> Duration {
    let mut file = File::create(folder.join("writes")).unwrap();
    file.write_all(&[0; 64]).unwrap();
    longest(|| {
        file.rewind().unwrap();
        file.write_all(&[1; 64]).unwrap();
        file.sync_data().unwrap();
    })
}

/// Repeats the action for the time that a failover usually takes, and returns its longest duration.
fn longest(mut action: impl FnMut()) -> Duration {
    let (begin, mut longest) = (Instant::now(), Duration::ZERO);
    while begin.elapsed() < 2 * ELECTION_TIMEOUT {
        let start = Instant::now();
        action();
        longest = longest.max(start.elapsed());
        sleep(1);
    }
    longest
}
