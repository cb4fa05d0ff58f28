//! Two links of which one lags. `tests/c/second_link.c` has whole clusters.

use quoring::status::Cause;
use quoring::store::DEFAULT_CRC32C;
use quoring::transport::redundant::Side;
use quoring_ports::{Link, Received};

use crate::redundant::{HEARTBEAT, Links, TIMEOUT, Wire, config, wire};
use crate::*;

/// The heartbeat intervals of an election timeout.
const INTERVALS: u32 = (TIMEOUT / HEARTBEAT) as u32;

/// Returns a message of node 1 for node 0.
fn message(kind: u8, instance: u8, term: u32, words: &[u32]) -> Vec<u8> {
    let words = [CLUSTER.0, term].into_iter().chain(words.iter().copied()).flat_map(u32::to_le_bytes);
    let counted = Vec::from_iter([0x40 | kind, instance, 1, 0].into_iter().chain(words));
    [&DEFAULT_CRC32C(0, &counted).to_le_bytes(), &counted[..]].concat()
}

fn round(number: u32) -> Vec<u8> {
    message(10, 2, 7, &[number, 1, 0])
}

fn round_response(number: u32) -> Vec<u8> {
    message(11, 2, 7, &[number, 1, 0])
}

fn commit_index(index: u32) -> Vec<u8> {
    message(5, 2, 7, &[index, 0, index, 0, 7, 1, 0, 0])
}

fn append_response(index: u32) -> Vec<u8> {
    message(6, 2, 7, &[index, 0, index, 0, 1, 4096])
}

fn links(lease_drift: Option<u32>) -> Links {
    reset_time();
    let mut config = config(0);
    config.lease_drift = lease_drift;
    Links::new(Wire::default(), Wire::default(), clock(), &config).unwrap()
}

fn links_with_lease() -> Links {
    links(Some(200))
}

/// Returns whether the node gets a message that arrives on a link.
fn passes(links: &mut Links, side: Side, bytes: Vec<u8>) -> bool {
    wire(links, side).arriving.push_back(bytes);
    matches!(links.try_receive(&mut [0; 64]), Received::Frame(_))
}

/// Lets one message or none arrive on each link in each of these heartbeat intervals. Returns how
/// many of each link the node gets.
fn run(links: &mut Links, intervals: std::ops::Range<u32>, messages: impl Fn(u32) -> [Option<Vec<u8>>; 2]) -> [u32; 2] {
    let mut counts = [0; 2];
    for interval in intervals {
        sleep(ms(HEARTBEAT));
        for (side, bytes) in [Side::First, Side::Second].into_iter().zip(messages(interval)) {
            counts[side as usize] += u32::from(bytes.is_some_and(|bytes| passes(links, side, bytes)));
        }
    }
    counts
}

/// The node has just started, so it has not seen the earlier messages on the prompt link.
#[test]
fn a_late_link_is_soon_ignored_and_reported() {
    type Kind = fn(u32) -> Vec<u8>;
    let kinds: [(Option<u32>, Kind); 4] =
        [(Some(200), round), (Some(200), round_response), (None, commit_index), (None, append_response)];
    for (lease_drift, kind) in kinds {
        for (lags, cause) in
            [([0, 7], Cause::SECOND_LINK), ([0, 500], Cause::SECOND_LINK), ([50, 0], Cause::FIRST_LINK)]
        {
            let mut links = links(lease_drift);
            // The numbers wrap meanwhile.
            let messages = |interval: u32| lags.map(|lag| Some(kind(interval.wrapping_sub(100 + lag))));
            run(&mut links, 0..INTERVALS, messages);
            assert_eq!(
                run(&mut links, INTERVALS..300, messages),
                lags.map(|lag| if lag == 0 { 300 - INTERVALS } else { 0 })
            );
            assert_eq!(links.report().fault.cause, cause);
        }
    }
}

#[test]
fn a_late_link_does_not_keep_a_dead_peer_alive() {
    const LAG: u32 = 30;
    for death in 1..100 {
        let mut links = links_with_lease();
        let sent = |interval| (interval < death).then(|| round(interval));
        let messages = |interval: u32| [sent(interval), interval.checked_sub(LAG).and_then(sent)];
        assert_eq!(run(&mut links, 0..death + LAG, messages), [death, 0]);
    }
}

