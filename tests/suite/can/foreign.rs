//! Frames of other devices, with identifiers of both lengths around those of the cluster.

use quoring::transport::can::{CanFrame, CanStatus, ExtendedId, Id, StandardId};
use quoring_kit::can_bus::{Bus, Port, standard};
use quoring_kit::{executor, ms, reset_time, sleep};

use crate::bench::{CLASSIC, FD, Setup};
use crate::link::Link;
use crate::pair::{Ends, append};
use crate::ports::on_fdcan;
use crate::update::both;

/// Clusters with identifiers of both lengths. The last two have the same numbers.
const CLUSTERS: [Setup; 3] =
    [Setup { is_extended: true, ..CLASSIC }, Setup { is_extended: true, first_id: Some(0x680), ..CLASSIC }, CLASSIC];

/// Returns the identifiers that a wrong comparison would most likely take for those of a cluster.
fn foreign_ids(setup: Setup) -> Vec<Id> {
    let first = setup.can_config().first_id();
    let below_same_and_above = first - 32..first + 64;
    let one_bit_away = (5..29).map(|bit| first ^ 1 << bit);
    // A controller may keep 11 bits at either end of a register for 29.
    let shifted = [first & 0x7FF, first >> 18, (first & 0x7FF) << 18];
    let numbers = below_same_and_above.chain(one_bit_away).chain(shifted);
    let both_lengths = |number: u32| {
        let short = number.try_into().ok().and_then(StandardId::new);
        [short.map(Id::Standard), ExtendedId::new(number).map(Id::Extended)]
    };
    let own = setup.ids();
    numbers.flat_map(both_lengths).flatten().filter(|id| !own.contains(id)).collect()
}

/// Returns frames with the data of `frames` under this identifier.
fn copies(frames: &[CanFrame], id: Id) -> Vec<CanFrame> {
    frames.iter().map(|frame| CanFrame::new(id, frame.data())).collect()
}

#[test]
fn a_message_under_a_foreign_identifier_is_ignored() {
    for setup in CLUSTERS.into_iter().flat_map(|setup| [setup, setup.sealed()]) {
        let ends = Ends::running(setup);
        let frames = ends.ends[0].send(&[append(1, 1, 9, 9, &[b"on"])]);
        let follower = &ends.ends[1];
        let status = follower.status();
        for id in foreign_ids(setup) {
            assert!(follower.receive(&copies(&frames, id)).is_empty(), "{id:x?} gives a message");
            assert!(follower.send(&[]).is_empty(), "{id:x?} gets a response");
            assert_eq!(follower.status(), status, "{id:x?}");
        }
    }
}

#[test]
fn foreign_frames_between_its_segments_do_not_disturb_a_message() {
    for setup in CLUSTERS.into_iter().flat_map(|setup| [setup, setup.sealed()]) {
        let ends = Ends::running(setup);
        let sent = [append(1, 1, 9, 9, &[&[7; 30]])];
        let segments = ends.ends[0].send(&sent);
        let foreign = Vec::from_iter(foreign_ids(setup).into_iter().flat_map(|id| copies(&segments, id)));
        let mixed = Vec::from_iter(segments.iter().flat_map(|segment| foreign.iter().chain([segment])).copied());
        assert_eq!(ends.ends[1].receive(&mixed), sent);
    }
}

#[test]
fn the_filter_of_fdcan_accepts_the_identifiers_of_the_cluster_and_no_others() {
    for setup in CLUSTERS {
        reset_time();
        let bus = Bus::start(executor(), setup.bit_rate.into(), 0, 1);
        on_fdcan(setup, 0, setup.port(0, bus));
        let accepts = bus.controller(0).filter.take().expect("a filter");
        assert!(setup.ids().into_iter().all(&accepts));
        assert_eq!(foreign_ids(setup).into_iter().find(|id| accepts(*id)), None);
    }
}

/// Lets other devices send for longer than it takes to stop a second node with an id. The
/// controllers accept all frames, unless `link` sets a filter.
fn assert_undisturbed(setup: Setup, link: fn(Setup, usize, Port) -> Link, foreign: &[Id]) {
    let bench = setup.start_with(move |setup, node, port| {
        port.bus.controller(node).filter = None;
        link(setup, node, port)
    });
    bench.commit(0..1);
    let leader = bench.leader();
    let observe = || {
        bench.each(|node| {
            let CanStatus { duplicate_id_frames, incomplete, not_rebuilt, .. } = bench.can_status(node);
            (node.halted(), node.status().term, duplicate_id_frames, incomplete, not_rebuilt)
        })
    };
    sleep(ms(1000));
    let before = observe();
    for number in 1..20 {
        for id in foreign {
            bench.bus.inject(CanFrame::new(*id, &[number as u8; 8]));
            sleep(ms(1));
        }
        leader.commit_numbers(number..number + 1);
    }
    bench.agree_with(leader);
    assert_eq!(observe(), before, "{setup:?}");
}

#[test]
fn a_cluster_without_filters_is_not_disturbed() {
    for setup in CLUSTERS.into_iter().chain([CLASSIC.sealed(), FD]) {
        assert_undisturbed(setup, Setup::link, &foreign_ids(setup));
    }
}

#[test]
fn a_cluster_on_fdcan_is_not_disturbed() {
    for setup in CLUSTERS {
        assert_undisturbed(setup, on_fdcan, &foreign_ids(setup));
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_cluster_on_drivers_without_interrupts_is_not_disturbed() {
    for setup in CLUSTERS {
        let setup = Setup { bit_rate: 250_000, ..setup };
        assert_undisturbed(setup, crate::socket::polled, &foreign_ids(setup));
    }
}

#[test]
fn a_cluster_that_also_takes_fragments_is_not_disturbed() {
    let of_fragments = standard(0x6A0)..=standard(0x6BF);
    let mut foreign = foreign_ids(CLASSIC);
    foreign.retain(|id| matches!(id, Id::Extended(_)) || !of_fragments.contains(id));
    assert_undisturbed(CLASSIC, both::<8>, &foreign);
}

/// These transports drop the frames of nodes that the configuration does not list.
#[test]
fn a_spare_that_lists_only_itself_begins_no_second_cluster() {
    let links: [fn(Setup, usize, Port) -> Link; 2] = [|setup, node, port| setup.link(node, port), Setup::fragment_link];
    for (setup, link) in [(CLASSIC, links[0]), (CLASSIC.sealed(), links[0]), (CLASSIC.sealed(), links[1])] {
        let nodes = quoring_kit::shared::<std::cell::Cell<Option<usize>>>();
        let bench = setup
            .start_with(move |setup, node, port| link(Setup { nodes: nodes.get().unwrap_or(3), ..setup }, node, port));
        let spare = bench[0];
        bench.leader().commit(b"one");
        nodes.set(Some(1));
        for outage in [0, 10_000] {
            spare.erase();
            sleep(ms(outage));
            spare.install(|config| config.voters = quoring::NodeSet::first(1));
            sleep(ms(30_000));
            assert!(
                matches!(spare.waits_for(), Some(quoring::Wait::Configuration { .. })),
                "sealed: {}, after {outage} ms",
                setup.is_sealed
            );
        }
    }
}
