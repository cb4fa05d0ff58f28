//! The handle with which an interrupt checks whether its node may drive the outputs.

use crate::*;

#[test]
fn the_lease_and_its_token_end_at_the_given_time_and_the_next_token_is_higher() {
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
}