/// The late link never shows the instance or the term that the other one does.
#[test]
fn a_late_link_is_ignored_while_a_peer_keeps_restarting() {
    const LIFE: u32 = 20;
    let of_follower = |time: u32| message(11, (time / LIFE * 4 + 2) as u8, 7, &[time, 1, 0]);
    let of_leader = |time: u32| message(10, (time / LIFE * 4 + 2) as u8, time / LIFE, &[time % LIFE, 1, 0]);
    for sent in [of_follower, of_leader] {
        let mut links = links_with_lease();
        let messages = |time| [Some(sent(time)), Some(sent(time - LIFE))];
        run(&mut links, LIFE..2 * LIFE, messages);
        assert_eq!(run(&mut links, 2 * LIFE..10 * LIFE, messages), [8 * LIFE, 0]);
    }
}

/// The peer had no leader before its restart, so the late link has no round of it.
#[test]
fn pre_votes_of_an_earlier_term_show_that_a_link_is_late() {
    for (kind, words) in [(1, &[9, 0, 6, 7][..]), (3, &[7, 1])] {
        for (term, passed) in [(6, 0), (7, 100 - INTERVALS)] {
            let mut links = links_with_lease();
            let messages = |number| [Some(round_response(number)), Some(message(kind, 6, term, words))];
            run(&mut links, 0..INTERVALS, messages);
            assert_eq!(run(&mut links, INTERVALS..100, messages), [100 - INTERVALS, passed]);
        }
    }
}

#[test]
fn a_link_counts_again_when_it_has_caught_up() {
    let mut links = links_with_lease();
    run(&mut links, 50..200, |number| [Some(round(number)), Some(round(number - 50))]);
    run(&mut links, 200..202, |number| [Some(round(number)), Some(round(number))]);
    assert_eq!(run(&mut links, 202..205, |number| [None, Some(round(number))]), [0, 3]);
}

#[test]
fn a_late_link_counts_again_when_the_other_one_stays_silent() {
    const LAG: u32 = 7;
    let mut links = links_with_lease();
    run(&mut links, LAG..50, |number| [Some(round(number)), Some(round(number - LAG))]);
    let (alone, end) = (|number| [None, Some(round(number - LAG))], 50 + 3 * LAG + INTERVALS);
    run(&mut links, 50..end, alone);
    assert_eq!(run(&mut links, end..end + 3, alone), [0, 3]);
}

#[test]
fn a_link_that_is_slower_or_loses_messages_is_not_late() {
    let slower = |number| [Some(round(number)), Some(round(number - 5))];
    assert_eq!(run(&mut links_with_lease(), 5..105, slower), [100, 100]);
    let lossy = |number: u32| [Some(round(number)), number.is_multiple_of(10).then(|| round(number))];
    assert_eq!(run(&mut links_with_lease(), 0..100, lossy), [100, 10]);
    let idle = |number: u32| [Some(commit_index(9)), number.is_multiple_of(10).then(|| commit_index(9))];
    assert_eq!(run(&mut links(None), 0..100, idle), [100, 10]);
}

/// The peers must hear both twins to stop one.
#[test]
fn a_twin_or_a_damaged_message_makes_no_link_seem_late() {
    let twins = |index| [Some(append_response(index)), Some(message(6, 6, 7, &[index + 50, 0, index + 50, 0, 1, 0]))];
    assert_eq!(run(&mut links(None), 0..100, twins), [100, 100]);

    let (mut links, mut damaged) = (links_with_lease(), round(0));
    damaged[17] ^= 1;
    passes(&mut links, Side::Second, damaged);
    assert_eq!(run(&mut links, 0..100, |number| [Some(round(number)), None]), [100, 0]);
}

/// Below the seal, the messages that seem to be ahead may be forged.
#[test]
fn sealed_messages_of_a_late_link_are_only_reported() {
    let mut links = links_with_lease();
    let messages = |number| [Some([round(number), vec![0; 12]].concat()), Some(round(number + 50))];
    assert_eq!(run(&mut links, 0..100, messages), [100, 100]);
    assert_eq!(links.report().fault.cause, Cause::FIRST_LINK);
}
