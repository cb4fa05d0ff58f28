//! Time stamps in entries, and the application's timer.

use crate::*;

/// An application whose commands start an alarm that many milliseconds later. It is the same on all
/// nodes, down to the order of commands and alarms.
///
/// Each row has the index of a command or 0 for an alarm, the time at which the alarm is due, and
/// the time of the row.
#[derive(Clone, PartialEq, Debug, Default)]
struct Alarms(Vec<[u64; 3]>);

impl Alarms {
    /// Returns the times of the alarms that were not raised yet.
    fn pending(&self) -> Vec<u64> {
        let mut pending = Vec::new();
        for &[index, due, _] in &self.0 {
            if index > 0 { pending.push(due) } else { pending.retain(|other| *other != due) }
        }
        pending
    }
}

async fn run(node: Member, shown: &RefCell<Alarms>, mut committed: Steps) {
    let mut own = Alarms::default();
    loop {
        match committed.next().await.expect("the node runs") {
            Step::Apply(entry) => {
                let delay = u64::from_le_bytes(entry.command().try_into().expect("8 bytes"));
                own.0.push([entry.index().0, (entry.time() + ms(delay)).0, entry.time().0]);
            }
            Step::Timer(Timestamp(now)) => {
                let due: Vec<_> = own.pending().into_iter().filter(|due| *due <= now).collect();
                assert!(!due.is_empty(), "the timer is called only when it is due");
                own.0.extend(due.into_iter().map(|due| [0, due, now]));
            }
            Step::Save(mut save) => {
                let bytes: Vec<_> = own.0.iter().flatten().flat_map(|word| word.to_le_bytes()).collect();
                save.write(&bytes).await.unwrap();
                save.finish().await.unwrap();
            }
            Step::Restore(mut restore) => {
                let mut bytes = vec![0; restore.length() as usize];
                restore.fill(&mut bytes).await.unwrap();
                restore.finish().unwrap();
                let words: Vec<_> = bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect();
                own = Alarms(words.as_chunks().0.into());
                node.application().restored.set(1);
            }
        }
        committed.set_timer(own.pending().into_iter().min().map(Timestamp));
        shown.replace(own.clone());
    }
}

/// Starts a cluster. Returns a function for the state of all nodes, too, which must be the same.
fn start(snapshot_after: u32) -> (Nodes, impl Fn() -> Alarms) {
    let states = shared::<[RefCell<Alarms>; 3]>();
    let setup = Setup::tuned(move |config| (config.time_stamps, config.snapshot_after) = (true, snapshot_after));
    let setup = setup.program(async move |node, committed| run(node, &states[node.number], committed).await);
    let agreed = move || {
        assert_eq!([&states[0]; 2], [&states[1], &states[2]]);
        assert!(states[0].borrow().0.is_sorted_by_key(|[.., time]| time), "time never goes back");
        states[0].borrow().clone()
    };
    (setup.logs(16 * 1024, 4096).start(), agreed)
}

/// Returns the leader when its time runs.
fn stamping_leader(cluster: &Nodes) -> Member {
    let leader = cluster.leader();
    sleep(ms(500));
    leader
}

#[test]
fn a_timer_fires_on_time_and_at_the_same_entry_on_all_nodes() {
    let (cluster, agreed) = start(1000);
    let leader = stamping_leader(&cluster);
    for (pause, delay) in [(0, 5000_u64), (100, 70), (300, 30), (5, 0), (0, 3)] {
        sleep(ms(pause));
        leader.commit(&delay.to_le_bytes());
    }
    sleep(ms(10_000));
    let (alarms, last) = (agreed(), leader.status().last);
    assert_eq!((alarms.pending().len(), alarms.0.len()), (0, 10));
    assert!(alarms.0.iter().all(|&[index, due, time]| index > 0 || time - due <= 2048), "{alarms:?}");
    sleep(ms(60_000));
    assert_eq!(leader.status().last, last, "no entries without a timer");
}

#[test]
fn the_next_leader_continues_the_time_and_calls_the_timer() {
    let (cluster, agreed) = start(1000);
    let (leader, before) = (stamping_leader(&cluster), now());
    leader.commit(&20_000_u64.to_le_bytes());
    leader.kill();
    sleep(ms(10_000));
    leader.reboot();
    sleep(ms(9_000));
    until(|| agreed().pending().is_empty());
    assert!((ms(20_000)..ms(20_050)).contains(&(now() - before)), "{:?}", now() - before);
}

#[test]
fn time_and_timers_survive_snapshots_and_the_loss_of_power_on_all_nodes() {
    let (cluster, agreed) = start(10);
    for round in 0..6 {
        let leader = stamping_leader(&cluster);
        for number in 0..9 {
            sleep(ms(number * 40));
            leader.commit(&(100 * (number % 5) + round).to_le_bytes());
        }
        sleep(ms(50));
        let before = agreed();
        cluster.reboot();
        sleep(ms(5000));
        let after = agreed();
        assert!(after.0.starts_with(&before.0));
        assert_eq!((after.pending().len(), after.0.len() as u64), (0, 18 * (round + 1)));
    }
    assert!(cluster[0].application().restored.get() > 0);
}

#[test]
fn a_timer_of_an_idle_cluster_fires_although_the_power_fails_again_and_again() {
    for (delay, period) in [(60_000_u64, 40_000), (60_000, 5000), (300_000, 100_000)] {
        let (cluster, agreed) = start(1000);
        stamping_leader(&cluster).commit(&delay.to_le_bytes());
        let mut powered = 0;
        loop {
            sleep(ms(period));
            idle();
            powered += period;
            if agreed().pending().is_empty() {
                break;
            }
            assert!(powered < delay * 3 / 2, "most of the time with power counts");
            cluster.kill();
            sleep(ms(10_000));
            cluster.reboot();
        }
        assert!(powered >= delay, "the time without power does not count");
    }
}

#[test]
fn a_timer_that_was_set_by_hand_survives_updates_of_an_application_without_deadlines() {
    let has_fired = shared::<Cell<bool>>();
    let setup = Setup::tuned(|config| config.time_stamps = true).nodes(1).program(async move |_, mut committed| {
        committed.set_timer(Some(Timestamp(60_000_000)));
        committed.update(&mut ByteState::new([], |_, _| Response::EMPTY)).await.unwrap();
        has_fired.set(matches!(committed.next().await, Ok(Step::Timer(_))));
    });
    stamping_leader(&setup.start()).commit(b"one");
    sleep(ms(70_000));
    assert!(has_fired.get());
}

/// The time of a snapshot is known before the application has the state that belongs to it.
#[test]
fn no_timer_fires_while_a_snapshot_is_half_restored() {
    let (cluster, _) = start(1);
    sleep(ms(5000));
    cluster.leader().commit_numbers(0..3);
    let has_ended = shared::<Cell<bool>>();
    cluster[0].reboot_with(async move |_, mut committed| {
        committed.set_timer(Some(Timestamp(1)));
        for attempt in 0..2 {
            assert!(matches!(committed.next().await, Ok(Step::Restore(_))), "attempt {attempt}");
        }
        has_ended.set(true);
    });
    sleep(ms(20));
    assert!(has_ended.get());
}
