//! A follower on a slow link catches up under load, and one that cannot does not stop the clients.
//! See `core/src/raft/snapshots/catch_up.rs`.

use quoring_core::{Event, Wait};
use quoring_tests::{Cluster, InFlight, Settings, THREE, ms};

use crate::capacity_limits::set_space;

/// The log of the leader takes 256 commands of 32 bytes.
const TOTAL: u64 = 256 * 32;
/// The link to node 2 carries a message in each round of this many milliseconds.
const ROUND: u64 = 50;

/// A leader whose clients send all that it takes, up to 20 commands in each round. That is more
/// than the link to node 2 carries.
struct Load {
    cluster: Cluster,
    state_size: usize,
    /// The link to node 2 may carry messages only in every so many rounds.
    rounds_per_message: u64,
    /// The number of commands that the leader has taken, and the most rounds without one.
    commands: u32,
    pause: u32,
    longest_pause: u32,
}

impl Load {
    /// Node 2 has been away, and needs a snapshot.
    fn new(state_size: usize) -> Self {
        let cluster = Cluster::with_leader(Settings { message_size: 256, ring: (256, 64), max_in_flight: 1, ..THREE });
        let mut load = Self { cluster, state_size, rounds_per_message: 1, commands: 0, pause: 0, longest_pause: 0 };
        (0..30).for_each(|_| load.round(|_| true));
        assert!(load.cluster[0].status().start.0 > 1);
        load
    }

    /// Runs one round, in which the link to node 2 loses these messages.
    fn round(&mut self, is_lost: impl Fn(&InFlight) -> bool) {
        let (cluster, before) = (&mut self.cluster, self.commands);
        for _ in 0..20 {
            let status = cluster[0].status();
            set_space(cluster, 0, TOTAL, TOTAL.saturating_sub(32 * status.last.since(status.snapshot)));
            self.commands += u32::from(cluster.propose(0, &[7; 16]).is_ok());
            while let Some(message) = cluster.network.messages.iter().find(|message| message.to != 2) {
                cluster.deliver(message.number);
            }
            if cluster[0].raft().wants_snapshot() {
                cluster.play(&format!("save 0 {} bytes; purge 0", self.state_size));
            }
        }
        cluster.network.messages.retain(|message| !is_lost(message));
        if (cluster.now.0 / ms(ROUND).0).is_multiple_of(self.rounds_per_message) {
            cluster.messages("*>2").iter().for_each(|message| cluster.deliver(message.number));
        }
        cluster.now = cluster.now + ms(ROUND);
        cluster.call(0, |raft, now| raft.handle_timeout(now));
        self.pause = if self.commands > before { 0 } else { self.pause + 1 };
        self.longest_pause = self.longest_pause.max(self.pause);
    }

    fn lag(&self) -> u64 {
        self.cluster[0].status().committed.since(self.cluster[2].status().last)
    }
}

#[test]
fn clients_are_slowed_down_until_a_follower_has_caught_up() {
    for (state_size, is_blank) in [(64, false), (20_000, false), (20_000, true)] {
        let mut load = Load::new(state_size);
        if is_blank {
            load.cluster.play("replace 2");
        }
        let has_caught_up = (0..400).any(|_| {
            load.round(|_| false);
            load.cluster.call(2, |raft, now| raft.handle_timeout(now));
            assert_ne!(load.cluster[0].raft().waits_for(load.cluster.now), Some(Wait::Snapshot));
            load.lag() <= 20
        });
        assert!(has_caught_up, "a state of {state_size} bytes:{}", load.cluster);
        // The snapshot alone takes more than 100 rounds.
        assert!(load.longest_pause <= 12, "the clients waited for {} rounds", load.longest_pause);
    }
}

#[test]
fn progress_counts_from_the_snapshot_that_the_follower_has_installed() {
    let mut load = Load::new(20_000);
    while load.cluster[2].status().snapshot.0 == 0 || load.cluster[2].status().last == load.cluster[2].status().snapshot
    {
        load.round(|_| false);
    }
    // The application had begun the next snapshot before the transfer. Nothing is purged yet.
    load.cluster.play("save 0 20000 bytes");
    load.longest_pause = 0;
    while load.cluster[2].status().last < load.cluster[0].status().snapshot {
        load.round(|_| false);
    }
    assert!(load.longest_pause <= 12, "the clients waited for {} rounds", load.longest_pause);
}

/// The entries after the snapshot alone take longer than the leader waits without progress.
#[test]
fn the_entries_that_a_board_without_a_seat_stores_count_as_progress() {
    let mut load = Load::new(2_000);
    load.cluster.play("replace 2");
    load.rounds_per_message = 8;
    let has_seat = (0..2_000).any(|_| {
        load.round(|_| false);
        load.cluster.call(2, |raft, now| raft.handle_timeout(now));
        !load.cluster[2].status().is_recovering
    });
    assert!(has_seat, "{}", load.cluster);
    let installed = load.cluster.events.iter().filter(|event| matches!(event, Event::SnapshotInstalled { .. }));
    assert_eq!(installed.count(), 1);
}

#[test]
fn a_follower_that_makes_no_progress_holds_up_the_clients_for_four_election_timeouts_at_most() {
    let is_silent: fn(&InFlight) -> bool = |_| true;
    let takes_no_chunks: fn(&InFlight) -> bool = |message| message.is("install-snapshot");
    for is_lost in [is_silent, takes_no_chunks] {
        let mut load = Load::new(20_000);
        (0..50).for_each(|_| load.round(|_| false));
        (0..100).for_each(|_| load.round(is_lost));
        assert!(u64::from(load.longest_pause) * ROUND <= 4500, "{} rounds", load.longest_pause);
        let before = load.commands;
        (0..100).for_each(|_| load.round(is_lost));
        assert_eq!(load.commands - before, 100 * 20);
    }
}

#[test]
fn a_follower_that_resets_again_and_again_does_not_stop_the_clients() {
    let mut load = Load::new(20_000);
    for _ in 0..20 {
        (0..30).for_each(|_| load.round(|_| false));
        load.cluster.play("restart 2");
    }
    assert!(load.longest_pause <= 12, "the clients waited for {} rounds", load.longest_pause);
}
