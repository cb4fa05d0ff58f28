//! Two nodes with one id on one bus, and other devices with a node's identifiers.

use quoring::Halt;

use crate::*;

/// Starts a blank board with the id of `node`, on the same bus. Returns its bench, too.
fn spare(bench: &Bench, node: usize, link: fn(Setup, usize, Port) -> Link) -> (Member<MIXED>, Bench) {
    let Bench { setup, bus, sent, .. } = *bench;
    let connect = Box::new(move |_| link(setup, node, setup.port(8, bus)));
    let spares = Setup { seed: setup.seed + 99, ..setup }.start_on(bus, sent, connect);
    spares.iter().filter(|other| other.number != node).for_each(|other| other.kill());
    (spares[node], spares)
}

/// Checks that a spare board halts because of its id, while the cluster serves clients.
fn assert_gives_way(bench: &Bench, spare: Member<MIXED>) {
    assert!(bench.with_clients(|| assert!(until(|| !spare.runs()) <= ms(30_000))) > 0);
    assert_eq!((spare.halted(), bench[spare.number].halted()), (Some(Halt::DuplicateId), None));
}

#[test]
fn a_second_node_with_an_id_stops_before_it_sends_a_frame() {
    let bench = CLASSIC.start();
    let [_, node, _] = bench.roles();
    let (spare, spares) = spare(&bench, node.number, Setup::link);
    sleep(ms(1000));
    let status = spares.can_status(spare);
    assert!(status.duplicate_id_frames > 0 && status.is_listening, "{status:?}");
    assert_gives_way(&bench, spare);
    assert_eq!(bench.can_status(node).duplicate_id_frames, 0);
}

/// As a board that is plugged in while it runs: it has not heard the other one at its start.
#[test]
fn a_second_node_that_has_not_listened_gives_way() {
    for seed in 1..=8 {
        let (bench, node) = (Setup { seed, lease: seed % 2 == 0, ..CLASSIC }.start(), seed as usize % 3);
        sleep(ms(4000));
        let deaf = |setup, node, port| Setup { fault: Some(CanFault::NoListening), ..setup }.link(node, port);
        assert_gives_way(&bench, spare(&bench, node, deaf).0);
        assert!(bench.can_status(bench[node]).duplicate_id_frames > 0);
    }
}

#[test]
fn a_second_sealed_node_with_an_id_is_stopped_by_its_peers() {
    let in_full = |setup: Setup, node, port| setup.seal(node, Setup { is_sealed: false, ..setup }.link(node, port));
    for (seed, link) in (1..=3).flat_map(|seed| [Setup::link, in_full].map(|link| (seed, link))) {
        let bench = Setup { seed, ..CLASSIC.sealed() }.start_with(link);
        bench.leader();
        assert_gives_way(&bench, spare(&bench, seed as usize % 3, link).0);
    }
}

#[test]
fn of_two_nodes_with_an_id_that_start_together_one_stops() {
    let mut collisions = 0;
    for (seed, is_sealed) in (1..=6).flat_map(|seed| [(seed, false), (seed, true)]) {
        let bench = Setup { seed, is_sealed, lease: seed % 2 == 0, ..CLASSIC }.start();
        let [_, node, other] = bench.roles();
        node.reboot();
        let mut twins = [node, spare(&bench, node.number, Setup::link).0];
        assert!(until(|| twins.iter().any(|twin| !twin.runs())) <= ms(30_000));
        sleep(ms(5000));
        twins.sort_by_key(|twin| twin.runs());
        assert_eq!(twins.map(|twin| twin.halted()), [Some(Halt::DuplicateId), None]);
        other.open_session().propose(b"on").wait().unwrap();
        sleep(ms(500));
        assert_eq!(twins[1].history(), "on");
        collisions += bench.bus.wires().collisions;
    }
    assert!(collisions > 0);
}

/// Nor do many in a short time.
#[test]
fn a_few_frames_with_its_identifier_do_not_stop_a_node() {
    let bench = CLASSIC.start();
    for (rounds, frames) in [(10, 1), (1, 100)] {
        for _ in 0..rounds {
            (0..frames).for_each(|_| bench.bus.inject(CanFrame::new(standard(0x688), &[0xFF; 8])));
            sleep(ms(100));
        }
        bench.leader().commit_numbers(0..5);
    }
    bench.agree(10);
    assert_eq!(bench.can_status(bench[0]).duplicate_id_frames, 110);
}

#[test]
fn frames_with_its_identifier_do_not_add_up_over_long_pauses() {
    let ends = Ends::running(PAIR);
    for _ in 0..50 {
        sleep(ms(1500));
        ends.ends[0].receive(&[CanFrame::new(standard(0x688), &[0xFF; 8])]);
        assert!(!ends.ends[0].status().is_listening);
    }
}

/// They would be late, and could be taken for those of the other node.
#[test]
fn a_node_that_gives_way_drops_its_waiting_messages() {
    let ends = Ends::running(PAIR);
    let node = &ends.ends[0];
    node.controls().space = Some(0);
    node.send(&[confirm(1, 5), confirm(1, 6)]);
    while !node.status().is_listening {
        sleep(ms(100));
        node.receive(&[CanFrame::new(standard(0x688), &[0xFF; 8])]);
    }
    node.send(&[confirm(1, 7)]);
    node.controls().space = None;
    sleep(ms(1000));
    assert!(ends.carry(0, &[])[1].is_empty());
}
