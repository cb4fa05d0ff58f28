//! A running cluster changes from `transport::fragment` to `transport::can`, and back.

use quoring::transport::can::CanWithFragments;

use crate::link::fragment_id;
use crate::*;

#[derive(Clone, Copy, Default, Debug)]
enum Firmware {
    #[default]
    Fragments,
    Both,
    Can,
}

pub fn both<const SIZE: usize>(setup: Setup, node: usize, port: Port) -> Link {
    port.bus.controller(node).filter = None;
    let can = leak(setup.can(node, port));
    let both = CanWithFragments::<_, _, _, SIZE, 272, 3>::new(can, fragment_id, Box::leak(Box::default()));
    setup.seal(node, Link::new(both, |both| both.can().status()))
}

/// Installs each firmware node by node while clients send commands.
fn update(setup: Setup) {
    let (installed, mut commands) = (shared::<[Cell<Firmware>; 3]>(), 0);
    let bench = setup.with_lease().start_with(move |setup, node, port| match installed[node].get() {
        Firmware::Fragments => setup.fragment_link(node, port),
        Firmware::Both if setup.format == Format::Classic => both::<8>(setup, node, port),
        Firmware::Both => both::<64>(setup, node, port),
        Firmware::Can => setup.link(node, port),
    });
    bench.leader();
    for firmware in [Firmware::Both, Firmware::Can, Firmware::Both, Firmware::Fragments] {
        commands += bench.with_clients(|| {
            for node in bench.iter() {
                installed[node.number].set(firmware);
                node.reboot();
                // All three nodes must take part before the next one stops.
                let (begin, commit) = (now(), bench.leader().status().committed);
                until(|| bench.iter().all(|node| node.status().committed > commit));
                assert!(now() - begin < ms(3000), "{firmware:?} on {node:?}: {:?}", now() - begin);
                sleep(ms(500));
            }
        });
        // The short forms are used as soon as all nodes know them. Short tags need the last step.
        if matches!(firmware, Firmware::Can) || matches!(firmware, Firmware::Both) && !setup.is_sealed {
            assert_frames(bench.idle_traffic().0, bench.setup.idle_frames());
        }
    }
    assert!(commands > 100, "{commands} commands");
}

#[test]
fn no_command_is_lost_while_nodes_are_updated_and_taken_back() {
    update(Setup { bit_rate: 250_000, ..CLASSIC });
    update(FD);
    update(CLASSIC.sealed());
}
