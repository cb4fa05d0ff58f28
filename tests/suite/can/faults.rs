//! Clusters on a bus with faults: lost frames, restarts, broken transmitters.

use quoring::status::{Cause, Diagnosis};

use crate::*;

/// Disturbs the bus and restarts nodes while clients send commands. Each link checks that it
/// delivers only what was sent. Returns the commands, and the short messages that were not rebuilt.
fn disturb(setup: Setup) -> (usize, u32) {
    let (bench, mut random, mut not_rebuilt) = (setup.start(), Random::new(setup.seed), 0);
    let commands = bench.with_clients(|| {
        bench.leader();
        for _ in 0..6 {
            let noise = [[0, 200, 50, 10], [0, 0, 20, 5], [0, 0, 100, 20]].map(|one_in| one_in[random.below(4)]);
            bench.bus.wires().noise = Noise { lost: noise[0], doubled: noise[1], destroyed: noise[2] };
            bench.bus.controller(random.below(3)).stalled_until = now() + ms(100);
            sleep(ms(1000 + random.below(1000) as u64));
            if random.one_in(2) {
                let node = bench[random.below(3)];
                not_rebuilt += bench.can_status(node).not_rebuilt;
                bench.power_off(node);
                sleep(ms(random.below(2500) as u64));
                node.reboot();
            }
        }
        bench.bus.wires().noise = Noise::default();
    });
    (commands, not_rebuilt + bench.iter().map(|node| bench.can_status(node).not_rebuilt).sum::<u32>())
}

#[test]
fn a_node_receives_only_what_was_sent() {
    let (mut commands, mut not_rebuilt) = (0, 0);
    for seed in 1..=short_or_full(28, 1000) {
        let setup = if seed % 4 == 0 { FD } else { Setup { bit_rate: 250_000, ..CLASSIC } };
        let setup = Setup { seed, foreign: 10, lease: seed % 2 == 0, is_extended: seed % 5 == 0, ..setup };
        let counts = disturb(Setup { snapshot_after: (seed % 7 < 2).then_some(60), is_sealed: seed % 3 == 0, ..setup });
        (commands, not_rebuilt) = (commands + counts.0, not_rebuilt + counts.1);
    }
    assert!(commands > 3000 && not_rebuilt > 300, "{commands} commands, {not_rebuilt} messages not rebuilt");
}

#[test]
#[should_panic = "never sent"]
fn without_the_checksum_a_node_receives_what_was_never_sent() {
    disturb(Setup { fault: Some(CanFault::NoCheck), ..CLASSIC });
}

/// Such a controller breaks the contract of a port. It must show in the status.
#[test]
fn a_controller_that_changes_the_order_causes_no_wrong_message() {
    let bench = FD.without_pauses().start();
    (0..3).for_each(|node| bench.bus.controller(node).order = Order::IdThenMailbox);
    let leader = bench.leader();
    for number in 0..20 {
        leader.try_propose(&[number; 150]).ok();
        sleep(ms(1));
    }
    sleep(ms(2000));
    assert!(bench.iter().map(|node| bench.can_status(node)).any(|status| status.incomplete + status.not_rebuilt > 0));
}

#[test]
fn bus_errors_cost_only_the_time_of_their_frames() {
    let bench = CLASSIC.start();
    bench.bus.wires().noise.destroyed = 100;
    assert!(bench.speed::<1>() > 0.97 * CLASSIC.start().speed::<1>());
}

#[test]
fn a_node_goes_on_after_bus_off() {
    let bench = Setup { foreign: 30, ..CLASSIC.with_lease() }.start();
    let commands = bench.with_clients(|| {
        for role in [0, 1] {
            let [node, others @ ..] = bench.starting_at(bench.leader().number + role);
            bench.bus.controller(node.number).is_broken = true;
            until_every(ms(1), || bench.can_status(node).bus == BusState::Off);
            sleep(ms(3000));
            bench.leader_among(&others).commit(b"without it");
            assert!(others.iter().any(|other| !bench.can_status(other).peers.contains(node.id)));
            bench.bus.controller(node.number).is_broken = false;
            sleep(ms(1500));
            let status = bench.can_status(node);
            assert!(status.bus != BusState::Off && status.bus_offs > 0 && status.peers.len() == 2, "{status:?}");
            // The error counter can be at 255, and each frame that the node sends takes 1 off it.
            until_every(ms(10), || bench.can_status(node).bus == BusState::Active);
            assert!(node.runs());
        }
    });
    assert!(commands > 100);
}

#[test]
fn an_active_node_with_a_bad_transceiver_keeps_the_output_and_raises_an_alarm() {
    for setup in [CLASSIC.with_lease(), CLASSIC.with_lease().sealed()] {
        let bench = setup.start();
        let [bad, ..] = bench.roles();
        let mut diagnosis = Diagnosis::new();
        sleep(ms(3000));
        bench.bus.controller(bad.number).bad_frames = 2;
        for _ in 0..300 {
            sleep(ms(100));
            assert!(bad.output_lease().holds(now()), "{setup:?}");
            bad.diagnose(&mut diagnosis);
        }
        assert_eq!((diagnosis.present().cause, diagnosis.lasts()), (Cause::BUS_ERRORS, true));
        assert_eq!(diagnosis.last().cause, Cause::WAS_BUS_OFF);
    }
}

#[test]
fn a_node_alone_on_the_bus_is_error_passive_until_another_one_starts() {
    let bench = CLASSIC.start();
    let [leader, followers @ ..] = bench.roles();
    followers.into_iter().for_each(|node| bench.power_off(node));
    sleep(ms(5000));
    assert_eq!((bench.can_status(leader).bus, bench.can_status(leader).peers), (BusState::Passive, NodeSet::EMPTY));
    followers.into_iter().for_each(Slot::reboot);
    bench.commit(0..5);
    assert_eq!(bench.can_status(leader).bus, BusState::Active);
}

/// A witness is silent until it is asked, and sends only between two calls of `receive`.
#[test]
fn a_witness_votes_for_the_second_node() {
    for is_sealed in [false, true] {
        let bench = Setup { has_witness: true, is_sealed, ..CLASSIC }.start();
        bench.leader().commit_numbers(0..5);
        sleep(ms(10_000));
        assert!(bench.failover() < 2000);
    }
}

#[test]
fn a_snapshot_does_not_end_the_lease() {
    let bench = Setup { bit_rate: 125_000, foreign: 60, snapshot_after: Some(50), ..CLASSIC.with_lease() }.start();
    let [leader, away, _] = bench.roles();
    bench.power_off(away);
    leader.commit_numbers(0..300);
    away.reboot();
    while away.status().applied < leader.status().applied {
        sleep(ms(2));
        assert!(leader.output_lease().end() > now() + ms(500));
    }
    assert!(away.status().snapshot.0 > 0);
}
