//! Clusters on a bus with faults: lost frames, restarts, broken transmitters.

use quoring::store::ram::Ram;
use quoring::transport::can::{BusState, Can, CanFault};
use quoring::{NodeSet, Witness};
use quoring_kit::{Random, node_id};

use crate::bench::{Bench, CLASSIC, FD, Setup, ms};
use crate::bus::{Bus, Noise, Order};
use crate::link::Link;

/// Disturbs the bus and restarts nodes while clients send commands. Each link checks that it
/// delivers only what was sent. Returns the commands, and the short messages that were not rebuilt.
fn disturb<const SEAL: usize>(bench: &Bench<SEAL>) -> (usize, u32) {
    let (mut random, mut not_rebuilt) = (Random::new(bench.setup.seed), 0);
    let commands = bench.run(bench.with_clients(async {
        bench.leader().await;
        for _ in 0..6 {
            let [lost, doubled, destroyed] =
                [[0, 200, 50, 10], [0, 0, 20, 5], [0, 0, 100, 20]].map(|of| of[random.below(4)]);
            bench.bus.wires().noise = Noise { lost, doubled, destroyed };
            bench.bus.controller(random.below(3)).stalled_until = bench.now() + ms(100);
            bench.sleep(ms(1000 + random.below(1000) as u64)).await;
            if random.below(2) == 0 {
                let node = random.below(3);
                not_rebuilt += bench.can_status(node).not_rebuilt;
                bench.power_off(node);
                bench.sleep(ms(random.below(2500) as u64)).await;
                bench.reboot(node);
            }
        }
        bench.bus.wires().noise = Noise::default();
    }));
    (commands, not_rebuilt + (0..3).map(|node| bench.can_status(node).not_rebuilt).sum::<u32>())
}

#[test]
fn a_node_receives_only_what_was_sent() {
    let (mut commands, mut not_rebuilt) = (0, 0);
    for seed in 1..=quoring_kit::short_or_full(18, 1000) {
        let setup = if seed % 4 == 0 { FD } else { Setup { bit_rate: 250_000, ..CLASSIC } };
        let setup = Setup { seed, foreign: 10, lease: seed % 2 == 0, is_extended: seed % 5 == 0, ..setup };
        let setup = Setup { snapshot_after: (seed % 7 < 2).then_some(60), ..setup };
        let counts = if seed % 3 == 0 { disturb(&setup.sealed()) } else { disturb(&setup.plain()) };
        (commands, not_rebuilt) = (commands + counts.0, not_rebuilt + counts.1);
    }
    println!("faults: {commands} commands, {not_rebuilt} short messages were not rebuilt");
    assert!(commands > 3000 && not_rebuilt > 300);
}

#[test]
#[should_panic = "never sent"]
fn without_the_checksum_a_node_receives_what_was_never_sent() {
    let setup = CLASSIC;
    disturb(&setup.start::<0>(move |node, bus| {
        let can = setup.can(node, bus, setup.port(node, bus));
        can.plant(CanFault::NoCheck);
        Link::new(can, Can::status)
    }));
}

/// Such a controller breaks the contract of a port. It must show in the status.
#[test]
fn a_controller_that_changes_the_order_causes_no_wrong_message() {
    let setup = FD;
    let bench = setup.start(move |node, bus| {
        let port = setup.port(node, bus);
        bus.controller(node).order = Order::IdThenMailbox;
        setup.plain_link(node, port)
    });
    bench.run(async {
        let leader = bench.leader().await;
        for number in 0..20 {
            bench.node(leader).try_propose(&[number; 150]).ok();
            bench.sleep(ms(1)).await;
        }
        bench.sleep(ms(2000)).await;
    });
    assert!((0..3).map(|node| bench.can_status(node)).any(|status| status.incomplete + status.not_rebuilt > 0));
}

#[test]
fn bus_errors_cost_only_the_time_of_their_frames() {
    let bench = CLASSIC.plain();
    bench.bus.wires().noise.destroyed = 100;
    assert!(bench.speed::<1>() > 0.97 * CLASSIC.plain().speed::<1>());
}

