//! The handle with which an interrupt checks whether its node may drive the outputs.

use crate::*;

#[test]
fn the_lease_and_its_token_end_at_the_given_time_and_the_next_token_is_higher() {
    on_both_front_ends(|| {
        let (cluster, [first, follower, _]) = Setup::tuned(|config| config.lease_drift = Some(0)).elect();
        let lease = first.output_lease();
        until(|| lease.holds(now()));
        let (end, term) = (lease.end(), first.status().term);
        let state = |lease: OutputLease<'_>, now| (lease.holds(now), lease.token(now));
        assert_eq!([Instant(end.0 - 1), end].map(|now| state(lease, now)), [(true, Some(term)), (false, None)]);
        assert_eq!(state(follower.output_lease(), Instant(0)), (false, None));
        first.kill();
        let next = cluster.leader().output_lease();
        until(|| next.holds(now()));
        assert!(now() >= end && next.token(now()) > Some(term));
    });
}

/// Returns three nodes, of which the first drives the output.
fn driven() -> [Member; 3] {
    let (_, nodes) = Setup::tuned(|config| config.lease_drift = Some(0)).elect();
    sleep(ms(3000));
    nodes
}

fn drives(node: Member) -> bool {
    node.output_lease().holds(now())
}

#[test]
fn a_transfer_returns_the_node_that_drives_when_the_lease_has_run_out() {
    on_both_front_ends(|| {
        for fails in [1, 2] {
            let nodes = driven();
            let successor = nodes[3 - fails];
            let end = nodes[0].output_lease().end();
            nodes[fails].kill();
            let transfer = nodes[0].request_transfer(None).start_waiting();
            sleep(end + ms(1) - now());
            assert!(drives(successor));
            until(|| transfer.is_done());
            assert_eq!(transfer.outcome(), Ok(successor.as_successor()));
            assert!(now() <= end + ms(210));
            assert_eq!(nodes[0].lease_drops(), 0);
        }
    });
}

/// The successor is elected at once, but its first entry is committed late.
#[test]
fn a_transfer_is_complete_only_when_the_successor_has_a_lease() {
    on_both_front_ends(|| {
        let [first, successor, third] = driven();
        third.kill();
        let end = first.output_lease().end();
        first.misses(|message| matches!(message, Message::Append(_)));
        let transfer = first.request_transfer(Some(successor.id)).start_waiting();
        sleep(end + ms(500) - now());
        assert!(successor.status().role == Role::Leader && !drives(successor) && !transfer.is_done());
        first.misses(|_| false);
        until(|| transfer.is_done());
        assert_eq!(transfer.outcome(), Ok(successor.as_successor()));
        assert!(drives(successor));
    });
}

#[test]
fn a_transfer_fails_if_the_successor_dies_before_its_first_lease() {
    on_both_front_ends(|| {
        let [first, successor, third] = driven();
        third.kill();
        first.misses(|message| matches!(message, Message::Append(_)));
        let transfer = first.request_transfer(Some(successor.id)).start_waiting();
        until(|| successor.status().role == Role::Leader);
        successor.kill();
        sleep(ms(2600));
        assert_eq!(transfer.outcome(), Err(TransferError::TimedOut));
    });
}

#[test]
fn a_transfer_at_once_drops_the_lease() {
    on_both_front_ends(|| {
        let [first, second, _] = driven();
        assert_eq!(first.request_transfer_at_once(Some(second.id)).at_once(), Ok(second.as_successor()));
        assert!(!drives(second));
        assert_eq!(first.lease_drops(), 1);
    });
}

#[test]
fn an_unhealthy_active_node_hands_over_to_the_healthy_one() {
    on_both_front_ends(|| {
        let [first, second, third] = driven();
        first.set_fit_until(Instant(0));
        second.set_fit_until(Instant(0));
        assert!(!drives(first));
        sleep(ms(2000));
        assert!(drives(third));
    });
}

#[test]
fn an_active_node_that_halts_releases_the_output_at_once() {
    on_both_front_ends(|| {
        let [first, second, third] = driven();
        halt(first, first);
        assert!(!drives(first));
        until(|| drives(second) || drives(third));
    });
}

#[test]
fn an_active_node_whose_application_hangs_says_so_and_is_replaced() {
    let [second, first, third] = driven();
    first.reboot_with(async |_, mut steps| {
        let _command = steps.next().await;
        std::future::pending().await
    });
    first.set_application_timeout(ms(1000));
    sleep(ms(1000));
    second.hand_over(first);
    until(|| drives(first));
    first.try_propose(b"hang").map(drop).unwrap();
    sleep(ms(2000));
    assert!(drives(second) || drives(third));
    assert_eq!(first.waits_for(), Some(quoring::Wait::Application));
}
