//! The time from the failure of a leader to the next commit.

use quoring_core::{Duration, NodeId, NodeSet};
use quoring_kit::short_or_full;
use quoring_tests::cluster::{Cluster, Settings};
use quoring_tests::timed::TimedCluster;

/// Lets leaders fail. Returns the times to the next commit, in ascending order.
fn failovers(settings: Settings, delay: (u64, u64), count: usize) -> Vec<Duration> {
    let (mut times, delay) = (Vec::new(), (Duration(delay.0), Duration(delay.1)));
    for seed in 0..count as u64 / 5 {
        let mut cluster = Cluster::started(Settings { seed, ..settings });
        cluster.shows_details = false;
        let mut timed = TimedCluster::new(cluster, seed, delay);
        for _ in 0..5 {
            let pause = settings.election_timeout.0 * 10 + timed.random.below(settings.election_timeout.0);
            timed.run_until(timed.cluster.now + Duration(pause));
            let leader = committing_leader(&timed.cluster).expect("a leader");
            let failed_at = timed.cluster.now;
            timed.cluster.crash(leader, 0, 0);
            let end = failed_at + Duration(100 * settings.election_timeout.0);
            while committing_leader(&timed.cluster).is_none() {
                assert_eq!(timed.step::<()>(end, |_| Ok(())), Ok(true), "no leader is elected");
            }
            times.push(timed.cluster.now - failed_at);
            timed.cluster.start(leader);
            timed.cluster.clear_history();
        }
    }
    times.sort_unstable();
    times
}

/// Returns a leader that has committed an entry of its term.
fn committing_leader(cluster: &Cluster) -> Option<NodeId> {
    let leaders = cluster.nodes.values().filter(|node| node.is_leader());
    let leader = leaders.max_by_key(|node| node.status().map(|status| status.term))?;
    leader.status().is_some_and(|status| status.committed == status.last).then_some(leader.id)
}

/// Catches: split votes, which made one failover in a hundred take several election timeouts.
///
/// covers: K2
#[test]
fn failover_never_takes_longer_than_the_bound() {
    for (nodes, witness) in [(3, None), (5, None), (3, NodeId::new(2))] {
        for (shortest, longest) in [(0, 1), (10, 10), (5, 50)] {
            let settings = Settings {
                election_timeout: Duration(1_000),
                heartbeat_interval: Duration(100),
                witness,
                ..Settings::new(NodeSet::first(nodes))
            };
            let times = failovers(settings, (shortest, longest), short_or_full(100, 200));
            let bound = settings.config(NodeId::default()).failover_bound(Duration(2 * longest), Duration::ZERO);
            let (median, last) = (times[times.len() / 2].0, times[times.len() - 1]);
            println!(
                "{nodes} nodes, {witness:?}, {shortest}..{longest}: median {median}, longest {}, bound {}",
                last.0, bound.0
            );
            assert!(last <= bound, "{last:?} > {bound:?}");
        }
    }
}

/// Both survivors know at once that the leader has failed.
///
/// covers: K2
#[test]
fn a_hint_saves_the_election_timeout() {
    for seed in 0..20 {
        let mut cluster = Cluster::started(Settings { seed, ..Settings::new(NodeSet::first(3)) });
        let delay = Duration::from_millis(5);
        cluster.run(Duration::from_millis(5_000));
        let leader = committing_leader(&cluster).expect("a leader");
        let term = cluster.oracle.leaders().last().expect("a leader").0;
        // One follower is wrong: nothing happens.
        let suspicious = cluster.settings.nodes().without(leader).iter().next().expect("a follower");
        cluster.with_raft(suspicious, |raft, now| raft.suspect_leader(now));
        cluster.run(Duration::from_millis(5_000));
        assert_eq!(cluster.oracle.leaders().last().expect("a leader").0, term);
        let mut timed = TimedCluster::new(cluster, seed, (delay, delay));
        timed.cluster.crash(leader, 0, 0);
        for survivor in timed.cluster.settings.nodes().without(leader).iter() {
            timed.cluster.with_raft(survivor, |raft, now| raft.suspect_leader(now));
        }
        timed.run_until(timed.cluster.now + Duration(8 * delay.0));
        assert!(committing_leader(&timed.cluster).is_some(), "seed {seed}");
    }
}
