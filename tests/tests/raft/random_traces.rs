//! Random traces. The cores are compared with a model of Raft after every step, and the oracle
//! checks the safety properties.

use quoring_core::{NodeSet, Planted, Raft};
use quoring_kit::short_or_full;
use quoring_ring::Position;
use quoring_tests::cluster::Settings;
use quoring_tests::memory::RingSize;
use quoring_tests::trace::{Reference, TracePlayer, failure, generate, shrink};

/// The number of actions in a trace.
const LENGTH: usize = 3200;

/// Settings with large ring buffers. Positions wrap at 32 bits. Frames are small or large, so
/// snapshots have many chunks or one.
fn roomy(seed: u64) -> Settings {
    let voters = NodeSet::first(if seed % 4 == 3 { 5 } else { 3 });
    let frame = if seed % 3 == 1 { 128 } else { 512 };
    // The clocks drift as far as the leases allow.
    let lease_drift = [None, Some(0), Some(20_000)][seed as usize / 4 % 3];
    let (origin, shares_appends) = (Position::new(u32::MAX - 2000), seed % 7 < 3);
    Settings { seed, frame, lease_drift, origin, shares_appends, ..Settings::new(voters) }
}

/// Settings with ring buffers that are always full, few appends in flight, and small frames.
fn tight(seed: u64) -> Settings {
    let sizes = [(16, 8), (32, 8), (64, 8), (64, 16), (128, 32)];
    let (units, slots) = sizes[seed as usize % sizes.len()];
    let (frame, max_in_flight) =
        (if seed.is_multiple_of(3) { 512 } else { 128 }, if seed.is_multiple_of(2) { 1 } else { 16 });
    Settings { ring: RingSize { units, slots }, frame, max_in_flight, ..roomy(seed) }
}

/// Plays the traces of these seeds. Shows the shortest trace that fails.
fn check(seeds: std::ops::Range<u64>, reference: Reference, settings: impl Fn(u64) -> Settings) {
    for seed in seeds {
        let (settings, actions) = (settings(seed), generate(seed, LENGTH));
        let Some(error) = failure(settings, reference, &actions) else { continue };
        let actions = shrink(settings, reference, actions);
        let shrunk = failure(settings, reference, &actions);
        panic!("seed {seed}: {error}\n{} actions suffice: {actions:?}\n{shrunk:?}", actions.len());
    }
}

/// covers: E1, E2, E3, E4, E5, E9, E10, C1, C4, C10, C12, L2, L3, L4, L5, L6, L8, L15
/// covers: S1, S2, S3, S5, R1, R2, R4, R8, R10, R11, R12, R15
#[test]
fn the_core_agrees_with_the_reference_model() {
    check(0..short_or_full(140, 1000), Reference::Model, roomy);
}

/// covers: C1, C4, C12, P4, P5, P8, P9, P11, L1, L11, L12, S3, S4, R5, R6, R13
#[test]
fn full_rings_and_small_limits_are_safe() {
    check(0..short_or_full(140, 1000), Reference::Oracle, tight);
}

/// Hosts have the steady state, and microcontrollers only the general rules.
#[test]
fn the_steady_state_has_the_same_effect_as_the_general_rules() {
    let shown = |player: &mut TracePlayer| {
        let cluster = &mut player.cluster;
        let frames: Vec<_> = cluster.sent.drain(..).map(|frame| frame.bytes).collect();
        let nodes = cluster.nodes.values().filter_map(|node| node.running.as_ref());
        let peers =
            |raft: &Raft<'_>| Vec::from_iter(raft.config().peers().iter().map(|id| raft.peer_status(cluster.now, id)));
        let nodes: Vec<_> = nodes
            .map(|node| &node.raft)
            .map(|raft| (raft.status(), *raft.refusals(), raft.poll_timeout(), peers(raft)))
            .collect();
        (frames, nodes)
    };
    for seed in 0..short_or_full(40, 200) {
        let steady =
            Settings { shares_appends: false, ..if seed % 2 == 0 { roomy(seed / 2) } else { tight(seed / 2) } };
        // Any fault turns the steady state off. This one is in the drivers, which are not here.
        let general = Settings { planted: Some(Planted::SkipRestore), ..steady };
        let mut players = [steady, general].map(|settings| TracePlayer::new(settings, Reference::Oracle));
        for (step, action) in generate(seed, LENGTH).into_iter().enumerate() {
            let [steady, general] = players.each_mut().map(|player| (player.play(action), shown(player)));
            assert_eq!(steady, general, "seed {seed}, step {step}: {action:?}");
        }
    }
}

/// Without elections and commits the traces would test nothing.
#[test]
fn the_traces_reach_all_parts_of_the_core() {
    let (mut committed, mut leaders, mut read_from_store, mut installs) = (0, 0, 0, 0);
    let (mut reads, mut failed, mut commands, mut transfers, mut shared) = (0, 0, 0, 0, 0);
    for seed in 0..100 {
        let mut player = TracePlayer::new(tight(seed), Reference::Oracle);
        generate(seed, LENGTH)
            .into_iter()
            .for_each(|action| player.play(action).expect("there is no model to differ from"));
        installs += player.installs;
        transfers += player.transfers;
        shared += player.cluster.shared_appends;
        let clients = &player.cluster.clients;
        (reads, failed, commands) = (reads + clients.completed, failed + clients.failed, commands + clients.forwarded);
        committed += player.cluster.oracle.committed().0;
        leaders += player.cluster.oracle.leaders().count();
        read_from_store += player
            .cluster
            .nodes
            .values()
            .filter_map(|node| node.running.as_ref())
            .map(|node| node.read_from_store())
            .sum::<u64>();
    }
    println!(
        "100 traces: {committed} entries committed, {leaders} leaders elected, {read_from_store} entries read from stores, {installs} snapshots installed"
    );
    println!(
        "{reads} reads completed, {failed} failed, {commands} commands forwarded, {transfers} leadership transfers"
    );
    assert!(committed > 1000 && leaders > 200 && read_from_store > 10 && installs > 10);
    assert!(reads > 1000 && failed > 100 && commands > 50 && transfers > 10);
    assert!(shared > 100, "only {shared} appends were shared");
}

/// Proves that the model and the oracle detect broken rules. The simulator detects the planted
/// faults of the drivers.
#[test]
fn every_planted_fault_is_detected() {
    let elsewhere = [Planted::ApplyAccepted, Planted::SkipRestore, Planted::ApplyTwice];
    // In these tests no node loses its disk, and the members do not change.
    for fault in Planted::OF_REPLICATION.into_iter().filter(|fault| !elsewhere.contains(fault)) {
        let detects = |reference| {
            let broken = |seed| Settings { planted: Some(fault), ..roomy(seed) };
            (0..250).any(|seed| failure(broken(seed), reference, &generate(seed, LENGTH)).is_some())
        };
        // The model has no read rounds; only the oracle checks them.
        assert!(fault == Planted::StaleLease || detects(Reference::Model), "the model does not detect {fault:?}");
        // The first fault alone is harmless, because the commit index that a leader sends is
        // limited as well (L6). The second one is harmless here, because the ring buffer refuses a
        // reset below the commit index.
        let is_harmless = [Planted::CommitUnmatched, Planted::InstallStale].contains(&fault);
        // This needs a voter that restarts just before a late candidate asks for its vote. The
        // simulator produces that situation on purpose.
        let is_rare = fault == Planted::ForgetLease;
        assert!(is_harmless || is_rare || detects(Reference::Oracle), "the oracle does not detect {fault:?}");
    }
}
