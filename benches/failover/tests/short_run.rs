//! A short form of the benchmark, on a half-full bus.

use quoring_failover::{Options, measure};

#[test]
fn gaps_stay_within_the_reported_one_and_need_a_fault() {
    let result = measure(Options::default().with("foreign=48 load=50 runs=30 handovers=10 seconds=120").unwrap());
    let (failover, handover) = (result.failovers.gap(), result.handovers.gap());
    assert_eq!(result.needless_gaps, 0, "the output has a gap without a fault");
    assert!(failover.worst <= result.longest_gap, "{failover:?} exceeds {:?}", result.longest_gap);
    assert!(handover.median.times(2) < failover.median, "{handover:?} is hardly faster than {failover:?}");
}

#[test]
fn wrong_settings_are_named() {
    for (settings, cause) in [("runs", "NAME=NUMBER"), ("speed=1", "no setting"), ("runs=0", "from 1 to")] {
        assert!(Options::default().with(settings).unwrap_err().to_string().contains(cause), "{settings}");
    }
}
