//! A running cluster changes from `transport::fragment` to `transport::can`, and back.

use std::cell::Cell;
use std::rc::Rc;

use quoring::transport::can::{Can, CanWithFragments};

use crate::bench::{Bench, CLASSIC, FD, Setup, ms};
use crate::bus::Bus;
use crate::link::{Link, Plain, fragment_id};
use crate::timing::Format;

#[derive(Clone, Copy, PartialEq, Debug)]
enum Firmware {
    Fragments,
    Both,
    Can,
}

fn both<const SIZE: usize>(setup: Setup, node: usize, bus: &Bus) -> Plain {
    let can: &Can<_, _, _> = Box::leak(Box::new(setup.can(node, bus, setup.port(node, bus))));
    bus.controller(node).accepts = Box::new(|_| true);
    let both = CanWithFragments::<_, _, _, SIZE, 272, 3>::new(can, fragment_id, Box::leak(Box::default()));
    Link::new(both, |both| both.can().status())
}

fn link(setup: Setup, firmware: Firmware, node: usize, bus: &Bus) -> Plain {
    match firmware {
        Firmware::Fragments => setup.fragment_link(setup.port(node, bus)),
        Firmware::Both if setup.format == Format::Classic => both::<8>(setup, node, bus),
        Firmware::Both => both::<64>(setup, node, bus),
        Firmware::Can => setup.plain_link(node, setup.port(node, bus)),
    }
}

/// Installs each firmware node by node while clients send commands. Returns the frames a second
/// after each round, and the number of commands.
fn update<const SEAL: usize>(
    setup: Setup,
    connect: impl Fn(Firmware, usize, &Bus) -> Link<SEAL> + 'static,
) -> (Vec<f64>, usize) {
    let installed = Rc::new([const { Cell::new(Firmware::Fragments) }; 3]);
    let of_nodes = Rc::clone(&installed);
    let bench: Bench<SEAL> = setup.start(move |node, bus| connect(of_nodes[node].get(), node, bus));
    bench.run(async {
        let (mut idle, mut commands) = (Vec::new(), 0);
        bench.leader().await;
        for firmware in [Firmware::Both, Firmware::Can, Firmware::Both, Firmware::Fragments] {
            let round = async {
                for node in 0..3 {
                    installed[node].set(firmware);
                    bench.reboot(node);
                    let begin = bench.now();
                    // All three nodes must take part before the next one stops.
                    let leader = bench.leader().await;
                    let commit = bench.status(leader).committed;
                    while (0..3).any(|node| bench.status(node).committed <= commit) {
                        bench.sleep(ms(10)).await;
                    }
                    assert!(bench.now() - begin < ms(3000), "{firmware:?} on node {node}: {:?}", bench.now() - begin);
                    bench.sleep(ms(500)).await;
                }
            };
            commands += bench.with_clients(round).await;
            idle.push(bench.idle_traffic().await.0);
        }
        (idle, commands)
    })
}

#[test]
fn no_command_is_lost_while_nodes_are_updated_and_taken_back() {
    for (setup, fragments) in [(Setup { bit_rate: 250_000, ..CLASSIC }, 410.0), (FD, 60.0)] {
        let setup = setup.with_lease();
        let (idle, commands) = update(setup, move |firmware, node, bus| link(setup, firmware, node, bus));
        println!("update, {:?}: {commands} commands; {idle:?} frames a second after each round", setup.format);
        assert_eq!(idle, [30.0, 30.0, 30.0, fragments]);
        assert!(commands > 100);
    }
}

#[test]
fn a_sealed_cluster_is_updated_in_the_same_steps() {
    let setup = CLASSIC.with_lease();
    let (idle, commands) = update(setup, move |firmware, node, bus| match firmware {
        Firmware::Can => setup.sealed_link(node, bus, setup.port(node, bus)),
        _ => setup.seal(node, bus, link(setup, firmware, node, bus)),
    });
    println!("update, sealed: {commands} commands; {idle:?} frames a second after each round");
    assert!(idle[1] == 40.0 && commands > 100);
}
