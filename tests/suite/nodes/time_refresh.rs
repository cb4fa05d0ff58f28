//! Cluster time keeps what passed while a quorum ran, whichever node leads next.

use crate::*;

/// A cluster whose nodes start alike each time, and whose application responds with the time.
struct Timed {
    cluster: Nodes,
    /// The difference of the virtual time and the cluster time at the start, in microseconds.
    offset: u64,
    /// The node whose application is blocked.
    blocked: &'static Cell<Option<usize>>,
}

impl Timed {
    /// Returns a cluster that was idle for a minute, with its leader and its followers.
    fn start(seed: u64, timer: Option<Timestamp>) -> (Self, [Member; 3]) {
        let blocked = shared::<Cell<Option<usize>>>();
        let setup = Setup::small().tune(move |config| (config.time_stamps, config.seed) = (true, config.seed ^ seed));
        let setup = setup.program(async move |node, mut committed| {
            loop {
                committed.set_timer(timer);
                match committed.next().await.expect("the node runs") {
                    Step::Apply(entry) => {
                        while blocked.get() == Some(node.number) {
                            clock().sleep(ms(100)).await;
                        }
                        let time = entry.time().0.to_le_bytes();
                        entry.respond(&time);
                    }
                    Step::Save(save) => save.finish().await.unwrap(),
                    Step::Restore(restore) => restore.finish().unwrap(),
                    Step::Timer(_) => {}
                }
            }
        });
        let (cluster, roles) = setup.elect();
        sleep(ms(1000));
        let mut timed = Self { cluster, offset: 0, blocked };
        timed.offset = timed.lag(roles[0]);
        sleep(ms(60_000));
        // The age of an entry that is younger than an election timeout may be lost.
        let mut last = LogIndex::ZERO;
        while std::mem::replace(&mut last, roles[0].status().last) != roles[0].status().last {
            sleep(ms(1000));
        }
        (timed, roles)
    }

    /// Returns how much cluster time was lost, and checks that it does not run ahead.
    fn lag(&self, leader: Member) -> u64 {
        let time = u64::from_le_bytes((*leader.commit(b"")).try_into().expect("8 bytes"));
        let lag = now().0 - time;
        assert!(lag + 5000 >= self.offset, "the time runs ahead");
        lag.saturating_sub(self.offset)
    }

    /// Checks that no time is lost if this node takes over.
    #[track_caller]
    fn assert_continues_on(&self, node: Member) {
        self.cluster.leader().hand_over(node);
        until(|| node.leads());
        let lag = self.lag(node);
        assert!(lag < 20_000, "{lag} us are lost");
    }
}

const TIMERS: [Option<Timestamp>; 2] = [None, Some(Timestamp(86_400_000_000))];

#[test]
fn a_follower_that_has_restarted_or_was_replaced_continues_the_time() {
    for (timer, is_blank) in TIMERS.into_iter().flat_map(|timer| [(timer, false), (timer, true)]) {
        let (timed, [_, follower, _]) = Timed::start(0, timer);
        if is_blank {
            follower.replace()
        } else {
            follower.reboot()
        }
        sleep(ms(if is_blank { 5000 } else { 400 }));
        timed.assert_continues_on(follower);
    }
}

#[test]
fn a_follower_that_gets_old_entries_or_an_old_snapshot_continues_the_time() {
    for commands in [1, 500] {
        let (timed, [leader, follower, _]) = Timed::start(0, None);
        follower.isolate();
        leader.commit_numbers(0..commands);
        sleep(ms(60_000));
        timed.cluster.links.heal();
        sleep(ms(3000));
        timed.assert_continues_on(follower);
    }
}

#[test]
fn a_follower_that_applies_an_entry_late_continues_the_time() {
    let (timed, [leader, follower, _]) = Timed::start(0, None);
    timed.blocked.set(Some(follower.number));
    leader.commit(b"");
    sleep(ms(300));
    leader.commit(b"");
    sleep(ms(60_000));
    timed.blocked.set(None);
    sleep(ms(200));
    timed.assert_continues_on(follower);
}

#[test]
fn a_rolling_restart_loses_no_time() {
    for seed in 0..20 {
        let (timed, mut nodes) = Timed::start(seed, TIMERS[seed as usize % 2]);
        nodes.rotate_left(seed as usize % 3);
        for node in nodes {
            node.reboot();
            sleep(ms(10_000));
        }
        assert!(timed.lag(timed.cluster.leader()) < 20_000, "seed {seed}");
    }
}

#[test]
fn a_failover_right_after_the_restart_of_a_follower_loses_no_time() {
    for seed in 0..40 {
        let (timed, [leader, follower, other]) = Timed::start(seed, None);
        follower.reboot();
        sleep(ms(seed * 15));
        leader.kill();
        let lag = timed.lag(timed.cluster.leader_among(&[follower, other]));
        assert!(lag < 20_000, "seed {seed}: {lag} us are lost");
    }
}

#[test]
fn a_restart_costs_one_entry_and_a_reset_loop_one_in_five_minutes() {
    let (_timed, [leader, follower, _]) = Timed::start(0, None);
    let entries = |restarts: u32, pause: u64| {
        let before = leader.status().last;
        for _ in 0..restarts {
            follower.reboot();
            sleep(ms(pause));
        }
        leader.status().last.0 - before.0
    };
    assert_eq!(entries(1, 20_000), 1);
    assert!(entries(100, 1500) <= 64);
    assert_eq!(entries(200, 1500), 1);
}
