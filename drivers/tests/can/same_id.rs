//! Two nodes with one id on one bus, and other devices with a node's identifiers.

use quoring::Halt;

use crate::*;

/// The function for the link of a node on a controller.
type Connect<const TRAILER: usize> = fn(Setup, usize, Port) -> Link<TRAILER>;

/// Starts a blank board with the id of `node`, on the same bus. Returns its bench, too.
fn spare<const TRAILER: usize>(
    bench: &Bench<TRAILER>,
    node: usize,
    link: Connect<TRAILER>,
) -> (Bench<TRAILER>, Member<Boxed<TRAILER>>) {
    let (setup, own) = (bench.setup, Setup { seed: bench.setup.seed + 99, ..bench.setup });
    let spares = own.start_on(bench.bus, bench.sent, move |_, bus| link(setup, node, setup.port(8, bus)));
    spares.iter().filter(|other| other.number != node).for_each(|other| other.kill());
    let spare = spares[node];
    (spares, spare)
}

/// Checks that a spare board halts because of its id, while the cluster serves clients.
fn assert_gives_way<const TRAILER: usize>(bench: &Bench<TRAILER>, spare: Member<Boxed<TRAILER>>) {
    assert!(bench.with_clients(|| assert!(until(|| !spare.runs()) <= ms(30_000))) > 0);
    assert_eq!((spare.halted(), bench[spare.number].halted()), (Some(Halt::DuplicateId), None));
}

#[test]
fn a_second_node_with_an_id_stops_before_it_sends_a_frame() {
    let bench = CLASSIC.plain();
    let [_, node, _] = bench.roles();
    let (spares, spare) = spare(&bench, node.number, Setup::link);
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
        let (bench, node) = (Setup { seed, lease: seed % 2 == 0, ..CLASSIC }.plain(), seed as usize % 3);
        sleep(ms(4000));
        let deaf = |setup, node, port| Setup { fault: Some(CanFault::NoListening), ..setup }.link(node, port);
        assert_gives_way(&bench, spare(&bench, node, deaf).1);
        assert!(bench.can_status(bench[node]).duplicate_id_frames > 0);
    }
}

#[test]
fn a_second_sealed_node_with_an_id_is_stopped_by_its_peers() {
    let links: [Connect<SEAL>; 2] = [Setup::link, |setup, node, port| setup.seal(node, setup.link(node, port))];
    for (seed, link) in (1..=3).flat_map(|seed| links.map(|link| (seed, link))) {
        let bench = Setup { seed, ..CLASSIC }.start(link);
        bench.leader();
        assert_gives_way(&bench, spare(&bench, seed as usize % 3, link).1);
    }
}

#[test]
fn of_two_nodes_with_an_id_that_start_together_one_stops() {
    fn collisions<const TRAILER: usize>(setup: Setup) -> u32 {
        let bench = setup.start::<TRAILER>(Setup::link);
        let [_, node, other] = bench.roles();
        node.reboot();
        let mut twins = [node, spare(&bench, node.number, Setup::link).1];
        assert!(until(|| twins.iter().any(|twin| !twin.runs())) <= ms(30_000));
        sleep(ms(5000));
        twins.sort_by_key(|twin| twin.runs());
        assert_eq!(twins.map(|twin| twin.halted()), [Some(Halt::DuplicateId), None]);
        other.open_session().propose(b"on").wait().unwrap();
        sleep(ms(500));
        assert_eq!(twins[1].history(), "on");
        bench.bus.wires().collisions
    }
    let setups = (1..=6).map(|seed| Setup { seed, lease: seed % 2 == 0, ..CLASSIC });
    let all = setups.map(|setup| collisions::<0>(setup) + collisions::<SEAL>(setup));
    assert!(all.sum::<u32>() > 0);
}

/// Nor do many in a short time.
#[test]
fn a_few_frames_with_its_identifier_do_not_stop_a_node() {
    let bench = CLASSIC.plain();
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
