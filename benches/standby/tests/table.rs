//! Checks the table of links and media, and what `quoring bound` promises.

use quoring::Duration;
use quoring_kit::{STEADY, ms, short_or_full};
use quoring_standby::{Chip, Incident, Link, Setup, calm, failover_times, table};

/// Returns the setups with the timeout that `quoring bound` prints.
fn shortest_timeouts() -> impl Iterator<Item = Setup> {
    table::setups().into_iter().filter(|setup| setup.timeout.is_none())
}

/// Returns the time of a short run, which is at most that of the table.
fn thousand_timeouts(setup: Setup) -> Duration {
    Duration(1000 * setup.election_timeout().0).min(ms(1000 * table::SECONDS))
}

/// The short form has too few runs for the worst cases, so it compares the medians.
#[test]
fn the_published_table_is_about_what_is_measured() {
    let published = quoring_results::read(table::NAME).unwrap();
    assert_eq!(published.len(), table::setups().len());
    let figures = |cell: &str| Vec::from_iter(cell.split(" / ").take(short_or_full(1, 2)).map(quoring_results::number));
    for (setup, published) in table::setups().into_iter().zip(published) {
        let seconds = short_or_full(thousand_timeouts(setup).0 / 1_000_000, table::SECONDS);
        let measured = table::row(setup, short_or_full(11, table::RUNS), seconds).unwrap();
        assert_eq!(published[0], measured[0]);
        for (stated, found) in published.iter().zip(&measured).skip(1) {
            let is_near = |(stated, found): (f64, f64)| stated.max(found) <= stated.min(found) * STEADY + 0.1;
            let agrees = figures(stated).into_iter().zip(figures(found)).all(is_near);
            assert!(agrees, "{found} instead of {stated} for `{}`: run `standby --write`", measured[0]);
        }
    }
}

#[test]
fn the_output_never_drops_with_the_shortest_timeout() {
    const HOUR: Duration = ms(3_600_000);
    for setup in shortest_timeouts() {
        let time = short_or_full(thousand_timeouts(setup), HOUR);
        assert_eq!(calm(setup, time).unwrap().drops, 0, "{}", table::title(setup));
    }
}

#[test]
fn the_output_drops_with_a_timeout_that_only_outlasts_an_erase() {
    let setup = Setup::new(Link::Ethernet, Chip::NRF52).with_timeout(100);
    assert!(calm(setup, ms(60_000)).unwrap().drops > 0);
}

#[test]
fn the_output_never_drops_during_snapshots_of_several_pages() {
    for link in [Link::Ethernet, Link::Can] {
        let setup = Setup { state: 8000, rate: 100, ..Setup::new(link, Chip::NRF52) };
        assert_eq!(calm(setup, ms(short_or_full(60_000, 600_000))).unwrap().drops, 0, "{link:?}");
    }
}

#[test]
fn another_board_drives_within_the_bound() {
    for setup in shortest_timeouts() {
        let worst = failover_times(setup, Incident::PowerCut, short_or_full(5, table::RUNS)).unwrap().worst;
        assert!(worst <= setup.takeover_bound(), "{worst:?} for {}", table::title(setup));
    }
}

/// Frames collide there, so the worst case is rare.
#[test]
fn the_bound_holds_in_many_runs_on_rs485() {
    let setup = Setup::new(Link::Rs485, Chip::FRAM);
    let worst = failover_times(setup, Incident::PowerCut, short_or_full(50, 1000)).unwrap().worst;
    assert!(worst <= setup.takeover_bound(), "{worst:?}");
}

/// Repeats of the first entry, and the messages for a dead leader, must not fill the bus.
#[test]
fn short_timeouts_give_a_short_gap_on_can() {
    let setup = Setup { heartbeats: 5, ..Setup::new(Link::Can, Chip::FRAM).with_timeout(25) };
    let worst = |incident| failover_times(setup, incident, table::RUNS).unwrap().worst;
    assert!(worst(Incident::PowerCut) <= ms(50));
    assert!(worst(Incident::Handover) <= ms(22));
}
