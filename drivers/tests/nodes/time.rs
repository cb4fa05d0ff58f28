//! Time stamps in entries, and the application's timer.

use std::cell::RefCell;
use std::rc::Rc;

use quoring::{Committed, Config, Duration, LogIndex, Step, Timestamp};
use quoring_kit::{Cluster, Mailboxes, TestPlatform};

type Small = Cluster<Mailboxes, { 16 * 1024 }, 4096>;

/// An application whose commands start an alarm that many milliseconds later. It is the same on all
/// nodes, down to the order of commands and alarms.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Alarms {
    pending: Vec<Timestamp>,
    /// Each command with its time, and each alarm with the time at which it was due and raised.
    history: Vec<(Option<LogIndex>, Timestamp, Timestamp)>,
}

/// The states of the three nodes, and the number of restored snapshots.
type States = Rc<RefCell<([Alarms; 3], usize)>>;

const RESOLUTION: Duration = Duration(2048);

impl Alarms {
    fn encode(&self) -> Vec<u8> {
        let words = self.pending.iter().map(|at| at.0).chain([u64::MAX]);
        let history = self.history.iter().flat_map(|(index, due, at)| [index.map_or(0, |index| index.0), due.0, at.0]);
        words.chain(history).flat_map(u64::to_le_bytes).collect()
    }

    fn decode(bytes: &[u8]) -> Self {
        let mut words = bytes.chunks(8).map(|word| u64::from_le_bytes(word.try_into().expect("whole words")));
        let pending = words.by_ref().take_while(|word| *word < u64::MAX).map(Timestamp).collect();
        let words: Vec<_> = words.collect();
        let entry = |it: &[u64]| ((it[0] > 0).then_some(LogIndex(it[0])), Timestamp(it[1]), Timestamp(it[2]));
        Self { pending, history: words.chunks(3).map(entry).collect() }
    }
}

async fn run(node: usize, states: States, mut committed: Committed<'static, TestPlatform>) {
    let mut own = Alarms::default();
    loop {
        match committed.next().await {
            Ok(Step::Apply(entry)) => {
                let delay = u64::from_le_bytes(entry.command().try_into().expect("8 bytes"));
                own.pending.push(entry.time() + Duration::from_millis(delay));
                own.history.push((Some(entry.index()), entry.time(), entry.time()));
                entry.respond(b"");
            }
            Ok(Step::Timer(now)) => {
                let (due, later) = own.pending.iter().partition(|at| **at <= now);
                own.pending = later;
                let due: Vec<Timestamp> = due;
                assert!(!due.is_empty(), "the timer is called only when it is due");
                own.history.extend(due.into_iter().map(|due| (None, due, now)));
            }
            Ok(Step::Save(mut save)) => {
                if save.write(&own.encode()).await.is_ok() {
                    let _ = save.finish().await;
                }
            }
            Ok(Step::Restore(mut restore)) => {
                let (mut bytes, mut piece) = (Vec::new(), [0; 64]);
                while let Ok(len @ 1..) = restore.read(&mut piece).await {
                    bytes.extend(&piece[..len]);
                }
                if restore.finish().is_ok() {
                    own = Alarms::decode(&bytes);
                    states.borrow_mut().1 += 1;
                }
            }
            Err(_) => return,
        }
        committed.set_timer(own.pending.iter().min().copied());
        states.borrow_mut().0[node] = own.clone();
    }
}

fn start(snapshot_after: u32) -> (Small, States) {
    let cluster = Cluster::sized::<256, 64, 16, 8>(move |config: &mut Config| {
        (config.time_stamps, config.snapshot_after) = (true, snapshot_after);
    });
    let states = States::default();
    (0..3).for_each(|node| reboot(&cluster, node, &states));
    (cluster, states)
}

fn reboot(cluster: &Small, node: usize, states: &States) {
    let states = Rc::clone(states);
    cluster.reboot_with(node, move |_, _, committed| run(node, states, committed));
}

/// Returns the state of all nodes, which must be the same.
fn agreed(states: &States) -> Alarms {
    let states = &states.borrow().0;
    assert_eq!((&states[0], &states[0]), (&states[1], &states[2]));
    let times = states[0].history.iter().map(|(_, _, at)| *at);
    assert!(times.clone().zip(times.skip(1)).all(|(before, after)| before <= after), "time never goes back");
    states[0].clone()
}

async fn propose(cluster: &Small, leader: usize, delay: u64) {
    cluster.node(leader).propose(&delay.to_le_bytes()).await.expect("the leader stays");
}

/// covers: K5
#[test]
fn a_timer_fires_on_time_and_at_the_same_entry_on_all_nodes() {
    let (cluster, states) = start(1000);
    cluster.run(async {
        let leader = cluster.leader().await;
        cluster.sleep(Duration::from_millis(500)).await;
        for (pause, delay) in [(0, 5000), (100, 70), (300, 30), (5, 0), (0, 3)] {
            cluster.sleep(Duration::from_millis(pause)).await;
            propose(&cluster, leader, delay).await;
        }
        cluster.sleep(Duration::from_millis(10_000)).await;
        let Alarms { pending, history } = agreed(&states);
        assert_eq!((pending.len(), history.len()), (0, 10));
        for (index, due, at) in history {
            assert!(at >= due && at - due <= RESOLUTION, "{index:?} due at {due:?}, raised at {at:?}");
        }
        let last = cluster.status(leader).last;
        cluster.sleep(Duration::from_millis(60_000)).await;
        assert_eq!(cluster.status(leader).last, last, "no entries without a timer");
    });
}

/// covers: K5
#[test]
fn the_next_leader_continues_the_time_and_calls_the_timer() {
    let (cluster, states) = start(1000);
    cluster.run(async {
        let leader = cluster.leader().await;
        cluster.sleep(Duration::from_millis(500)).await;
        let before = cluster.now();
        propose(&cluster, leader, 20_000).await;
        cluster.kill(leader);
        cluster.sleep(Duration::from_millis(10_000)).await;
        reboot(&cluster, leader, &states);
        cluster.sleep(Duration::from_millis(9_000)).await;
        assert_eq!(agreed(&states).pending.len(), 1);
        cluster.until(|| agreed(&states).pending.is_empty()).await;
        let late = (cluster.now() - before).0 - 20_000_000;
        assert!(late < 50_000, "{late} us late");
    });
}

/// covers: K5
#[test]
fn time_and_timers_survive_snapshots_and_the_loss_of_power_on_all_nodes() {
    let (cluster, states) = start(10);
    cluster.run(async {
        for round in 0..6 {
            let leader = cluster.leader().await;
            cluster.sleep(Duration::from_millis(500)).await;
            for number in 0..9 {
                cluster.sleep(Duration::from_millis(number * 40)).await;
                propose(&cluster, leader, 100 * (number % 5) + round).await;
            }
            cluster.sleep(Duration::from_millis(50)).await;
            let before = agreed(&states);
            (0..3).for_each(|node| cluster.kill(node));
            (0..3).for_each(|node| reboot(&cluster, node, &states));
            cluster.sleep(Duration::from_millis(5000)).await;
            let after = agreed(&states);
            assert_eq!(after.history[..before.history.len()], before.history);
            assert_eq!((after.pending.len(), after.history.len() as u64), (0, 18 * (round + 1)));
        }
        assert!(states.borrow().1 > 0, "snapshots were restored");
    });
}
