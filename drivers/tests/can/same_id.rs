//! Two nodes with one id on one bus, and other devices with a node's identifiers.

use embassy_futures::select::select;
use quoring::Halt;
use quoring::transport::can::{Can, CanFault, CanFrame};
use quoring_kit::Executor;

use crate::bench::{Bench, CLASSIC, Setup, ms};
use crate::bus::{Bus, standard};
use crate::link::Link;

/// The place of the controller of a second board with a node's id.
const SPARE: usize = 8;

/// Starts a blank board with the id of `node`, on the same bus.
fn spare<const SEAL: usize>(
    bench: &Bench<SEAL>,
    node: usize,
    connect: impl Fn(usize, &Bus) -> Link<SEAL> + 'static,
) -> Bench<SEAL> {
    let (executor, setup) = (Executor::clone(bench), Setup { seed: bench.setup.seed + 99, ..bench.setup });
    let spares = setup.start_on(executor, bench.bus.clone(), bench.sent.clone(), move |_, bus| connect(node, bus));
    (0..3).filter(|other| *other != node).for_each(|other| spares.kill(other));
    spares
}

/// Waits until a node has halted because of its id.
async fn halts<const SEAL: usize>(bench: &Bench<SEAL>, node: usize) {
    let end = bench.now() + ms(30_000);
    while bench.node(node).halted().is_none() {
        assert!(bench.now() < end, "{:?}", bench.can_status(node));
        bench.sleep(ms(10)).await;
    }
    assert_eq!(bench.node(node).halted(), Some(Halt::DuplicateId));
}

#[test]
fn a_second_node_with_an_id_stops_before_it_sends_a_frame() {
    let (setup, bench) = (CLASSIC, CLASSIC.plain());
    bench.run(async {
        let (_, [node, _]) = bench.roles().await;
        let spares = spare(&bench, node, move |node, bus| setup.plain_link(node, setup.port(SPARE, bus)));
        bench.sleep(ms(1000)).await;
        let status = spares.can_status(node);
        assert!(status.duplicate_id_frames > 0 && status.is_listening, "{status:?}");
        assert!(bench.with_clients(halts(&spares, node)).await > 0);
        assert_eq!(bench.can_status(node).duplicate_id_frames, 0);
    });
}

/// As a board that is plugged in while it runs: it has not heard the other one at its start.
#[test]
fn a_second_node_that_has_not_listened_gives_way() {
    for seed in 1..=8 {
        let setup = Setup { seed, lease: seed % 2 == 0, ..CLASSIC };
        let bench = setup.plain();
        bench.run(async {
            bench.sleep(ms(4000)).await;
            let node = seed as usize % 3;
            let spares = spare(&bench, node, move |node, bus| {
                let can = setup.can(node, bus, setup.port(SPARE, bus));
                can.plant(CanFault::NoListening);
                Link::new(can, Can::status)
            });
            assert!(bench.with_clients(halts(&spares, node)).await > 0);
            assert!(bench.can_status(node).duplicate_id_frames > 0 && bench.node(node).halted().is_none());
        });
    }
}

#[test]
fn a_second_sealed_node_with_an_id_is_stopped_by_its_peers() {
    fn check(setup: Setup, link: fn(Setup, usize, usize, &Bus) -> Link<12>) {
        let bench = setup.start(move |node, bus| link(setup, node, node, bus));
        bench.run(async {
            bench.leader().await;
            let node = setup.seed as usize % 3;
            let spares = spare(&bench, node, move |node, bus| link(setup, node, SPARE, bus));
            assert!(bench.with_clients(halts(&spares, node)).await > 0);
            assert_eq!(bench.node(node).halted(), None);
        });
    }
    for setup in (1..=3).map(|seed| Setup { seed, ..CLASSIC }) {
        check(setup, |setup, node, place, bus| setup.sealed_link(node, bus, setup.port(place, bus)));
        check(setup, |setup, node, place, bus| setup.seal(node, bus, setup.can(node, bus, setup.port(place, bus))));
    }
}

#[test]
fn of_two_nodes_with_an_id_that_start_together_one_stops() {
    fn check<const SEAL: usize>(setup: Setup, link: fn(Setup, usize, usize, &Bus) -> Link<SEAL>) -> u32 {
        let bench = setup.start(move |node, bus| link(setup, node, node, bus));
        bench.run(async {
            let (_, [node, other]) = bench.roles().await;
            bench.reboot(node);
            let spares = spare(&bench, node, move |node, bus| link(setup, node, SPARE, bus));
            select(halts(&spares, node), halts(&bench, node)).await;
            bench.sleep(ms(5000)).await;
            let running: Vec<_> = [&bench, &spares].into_iter().filter(|of| of.node(node).halted().is_none()).collect();
            assert_eq!(running.len(), 1);
            bench.node(other).session().await.unwrap().propose(b"on").await.unwrap();
            bench.sleep(ms(500)).await;
            assert_eq!(running[0].applied(node), [b"on"]);
        });
        bench.bus.wires().collisions
    }
    let mut collisions = 0;
    for setup in (1..=6).map(|seed| Setup { seed, lease: seed % 2 == 0, ..CLASSIC }) {
        collisions += check(setup, |setup, node, place, bus| setup.plain_link(node, setup.port(place, bus)));
        collisions += check(setup, |setup, node, place, bus| setup.sealed_link(node, bus, setup.port(place, bus)));
    }
    assert!(collisions > 0);
}

#[test]
fn a_few_frames_with_its_identifier_do_not_stop_a_node() {
    let bench = CLASSIC.plain();
    bench.run(async {
        for _ in 0..10 {
            bench.bus.inject(CanFrame::new(standard(0x688), &[0xFF; 8]));
            bench.sleep(ms(100)).await;
        }
        bench.propose(bench.leader().await, 0..5).await;
        // Nor do many in a short time.
        (0..100).for_each(|_| bench.bus.inject(CanFrame::new(standard(0x688), &[0xFF; 8])));
        bench.sleep(ms(100)).await;
        bench.propose(bench.leader().await, 5..10).await;
        bench.agree(10).await;
        assert_eq!(bench.can_status(0).duplicate_id_frames, 110);
    });
}
