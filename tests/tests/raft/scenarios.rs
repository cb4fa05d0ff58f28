//! One test for each scenario script, with the number of its scenario. Some scenarios are Rust
//! tests instead; `REQUIREMENTS.md` lists all of them.

use std::path::Path;

use quoring_tests::script::play_file;

macro_rules! scenarios {
    ($($number:literal $test:ident $file:literal)*) => {
        $(#[test]
        fn $test() {
            play_file(&Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios").join(concat!($file, ".txt")));
        })*

        /// Every script has a test, and its title has the number of the scenario.
        #[test]
        fn every_script_has_a_test_and_a_number() {
            let listed = [$(($number, $file)),*];
            if std::env::var_os("REWRITE").is_some() {
                return; // The scripts are being rewritten.
            }
            for (number, file) in listed {
                let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios").join(format!("{file}.txt"));
                let script = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
                let title = script.lines().next().unwrap_or_default();
                let numbers: Vec<_> = title.split(|c: char| !c.is_ascii_digit()).collect();
                assert!(title.starts_with("# Scenario") && numbers.contains(&number.to_string().as_str()), "{file} is scenario {number}: {title}");
            }
            let folder = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios")).expect("the folder of scripts");
            assert_eq!(folder.count(), listed.len(), "a script has no test");
        }
    };
}

scenarios! {
    1 figure_8_entry_of_an_earlier_term_is_not_committed_by_counting "figure-8"
    1 figure_8_entry_of_the_current_term_commits_earlier_ones "figure-8-own-term"
    2 all_logs_of_figure_7_converge "figure-7"
    3 entry_that_is_written_three_times_is_acknowledged_once "entry-written-three-times"
    4 overwritten_entry_that_comes_back_needs_its_own_write "overwritten-entry-comes-back"
    5 heartbeat_does_not_commit_conflicting_entries "heartbeat-over-conflicting-entries"
    6 delayed_append_erases_nothing "delayed-append-after-commit"
    6 late_append_below_the_snapshot_is_acknowledged "late-append-below-snapshot"
    7 duplicate_append_is_acknowledged_only_after_the_flush "duplicate-append-before-flush"
    8 reordered_appends_leave_no_gap "reordered-appends"
    9 response_of_an_old_pipeline_is_ignored "late-response-of-old-pipeline"
    10 response_before_a_crash_commits_nothing "response-before-crash"
    11 followers_learn_the_last_commit_index_from_heartbeats "lost-commit-index"
    12 slow_follower_is_served_again_when_it_responds "slow-follower-recovers"
    13 repeated_refusals_count_once "repeated-refusals"
    14 deposed_replicator_sends_no_mixture_of_two_logs "deposed-leader-copies-entries"
    14 entries_purged_during_a_plan_are_not_sent "entries-purged-during-plan"
    15 deposed_replicator_does_not_send_the_new_commit_index "stale-plan-with-new-commit"
    16 vote_lost_in_a_power_cut_was_never_sent "vote-lost-in-power-cut"
    17 superseded_vote_is_never_sent "two-votes-before-flush"
    18 own_vote_and_entries_count_only_when_durable "own-vote-before-durable"
    19 isolated_follower_does_not_disturb_the_leader "isolated-follower-returns"
    20 isolated_leader_steps_down "isolated-leader"
    21 one_way_link_does_not_block_elections "one-way-link"
    22 two_voters_with_different_terms_elect_a_leader "two-voters"
    24 no_election_starts_in_the_last_term "last-term"
    25 vote_for_node_zero_survives_a_restart "vote-for-node-zero"
    26 dead_follower_does_not_block_the_ring "ring-full-with-dead-follower"
    26 cluster_continues_when_the_majority_returns "ring-full-with-dead-majority"
    26 long_absent_follower_gets_snapshot_then_store_then_ring "long-absent-follower"
    28 follower_with_a_small_ring_accepts_what_fits "small-follower-ring"
    29 largest_command_fits_and_one_byte_more_is_refused "largest-command"
    30 positions_and_indices_may_wrap_at_any_time "index-wraps"
    30 snapshot_far_ahead_of_the_log_is_installed "snapshot-far-ahead"
    31 deposed_leader_with_a_full_ring_rejoins "full-ring-of-deposed-leader"
    32 queues_of_size_one_do_not_deadlock "queues-of-size-one"
    33 stopped_application_loses_no_entry "stopped-application"
    38 node_with_a_failed_store_is_silent "failing-store"
    39 leader_with_a_stalled_store_steps_down "stalled-leader-store"
    40 power_cut_of_all_nodes_loses_no_committed_entry "power-cut-of-all-nodes"
    41 snapshot_ends_a_pre_vote "snapshot-for-pre-candidate"
    41 snapshot_ends_a_candidacy "snapshot-for-candidate"
    42 snapshot_of_known_entries_is_acknowledged_but_not_installed "snapshot-of-known-entries"
    42 late_appends_end_a_snapshot_transfer "late-append-during-snapshot"
    43 snapshot_chunk_of_an_earlier_term_is_refused "snapshot-chunk-of-previous-term"
    44 newer_snapshot_replaces_the_one_in_transfer "newer-snapshot-during-transfer"
    45 log_is_reset_to_a_snapshot_when_the_ring_has_space "full-ring-delays-log-reset"
    45 term_reset_and_purge_follow_each_other "snapshot-over-conflicting-log"
    46 empty_node_gets_the_snapshot_of_a_purged_leader "snapshot-for-empty-node"
    47 isolated_leader_does_not_report_its_commands_as_failed "command-at-isolated-leader"
    50 deposed_leader_completes_no_read "read-at-deposed-leader"
    58 replaced_node_does_not_vote_before_it_has_recovered "replaced-node-and-dead-leader"
    61 repeated_timeout_now_starts_one_election "repeated-timeout-now"
    66 restart_does_not_end_a_recovery "restart-while-recovering"
    66 replaced_node_of_two_recovers_with_a_new_leader "one-of-two-replaced"
    67 minority_without_logs_recovers_and_a_majority_does_not "two-of-five-replaced"
    68 new_cluster_waits_for_all_voters "new-cluster-starts-one-by-one"
    69 logs_in_ram_survive_restarts_of_one_node_at_a_time "restarts-without-disk"
    68 new_cluster_survives_restarts_before_the_first_entry "new-cluster-restarts-early"
}