#[test]
fn a_node_goes_on_after_bus_off() {
    let bench = Setup { foreign: 30, ..CLASSIC.with_lease() }.plain();
    let commands = bench.run(bench.with_clients(async {
        for is_leader in [true, false] {
            let (leader, [follower, _]) = bench.roles().await;
            let node = if is_leader { leader } else { follower };
            bench.bus.controller(node).is_broken = true;
            while bench.can_status(node).bus != BusState::Off {
                bench.sleep(ms(1)).await;
            }
            bench.sleep(ms(3000)).await;
            let others = [(node + 1) % 3, (node + 2) % 3];
            bench.node(bench.leader_among(others).await).propose(b"without it").await.unwrap();
            assert!(
                !bench.can_status(others[0]).peers.contains(node_id(node))
                    || !bench.can_status(others[1]).peers.contains(node_id(node))
            );
            bench.bus.controller(node).is_broken = false;
            bench.sleep(ms(1500)).await;
            let status = bench.can_status(node);
            assert!(status.bus == BusState::Active && status.bus_offs > 0 && status.peers.len() == 2, "{status:?}");
            assert_eq!(bench.node(node).halted(), None);
        }
    }));
    assert!(commands > 100);
}

#[test]
fn a_node_alone_on_the_bus_is_error_passive_until_another_one_starts() {
    let bench = CLASSIC.plain();
    bench.run(async {
        let (leader, followers) = bench.roles().await;
        followers.into_iter().for_each(|node| bench.power_off(node));
        bench.sleep(ms(5000)).await;
        let status = bench.can_status(leader);
        assert_eq!((status.bus, status.peers), (BusState::Passive, NodeSet::default()));
        followers.into_iter().for_each(|node| bench.reboot(node));
        bench.propose(bench.leader().await, 0..5).await;
        bench.agree(5).await;
        assert_eq!(bench.can_status(leader).bus, BusState::Active);
    });
}

/// A witness is silent until it is asked, and sends only between two calls of `receive`.
#[test]
fn a_witness_votes_for_the_second_node() {
    fn check<const SEAL: usize>(link: fn(Setup, usize, &Bus) -> Link<SEAL>) {
        let setup = Setup { has_witness: true, ..CLASSIC };
        let bench = setup.start(move |node, bus| link(setup, node, bus));
        bench.kill(2);
        let mut transport = link(setup, 2, &bench.bus);
        transport.sent = Some(bench.sent.clone());
        bench.spawn(async move {
            let mut witness = Witness::new(&setup.config(2), transport, Ram::<64, 2>::new()).await.unwrap();
            loop {
                witness.step().await.unwrap();
            }
        });
        bench.run(async {
            bench.propose(bench.leader().await, 0..5).await;
            bench.sleep(ms(10_000)).await;
            assert!(bench.failover().await < 2000);
        });
    }
    check(|setup, node, bus| setup.plain_link(node, setup.port(node, bus)));
    check(|setup, node, bus| setup.sealed_link(node, bus, setup.port(node, bus)));
}

#[test]
fn a_snapshot_does_not_end_the_lease() {
    let bench = Setup { bit_rate: 125_000, foreign: 60, snapshot_after: Some(50), ..CLASSIC.with_lease() }.plain();
    bench.run(async {
        let (leader, [away, _]) = bench.roles().await;
        bench.power_off(away);
        bench.propose(leader, 0..300).await;
        bench.reboot(away);
        let mut shortest = u64::MAX;
        while bench.status(away).applied < bench.status(leader).applied {
            bench.sleep(ms(2)).await;
            shortest = shortest.min(bench.node(leader).output_lease().end().0.saturating_sub(bench.now().0) / 1000);
        }
        assert!(bench.status(away).snapshot.0 > 0 && shortest > 500, "{shortest} ms of the lease were left");
    });
}
