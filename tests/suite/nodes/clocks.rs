//! Clocks that go back or stand still.

use std::cell::Cell;
use std::rc::Rc;

use quoring::clock::check_runs_during;
use quoring::{Duration, Event, Halt, Instant};
use quoring_kit::{BoardClock, Drive, Member, Nodes, Setup, idle, ms, now, on_both_front_ends, shared, sleep};

/// The time after which a counter of milliseconds with 32 bits wraps around.
const WRAP: u64 = 1000 << 32;

/// Starts nodes whose clocks wrap around after a day. Returns how far each clock is set back, too.
fn with_counters(nodes: usize) -> (Nodes, &'static [Cell<u64>; 3]) {
    let (cluster, back) = (Setup::new().nodes(nodes).in_one_future().start(), shared::<[Cell<u64>; 3]>());
    for (node, back) in cluster.iter().zip(back) {
        node.reboot_with_clock(move |now| Instant((now.0 + WRAP - 86_400_000_000 - back.get()) % WRAP));
    }
    sleep(ms(10_000));
    (cluster, back)
}

/// A step within the resolution of a clock stops no node.
#[test]
fn a_node_whose_clock_goes_back_stops_and_the_others_go_on() {
    on_both_front_ends(|| {
        for (role, step) in [(0, 2_000_000), (0, WRAP / 2), (1, 2_000_000), (1, WRAP / 2)] {
            let (cluster, back) = with_counters(3);
            cluster.leader().commit(b"one");
            back.iter().for_each(|back| back.set(10_000));
            cluster.leader().commit(b"two");
            let victim = cluster.roles()[role];
            back[victim.number].set(step);
            sleep(ms(3_000));
            assert!(cluster.iter().all(|&node| node.halted() == (node == victim).then_some(Halt::Clock)), "{step} us");
            assert!(cluster.iter().any(|node| node.leads()));
        }
    });
}

#[test]
fn a_single_node_whose_clock_goes_back_stops_at_its_next_command() {
    on_both_front_ends(|| {
        let (cluster, back) = with_counters(1);
        assert!(cluster[0].leads());
        back[0].set(WRAP / 2);
        assert!(cluster[0].offer(b"one").wait().is_err() && cluster[0].halted() == Some(Halt::Clock));
    });
}

#[test]
fn sleeping_nodes_stop_when_their_counters_wrap_together() {
    for setup in [Setup::new(), Setup::new().in_one_future(), Setup::new().nodes(1)] {
        let cluster = setup.start();
        let wraps_at = now() + ms(20_000);
        for node in cluster.iter() {
            node.reboot_with_clock(move |now| Instant((now.0 + WRAP - wraps_at.0) % WRAP));
        }
        sleep(ms(22_000));
        cluster.iter().for_each(|node| assert_eq!(node.halted(), Some(Halt::Clock)));
    }
}

#[test]
fn a_call_that_reads_the_clock_notices_a_wrap_before_any_task_runs() {
    let calls: [fn(Member); 5] = [
        |node| _ = node.waits_for(),
        |node| _ = node.tolerates_failure(),
        |node| _ = node.peer_status(node.id),
        |node| node.suspect_leader(),
        |node| _ = embassy_futures::poll_once(node.read()),
    ];
    for call in calls {
        let (cluster, back) = with_counters(1);
        back[0].set(WRAP / 2);
        call(cluster[0]);
        assert_eq!(cluster[0].halted(), Some(Halt::Clock));
    }
}

#[test]
fn a_reading_that_another_thread_has_overtaken_stops_no_node() {
    let cluster = Setup::new().nodes(1).start();
    let age = shared::<Cell<u64>>();
    cluster[0].reboot_with_clock(|now| Instant(now.0 - age.take()));
    sleep(ms(10_000));
    age.set(5_000_000);
    cluster[0].suspect_leader();
    assert_eq!(cluster[0].halted(), None);
}

/// Starts a cluster with leases whose boards declare this of their flash, and returns the lease
/// holder.
fn lease_holder(shortest_erase: Option<Duration>) -> Member {
    let cluster = Setup::tuned(|config| config.lease_drift = Some(0)).start();
    if let Some(time) = shortest_erase {
        cluster.iter().for_each(|node| _ = node.clock.replace_with(|clock| clock.clone().with_shortest_erase(time)));
        cluster.reboot();
    }
    let leader = cluster.leader();
    sleep(ms(5000));
    assert!(leader.output_lease().holds(now()));
    leader
}

/// Lets a leader write with an erase, for which its clock shows this time.
fn erase(leader: Member, shown: Duration) {
    leader.store.erases_at_append.set(true);
    leader.store.write_time.set(shown);
    _ = leader.offer(b"erase").start();
    idle();
    sleep(shown);
    idle();
}

#[test]
fn an_interrupt_does_not_drive_after_a_wrap_that_the_node_has_not_seen() {
    on_both_front_ends(|| {
        let lease = lease_holder(None).output_lease();
        assert!(lease.holds(Instant(now().0 - ms(1000).0)), "a time from before a stall is no wrap");
        assert!(!lease.holds(Instant(0)));
        assert_eq!(lease.token(Instant(0)), None);
    });
}

#[test]
fn a_leader_that_is_cut_off_stops_driving_if_its_clock_has_missed_an_erase() {
    on_both_front_ends(|| {
        for (shortest, shown, has_stood) in [
            (None, ms(1), true),
            (None, ms(2), true),
            (None, ms(0), false),
            (None, Duration(1017), false),
            (None, ms(22), false),
            (Some(ms(20)), ms(0), true),
            (Some(ms(20)), ms(10), true),
            (Some(ms(20)), ms(20), false),
            (Some(ms(0)), ms(1), false),
        ] {
            let leader = lease_holder(shortest);
            leader.isolate();
            erase(leader, shown);
            assert_eq!(leader.output_lease().holds(now()), !has_stood, "{shown:?} of {shortest:?}");
            assert_eq!(leader.events().contains(&Event::ClockStood), has_stood, "{shown:?} of {shortest:?}");
        }
    });
}

#[test]
fn a_leader_with_a_majority_drives_again_after_one_round_trip() {
    on_both_front_ends(|| {
        let leader = lease_holder(None);
        erase(leader, ms(1));
        assert!(leader.events().contains(&Event::ClockStood));
        assert!(leader.output_lease().holds(now()));
    });
}

#[test]
fn the_check_on_a_board_finds_a_clock_that_stands_or_wraps() {
    for (after, shown) in [(50_000, Err(ms(0))), (51_000, Err(ms(1))), (7, Err(ms(0))), (72_000, Ok(()))] {
        let counter = shared::<Cell<u64>>();
        counter.set(50_000);
        let clock = BoardClock(Rc::new(|_| Instant(counter.get())));
        let checked = check_runs_during(&clock, ms(11), || counter.set(after));
        assert_eq!(checked.map_err(|lost| lost.shown), shown);
    }
}
