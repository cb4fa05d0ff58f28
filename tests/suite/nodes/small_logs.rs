//! A node whose log is small, or has become so, takes each command that it admits, or it stops.

use quoring::store::medium::Geometry;
use quoring::store::mock::MockFlash;
use quoring::store::paged::{Layout, Owner, PagedLog};

use crate::*;

/// The longest command of a session in a message of the kit.
const LONGEST: usize = 176;

/// Returns a log with this many pages of `page` bytes, and one more for each snapshot.
fn log_of(pages: u16, page: u32) -> Log {
    let flash = MockFlash::new(Geometry::flash(8, page, u32::from(pages) + 2));
    PagedLog::new(flash, Owner::new(CLUSTER, node_id(0)), Layout::new(pages, 1)).unwrap()
}

/// Starts three nodes with such logs; `None` if they refuse to start.
fn start_with(pages: u16, page: u32) -> Option<Nodes> {
    let cluster = Setup::new().sessions::<2>().build();
    cluster.each(|node| node.store.set_log(log_of(pages, page)));
    cluster.each(|node| node.try_install(|_| {})).iter().all(Result::is_ok).then_some(cluster)
}

/// Sends long commands. Their lengths vary, so that pages end at any place.
fn send_long(cluster: &Nodes, node: Member, count: usize) {
    cluster.each(|node| node.application().forgets.set(true));
    let mut session = node.begin_session();
    for number in 0..count {
        let outcome = session.propose(&[0; LONGEST][number * 37 % 64..]).within(ms(60_000));
        assert!(matches!(outcome, Some(Ok(_))), "command {number}: {outcome:?}, {:?}", node.waits_for());
    }
}

#[test]
fn each_log_that_starts_takes_the_longest_commands() {
    on_both_front_ends(|| {
        let clusters = (1472..1856).step_by(64).map(|page| (3, page)).chain([(4, 1152), (4, 1280)]);
        let mut started = Vec::new();
        for (pages, page) in clusters {
            let Some(cluster) = start_with(pages, page) else { continue };
            cluster.roles()[..2].iter().for_each(|node| send_long(&cluster, node, 40));
            started.push((pages, page));
        }
        assert_eq!([started[0], started[4]], [(3, 1600), (4, 1280)], "the smallest logs that start are among them");
    });
}

#[test]
fn a_node_stops_when_its_pages_are_too_few_for_the_longest_command() {
    on_both_front_ends(|| {
        for place in 0..2 {
            let cluster = start_with(8, 1024).unwrap();
            let roles = cluster.roles();
            let (node, client) = (roles[place], roles[2]);
            for worn in 1..=4 {
                assert_eq!(node.halted(), None);
                node.store.wear_out(worn);
                send_long(&cluster, client, 40);
                assert_eq!(u32::from(node.worn_pages()), worn);
            }
            assert_eq!(node.halted(), Some(Halt::WornOut));
        }
    });
}

/// The log takes the longest command, and has too few entries for an ordinary snapshot.
#[test]
fn a_batch_that_does_not_fit_brings_a_snapshot() {
    for before in 10..24 {
        let cluster = start_with(8, 1024).unwrap();
        let [leader, follower, _] = cluster.roles();
        cluster.each(|node| node.application().forgets.set(true));
        (0..before).for_each(|_| _ = leader.commit(&[0; LONGEST]));
        for node in [follower, leader] {
            let mut stream = node.open_stream();
            let sent = stream.push(&[&[0; 1][..]; 9]).wait().unwrap();
            assert_eq!(stream.until_applied(sent).within(ms(60_000)), Some(Ok(())), "{before}");
        }
    }
}
